"""appendfs.LogHandler keeps every line that logging.FileHandler keeps, reports on stderr when it
cannot write, and blocks the program for `max_wait` at most."""

import importlib
import logging
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from cluster import STAGE, Cluster, environment
from harness.here import Here
from harness.processes import pause, paused
from harness.timeline import now_ms, read_times, to_ms
from ports import free_port
from tools import daemon, run, wait_until

PACKAGES = str(STAGE / "lib" / "python3" / "dist-packages")
sys.path.append(PACKAGES)
appendfs = importlib.import_module("appendfs")
log_queue = importlib.import_module("appendfs._log_queue")
log_writer = importlib.import_module("appendfs._log_writer")

PATIENT = 60  # a max_wait for tests that are not about waiting
Capture = pytest.CaptureFixture[str]


@pytest.fixture(autouse=True)
def identity_of_this_host(monkeypatch: pytest.MonkeyPatch) -> None:
    for name, value in environment().items():
        monkeypatch.setenv(name, value)


@pytest.fixture
def logger(request: pytest.FixtureRequest) -> Iterator[logging.Logger]:
    own = logging.getLogger(request.node.name)
    own.setLevel(logging.INFO)
    own.propagate = False
    yield own
    for handler in list(own.handlers):
        own.removeHandler(handler)
        handler.close()


def attach(logger: logging.Logger, here: Here, name: str = "log", **arguments: Any) -> Any:
    arguments = {"max_wait": PATIENT, "sync": False, **arguments}
    handler = appendfs.LogHandler(f"{here.name}/{name}", here.cluster.master, **arguments)
    logger.addHandler(handler)
    return handler


def wait_for_stderr(text: str) -> None:
    """Reads the file of capfd directly. readouterr() truncates it, which loses a message that the
    writer process prints at that moment."""
    wait_until(lambda: text.encode() in os.pread(2, 1 << 20, 0), what=text)


def writer_pids(path: str) -> list[int]:
    return [int(pid) for pid in run("pgrep", "-f", f'"{path}"', check=False).stdout.split()]


# --- the same lines as FileHandler ------------------------------------------------

PROGRAM = """
import logging, logging.config, multiprocessing, os, signal, sys
import appendfs
handler = appendfs.LogHandler(sys.argv[1], max_wait=60)
logging.basicConfig(
    level=logging.INFO, format="%(message)s", handlers=[handler, logging.FileHandler(sys.argv[2])]
)

def log(name, count=100):
    for number in range(count):
        logging.info("%s %d", name, number)

def in_child(work):
    if os.fork() == 0:
        work()
        os._exit(0)
    assert os.wait()[1] == 0

def pool(method):
    with multiprocessing.get_context(method).Pool(2) as workers:
        workers.map(log, "abcd")

def reconfigure():
    logging.config.dictConfig({"version": 1, "disable_existing_loggers": False})

def daemonize():
    handler_of_file = logging.root.handlers.pop()
    handler_of_file.close()
    os.closerange(3, 1024)
    logging.root.addHandler(logging.FileHandler(sys.argv[2]))  # reuses a descriptor number

if __name__ == "__main__":
    log("before")
    exec(sys.argv[3])
"""

# What the program does, its exit code, and whether the order of its lines is determined.
SCENARIOS = {
    "dictConfig": ("reconfigure(); log('after')", 0, True),
    "dictConfig_then_exit": ("reconfigure(); log('after'); os._exit(0)", 0, True),
    "pool_fork": ("pool('fork')", 0, False),
    "pool_spawn": ("pool('spawn')", 0, False),
    "os_exit": ("os._exit(3)", 3, True),
    "sigterm": ("os.kill(os.getpid(), signal.SIGTERM)", -signal.SIGTERM, True),
    "sigkill_of_the_group": ("os.killpg(0, signal.SIGKILL)", -signal.SIGKILL, True),
    "exec": ("os.execv('/bin/true', ['true'])", 0, True),
    "fork": ("in_child(lambda: log('child')); log('after')", 0, True),
    "fork_after_connect": (
        "client = appendfs.connect(); reconfigure(); in_child(lambda: log('child'))", 0, True,
    ),
    "descriptors_closed": ("handler.flush(); daemonize(); log('after')", 0, True),
    "embedded": ("sys.executable = '/bin/false'; handler.close(); log('after')", 0, True),
    "long_line": ("logging.info('x' * (3 << 20)); log('after'); os._exit(0)", 0, True),
    "no_child_to_wait_for": ("os.wait()", 1, True),
}


def run_program(
    here: Here, directory: Path, action: str, *launcher: str
) -> subprocess.CompletedProcess[str]:
    """Returns when the writers have exited too, because they hold the program's stderr."""
    (directory / "program.py").write_text(PROGRAM)
    return run(
        *launcher, sys.executable, "program.py", f"{here.name}/log", "plain.log", action,
        cwd=directory, check=False, start_new_session=True,
        env=environment(APPENDFS_MASTER=here.cluster.master, PYTHONPATH=PACKAGES),
    )


@pytest.mark.parametrize("scenario", SCENARIOS)
def test_keeps_what_file_handler_keeps(here: Here, tmp_path: Path, scenario: str) -> None:
    action, exit_code, is_ordered = SCENARIOS[scenario]
    result = run_program(here, tmp_path, action)
    assert result.returncode == exit_code, result.stderr
    assert "dropp" not in result.stderr
    expected = (tmp_path / "plain.log").read_text().splitlines()
    actual = (here.m / "log").read_text().splitlines()
    assert len(expected) >= 100
    assert actual == expected if is_ordered else sorted(actual) == sorted(expected)
    wait_until(lambda: not writer_pids(f"{here.name}/log"), what="the writers exit")


@pytest.mark.parametrize("init", [(), ("sh", "-c", '"$@"; exit', "sh")], ids=["pid_1", "with_init"])
@pytest.mark.parametrize("end", ["sys.exit(3)", "logging.error('fatal'); os._exit(3)"])
def test_keeps_the_lines_of_a_container(
    here: Here, tmp_path: Path, init: tuple[str, ...], end: str
) -> None:
    """The kernel kills the writer when PID 1 exits."""
    result = run_program(here, tmp_path, end, "unshare", "--pid", "--fork", "--mount-proc", *init)
    assert result.returncode == 3, result.stderr
    assert (here.m / "log").read_text() == (tmp_path / "plain.log").read_text() != ""


def test_flush_makes_records_durable(here: Here, logger: logging.Logger) -> None:
    handler = attach(logger, here, queue_bytes=20_000)
    handler.setFormatter(logging.Formatter("%(levelname)s %(message)s"))
    for number in range(3000):
        logger.info("record %d", number)
    handler.flush()
    assert (here.m / "log").read_text().splitlines() == [f"INFO record {n}" for n in range(3000)]
    assert handler.dropped == 0


def test_error_is_durable_when_the_call_returns(here: Here, logger: logging.Logger) -> None:
    handler = attach(logger, here)
    logger.info("first")
    logger.error("failed")
    assert handler._writer.queue.durable == handler._writer.queue.end
    assert (here.m / "log").read_text() == "first\nfailed\n"


def test_outlives_its_client(here: Here, logger: logging.Logger) -> None:
    with appendfs.connect(here.cluster.master) as client:
        handler = appendfs.LogHandler(f"{here.name}/log", client=client, max_wait=PATIENT)
    logger.addHandler(handler)
    logger.info("later")
    handler.flush()
    assert (here.m / "log").read_text() == "later\n"


# --- rotation ---------------------------------------------------------------------


def test_reopens_a_file_that_was_renamed_and_sealed(here: Here, logger: logging.Logger) -> None:
    attach(logger, here, sync=True)
    logger.info("yesterday")
    (here.m / "log").rename(here.m / "log.1")
    here.cluster.cli("seal", f"{here.name}/log.1")
    logger.info("today")
    assert (here.m / "log").read_text() == "today\n"
    assert (here.m / "log.1").read_text() == "yesterday\n"


@pytest.mark.parametrize("rotate", [lambda log: log.rename(log.with_name("old")), os.unlink])
def test_checks_whether_its_file_was_rotated(
    here: Here, logger: logging.Logger, monkeypatch: pytest.MonkeyPatch,
    rotate: Callable[[Path], object],
) -> None:
    monkeypatch.setattr("appendfs._at_path.LOOK_SECONDS", 0)
    attach(logger, here, sync=True)
    logger.info("yesterday")
    rotate(here.m / "log")
    logger.info("today")
    assert (here.m / "log").read_text() == "today\n"


# --- the writer process -------------------------------------------------------------


def test_writer_ignores_the_signals_that_stop_a_service(here: Here, logger: logging.Logger) -> None:
    attach(logger, here, sync=True)
    (writer,) = writer_pids(f"{here.name}/log")
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        os.kill(writer, number)
    logger.info("last line")
    assert (here.m / "log").read_text() == "last line\n"
    assert writer_pids(f"{here.name}/log") == [writer]


def test_killed_writer_is_replaced_and_its_backlog_kept(
    here: Here, logger: logging.Logger, capfd: Capture
) -> None:
    handler = attach(logger, here)
    logger.info("written")
    handler.flush()
    (writer,) = writer_pids(f"{here.name}/log")
    pause(writer)
    logger.info("queued")
    os.kill(writer, signal.SIGKILL)
    handler.flush()
    assert (here.m / "log").read_text() == "written\nqueued\n"
    assert "the writer process has died" in capfd.readouterr().err


def test_records_wait_until_a_writer_can_be_started(
    here: Here, logger: logging.Logger, monkeypatch: pytest.MonkeyPatch, capfd: Capture
) -> None:
    with monkeypatch.context() as broken:
        broken.setattr(sys, "executable", "/nonexistent/python3")
        handler = attach(logger, here)
        logger.info("first")
    assert "cannot start the writer process" in capfd.readouterr().err
    logger.info("second")
    handler.flush()
    assert (here.m / "log").read_text() == "first\nsecond\n"


@pytest.fixture
def queue() -> Iterator[Any]:
    created = log_queue.LogQueue.create()
    yield created
    os.close(created.fd)
    os.close(created.drop_counter)


def drain(queue: Any, max_bytes: int) -> list[bytes]:
    batches = []
    while queue.durable < queue.end:
        batch = queue.take(max_bytes)
        queue.commit(batch)
        batches.append(batch.text)
    return batches


def test_records_of_an_outage_keep_their_times(logger: logging.Logger, here: Here) -> None:
    handler = attach(logger, here)
    logger.error("started")
    written = []
    with here.cluster.servers_paused():
        for number in range(5):
            before = now_ms()
            logger.info("record %d", number)
            written.append((before - 1, now_ms() + 1))
            time.sleep(0.05)
    handler.flush()
    found = read_times(here.cluster, "record", f"{here.name}/log")
    for (earliest, latest), line in zip(written, found, strict=True):
        assert earliest <= to_ms(line["time"]) <= latest


def test_torn_record_of_a_killed_process_is_skipped(queue: Any) -> None:
    for line in (b"one\n", b"two\n"):
        queue.put(line)
        os.write(queue.fd, log_queue.START + b"the beginning of")
    assert b"".join(drain(queue, 1000)) == b"one\ntwo\n"


def test_batches_hold_whole_lines_and_free_their_memory(queue: Any) -> None:
    lines = [b"x" * (number % 700) + b"\n" for number in range(3000)]
    for line in lines:
        queue.put(line)
    batches = drain(queue, 500)
    assert b"".join(batches) == b"".join(lines)
    assert all(batch.endswith(b"\n") for batch in batches)
    assert all(len(batch) <= 500 or batch.count(b"\n") == 1 for batch in batches)
    assert os.fstat(queue.fd).st_blocks * 512 <= 2 * log_queue.HEADER_BYTES


# --- when it cannot write -----------------------------------------------------------


class FakeTime:
    """Stands in for the module `time`. Only sleep() moves it."""

    def __init__(self) -> None:
        self.now = 1000.0

    def monotonic(self) -> float:
        return self.now

    def sleep(self, seconds: float) -> None:
        self.now += seconds

    def measure(self, function: Callable[..., object], *arguments: object) -> float:
        start = self.now
        function(*arguments)
        return round(self.now - start, 6)


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> FakeTime:
    fake = FakeTime()
    monkeypatch.setattr("appendfs._logging.time", fake)
    return fake


def add_request(record: logging.LogRecord) -> bool:
    record.request = "r7"
    return True


@pytest.mark.parametrize("form", ["%(message)s", "%(request)s %(message)s"])
def test_full_queue_waits_once_then_drops_and_reports(
    here: Here, logger: logging.Logger, clock: FakeTime, capfd: Capture, form: str
) -> None:
    """The handler's own record does not pass the filters, which may add what the format needs."""
    handler = attach(logger, here, "later/log", max_wait=1, queue_bytes=1160)
    handler.setFormatter(logging.Formatter(form))
    logger.addFilter(add_request)
    width = 99 - len(form % {"request": "r7", "message": ""})
    logger.info("%0*d", width, 0)
    wait_for_stderr(f"{here.name}/later/log: cannot write, retrying")
    waits = [clock.measure(logger.info, "%0*d", width, number) for number in range(1, 15)]
    assert waits == [0] * 9 + [1] + [0] * 4
    assert handler.dropped == 5
    assert capfd.readouterr().err.count("dropping log records") == 1
    (here.m / "later").mkdir()
    wait_for_stderr("writing again")
    log = here.m / "later" / "log"
    wait_until(lambda: log.read_text().count("\n") == 11)
    assert "5 log records are missing here" in log.read_text().splitlines()[10]
    logger.info("goes on")
    wait_until(lambda: log.read_text().endswith("goes on\n"))


@pytest.mark.parametrize("sync", [False, True])
def test_outage_costs_max_wait_at_most(
    logger: logging.Logger, clock: FakeTime, monkeypatch: pytest.MonkeyPatch, sync: bool
) -> None:
    monkeypatch.setattr("appendfs._logging.LINGER_SECONDS", 0)
    handler = appendfs.LogHandler("/log", f"127.0.0.1:{free_port()}", max_wait=0.5, sync=sync)
    logger.addHandler(handler)
    assert [clock.measure(logger.info, "line") for _ in range(3)] == [0.5 if sync else 0, 0, 0]
    assert clock.measure(handler.flush) == 0.5
    assert clock.measure(logging.shutdown, [lambda: handler]) == 0.5


def test_writer_warns_of_a_stall_and_gives_up_only_after_the_program(
    queue: Any, capfd: Capture
) -> None:
    config = log_writer.WriterConfig("/log", None, {}, 60, 1, 10, False)
    monitor = log_writer.ProgressMonitor(config, queue, 0)
    assert monitor.check(100, "", True)
    queue.put(b"line\n")
    assert monitor.check(100.9, "", True) and not capfd.readouterr().err
    assert monitor.check(101, "", True) and "no answer from the cluster" in capfd.readouterr().err
    assert monitor.check(9000, "", True) and not capfd.readouterr().err
    assert monitor.check(9009.9, "", False)
    assert not monitor.check(9010, "", False)


def test_outage_beyond_the_timeout_repeats_no_line(
    here: Here, logger: logging.Logger, capfd: Capture
) -> None:
    handler = attach(logger, here, timeout="1s")
    logger.error("before")
    with here.cluster.servers_paused("chunkserver"):
        logger.info("during")
        wait_for_stderr("cannot write, retrying")
        late = here.cluster.cli("cat", "--timeout", "2s", f"{here.name}/log", check=False)
        assert late.returncode != 0
    logger.info("after")
    handler.flush()
    assert (here.m / "log").read_text() == "before\nduring\nafter\n"
    assert "missing" not in capfd.readouterr().err


def test_lost_session_is_reported_and_repeats_no_line(
    make_cluster: Callable[..., Cluster], logger: logging.Logger, capfd: Capture
) -> None:
    cluster = make_cluster(mounts=1, closed=False, settings={"APPENDFS_SESSION_TIMEOUT": "3"})
    handler = appendfs.LogHandler("/expired.log", cluster.master, max_wait=PATIENT, identity="none")
    logger.addHandler(handler)
    logger.error("before")
    (writer,) = writer_pids("/expired.log")
    with appendfs.connect(cluster.master, identity="none") as client:
        with cluster.servers_paused("chunkserver"):
            logger.info("in doubt")
            wait_for_stderr("cannot write, retrying")
            sessions = cluster.admin_status()["sessions"]
            with paused(writer):
                wait_until(lambda: cluster.admin_status()["sessions"] < sessions)
            wait_for_stderr("/expired.log: 1 lines may be missing")
        logger.error("after")
        with client.open("/expired.log") as log:
            assert log.read() in ("before\nafter\n", "before\nin doubt\nafter\n")


def test_lines_that_never_arrive_are_reported(tmp_path: Path) -> None:
    program = (
        "import appendfs, logging\n"
        "appendfs._logging.LINGER_SECONDS = 0\n"
        "logging.getLogger().addHandler(appendfs.LogHandler('/log', max_wait=0.1,"
        " timeout='10m', connect_timeout='10m'))\n"
        "logging.error('unheard')\n"
    )
    no_cluster = environment(APPENDFS_MASTER=f"127.0.0.1:{free_port()}", PYTHONPATH=PACKAGES)
    result = run(sys.executable, "-c", program, env=no_cluster, cwd=tmp_path)
    assert "/log: 1 log records were dropped" in result.stderr


GEVENT = """
from gevent import monkey; monkey.patch_all()
import gevent, logging, sys
import appendfs
handler = appendfs.LogHandler(sys.argv[1], max_wait=600, sync=False, timeout="10m")
logging.getLogger().addHandler(handler)
logging.error("before")
handler.flush()
print("connected", flush=True)
input()
logging.warning("during")
flusher = gevent.spawn(handler.flush)
gevent.sleep(0.01)
print("flush waits:", not flusher.ready(), flush=True)
flusher.join()
"""


def test_greenlets_run_while_the_cluster_hangs(here: Here) -> None:
    servers = ("cs1", "cs2", "cs3")
    with daemon(
        sys.executable, "-c", GEVENT, f"{here.name}/log", text=True,
        stdin=subprocess.PIPE, stdout=subprocess.PIPE,
        env=environment(APPENDFS_MASTER=here.cluster.master, PYTHONPATH=PACKAGES),
    ) as program:
        assert program.stdout.readline() == "connected\n"
        for server in servers:
            here.cluster.kill(server, "STOP")
        try:
            print(file=program.stdin, flush=True)
            assert program.stdout.readline() == "flush waits: True\n"
        finally:
            for server in servers:
                here.cluster.kill(server, "CONT")
        assert program.wait(PATIENT) == 0
    assert (here.m / "log").read_text() == "before\nduring\n"

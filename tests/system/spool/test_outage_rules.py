"""In an outage, programs that append go on, and the others wait."""

import contextlib
import errno
import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import PATIENCE
from harness.here import Here
from harness.logs import APPEND, append, opened
from harness.offline_host import OfflineHost, logger_host
from harness.outages import outage
from harness.programs import DONE, programs
from mounts.inotify_watcher import Watcher
from software.numbered import lines
from tools import bash, daemon, fails_with, run, wait_until

USER = 65534
CREATE = os.O_WRONLY | os.O_CREAT

# Python's own open would repeat the call after EINTR.
LOGGER_WITH_A_TIMER = """
import ctypes, os, signal, sys
signal.signal(signal.SIGALRM, lambda *_: None)
signal.siginterrupt(signal.SIGALRM, False)
signal.setitimer(signal.ITIMER_REAL, 0.2, 0.2)
log = ctypes.CDLL(None, use_errno=True).open(os.fsencode(sys.argv[1]), int(sys.argv[2]), 0o644)
signal.setitimer(signal.ITIMER_REAL, 0)
assert log >= 0, os.strerror(ctypes.get_errno())
os.write(log, b"during\\n")
"""

# Rotates as supervisord does, which stops logging for good if one of these calls fails.
SELF_ROTATING_LOGGER = """
import os, sys
with open(sys.argv[1], "ab") as log:
    log.write(b"during\\n")
print("rotating", flush=True)
os.rename(sys.argv[1], sys.argv[1] + ".1")
with open(sys.argv[1], "wb") as log:
    log.write(b"after\\n")
"""


@pytest.fixture
def host(here: Here, tmp_path: Path) -> Iterator[OfflineHost]:
    with logger_host(here, tmp_path / "host") as one:
        yield one


@pytest.fixture
def impatient(here: Here, tmp_path: Path) -> Iterator[OfflineHost]:
    """A host on which a call that waits for the cluster soon fails."""
    with logger_host(here, tmp_path / "host", "3s") as one:
        yield one


def remember(host: OfflineHost, name: str, text: str = "before\n") -> Path:
    path = host.point / name
    path.parent.mkdir(exist_ok=True)
    append(path, text)
    host.await_drained()
    host.await_remembered(path.name)
    return path


def test_job_creates_its_own_log(here: Here, impatient: OfflineHost) -> None:
    ways = [CREATE, CREATE | os.O_TRUNC, APPEND | os.O_TRUNC]
    with outage(here.cluster, impatient.point):
        for flags in ways:
            with opened(impatient.point / f"{flags}.log", flags) as log:
                os.write(log, b"one\n")
                os.write(log, b"two\n")
        bash(": > job.log && { echo one; echo two >&2; } > job.log 2>&1", cwd=impatient.point)
    impatient.await_drained()
    assert [path.read_text() for path in here.m.iterdir()] == ["one\ntwo\n"] * (len(ways) + 1)


def test_redirection_truncates_nothing_if_the_name_exists(
    here: Here, impatient: OfflineHost
) -> None:
    for name in ("job.log", "silent.log"):
        (here.m / name).write_text("earlier run\n")
    with contextlib.ExitStack() as stack:
        with outage(here.cluster, impatient.point):
            bash(": > silent.log", cwd=impatient.point)
            log = stack.enter_context(opened(impatient.point / "job.log", CREATE | os.O_TRUNC))
            os.write(log, b"during\n")
        wait_until(lambda: "during" in (here.m / "job.log").read_text())
        os.write(log, b"after\n")  # at an offset that is now inside the file
    impatient.await_drained()
    assert (here.m / "job.log").read_text() == "earlier run\nduring\nafter\n"
    assert (here.m / "silent.log").read_text() == "earlier run\n"


@pytest.mark.slow
def test_exclusive_creation_and_truncation_need_the_cluster(
    here: Here, impatient: OfflineHost
) -> None:
    known = remember(impatient, "known.log")
    with outage(here.cluster, impatient.point):
        with fails_with(errno.EIO):
            os.open(impatient.point / "new.log", CREATE | os.O_EXCL)
        assert bash(f"echo again > {known}", check=False).returncode != 0
    impatient.await_drained()
    assert (here.m / "known.log").read_text() == "before\n"


def test_reader_opens_a_remembered_file_and_its_read_waits(here: Here, host: OfflineHost) -> None:
    path = remember(host, "app.log")
    with programs() as start:
        with outage(here.cluster, host.point):
            reader = start(path, os.O_RDONLY)
            reader.begin("os.fstat(fd).st_ino")
            assert reader.answered(8) and reader.answer() == str(path.stat().st_ino)
            reader.begin("os.read(fd, 100)")
            assert reader.waits()
        assert reader.answer() == repr(b"before\n")


@pytest.mark.slow
@pytest.mark.parametrize("memory", ["private", "outdated", "guessed"])
def test_reader_without_permission_gets_no_byte(here: Here, host: OfflineHost, memory: str) -> None:
    """The host knows the file's mode, knows an earlier one, or takes the file for the user's."""
    here.m.chmod(0o1777)
    real = here.m / "secret.log"
    real.write_text("secret\n")
    real.chmod(0o644 if memory == "outdated" else 0o600)
    remember(host, "other.log" if memory == "guessed" else real.name)
    host.unmount()
    real.chmod(0o600)
    script = ": > secret.log && " * (memory == "guessed") + "echo reading && exec cat secret.log"
    with contextlib.ExitStack() as stack:
        with outage(here.cluster, kill=True):
            host.mount(during_outage=True)
            reader = stack.enter_context(daemon(
                "sh", "-c", script, cwd=host.point, user=USER, group=USER, extra_groups=[],
                stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
            ))
            wait_until(lambda: reader.poll() is not None or is_waiting(host, reader.pid))
        output, errors = reader.communicate(timeout=PATIENCE)
    assert output == "reading\n" and reader.returncode != 0, errors
    host.await_drained()
    assert real.read_text().startswith("secret\n")


def is_waiting(host: OfflineHost, pid: int) -> bool:
    calls = host.cluster.json("mount-stats", host.point)["waiting"]
    return any(call["pid"] == pid for call in calls)


@pytest.mark.slow
def test_tail_prints_each_line_once(here: Here, impatient: OfflineHost, tmp_path: Path) -> None:
    append(here.m / "app.log", lines(0, 3))
    unread, printed = remember(impatient, "unread.log"), tmp_path / "printed"
    with printed.open("wb") as output, daemon(
        "tail", "-n+1", "-s0.1", "-F", impatient.point / "app.log", stdout=output
    ), programs() as start:
        wait_until(lambda: printed.read_text() == lines(0, 3))
        with outage(here.cluster, impatient.point, kill=True):
            (reader := start(unread, os.O_RDONLY)).begin("os.read(fd, 0x1000) is not None")
            for _ in range(2):  # so that the outage outlasts the timeout of tail's calls too
                assert run("ls", impatient.point, check=False).returncode != 0
            assert reader.waits()
        assert reader.answer() == "True"
        append(here.m / "app.log", lines(3, 4))
        wait_until(lambda: printed.read_text().endswith(lines(3, 4)))
    assert printed.read_text() == lines(0, 4)


@pytest.mark.slow
def test_name_that_seemed_missing_gets_a_create_event(here: Here, host: OfflineHost) -> None:
    (here.m / "web").mkdir()
    host.unmount()
    with contextlib.ExitStack() as stack:
        with outage(here.cluster, kill=True):
            host.mount(during_outage=True)
            watcher = stack.enter_context(Watcher(host.point))
            assert not (host.point / "web").exists() and not (host.point / "absent").exists()
        events = watcher.until("CREATE web")
        assert (host.point / "web").is_dir()
        (here.m / "last").touch()
        assert "CREATE absent" not in events + watcher.until("CREATE last")


@pytest.mark.slow
def test_only_rename_and_unlink_wait_for_an_explicit_timeout(here: Here, host: OfflineHost) -> None:
    # A waiting call locks its directory, so each has its own.
    rotated, removed, changed, listed = (
        remember(host, f"{name}/{name}.log") for name in ("rotated", "removed", "changed", "listed")
    )
    with programs() as start, contextlib.ExitStack() as stack:
        remover, lister = (start(os.devnull) for _ in range(2))
        with outage(here.cluster, host.point, kill=True):
            logger = stack.enter_context(daemon(
                sys.executable, "-c", SELF_ROTATING_LOGGER, rotated, stdout=subprocess.PIPE))
            assert logger.stdout.readline()
            remover.begin(f"os.unlink('{removed}')")
            lister.begin(f"os.listdir('{listed.parent}')")
            with fails_with(errno.EIO):  # once the outage has lasted ten seconds
                changed.chmod(0o600)
            assert remover.waits() and logger.poll() is None
            assert lister.waits()  # in its open, which locks nothing
            append(listed.with_name("new.log"))
        assert logger.wait(PATIENCE) == 0 and remover.answer() == DONE
        assert "listed.log" in lister.answer()
    host.await_drained()
    assert {path.name: path.read_text() for path in here.m.glob("*/*")} == {
        "rotated.log.1": "before\nduring\n", "rotated.log": "after\n", "changed.log": "before\n",
        "listed.log": "before\n", "new.log": "line\n",
    }


def test_timer_signal_does_not_keep_a_logger_out_of_the_spool(
    here: Here, host: OfflineHost
) -> None:
    path = remember(host, "app.log")
    with here.cluster.servers_paused():  # the logger's open is the first call to meet the outage
        run(sys.executable, "-c", LOGGER_WITH_A_TIMER, path, APPEND, timeout=20)
    host.await_drained()
    assert (here.m / "app.log").read_text() == "before\nduring\n"

"""In an outage, no reader stops a writer or a lock, and each reader can be killed."""

import contextlib
import fcntl
import os
import signal
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from chaos import network
from cluster import PATIENCE, Cluster
from explore.habits.link import in_namespace, running_link
from harness.held_readers import HeldReader, held_reader
from harness.here import Here
from harness.logs import append_synced, opened
from harness.offline_host import OfflineHost, logger_host
from harness.outages import outage
from tools import bash, daemon, run, wait_until

LINE = b"a line\n"
TEXT = LINE * 500_000
# The mounts have a timeout of an hour, so a call that waits for the cluster takes longer than this.
PROMPT_SECONDS = 20


@pytest.fixture
def host(here: Here, tmp_path: Path) -> Iterator[OfflineHost]:
    with logger_host(here, tmp_path / "host") as one:
        yield one


@pytest.fixture(params=["plain", "logger"])
def directory(here: Here, tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[Path]:
    with contextlib.ExitStack() as stack:
        if request.param == "plain":
            yield stack.enter_context(here.cluster.mounted("timeout=1h", here.name))
        else:
            yield stack.enter_context(logger_host(here, tmp_path / "host")).point


def rotated_log(here: Here) -> str:
    """Returns the name of a rotated file that only `here.m2` has touched."""
    append_synced(here.m2 / "app.log", TEXT)
    here.cluster.cli("rotate", f"{here.name}/app.log", "--now")
    return next(here.m2.glob("app.log.2*")).name


def await_reads(here: Here, point: Path, count: int = 1) -> None:
    def count_reads() -> int:
        calls = here.cluster.json("mount-stats", point)["calls"]
        return int(calls["read"]["in_flight"]) if "read" in calls else 0

    wait_until(lambda: count_reads() >= count, what=f"{count} reads wait")


def start_and_await(here: Here, point: Path, reader: HeldReader, count: int = 1) -> None:
    reader.start()
    await_reads(here, point, count)


def append_promptly(log: Path, descriptor: int) -> None:
    """Through a descriptor and by name, from a process that the test can give up on."""
    run("sh", "-ec", 'for n in 1 2 3; do echo line >&0; echo line >> "$0"; done', log,
        stdin=descriptor, timeout=PROMPT_SECONDS)


@pytest.mark.parametrize("role", [None, "chunkserver"], ids=["cluster", "chunkservers"])
def test_mapping_of_a_live_log_fails_and_stops_no_writer(
    here: Here, host: OfflineHost, role: str | None, tmp_path: Path
) -> None:
    log = host.point / "app.log"
    append_synced(here.m2 / log.name, 100 * LINE)
    with opened(log) as writer, held_reader("map", log) as reader:
        with here.cluster.servers_paused(role):
            os.write(writer, LINE)
            start_and_await(here, host.point, reader)
            append_promptly(log, writer)
            assert reader.process.wait(PROMPT_SECONDS) == -signal.SIGBUS
        host.await_drained()

    def maps_all() -> bool:
        with held_reader("map", log, output=tmp_path / "copy") as later:
            later.start()
            return later.process.wait(PATIENCE) == 0

    wait_until(maps_all)
    assert (tmp_path / "copy").read_bytes() == 101 * LINE + 6 * b"line\n"


@pytest.mark.parametrize("way", ["read", "map", "splice"])
def test_readers_of_a_rotated_log_can_be_killed(here: Here, directory: Path, way: str) -> None:
    old = directory / rotated_log(here)
    with held_reader(way, old) as first, here.cluster.servers_paused("chunkserver"):
        start_and_await(here, directory, first)
        with daemon("grep", "-c", "x", old) as second:
            first.process.kill()
            assert first.process.wait(PROMPT_SECONDS) == -signal.SIGKILL
            await_reads(here, directory)
            second.kill()
            assert second.wait(PROMPT_SECONDS) == -signal.SIGKILL


@pytest.mark.slow
def test_cached_read_fails_and_a_copy_that_begins_in_the_outage_waits(
    here: Here, directory: Path, tmp_path: Path
) -> None:
    old = directory / rotated_log(here)
    with contextlib.ExitStack() as stack:
        early = stack.enter_context(held_reader("read", old))
        with here.cluster.servers_paused("chunkserver"):
            start_and_await(here, directory, early)
            copiers = [stack.enter_context(daemon(program, old, tmp_path / program))
                       for program in ("cp", "rsync")]
            assert early.process.wait(PROMPT_SECONDS) == 1
            await_reads(here, directory, 1 + len(copiers))
        assert [copier.wait(PATIENCE) for copier in copiers] == [0, 0]
    assert (tmp_path / "cp").read_bytes() == (tmp_path / "rsync").read_bytes() == TEXT


@pytest.mark.slow
@pytest.mark.parametrize("way", ["read", "map"])
def test_more_readers_than_threads_stop_no_writer(here: Here, host: OfflineHost, way: str) -> None:
    names = [f"{number}.log" for number in range(300)]
    for name in names:
        (here.m2 / name).write_bytes(10_000 * LINE)
    log = host.point / "app.log"
    with opened(log) as writer, held_reader(way, *(host.point / name for name in names)) as readers:
        host.upgrade()  # forgets what the opens have prefetched
        with outage(here.cluster, host.point):
            start_and_await(here, host.point, readers, 128 if way == "read" else 32)
            append_promptly(log, writer)
            os.killpg(readers.process.pid, signal.SIGKILL)
            assert readers.process.wait(PROMPT_SECONDS) < 0
    host.await_drained()
    assert (here.m2 / log.name).read_bytes() == 6 * b"line\n"


def test_waiting_reads_do_not_keep_a_closed_file_locked(here: Here) -> None:
    """The kernel has a limited number of slots for releases, which it once shared with reads."""
    (here.m2 / "sealed").write_bytes(bytes(40 << 20))
    run("flock", here.m2 / "lock", "true")  # without a chunk, which an open would wait for
    here.cluster.cli("seal", f"{here.name}/sealed")
    with here.cluster.mounted("timeout=1h", here.name) as point, ThreadPoolExecutor(140) as pool, \
            opened(point / "sealed", os.O_RDONLY) as sealed, \
            here.cluster.servers_paused("chunkserver"):
        with opened(point / "lock", os.O_RDONLY) as holder:
            fcntl.flock(holder, fcntl.LOCK_EX)
            for number in range(140):
                pool.submit(os.pread, sealed, 1, (4 << 20) + (number << 18))
            await_reads(here, point, 32)
        run("flock", "--timeout", PROMPT_SECONDS, here.m2 / "lock", "true")


@pytest.mark.slow
def test_slow_link_is_no_outage(tmp_path: Path) -> None:
    """A fill waits behind the mount's own read-ahead, here for longer than its limit."""
    if missing := network.available():
        pytest.skip(missing)
    text = LINE * 1_000_000
    with running_link() as link, contextlib.closing(Cluster(mounts=1)) as cluster, \
            contextlib.ExitStack() as stack:
        (cluster.m / "sealed").write_bytes(text)
        cluster.cli("seal", "/sealed")
        with in_namespace(link.host_namespace):
            point = stack.enter_context(cluster.mounted())
        bash("ip link set tun0 mtu 1500")
        bash("tc qdisc add dev tun0 root tbf rate 2mbit burst 32k latency 100ms")
        run("cp", point / "sealed", tmp_path / "copy", timeout=2 * PATIENCE)
    assert (tmp_path / "copy").read_bytes() == text

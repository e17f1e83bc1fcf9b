"""With `logger` and a distant cluster, syncs use the spool, and the host still sees its lines."""

import contextlib
import fcntl
import os
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path
from typing import Any

import pytest

from chaos import network
from chaos.hosts import Hosts
from cluster import PATIENCE
from distance.network import Distance, DistantNetwork
from distance.place import CHUNK_BYTES, LINE
from harness.logs import opened, write_synced
from tools import run, wait_until

BACKLOG_AFTER_SECONDS = 1  # older lines count as a backlog, for which no call waits
DISTANCE = Distance(round_trip_ms=15)

pytestmark = pytest.mark.alone


@pytest.fixture(scope="module")
def hosts() -> Iterator[Hosts]:
    if missing := network.available():
        pytest.skip(missing)
    with contextlib.closing(Hosts(
        3, 2, CHUNK_BYTES, network=DistantNetwork, spool=True, mount_options=["logger"],
    )) as started:
        # A commit takes less than the 50 ms after which any sync uses the spool.
        started.network.set_distance(DISTANCE)
        yield started


def spool(hosts: Hosts) -> Any:
    return hosts.json("mount-stats", hosts.mount_points[0])["spool"]


def append_lines(path: Path, count: int) -> None:
    for _ in range(count):
        with path.open("ab") as log:
            log.write(LINE)


def test_closes_go_through_the_spool(hosts: Hosts) -> None:
    here, there = (point / "closes" for point in hosts.mount_points)
    count = 0

    def most_are_spooled() -> bool:
        nonlocal count
        before = spool(hosts)["shipped_bytes"]
        append_lines(here, 100)
        count += 100
        wait_until(lambda: spool(hosts)["bytes"] == 0, PATIENCE)
        return bool(spool(hosts)["shipped_bytes"] - before > 90 * len(LINE))

    wait_until(most_are_spooled, PATIENCE)
    assert there.read_bytes() == count * LINE


@pytest.mark.parametrize("call", ["stat", "utime", "unlink"])
def test_call_after_close_follows_the_spooled_lines(hosts: Hosts, call: str) -> None:
    for attempt in range(10):
        path = hosts.mount_points[0] / f"{call}{attempt}"
        append_lines(path, 12)
        path.read_bytes()
        refused, start = spool(hosts)["refused_records"], time.monotonic()
        append_lines(path, 20)
        if call == "utime":
            os.utime(path, (1000, 1000))
        result = path.unlink() if call == "unlink" else path.stat()
        is_backlog = time.monotonic() - start >= BACKLOG_AFTER_SECONDS
        wait_until(lambda: spool(hosts)["bytes"] == 0, PATIENCE)
        if is_backlog:
            continue
        assert spool(hosts)["refused_records"] == refused
        assert result is None or result.st_size == 32 * len(LINE)
        assert call != "utime" or path.stat().st_mtime == 1000
        return
    pytest.fail("every attempt has left a backlog")


def test_grep_reaches_the_end_beside_a_steady_writer(hosts: Hosts) -> None:
    """Each read waits for the host's earlier lines, and new ones are written meanwhile."""
    path, is_over = hosts.mount_points[0] / "steady.log", threading.Event()

    def write() -> None:
        with opened(path) as log:
            while not is_over.wait(0.001):
                os.write(log, LINE)

    append_lines(path, 1)
    with ThreadPoolExecutor(1) as pool, contextlib.ExitStack() as stack:
        stack.callback(is_over.set)
        writer = pool.submit(write)
        wait_until(lambda: path.stat().st_size > 100 * len(LINE), PATIENCE)
        for _ in range(5):
            written = path.stat().st_size // len(LINE)
            assert int(run("grep", "-c", "", path, timeout=10).stdout) >= written
    writer.result()


@contextlib.contextmanager
def far_away(hosts: Hosts) -> Iterator[None]:
    """No commit or refusal arrives within the 50 ms after which a sync uses the spool."""
    hosts.network.set_distance(Distance(round_trip_ms=40))
    try:
        yield
    finally:
        hosts.network.set_distance(DISTANCE)


def attempts(hosts: Hosts, name: str) -> Iterator[tuple[Path, Path]]:
    """Yields a new log on both hosts, until an attempt is not disturbed by a slow machine."""
    for attempt in range(10):
        here, there = (point / f"{name}{attempt}" for point in hosts.mount_points)
        append_lines(here, 12)
        wait_until(lambda: spool(hosts)["bytes"] == 0, PATIENCE)
        yield here, there
    pytest.fail("no attempt has succeeded")


@pytest.mark.parametrize("handover", ["unlock", "rename", "rmdir"])
def test_other_host_sees_the_synced_lines_after_a_handover(hosts: Hosts, handover: str) -> None:
    for here, there in attempts(hosts, handover):
        directory = here.with_suffix(".d")
        directory.mkdir()
        with opened(here) as log, opened(here.with_suffix(".lock")) as lock, \
                opened(there.with_suffix(".lock")) as next_holder, \
                opened(there, os.O_RDONLY) as reader, far_away(hosts):
            fcntl.flock(lock, fcntl.LOCK_SH)
            start = time.monotonic()
            for _ in range(70):
                write_synced(log, LINE)
            if handover == "unlock":
                fcntl.flock(lock, fcntl.LOCK_UN)
                fcntl.flock(next_holder, fcntl.LOCK_EX)
            elif handover == "rename":
                here.rename(here.with_suffix(".done"))
            else:
                directory.rmdir()
            end = time.monotonic()
            arrived = os.fstat(reader).st_size // len(LINE) - 12
        if arrived == 70:
            return
        assert end - start >= BACKLOG_AFTER_SECONDS, f"only {arrived} lines have arrived"


@pytest.mark.parametrize("change", ["seal", "own-removal", "removal"])
def test_sync_after_a_change_leaves_nothing_in_refused(hosts: Hosts, change: str) -> None:
    for here, there in attempts(hosts, change):
        refused = spool(hosts)["refused_records"]
        with contextlib.suppress(PermissionError), opened(here) as log, far_away(hosts):
            for _ in range(10):
                write_synced(log, LINE)
                wait_until(lambda: spool(hosts)["bytes"] == 0, PATIENCE)
            if change == "seal":
                hosts.cli("seal", f"/{here.name}")
            else:
                (there if change == "removal" else here).unlink()
            is_synced = False
            write_synced(log, LINE)
            is_synced = True
        wait_until(lambda: spool(hosts)["bytes"] == 0, PATIENCE)
        if spool(hosts)["refused_records"] == refused:
            assert is_synced == (change != "seal")
            return


@pytest.mark.parametrize("pause_ms", range(10, 50, 5))
def test_reader_that_opens_during_a_rotation_finds_the_end(hosts: Hosts, pause_ms: int) -> None:
    """Between two readers, the writer's size can include lines that go to the successor."""
    here, there = (point / f"seek{pause_ms}.log" for point in hosts.mount_points)
    is_over = threading.Event()

    def write() -> None:
        with opened(here) as log:
            while not is_over.wait(0.002):
                os.write(log, LINE)
                os.lseek(log, 0, os.SEEK_END)

    append_lines(here, 1)
    with ThreadPoolExecutor(2) as pool, contextlib.ExitStack() as stack:
        stack.callback(is_over.set)
        writer = pool.submit(write)
        wait_until(lambda: there.stat().st_size > 50 * len(LINE), PATIENCE)
        rotation = pool.submit(hosts.cli, "rotate", f"/{here.name}", "--now")
        while not wait([rotation], timeout=pause_ms / 1000).done:
            with opened(here, os.O_RDONLY) as reader:
                assert os.lseek(reader, 0, os.SEEK_END) % len(LINE) == 0
    writer.result()
    rotation.result()

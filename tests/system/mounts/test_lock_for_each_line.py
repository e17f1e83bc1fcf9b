"""Programs take an exclusive flock again and again, in the cluster or with `local_lock`."""

import contextlib
import fcntl
import os
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from cluster import Cluster
from harness.here import Here
from harness.logs import append_synced, contents, rotate
from harness.offline_host import logger_host
from harness.outages import outage
from harness.programs import DONE, programs
from operations.scrape import metrics
from tools import wait_until

TRY = "fcntl.flock(fd, EX | NB)"


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    """No other test's clients add to the counts of this master."""
    with contextlib.closing(Cluster(closed=False)) as one:
        yield one


@contextlib.contextmanager
def locked(log: Path, flags: int = 0) -> Iterator[int]:
    descriptor = os.open(log, os.O_WRONLY | os.O_APPEND | os.O_CREAT)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | flags)
        yield descriptor
        if flags:
            fcntl.flock(descriptor, fcntl.LOCK_UN)
    finally:
        os.close(descriptor)


def count_on(log: Path, flags: int = 0) -> None:
    """Appends the next number, which is wrong if two programs hold the lock or one misses data."""
    with locked(log, flags) as descriptor:
        os.write(descriptor, b"%07d\n" % (os.fstat(descriptor).st_size // 8))


def assert_counted(log: Path, count: int) -> None:
    assert [int(line) for line in log.read_text().splitlines()] == list(range(count))


def lock_requests(here: Here) -> float:
    return float(sum(count for (name, labels), count in metrics(here.cluster.master).items()
                     if name == "appendfs_rpc_seconds_count" and "FileLocks" in str(labels)))


@pytest.mark.parametrize("workers", [1, 4])
def test_local_lock_needs_no_request(here: Here, tmp_path: Path, workers: int) -> None:
    with logger_host(here, tmp_path, options=",local_lock") as host, \
            ThreadPoolExecutor(workers) as pool:
        before = lock_requests(here)
        list(pool.map(count_on, [host.point / "log"] * 400))
        assert lock_requests(here) == before
    assert_counted(here.m / "log", 400)


def test_request_that_does_not_block_gets_a_released_lock(here: Here) -> None:
    for number in range(5):
        for point in here.m, here.m, here.m, here.m2:
            count_on(point / f"{number}.log", fcntl.LOCK_NB)
        assert_counted(here.m / f"{number}.log", 4)


def test_lock_in_use_keeps_others_out(here: Here) -> None:
    for _ in range(3):
        count_on(here.m / "log")
    with programs() as start:
        others = start(here.m / "log"), start(here.m2 / "log")
        with locked(here.m / "log"):
            assert [other.ask(TRY) for other in others] == ["EAGAIN"] * 2
        wait_until(lambda: others[1].ask(TRY) == DONE)


def test_downgrade_keeps_a_waiter_out(here: Here) -> None:
    with programs() as start:
        waiter, reader = start(here.m2 / "log"), start(here.m / "log")
        for _ in range(3):
            count_on(here.m / "log")
        with locked(here.m / "log") as descriptor:
            waiter.begin("fcntl.flock(fd, EX)")
            assert waiter.waits()
            fcntl.flock(descriptor, fcntl.LOCK_SH | fcntl.LOCK_NB)
            assert reader.ask("(fcntl.flock(fd, SH | NB), fcntl.flock(fd, UN))[0]") == DONE
            assert waiter.waits()
        assert waiter.answer() == DONE


def test_busy_hosts_take_turns(here: Here) -> None:
    with ThreadPoolExecutor(6) as pool:
        list(pool.map(count_on, [here.m / "log"] * 50 + [here.m / "log", here.m2 / "log"] * 100))
    assert_counted(here.m / "log", 250)


def test_next_daemon_knows_the_holder(here: Here, tmp_path: Path) -> None:
    with logger_host(here, tmp_path) as host, programs() as start:
        for _ in range(3):
            count_on(host.point / "log")
        other = start(here.m / "log")
        with locked(host.point / "log"):
            host.kill_daemon()
            assert other.ask(TRY) == "EAGAIN"
        wait_until(lambda: other.ask(TRY) == DONE)


@pytest.mark.parametrize("options", ["", ",local_lock"])
def test_workers_count_through_restarts_of_the_daemon(
    here: Here, tmp_path: Path, options: str
) -> None:
    is_over = threading.Event()

    def work(log: Path) -> int:
        count = 0
        while not is_over.is_set():
            count_on(log)
            count += 1
        return count

    with logger_host(here, tmp_path, options=options) as host, ThreadPoolExecutor(3) as pool:
        count_on(host.point / "log")
        counts = pool.map(work, [host.point / "log"] * 3)
        try:
            for restart in host.kill_daemon, host.upgrade, host.kill_daemon:
                size = (here.m / "log").stat().st_size
                wait_until(lambda: (here.m / "log").stat().st_size > size + 400)
                restart()
        finally:
            is_over.set()
        total = 1 + sum(counts)
        host.await_drained()
        count_on(here.m / "log")
    assert_counted(here.m / "log", total + 1)


@pytest.mark.parametrize("take", [TRY, "setlk(W)"])
def test_local_lock_follows_its_log_and_excludes_only_its_host(
    here: Here, tmp_path: Path, take: str
) -> None:
    with logger_host(here, tmp_path, options=",local_lock") as host, programs() as start:
        holder = start(host.point / "app.log")
        assert holder.ask(take) == DONE
        holder.write(b"line\n", sync=True)
        host.await_drained()
        rotate(here.cluster, f"{here.name}/app.log", host.point)
        host.kill_daemon()
        later = start(host.point / "app.log")
        assert later.ask(take) == "EAGAIN"
        assert start(here.m / "app.log").ask(take) == DONE
        holder.kill()
        wait_until(lambda: later.ask(take) == DONE)


def test_local_lock_works_through_an_outage(here: Here, tmp_path: Path) -> None:
    names = "known", "new"
    with logger_host(here, tmp_path, options=",local_lock") as host, programs() as start:
        count_on(host.point / "known")
        host.await_drained()
        with outage(here.cluster, host.point), ThreadPoolExecutor(4) as pool:
            list(pool.map(count_on, [host.point / name for name in names] * 50))
            holders = [start(host.point / name, os.O_WRONLY | os.O_APPEND) for name in names]
            assert [holder.ask(TRY) for holder in holders] == [DONE] * 2
        host.await_drained()
        assert [start(host.point / name).ask(TRY) for name in names] == ["EAGAIN"] * 2
    assert_counted(here.m / "known", 51)
    assert_counted(here.m / "new", 50)


def test_lock_waits_for_a_holder_but_not_for_the_cluster(here: Here, tmp_path: Path) -> None:
    append_synced(here.m / "log", "line\n")
    with logger_host(here, tmp_path, "2s") as host, programs() as start:
        holder, waiter = start(here.m / "log"), start(host.point / "log")
        assert holder.ask(TRY) == DONE
        waiter.begin("fcntl.flock(fd, EX)")
        assert not waiter.answered(within=5)
        with here.cluster.servers_paused():
            assert waiter.answer() == "EIO"
            assert waiter.ask("fcntl.flock(fd, EX)") == "EIO"
    assert contents(here.m / "log") == [b"line\n"]

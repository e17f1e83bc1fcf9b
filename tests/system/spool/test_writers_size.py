"""With `logger`, a process that only appends gets the size of its log without the cluster."""

import contextlib
import errno
import fcntl
import itertools
import os
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

import pytest

from cluster import PATIENCE, Cluster
from harness.logger_mount import LoggerMount, logger_mount
from harness.processes import kill_daemon, paused
from tools import fails_with, run, wait_until

LINE = b"a line\n"
APPEND = os.O_WRONLY | os.O_APPEND | os.O_CREAT
WAYS: dict[str, Callable[[int, Path], int]] = {
    "stat": lambda _, path: path.stat().st_size,
    "fstat": lambda log, _: os.fstat(log).st_size,
    "seek": lambda log, _: os.lseek(log, 0, os.SEEK_END),
}
NUMBERS = itertools.count()


@pytest.fixture(scope="module")
def host() -> Iterator[LoggerMount]:
    with contextlib.closing(Cluster(mounts=1)) as cluster, logger_mount(cluster, "host") as mount:
        yield mount


@contextlib.contextmanager
def new_log(host: LoggerMount, flags: int = APPEND) -> Iterator[tuple[int, Path]]:
    path = host.point / f"{next(NUMBERS)}.log"
    log = os.open(path, flags)
    try:
        yield log, path
    finally:
        os.close(log)


def chunkservers(host: LoggerMount) -> list[int]:
    processes = host.cluster.status()["processes"]
    return [one["pid"] for one in processes if one["role"] == "chunkserver"]


def seek_as_reader(path: Path) -> int:
    with path.open("rb", buffering=0) as reader:
        return reader.seek(0, os.SEEK_END)


@contextlib.contextmanager
def uncommitted_line(host: LoggerMount, log: int, path: Path) -> Iterator[None]:
    """Stores one line, and writes another that no chunkserver takes during the block."""
    pids = chunkservers(host)
    os.write(log, LINE)
    host.await_drained()
    wait_until(lambda: path.stat().st_size == len(LINE))  # this takes the lease on the length
    with paused(*pids):
        os.write(log, LINE)
        yield


@pytest.mark.slow
@pytest.mark.parametrize("way, is_rotated", [*((way, False) for way in WAYS), ("stat", True)])
def test_only_the_writer_counts_its_queued_line(
    host: LoggerMount, way: str, is_rotated: bool,
) -> None:
    for _ in range(20):
        with new_log(host) as (log, path):
            if is_rotated:
                os.write(log, LINE)
                host.await_drained()
                host.cluster.cli("rotate", f"/{path.name}", "--now")
            with uncommitted_line(host, log, path):
                if WAYS[way](log, path) == len(LINE):
                    continue  # the lease has run out first
                if int(run("stat", "-c%s", path).stdout) != len(LINE):
                    continue  # the line has overtaken the signals
                assert WAYS[way](log, path) == 2 * len(LINE)  # the line is in the spool now
                in_child = int(run("stat", "-c%s", "-", stdin=log).stdout)
                assert in_child == (1 if is_rotated else 2) * len(LINE)
                kill_daemon(host.keeper)
                assert WAYS[way](log, path) == 2 * len(LINE)
                with path.open("rb", buffering=0) as reader:
                    assert WAYS[way](log, path) == 2 * len(LINE)
                    assert os.fstat(reader.fileno()).st_size == len(LINE)
                    with fails_with(errno.EIO):  # the kernel could return either size
                        reader.seek(0, os.SEEK_END)
        wait_until(lambda: (host.cluster.m / path.name).read_bytes() == 2 * LINE, PATIENCE)
        with path.open("rb", buffering=0) as reader:
            wait_until(lambda: reader.seek(0, os.SEEK_END) == 2 * len(LINE), PATIENCE)
        return
    pytest.fail("the writer and another process have always got the same size")


@pytest.mark.slow
def test_reader_waits_through_a_short_outage(host: LoggerMount) -> None:
    for _ in range(10):
        with new_log(host) as (log, path), ThreadPoolExecutor(1) as pool:
            with uncommitted_line(host, log, path):
                if os.fstat(log).st_size == int(run("stat", "-c%s", path).stdout):
                    continue  # the lease has run out, or the line has overtaken the signals
                end = pool.submit(seek_as_reader, path)
                wait([end], timeout=2)
            if end.exception() is None:  # a slow machine can outlast the reader's wait
                assert end.result() == 2 * len(LINE)
                return
    pytest.fail("no reader has found the end")


@pytest.mark.parametrize("reason", ["readable", "reader", "lock"])
def test_other_writers_get_only_stored_lines(host: LoggerMount, reason: str) -> None:
    flags = os.O_RDWR | os.O_APPEND | os.O_CREAT if reason == "readable" else APPEND
    with new_log(host, flags) as (log, path), contextlib.ExitStack() as stack:
        if reason == "reader":
            stack.enter_context(path.open())
        if reason == "lock":
            fcntl.flock(log, fcntl.LOCK_EX)
        for _ in range(50):
            os.write(log, LINE)
            assert os.fstat(log).st_size <= (host.cluster.m / path.name).stat().st_size


def test_refused_lines_leave_the_size(host: LoggerMount) -> None:
    with contextlib.suppress(PermissionError), new_log(host) as (log, path):
        with ThreadPoolExecutor(1) as pool, contextlib.suppress(PermissionError):
            seal = pool.submit(host.cluster.cli, "seal", f"/{path.name}")
            while not seal.done():
                os.write(log, LINE)
                os.fstat(log)
        seal.result()
        host.await_drained()
        stored = len((host.cluster.m / path.name).read_bytes())
        wait_until(lambda: os.fstat(log).st_size == stored, PATIENCE)


def test_size_never_shrinks_or_counts_a_line_twice(host: LoggerMount) -> None:
    """A slow cluster can move lines to the spool, which a size may lack."""
    before = total = 0
    with new_log(host) as (log, path):
        for number in range(2000):
            if number % 500 == 250:
                with (host.cluster.m / path.name).open("ab") as other:
                    total += other.write(LINE)
            total += os.write(log, LINE)
            size = path.stat().st_size
            assert before <= size <= total
            before = size
        wait_until(lambda: path.stat().st_size == total, PATIENCE)


def test_outage_does_not_delay_the_rename_of_every_log(host: LoggerMount) -> None:
    def job_skips_the_wait() -> bool:
        with new_log(host) as (log, path):
            os.write(log, LINE)
        start = time.monotonic()
        path.rename(path.with_suffix(".done"))
        return time.monotonic() - start < 1  # a wait for the spool takes at least this long

    with host.cluster.servers_paused("chunkserver"):
        wait_until(job_skips_the_wait, PATIENCE)
    host.await_drained()

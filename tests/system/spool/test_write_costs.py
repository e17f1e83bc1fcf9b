"""Counts the requests for one line of common logging programs, with `logger`."""

import contextlib
import fcntl
import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import Cluster
from harness.here import Here
from harness.logger_mount import LoggerMount, logger_mount
from harness.request_counts import average, count_requests

LINES = 300
APPEND = os.O_WRONLY | os.O_APPEND | os.O_CREAT
REOPEN = {"lookup": 1, "getattr": 1, "open": 1, "write": 1, "flush": 1, "release": 1}
MOST_REQUESTS = {
    "stat": {"lookup": 1, "getattr": 1, "write": 1},
    "seek": {"getattr": 1, "write": 1},
    "reopen": REOPEN,
    "lock": REOPEN | {"flock": 1},
}


@pytest.fixture(scope="module")
def host() -> Iterator[LoggerMount]:
    with contextlib.closing(Cluster(mounts=1, closed=False)) as cluster:
        with logger_mount(cluster, "host", options="noinotify") as mount:
            yield mount


@pytest.mark.parametrize("habit", MOST_REQUESTS)
def test_requests_for_a_line(host: LoggerMount, habit: str) -> None:
    path = host.point / habit
    with path.open("ab", buffering=0) as log:
        before = count_requests(host.cluster, host.point)
        for _ in range(LINES):
            if habit in ("stat", "seek"):
                path.stat() if habit == "stat" else log.seek(0, os.SEEK_END)
                log.write(b"a line\n")
                continue
            descriptor = os.open(path, APPEND)
            if habit == "lock":
                fcntl.flock(descriptor, fcntl.LOCK_EX)
            os.write(descriptor, b"a line\n")
            os.close(descriptor)
        counts = average(count_requests(host.cluster, host.point) - before, LINES)
    assert counts["write"] == 1
    for name, count in counts.items():
        # A slow disk sends syncs through the spool, whose deliveries the master confirms.
        if habit in ("stat", "seek") or not name.startswith("master"):
            assert count <= MOST_REQUESTS[habit].get(name, 0), counts


def test_a_new_log_in_a_series_takes_one_commit(here: Here, tmp_path: Path) -> None:
    def count_operations() -> int:
        (tmp_path / "backup").unlink(missing_ok=True)
        return int(here.cluster.json("admin", "backup", tmp_path / "backup")["index"])

    def create(number: int) -> int:
        before = count_operations()
        with open(here.m / f"{number}.log", "ab") as log:
            log.write(b"line\n")
        return count_operations() - before

    # The first logs begin the series, and the master's background work also adds operations.
    assert min(map(create, range(20))) == 1
    assert {log.read_bytes() for log in here.m2.iterdir()} == {b"line\n"}


def test_a_series_of_empty_files_stops_getting_chunks(here: Here) -> None:
    def has_chunk(number: int) -> bool:
        (here.m / str(number)).touch(exist_ok=False)
        return bool(here.cluster.admin_file(f"{here.name}/{number}")["chunks"])

    assert not any([has_chunk(number) for number in range(20)][10:])


def test_a_create_in_a_series_does_not_wait_for_the_chunkservers(here: Here) -> None:
    for number in range(12):
        (here.m / str(number)).write_bytes(b"line\n")
    with here.cluster.servers_paused("chunkserver"):
        (here.m / "last").write_bytes(b"")
    assert (here.m2 / "last").read_bytes() == b""

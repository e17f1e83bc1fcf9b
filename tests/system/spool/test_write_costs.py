"""Counts the requests for one line of common logging programs, with `logger`."""

import contextlib
import fcntl
import os
from collections.abc import Iterator

import pytest

from cluster import Cluster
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

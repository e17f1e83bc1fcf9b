"""Counts the requests that it takes to read unsealed logs again."""

import os
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import Cluster
from harness.here import Here
from harness.request_counts import average, count_requests

LINE = b"x" * 199 + b"\n"


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    """No other test's clients add to the counts of this master."""
    one = Cluster(closed=False)
    yield one
    one.close()


@pytest.fixture(params=["plain", "logger"])
def point(here: Here, tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[Path]:
    options = f"logger,spool={tmp_path}/spool" if request.param == "logger" else ""
    with here.cluster.mounted(options, subdirectory=here.name) as mounted:
        yield mounted


def scan(path: Path, buffer_bytes: int) -> bytes:
    """Makes the system calls of grep and awk, independently of their versions."""
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fstat(descriptor)
        return b"".join(iter(lambda: os.read(descriptor, buffer_bytes), b""))
    finally:
        os.close(descriptor)


def test_a_small_log_waits_for_the_master_once(here: Here, point: Path) -> None:
    names, content = [f"{number}.log" for number in range(40)], LINE * 50
    for name in names:
        (here.m / name).write_bytes(content)
    for name in names:
        assert scan(point / name, 96 << 10) == content
    before = count_requests(here.cluster, point)
    for name in names:
        assert scan(point / name, 96 << 10) == content
    cost = average(count_requests(here.cluster, point) - before, len(names))
    # Releases are sent in the background, and share a request only if the reader is fast.
    limits = Counter({"lookup": 1, "getattr": 2, "open": 1, "read": 2, "flush": 1, "release": 1,
                      "master open": 1, "master release": 1})
    assert cost["open"] == 1
    assert not cost - limits


def test_small_logs_in_the_order_of_a_listing_share_their_opens(here: Here, point: Path) -> None:
    for number in range(200):
        (here.m / f"{number}.log").write_bytes(LINE)
    before = count_requests(here.cluster, point)
    for name in os.listdir(point):
        assert scan(point / name, 96 << 10) == LINE
    assert (count_requests(here.cluster, point) - before)["master open"] < 50


def test_logs_that_were_opened_ahead_stay_coherent(here: Here, point: Path) -> None:
    for number in range(40):
        (here.m / f"{number:02}.log").write_bytes(LINE)
    names = os.listdir(point)
    for name in names[:11]:  # the last request has opened eight more
        assert scan(point / name, 4096) == LINE
    with open(point / names[11], "rb") as removed:
        (here.m / names[11]).unlink()
        (here.m / names[12]).unlink()
        for directory, name in (here.m, names[13]), (point, names[14]):
            with open(directory / name, "ab") as log:
                log.write(LINE)
        assert removed.read() == LINE
    assert not (point / names[12]).exists()
    assert scan(point / names[13], 4096) == (here.m / names[14]).read_bytes() == LINE * 2


def test_a_small_read_takes_one_request_and_no_cache_miss(here: Here, point: Path) -> None:
    content = LINE * 7500
    (here.m / "log").write_bytes(content)
    assert scan(point / "log", 128 << 10) == content
    misses = here.cluster.json("mount-stats", point)["cache_misses"]
    before = count_requests(here.cluster, point)
    assert scan(point / "log", 4096) == content
    cost = average(count_requests(here.cluster, point) - before, len(content) // 4096)
    assert cost == Counter(read=1)
    assert here.cluster.json("mount-stats", point)["cache_misses"] == misses

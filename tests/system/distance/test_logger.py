"""With `logger` and a distant cluster, syncs use the spool, and the host still sees its lines."""

import contextlib
import os
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from chaos import network
from chaos.hosts import Hosts
from cluster import PATIENCE
from distance.network import Distance, DistantNetwork
from distance.place import CHUNK_BYTES, LINE
from tools import wait_until

BACKLOG_AFTER_SECONDS = 1  # older lines count as a backlog, for which no call waits

pytestmark = pytest.mark.alone


@pytest.fixture(scope="module")
def hosts() -> Iterator[Hosts]:
    if missing := network.available():
        pytest.skip(missing)
    with contextlib.closing(Hosts(
        3, 2, CHUNK_BYTES, network=DistantNetwork, spool=True, mount_options=["logger"],
    )) as started:
        # A commit takes less than the 50 ms after which any sync uses the spool.
        started.network.set_distance(Distance(round_trip_ms=15))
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


def test_synced_lines_of_a_removed_file_are_not_refused(hosts: Hosts) -> None:
    def has_no_refusal() -> bool:
        path = hosts.mount_points[0] / "temporary"
        append_lines(path, 12)
        refused = spool(hosts)["refused_records"]
        with path.open("ab", buffering=0) as log:
            path.unlink()
            log.write(LINE)
            os.fsync(log)
        wait_until(lambda: spool(hosts)["bytes"] == 0, PATIENCE)
        return bool(spool(hosts)["refused_records"] == refused)

    wait_until(has_no_refusal, PATIENCE)  # a commit that takes 50 ms does use the spool

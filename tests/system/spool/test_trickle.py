"""A `logger` mount sends the unsynced lines of all its logs in few messages."""

import contextlib
import os
import time

from cluster import Cluster
from harness.logger_mount import logger_mount
from harness.logs import opened, write_synced
from operations.scrape import metrics
from tools import wait_until

CHUNKSERVERS = 3
LINE = b"a line\n"


def syncs(cluster: Cluster) -> float:
    """A chunkserver syncs its journal at most once for each message."""
    samples = metrics(cluster.process("cs1")["address"]).items()
    return float(sum(count for (name, _), count in samples
                     if name == "appendfs_store_commit_seconds_count"))


def test_messages_depend_on_time_not_on_lines() -> None:
    with contextlib.closing(Cluster(mounts=1, closed=False)) as cluster, \
            logger_mount(cluster, "web1") as host, contextlib.ExitStack() as stack:
        logs = [stack.enter_context(opened(host.point / f"{n}.log")) for n in range(30)]
        for log in logs:
            write_synced(log, LINE)
        before, began = syncs(cluster), time.monotonic()
        for number in range(300):
            os.write(logs[number % 30], LINE)
            time.sleep(0.005)  # the pace of the load
        wait_until(lambda: all((cluster.m / f"{n}.log").read_bytes() == LINE * 11
                               for n in range(30)))
        messages = (time.monotonic() - began) * 10 * CHUNKSERVERS  # each may be a primary
        # The first line after a sync is sent at once.
        assert 0 < syncs(cluster) - before <= len(logs) + messages

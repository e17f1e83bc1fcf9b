"""Appends continue while a chunkserver hangs or is slow, and operators learn which one it is."""

import os
import random
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

import pytest

from cluster import PATIENCE, Cluster
from harness.admin import events
from harness.processes import paused
from operations.scrape import metrics
from tools import wait_until

MakeCluster = Callable[..., Cluster]


def chunkservers(cluster: Cluster) -> dict[str, int]:
    """Returns the process id for each address."""
    processes = cluster.status()["processes"]
    return {one["address"]: one["pid"] for one in processes if one["role"] == "chunkserver"}


def primary_of(cluster: Cluster, path: str) -> str | None:
    chunk: dict[str, Any] = cluster.admin_file(path)["chunks"][-1]
    replicas = chunk["replicas"]
    return next((r["address"] for r in replicas if r["server_id"] == chunk["primary_id"]), None)


@contextmanager
def throttled(pid: int) -> Iterator[None]:
    """Lets the process run for a seventh of the time, like a container with a small CPU quota."""
    done = threading.Event()

    def throttle() -> None:
        while not done.wait(0.1):
            os.kill(pid, signal.SIGSTOP)
            done.wait(0.6)
            os.kill(pid, signal.SIGCONT)

    thread = threading.Thread(target=throttle)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


def test_large_batches_are_forwarded_and_survive_a_hung_middle(make_cluster: MakeCluster) -> None:
    cluster = make_cluster()
    servers = chunkservers(cluster)
    written = bytearray()
    with open(cluster.m / "stream", "ab", buffering=0) as file:

        def append() -> None:
            block = random.randbytes(512 << 10)
            file.write(block)
            os.fsync(file.fileno())
            written.extend(block)

        def append_and_find_middle() -> str | None:
            append()
            forwarded = ("appendfs_replication_forwarded_bytes_total", ())
            return next((address for address in servers if metrics(address)[forwarded]), None)

        middle = wait_until(append_and_find_middle, PATIENCE, "a server forwards batches")
        with paused(servers[middle]):
            for _ in range(4):
                append()
    assert (cluster.m2 / "stream").read_bytes() == written


@pytest.mark.slow
def test_a_slow_primary_is_replaced_and_reported(make_cluster: MakeCluster) -> None:
    cluster = make_cluster(mounts=1)
    lines: list[bytes] = []
    with open(cluster.m / "log", "ab", buffering=0) as file:

        def append_and_find_primary() -> str | None:
            lines.append(b"line %d\n" % len(lines))
            file.write(lines[-1])
            os.fsync(file.fileno())
            return primary_of(cluster, "/log")

        def is_reported() -> bool:
            status = cluster.admin_status()
            assert slow in [server["address"] for server in status["slow_servers"]]
            assert f"({slow}) is slow" in "\n".join(status["reasons"])
            assert any(s["slow"] for s in cluster.json("admin", "servers") if s["address"] == slow)
            return any(
                name == "appendfs_server_slow" and ("address", slow) in labels and value == 1
                for (name, labels), value in metrics(cluster.master).items()
            )

        slow = wait_until(append_and_find_primary)
        with throttled(chunkservers(cluster)[slow]):
            wait_until(is_reported, PATIENCE, "the slow server is reported")
            wait_until(
                lambda: append_and_find_primary() not in (None, slow), PATIENCE, "a new primary"
            )
    assert events(cluster, "--kind", "server-slow")
    assert (cluster.m / "log").read_bytes() == b"".join(lines)

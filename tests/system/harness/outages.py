"""Takes all servers of a cluster away from its mounts."""

import contextlib
import os
from collections.abc import Iterator
from pathlib import Path

from cluster import Cluster
from tools import wait_until


@contextlib.contextmanager
def outage(cluster: Cluster, *noticed_by: Path, kill: bool = False) -> Iterator[None]:
    """Begins when no server responds, and the `offline` mounts at `noticed_by` have gone offline.

    A paused server later receives what was sent to it meanwhile. With `kill`, that is lost.
    """
    with _servers_killed(cluster) if kill else cluster.servers_paused():
        for point in noticed_by:
            wait_until(lambda: _is_offline(cluster, point), what=f"{point} has noticed the outage")
        yield


@contextlib.contextmanager
def _servers_killed(cluster: Cluster) -> Iterator[None]:
    cluster.lose_power()
    try:
        yield
    finally:
        cluster.start()
    cluster.settle()


def _is_offline(cluster: Cluster, point: Path) -> bool:
    os.statvfs(point)  # a mount notices an outage only while it has a request for the master
    return "offline" in cluster.json("mount-stats", point)["spool"]["trouble"]

"""A cluster with the setup of README.md, which serves many sequences."""

import contextlib
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from cluster import Cluster
from harness.logger_mount import LoggerMount, logger_mount

TOP = "/web"
SERVICE = 33
ROTATION_RULE = ("rotate", TOP, "--every", "1d", "--above", "1G")
EXPIRY_RULE = ("expire", TOP, "--after", "30d")
# A call that may wait for the cluster must outlast an outage, however slow the machine is.
OPTIONS = "timeout=2m"


@dataclass
class Fleet:
    cluster: Cluster
    host: LoggerMount
    guest: LoggerMount  # it may only append, and its owner is the service's user
    # The oracle reads through a third mount, because a lookup changes what a mount knows.
    observer: Path

    @property
    def mounts(self) -> tuple[LoggerMount, LoggerMount]:
        return self.host, self.guest

    def await_drained(self) -> None:
        for mount in self.mounts:
            mount.await_drained()


@contextlib.contextmanager
def running_fleet() -> Iterator[Fleet]:
    with contextlib.closing(Cluster(mounts=1, masters=3, chunk_bytes=4 << 20)) as cluster:
        cluster.cli("mkdir", TOP)
        cluster.cli(*ROTATION_RULE)
        cluster.cli(*EXPIRY_RULE)
        rights = ("--directory", TOP, "--rights", "append", "--owner", f"{SERVICE}:{SERVICE}")
        cluster.join(cluster.cli("admin", "invite", "mount", *rights).stdout, "guest")
        with logger_mount(cluster, "host", TOP, options=OPTIONS) as host, \
                logger_mount(cluster, "guest", identity="guest", options=OPTIONS) as guest:
            yield Fleet(cluster, host, guest, cluster.m / TOP[1:])

"""A cluster with the setup of README.md, which serves many sequences."""

import contextlib
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from cluster import Cluster
from explore.habits.link import Link, in_namespace, running_link
from harness.logger_mount import LoggerMount, logger_mount

TOP = "/web"
SERVICE = 33
ROTATION_RULE = ("rotate", TOP, "--every", "1d", "--above", "1G")
EXPIRY_RULE = ("expire", TOP, "--after", "30d")
# A call that may wait for the cluster must outlast an outage, however slow the machine is.
HOST_OPTIONS = "timeout=2m"
GUEST_TIMEOUT_SECONDS = 30  # the default, which a long outage exceeds
SETTINGS = {"APPENDFS_SESSION_TIMEOUT": "20s"}


@dataclass
class Fleet:
    cluster: Cluster
    link: Link  # between the cluster and all mounts except the observer
    host: LoggerMount
    guest: LoggerMount  # it may only append, and its owner is the service's user
    follower: LoggerMount  # its timeout passes many times in a long outage
    locker: LoggerMount  # with `local_lock`
    plain: LoggerMount  # without `logger`, so its programs wait in an outage
    # The oracle reads through a third mount, because a lookup changes what a mount knows.
    observer: Path

    @property
    def mounts(self) -> tuple[LoggerMount, ...]:
        return self.host, self.guest, self.locker, self.plain

    def await_drained(self) -> None:
        for mount in self.mounts:
            mount.await_drained()


@contextlib.contextmanager
def running_fleet() -> Iterator[Fleet]:
    with running_link() as link, contextlib.closing(
        Cluster(mounts=1, masters=3, chunk_bytes=4 << 20, settings=SETTINGS)
    ) as cluster, contextlib.ExitStack() as stack:
        cluster.cli("mkdir", TOP)
        cluster.cli(*ROTATION_RULE)
        cluster.cli(*EXPIRY_RULE)
        rights = ("--directory", TOP, "--rights", "append", "--owner", f"{SERVICE}:{SERVICE}")
        cluster.join(cluster.cli("admin", "invite", "mount", *rights).stdout, "guest")
        with in_namespace(link.host_namespace):
            host, guest, follower, locker = [stack.enter_context(mount) for mount in (
                logger_mount(cluster, "host", TOP, options=HOST_OPTIONS),
                logger_mount(cluster, "guest", identity="guest"),
                logger_mount(cluster, "follower", TOP, options="timeout=5s"),
                logger_mount(cluster, "locker", TOP, options=f"{HOST_OPTIONS},local_lock"),
            )]
            point = stack.enter_context(cluster.mounted(HOST_OPTIONS, TOP))
        plain = LoggerMount(cluster, point, cluster.json("mount-stats", point)["pid"])
        yield Fleet(cluster, link, host, guest, follower, locker, plain, cluster.m / TOP[1:])

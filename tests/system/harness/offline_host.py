"""A host with an `offline` mount that can be rebooted while the cluster is away."""

import contextlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from cluster import PATIENCE, STAGE, Cluster, environment, mounts_below
from harness.here import Here
from harness.processes import daemon_of, has_exited, kill_daemon, kill_mount, paused
from tools import run, wait_until


class OfflineHost:
    """Keeps its spool in `directory`, and its mount point among those of the cluster."""

    def __init__(
        self, cluster: Cluster, directory: Path, options: str = "", subdirectory: str = "",
        identity: str = "mount1",
    ) -> None:
        self.cluster = cluster
        self.directory = directory
        self.spool = directory / "spool"
        self.point = cluster.dir / "mnt" / f"{directory.parent.name}-{directory.name}"
        self._source = cluster.master + subdirectory
        self._options = f"spool={self.spool},spool_size=64M,ack=spool{options}"
        self._identity = identity
        self.pid = 0
        directory.mkdir(exist_ok=True)
        self.point.mkdir(parents=True)

    def try_mount(self, options: str) -> str:
        """Returns the error message, or an empty string if it has mounted."""
        result = run(
            STAGE / "sbin" / "mount.appendfs", self._source, self.point, "-o",
            f"{self._options},{options}", check=False,
            env=environment(**self.cluster.identity(self._identity)),
        )
        if result.returncode != 0:
            return str(result.stderr)
        self.pid = self.cluster.json("mount-stats", self.point)["pid"]
        return ""

    def mount(self, during_outage: bool = False) -> None:
        wait = "100ms" if during_outage else "60s"
        error = self.try_mount(f"offline,connect_timeout={wait}")
        assert not error, error

    def await_remembered(self, *names: str) -> None:
        """The mount saves the names that it has used in the background."""
        saved = self.spool / "names"
        wait_until(lambda: all(f" ={name} " in saved.read_text() for name in names))

    def crash(self) -> None:
        """Ends the mount as a power failure does."""
        kill_mount({"pid": self.pid, "daemon_pid": daemon_of(self.pid)})
        run("umount", "-l", self.point)

    def kill_daemon(self) -> None:
        """Returns when the next daemon serves."""
        kill_daemon(self.pid)
        wait_until(self.spool_stats)

    def upgrade(self) -> None:
        self.cluster.cli("mount-restart", self.point)

    def unmount(self) -> None:
        if mounts_below(self.point):
            run("umount", self.point)
            wait_until(lambda: has_exited(self.pid), PATIENCE)

    def paused(self) -> contextlib.AbstractContextManager[None]:
        """Extends the outage for this host alone, while others use the cluster."""
        return paused(daemon_of(self.pid))

    def spool_stats(self) -> dict[str, Any]:
        stats: dict[str, Any] = self.cluster.json("mount-stats", self.point)["spool"]
        return stats

    def await_drained(self) -> None:
        def is_empty() -> bool:
            stats = self.spool_stats()
            assert stats["bytes"] == 0, stats
            return True

        wait_until(is_empty, PATIENCE, "an empty spool")


@contextlib.contextmanager
def logger_host(
    here: Here, directory: Path, timeout: str = "1h", options: str = ""
) -> Iterator[OfflineHost]:
    """A host that has mounted the test's directory with `logger`. `timeout` may be empty."""
    options += f",logger,timeout={timeout}" if timeout else ",logger"
    host = OfflineHost(here.cluster, directory, options, here.name)
    host.mount()
    try:
        yield host
    finally:
        host.unmount()

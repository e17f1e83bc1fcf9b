"""A host's mount with the option `logger`."""

import contextlib
import os
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from cluster import EMULATING_APPENDFS, PATIENCE, STAGE, Cluster, environment, mounts_below
from tools import DIES_WITH_US, daemon, run, wait_until


@dataclass
class LoggerMount:
    cluster: Cluster
    point: Path
    keeper: int

    def await_drained(self) -> None:
        """Waits until the cluster has every record."""
        def is_drained() -> bool:
            stats = self.cluster.json("mount-stats", self.point)
            spool = stats.get("spool", {"bytes": 0})
            assert spool["bytes"] == stats["queued_bytes"] == 0, spool
            return True

        wait_until(is_drained, PATIENCE, f"{self.point.name} has sent its records")


@contextlib.contextmanager
def logger_mount(
    cluster: Cluster, name: str, directory: str = "", identity: str = "mount1", options: str = "rw",
    program: Path = STAGE / "sbin" / "mount.appendfs", versions: str = "",
    settings: dict[str, str] | None = None,
) -> Iterator[LoggerMount]:
    """Runs in the foreground, so that it dies with the test and logs beside the servers. With
    `versions`, it emulates a release with these wire versions."""
    variables = environment(**cluster.identity(identity), **settings or {})
    if versions:
        program = EMULATING_APPENDFS.with_name("mount.appendfs")
        variables["APPENDFS_PROTOCOL"] = versions
    point = cluster.dir / "mnt" / name
    point.mkdir()
    for parent in (cluster.dir, point.parent):
        parent.chmod(0o755)  # for users other than root
    with open(cluster.dir / "log" / f"{name}.log", "ab") as messages, daemon(
        *DIES_WITH_US, program, "-F", "-o", f"logger,spool={cluster.dir}/spool-{name},{options}",
        cluster.master + directory, point, env=variables, stderr=messages, start_new_session=True,
    ) as keeper:
        try:
            wait_until(lambda: mounts_below(point) and os.statvfs(point), what=f"{name} is mounted")
            yield LoggerMount(cluster, point, keeper.pid)
        finally:
            run("umount", "-l", point, check=False)

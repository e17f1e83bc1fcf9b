"""The setup that README.md recommends, with hosts that can fail in every way."""

import contextlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from cluster import PATIENCE, STAGE, Cluster, environment, mounts_below
from explore.program import Program
from harness.disks import break_disk
from harness.logs import APPEND
from harness.processes import has_exited, kill_mount
from tools import run, wait_until

WWW_DATA = 33


@contextlib.contextmanager
def recommended_cluster(chunkservers: int = 3) -> Iterator[Cluster]:
    with contextlib.closing(Cluster(chunkservers, mounts=1, masters=3)) as cluster:
        for parent in cluster.dir, cluster.m.parent:
            parent.chmod(0o755)
        run("install", "-d", "-o", WWW_DATA, cluster.m / "web")
        cluster.cli("rotate", "/web", "--every", "1d", "--above", "1G")
        cluster.cli("expire", "/web", "--after", "30d")
        wait_until(lambda: cluster.all_masters_vote(3), PATIENCE)
        yield cluster


def lines_of(cluster: Cluster, log: str) -> list[str]:
    """A time range includes the rotated files, oldest first."""
    return str(cluster.cli("cat", "--since", "1d", f"/web/{log}").stdout).splitlines()


class Host:
    """Has a disk, a mount and a service that runs as www-data.

    The option `spool=` gets a directory on that disk.
    """

    def __init__(self, cluster: Cluster, name: str, options: str, identity: str = "mount1") -> None:
        self.cluster, self.name, self._identity = cluster, name, identity
        self.point: Path = cluster.dir / "mnt" / name
        self._disk, self._image = cluster.dir / f"disk-{name}", cluster.dir / f"{name}.image"
        self.options = options.replace("spool=", f"spool={self._disk}/spool,spool_size=1G")
        self.has_spool = self.options != options
        self.point.mkdir()
        self._disk.mkdir()
        self.replace_disk()
        self.service = Program(self.point, WWW_DATA)

    def close(self) -> None:
        self.service.kill()
        if mounts_below(self.point):
            self.kill_mount()

    def mount(self, connect_timeout: str = "90s") -> None:
        run(STAGE / "sbin" / "mount.appendfs", self.cluster.master, self.point, "-o",
            f"{self.options},connect_timeout={connect_timeout}", timeout=2 * PATIENCE,
            env=environment(**self.cluster.identity(self._identity)))

    def unmount(self) -> None:
        keeper = self.stats()["pid"]
        wait_until(lambda: run("umount", self.point))  # it is busy until the service has exited
        wait_until(lambda: has_exited(keeper), PATIENCE)

    def restart_service(self) -> None:
        self.service.kill()
        self.service = Program(self.point, WWW_DATA)

    def kill_mount(self) -> None:
        self._kill(self.stats())

    def cut_power(self) -> None:
        """The disk loses all that is not synced."""
        stats = self.stats()
        break_disk(self._disk)
        self._kill(stats)
        self._unmount_disk()
        run("mount", "-o", "loop", self._image, self._disk)

    def replace_disk(self) -> None:
        if self._image.exists():
            self._unmount_disk()
            self._image.unlink()
        run("mkfs.ext4", "-q", "-E", "lazy_journal_init=1", "-N", "1024", self._image, "2G")
        run("mount", "-o", "loop", self._image, self._disk)

    def open(self, log: str) -> int:
        return int(self.service.call("open", f"web/{log}", APPEND, 0o644))

    def write(self, descriptor: int, line: str) -> None:
        assert self.service.call("write", descriptor, f"{line}\n".encode()) == len(line) + 1

    def write_synced(self, descriptor: int, line: str) -> None:
        self.write(descriptor, line)
        self.service.call("fsync", descriptor)

    def stats(self) -> dict[str, Any]:
        return dict(self.cluster.json("mount-stats", self.point))

    def spooled_lines(self, log: str) -> list[str]:
        printed = self.cluster.cli("spool", "cat", self._disk / "spool", f"/web/{log}")
        return str(printed.stdout).splitlines()

    def await_drained(self) -> None:
        def is_drained() -> bool:
            stats = self.stats()
            return not stats["queued_bytes"] and not (self.has_spool and stats["spool"]["bytes"])

        wait_until(is_drained, PATIENCE, f"{self.name} has sent its records")

    def _kill(self, stats: dict[str, Any]) -> None:
        kill_mount({"pid": stats["pid"], "daemon_pid": stats.get("daemon_pid") or stats["pid"]})
        run("umount", "-l", self.point)

    def _unmount_disk(self) -> None:
        wait_until(lambda: run("umount", self._disk))  # the keeper may still be exiting


@contextlib.contextmanager
def mounted_host(
    cluster: Cluster, name: str, options: str = "logger,spool=", identity: str = "mount1"
) -> Iterator[Host]:
    with contextlib.closing(Host(cluster, name, options, identity)) as host:
        host.mount()
        yield host

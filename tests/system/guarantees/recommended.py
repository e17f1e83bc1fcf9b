"""The setup that README.md recommends, with hosts that can fail in every way."""

import contextlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from cluster import PATIENCE, STAGE, Cluster, environment, mounts_below
from explore.program import Program
from harness.disks import break_disk
from harness.fleet import SERVICE, TOP, WWW_DATA, Fleet
from harness.logs import APPEND
from harness.processes import has_exited, kill_mount
from tools import run, wait_until

LOGGER, NO_OPTIONS = "logger,spool=", "defaults"


class Host:
    """Has a disk, a mount and a service that runs as www-data.

    The option `spool=` gets a directory on that disk.
    """

    def __init__(self, cluster: Cluster, name: str, options: str, identity: str, top: str) -> None:
        """`top` is the path in the cluster of the mount's root."""
        self.cluster, self.name, self._identity, self._top = cluster, name, identity, top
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

    def path(self, log: str) -> str:
        return f"{self._top}/{SERVICE}/{log}"

    def lines_of(self, log: str) -> list[str]:
        """A time range includes the rotated files, oldest first."""
        return str(self.cluster.cli("cat", "--since", "1d", self.path(log)).stdout).splitlines()

    def open(self, log: str) -> int:
        return int(self.service.call("open", f"{SERVICE}/{log}", APPEND, 0o644))

    def write(self, descriptor: int, line: str) -> None:
        assert self.service.call("write", descriptor, f"{line}\n".encode()) == len(line) + 1

    def write_synced(self, descriptor: int, line: str) -> None:
        self.write(descriptor, line)
        self.service.call("fsync", descriptor)

    def stats(self) -> dict[str, Any]:
        return dict(self.cluster.json("mount-stats", self.point))

    def spooled_lines(self, log: str) -> list[str]:
        printed = self.cluster.cli("spool", "cat", self._disk / "spool", f"/{SERVICE}/{log}")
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
    cluster: Cluster, fleet: Fleet | None, name: str, options: str = LOGGER
) -> Iterator[Host]:
    """A host of the fleet. Without one, it has the whole tree, and shares its logs."""
    if fleet:
        fleet.enrol(name)
    identity, top = (name, f"{TOP}/{name}") if fleet else ("mount1", "")
    with contextlib.closing(Host(cluster, name, options, identity, top)) as host:
        host.mount()
        Fleet.prepare(host.point)
        yield host

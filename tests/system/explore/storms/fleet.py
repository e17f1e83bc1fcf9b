"""A cluster and two hosts on small file systems, which one sequence may fill."""

import contextlib
import errno
import os
import shutil
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from cluster import Cluster
from harness.logger_mount import logger_mount
from tools import run

MIB = 1 << 20
CHUNK_BYTES, SPOOL_BYTES, QUEUE_BYTES = 2 * MIB, 8 * MIB, 4 * MIB
SERVERS = ("cs1", "cs2", "cs3")
SERVER_RESERVE = 256 * MIB  # which a chunkserver keeps free for recoveries
# The chunkservers differ, so that the sum of their free space is misleading.
DISK_MIB = {"cs1": 640, "cs2": 640, "cs3": 900, "master": 200, "host": 64}
DISK_INODES = 4000
# A call that may wait for the cluster must outlast an outage, however slow the machine is.
OPTIONS = f"timeout=100s,queue={QUEUE_BYTES}"


@dataclass
class Disk:
    """A tmpfs. Ballast stands for other data on it, so that a small storm takes the rest."""

    point: Path

    def mount(self) -> None:
        self.point.mkdir()
        options = f"size={DISK_MIB[self.point.name]}m,nr_inodes={DISK_INODES},mode=700"
        run("mount", "-t", "tmpfs", "-o", options, "tmpfs", self.point)

    @property
    def free_bytes(self) -> int:
        return shutil.disk_usage(self.point).free

    @property
    def has_ballast(self) -> bool:
        return (self.point / "ballast").exists()

    def leave_bytes(self, count: int) -> None:
        with self._adding_ballast() as directory, open(directory / "bytes", "ab") as file:
            while (excess := self.free_bytes - count) > 0:
                os.posix_fallocate(file.fileno(), file.seek(0, os.SEEK_END), min(excess, MIB))

    def leave_inodes(self, count: int) -> None:
        with self._adding_ballast() as directory:
            (directory / "bytes").touch()
            first = len(os.listdir(directory))
            for number in range(os.statvfs(directory).f_favail - count):
                os.mknod(directory / str(first + number))

    def remove_ballast(self) -> None:
        if self.has_ballast:
            shutil.rmtree(self.point / "ballast")

    @contextlib.contextmanager
    def _adding_ballast(self) -> Iterator[Path]:
        try:
            (self.point / "ballast").mkdir(exist_ok=True)
            yield self.point / "ballast"
        except OSError as error:
            if error.errno != errno.ENOSPC:  # the disk's daemon may take the last space first
                raise


def bytes_below(directory: Path) -> int:
    """Lists before it measures, so that a deleted file and its successor do not both count."""
    total = 0
    for path in [Path(parent, name) for parent, _, names in os.walk(directory) for name in names]:
        with contextlib.suppress(FileNotFoundError):
            total += path.stat().st_blocks * 512
    return total


@dataclass
class Fleet:
    cluster: Cluster  # the oracle reads through its first mount
    disks: dict[str, Disk]
    mounts: dict[str, Path]
    keepers: list[int]
    spool: Path


@contextlib.contextmanager
def running_fleet() -> Iterator[Fleet]:
    def mount_disks(directory: Path) -> None:
        for name in DISK_MIB:
            disks[name] = Disk(directory / name)
            disks[name].mount()

    disks: dict[str, Disk] = {}
    cluster = Cluster(chunk_bytes=CHUNK_BYTES, mount_options=OPTIONS, prepare=mount_disks)
    with contextlib.closing(cluster):
        # Compression would shrink the storm's uniform lines to nothing.
        cluster.cli("admin", "config", "set", "compress", "off")
        cluster.cli("trash", "keep", "7d")
        spool = disks["host"].point / "spool"
        options = f"{OPTIONS},spool={spool},spool_size={SPOOL_BYTES}"
        with logger_mount(cluster, "logger", options=options) as logger:
            keepers = [logger.keeper, cluster.json("mount-stats", cluster.m2)["pid"]]
            try:
                yield Fleet(cluster, disks, {"logger": logger.point, "plain": cluster.m2}, keepers,
                            spool)
            finally:
                for disk in disks.values():
                    disk.remove_ballast()

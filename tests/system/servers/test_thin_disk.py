"""Disks that run out of room behind the file system's back: a thin one, whose pool is full
and is extended later, and a full one that copies on write."""

import os
import shutil
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from cluster import Cluster
from harness.admin import disks_of
from tools import run, wait_until

BLOCK = bytes(range(256)) * 400  # below what goes past the journal
Mount = Callable[[Path, Path], None]


@pytest.fixture
def mount_thin() -> Iterator[Mount]:
    """mount(image, directory): a disk that refuses what it has no room for. Of a request that fits
    in part a loop device writes that part, and says that it wrote all (seen with Linux 6.18): no
    sync can tell. A single page fits or does not."""
    limits: dict[Path, str] = {}

    def mount(image: Path, directory: Path) -> None:
        run("mount", "-o", "loop", image, directory)
        device = Path(run("findmnt", "-no", "SOURCE", directory).stdout.strip())
        limit = Path("/sys/block", device.name, "queue/max_sectors_kb")
        limits.setdefault(limit, limit.read_text(encoding="ascii"))
        limit.write_text("4", encoding="ascii")

    yield mount
    for limit, before in limits.items():
        limit.write_text(before, encoding="ascii")


def make_thin_disk(directory: Path, name: str, mount: Mount) -> None:
    """An ext4 of 2 GiB for the server `name`, below which there is room for a tenth. Without a
    journal, which would stop the whole file system at the first block that it cannot write."""
    pool = directory / "pool"
    pool.mkdir()
    run("mount", "-t", "tmpfs", "-o", "size=200m", "tmpfs", pool)
    image = pool / "image"
    with open(image, "wb") as file:
        file.truncate(2 << 30)
    run("mkfs.ext4", "-q", "-N", "8192", "-O", "^has_journal", image)
    with open(image, "r+b") as file:  # where its own tables are there is room
        tables = file.read(16 << 20)
        file.seek(0)
        file.write(tables)
    (directory / name).mkdir()
    mount(image, directory / name)


def disk_of(cluster: Cluster, name: str) -> dict[str, Any]:
    return disks_of(cluster, name)[0]


@pytest.mark.slow
def test_thin_disk_fills_and_is_extended(
    make_cluster: Callable[..., Cluster], mount_thin: Mount
) -> None:
    cluster = make_cluster(
        chunk_bytes="8M", prepare=lambda directory: make_thin_disk(directory, "cs1", mount_thin)
    )
    paths: list[Path] = []

    def is_full() -> bool:
        paths.append(cluster.m / f"f{len(paths)}")
        with open(paths[-1], "wb", buffering=0) as file:
            for _ in range(60):
                file.write(BLOCK)
            os.fsync(file.fileno())  # two of three have it, whatever becomes of cs1
        disk = disk_of(cluster, "cs1")
        assert disk["failure"] == ""
        return disk["available_bytes"] == 0

    wait_until(is_full, 120, "cs1 says that its disk takes no more")
    run("mount", "-o", "remount,size=3g", cluster.dir / "pool")
    wait_until(lambda: disk_of(cluster, "cs1")["available_bytes"] > 0, what="cs1 has room again")
    cluster.wait_healthy(90)
    # What counts is what the disk has, not the memory of process and kernel.
    cluster.stop()
    run("umount", cluster.dir / "cs1")
    mount_thin(cluster.dir / "pool" / "image", cluster.dir / "cs1")
    cluster.start()
    cluster.wait_healthy(90)
    read = cluster.cli("admin", "fsck", "--read", "/", timeout=120)
    assert " 0 damaged," in read.stdout, read.stdout
    assert disk_of(cluster, "cs1")["failure"] == ""
    for path in paths:
        assert path.read_bytes() == BLOCK * 60


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("mkfs.btrfs"), reason="needs mkfs.btrfs (btrfs-progs)")
def test_full_btrfs_is_used_again_when_there_is_room(
    make_cluster: Callable[..., Cluster]
) -> None:
    def prepare(directory: Path) -> None:
        image = directory / "image"
        with open(image, "wb") as file:
            file.truncate(1 << 30)
        run("mkfs.btrfs", "-q", image)
        (directory / "cs1").mkdir()
        run("mount", "-o", "loop", image, directory / "cs1")

    cluster = make_cluster(prepare=prepare)
    log = cluster.m / "log"

    def append() -> None:
        with open(log, "ab", buffering=0) as file:
            file.write(b"line\n")
            os.fsync(file.fileno())

    append()
    filler = cluster.dir / "cs1" / "somebody-elses"
    with open(filler, "wb", buffering=0) as file:
        for size in (1 << 20, 4096):
            with pytest.raises(OSError):
                while True:
                    file.write(bytes(size))
    wait_until(lambda: disk_of(cluster, "cs1")["available_bytes"] == 0)
    append()
    assert disk_of(cluster, "cs1")["failure"] == ""
    cluster.restart("cs1")  # its pid finds no room
    wait_until(lambda: disk_of(cluster, "cs1")["available_bytes"] == 0)
    append()
    assert disk_of(cluster, "cs1")["failure"] == ""
    filler.unlink()
    wait_until(lambda: disk_of(cluster, "cs1")["available_bytes"] > 0)
    append()
    cluster.wait_healthy(90)
    assert (cluster.m2 / "log").read_bytes() == b"line\n" * 4

"""A disk of its own for each cluster that a test starts.

On the machine's disk, a result would depend on the free space there, and on the syncs of other
tests. Benchmarks and `./dev chaos` run outside pytest, and use the machine's disk.
"""

import enum
import fcntl
import os
import struct
import tempfile
from pathlib import Path

from tools import run

# Far above what a test writes, because servers act on a disk that is 80 % full.
DISK_SIZE = "16G"

EXT4_IOC_SHUTDOWN = 0x8004587D  # from then on the file system answers EIO


class Disk(enum.Enum):
    MACHINE = enum.auto()
    TMPFS = enum.auto()
    EXT4 = enum.auto()  # on a loop device, with real syncs, direct I/O and a page cache


kind = Disk.MACHINE  # conftest.py sets it for each test


def make_directory(prefix: str) -> Path:
    """Returns an empty temporary directory. The caller unmounts and removes it."""
    directory = Path(tempfile.mkdtemp(prefix=prefix)).resolve()
    if kind is Disk.TMPFS:
        run("mount", "-t", "tmpfs", "-o", f"size={DISK_SIZE}", "tmpfs", directory)
    elif kind is Disk.EXT4:
        with tempfile.NamedTemporaryFile() as image:  # the loop device keeps it after the removal
            run("mkfs.ext4", "-q", "-m", "0", "-E", "lazy_journal_init=1", image.name, DISK_SIZE)
            run("mount", "-o", "loop,noinit_itable", image.name, directory)
        (directory / "lost+found").rmdir()
    directory.chmod(0o700)
    return directory


def break_disk(directory: Path) -> None:
    """Makes an ext4 filesystem fail all further calls, and lose what is not synced."""
    descriptor = os.open(directory, os.O_RDONLY)
    try:
        fcntl.ioctl(descriptor, EXT4_IOC_SHUTDOWN, struct.pack("I", 2))  # nothing is flushed
    finally:
        os.close(descriptor)


def move(source: Path | str, target: Path | str) -> None:
    """Moves a file or directory to or from a cluster's disk. `shutil.move` fails on sockets."""
    run("mv", source, target)

"""Writes, rotates and reads logs through a mount."""

import contextlib
import errno
import fcntl
import os
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from cluster import Questions
from tools import fails_with, run, wait_until

APPEND = os.O_WRONLY | os.O_APPEND | os.O_CREAT


def rotated_files(log: Path) -> list[Path]:
    """Oldest first."""
    stamped = re.compile(re.escape(log.name) + r"\.\d{8}T\d{6}Z")
    return sorted(log.with_name(name) for name in os.listdir(log.parent) if stamped.fullmatch(name))


def assert_removal_keeps(path: Path) -> None:
    """For a mount that may only append."""
    text = path.read_bytes()
    path.unlink()
    (kept,) = rotated_files(path)
    assert not path.exists() and kept.read_bytes() == text
    with fails_with(errno.EPERM):
        kept.unlink()
    kept.rename(path)


def contents(log: Path) -> list[bytes]:
    """The bytes of each file. The caller makes sure that no rotation happens meanwhile."""
    return [path.read_bytes() for path in (*rotated_files(log), log)]


def rotate(cluster: Questions, path: str, *noticed_in: Path) -> str:
    """Rotates a log, and returns the rotated file's path in the cluster.

    `noticed_in` are the log's directory on mounts. Each has seen the rotated file on return.
    """
    rotated = str(cluster.json("rotate", path, "--now")["rotated_path"])
    for directory in noticed_in:
        # A process of its own, because a mount answers a log's writers differently.
        wait_until(lambda: os.path.basename(rotated) in run("ls", "-l", directory).stdout)
    return rotated


def write_synced(descriptor: int, data: bytes) -> None:
    assert os.write(descriptor, data) == len(data)
    os.fsync(descriptor)


@contextlib.contextmanager
def opened(path: Path, flags: int = APPEND) -> Iterator[int]:
    descriptor = os.open(path, flags, 0o644)
    try:
        yield descriptor
    finally:
        os.close(descriptor)


def is_locked(path: Path, lock: Any) -> bool:
    with opened(path, APPEND) as fd:
        try:
            lock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return True
        return False


def rotate_by_rename(log: Path, text: str) -> None:
    """Rotates as logrotate does, and starts the new file with `text`."""
    for number in range(len(list(log.parent.glob(f"{log.name}.*"))), 0, -1):
        Path(f"{log}.{number}").rename(f"{log}.{number + 1}")
    log.rename(f"{log}.1")
    log.write_text(text)


def append(path: Path, text: str = "line\n") -> None:
    with open(path, "a", encoding="utf-8") as file:
        file.write(text)


def append_synced(path: Path, data: bytes | str) -> None:
    rest = data.encode() if isinstance(data, str) else data
    with opened(path) as descriptor:
        # The kernel splits a large write, and returns a short count if only its end is refused.
        while rest:
            rest = rest[os.write(descriptor, rest):]
        os.fsync(descriptor)

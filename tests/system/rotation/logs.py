"""The files of a rotated log, as the tests see them."""

import contextlib
import os
import re
from collections.abc import Iterator
from pathlib import Path

from cluster import Cluster

APPEND = os.O_WRONLY | os.O_APPEND | os.O_CREAT


def rotated_files(log: Path) -> list[Path]:
    """Oldest first."""
    stamped = re.compile(re.escape(log.name) + r"\.\d{8}T\d{6}Z")
    return sorted(log.with_name(name) for name in os.listdir(log.parent) if stamped.fullmatch(name))


def contents(log: Path) -> list[bytes]:
    """The bytes of each file. The caller makes sure that no rotation happens meanwhile."""
    return [path.read_bytes() for path in (*rotated_files(log), log)]


def rotate(cluster: Cluster, path: str) -> str:
    """Returns the rotated file's path in the cluster."""
    return str(cluster.json("rotate", path, "--now")["rotated_path"])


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

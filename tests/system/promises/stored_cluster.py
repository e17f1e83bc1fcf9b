"""A cluster of a release, from the directories in `stored/RELEASE` that make_stored.sh made."""

import contextlib
import ctypes
import os
from collections.abc import Iterator
from pathlib import Path

from cluster import Cluster, live_clusters
from harness.disks import make_directory
from ports import first_port
from tools import run

RELEASES = sorted((Path(__file__).resolve().parent / "stored").iterdir())
# Where it was made, and on which ports.
MADE_IN, MADE_AT = "/tmp/appendfs-compat", 23400
BUCKET_ADDRESS = ("127.0.0.1", MADE_AT + 100)
CLONE_NEWNET = 0x40000000


def spooled_lines(name: str, count: int) -> list[bytes]:
    """The contents of a file of the closed cluster that was written through the spool."""
    return [f"line {number} of {name}\n".encode() for number in range(count)]


@contextlib.contextmanager
def private_network() -> Iterator[None]:
    """Moves the calling thread, and the processes that it starts, into a new network namespace,
    where every port is free."""
    libc = ctypes.CDLL(None, use_errno=True)

    def check(result: int) -> None:
        if result != 0:
            error = ctypes.get_errno()
            raise OSError(error, f"network namespace: {os.strerror(error)}")

    with open("/proc/thread-self/ns/net", "rb") as original:
        check(libc.unshare(CLONE_NEWNET))
        try:
            run("ip", "link", "set", "lo", "up")
            yield
        finally:
            check(libc.setns(original.fileno(), CLONE_NEWNET))


class StoredCluster(Cluster):
    """A cluster that an earlier release left: in a directory and on ports of this test's own,
    which `appendfs cluster` reads from cluster.json."""

    def __init__(self, archive: Path, port: int | None = None, **settings: str) -> None:
        self._settings = settings
        self._port = port or first_port()
        self.dir = make_directory("appendfs-test-")
        self.mount_points = [self.dir / "mnt" / "m1"]
        live_clusters.append(self)
        try:
            run("tar", "-C", self.dir, "--strip-components=2", "-xJf", archive)
            (self.dir / "log").mkdir(exist_ok=True)
            self._move_here()
            self._save_identities()
            self.start()
            self.master = self.status()["master"]
        except BaseException:
            self.close()
            raise

    def _move_here(self) -> None:
        layout = self.dir / "cluster.json"
        text = layout.read_text(encoding="utf-8")
        text = text.replace(f"{MADE_IN}/d", str(self.dir)).replace(f"{MADE_IN}/m", str(self.m))
        for nth in range(0, 40, 10):
            text = text.replace(f"127.0.0.1:{MADE_AT + nth}", f"127.0.0.1:{self._port + nth}")
        assert MADE_IN not in text
        layout.write_text(text, encoding="utf-8")

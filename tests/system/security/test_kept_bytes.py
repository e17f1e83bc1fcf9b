"""What is kept is what was written, whatever somebody does to the disk of a chunkserver."""

from collections.abc import Iterator
from itertools import count
from pathlib import Path

import pytest

from cluster import Cluster
from harness.admin import events
from tools import wait_until

LINES = b"".join(b"line %d of the books\n" % i for i in range(1000))
# Changes bytes, and not their CRC32C: it is the sum's polynomial.
FORGERY = bytes([0xF1, 0x76, 0xEC, 0x05, 0x01])
YEARS = count(2026)  # nothing takes the place of a file that is kept


@pytest.fixture(name="books", scope="module")
def _books() -> Iterator[Cluster]:
    cluster = Cluster()
    cluster.cli("compress", "/", "off")
    (cluster.m / "books").mkdir()
    cluster.cli("retain", "/books", "365d")
    yield cluster
    cluster.close()


def keep(cluster: Cluster) -> tuple[str, list[Path]]:
    """A new file, and where its only chunk lies on each server, once its SHA-256 is known."""
    name = f"{next(YEARS)}.csv"
    (cluster.m / "books" / name).write_bytes(LINES)
    cluster.cli("seal", f"/books/{name}")
    wait_until(lambda: "sha256" in cluster.admin_file(f"/books/{name}")["chunks"][0])
    handle = cluster.admin_file(f"/books/{name}")["chunks"][0]["handle"]
    chunk = Path("chunks", f"{handle & 255:02x}", f"{handle:016x}.data")
    replicas = [cluster.process(server)["data_dir"] / chunk for server in ("cs1", "cs2", "cs3")]
    return name, replicas


def forge(replica: Path) -> None:
    with open(replica, "r+b") as file:
        file.seek(100)
        before = file.read(len(FORGERY))
        file.seek(100)
        file.write(bytes(a ^ b for a, b in zip(before, FORGERY)))


@pytest.mark.slow
def test_a_changed_replica_is_made_anew(books: Cluster) -> None:
    name, replicas = keep(books)
    books.kill("master")  # who begins to lead compares all
    forge(replicas[1])
    assert replicas[1].read_bytes() != LINES
    books.restart("master")
    wait_until(lambda: replicas[1].read_bytes() == LINES, timeout=120)
    wait_until(lambda: events(books, "--kind", "replica-changed"))
    assert (books.m / "books" / name).read_bytes() == LINES


@pytest.mark.slow
def test_if_none_is_right_nothing_is_deleted(books: Cluster) -> None:
    _, replicas = keep(books)
    books.kill("master")
    for replica in replicas:
        forge(replica)
    changed = replicas[0].read_bytes()
    books.restart("master")
    wait_until(lambda: events(books, "--kind", "kept-chunk-changed"), timeout=120)
    assert [replica.read_bytes() for replica in replicas] == [changed] * 3

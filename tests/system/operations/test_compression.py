"""Files at rest are stored compressed, and nobody who reads them notices."""

import mmap
import os
import subprocess
from pathlib import Path

import pytest

from tools import wait_until

CHUNK_BYTES = 1 << 20
SERVERS = ("cs1", "cs2", "cs3")


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(chunk_bytes=CHUNK_BYTES)


def chunk_files(cluster, suffix: str) -> list[list[Path]]:
    """Of each server."""
    directories = [Path(cluster.process(name)["data_dir"]) for name in SERVERS]
    return [list(directory.glob(f"chunks/*/*{suffix}")) for directory in directories]


def some_lines(length: int) -> bytes:
    lines = (b"10.0.0.%d GET /item/%d 200\n" % (i % 251, i * i) for i in range(length // 24))
    return b"".join(lines)[:length]


@pytest.mark.slow
def test_full_chunks_shrink_and_are_read_as_before(cluster):
    cluster.cli("compress", "/", "on")
    (cluster.m / "raw").mkdir()
    cluster.cli("compress", "/raw", "off")
    assert "off" in cluster.cli("compress", "/raw").stdout
    content = some_lines(4 * CHUNK_BYTES + 1000)
    (cluster.m / "log").write_bytes(content)
    (cluster.m / "raw/log").write_bytes(content)
    wait_until(lambda: all(len(files) >= 3 for files in chunk_files(cluster, ".zst")))
    assert all(len(files) >= 4 for files in chunk_files(cluster, ".data"))

    assert (cluster.m2 / "log").read_bytes() == content
    by_hand = subprocess.run(
        ["zstd", "-dcq", chunk_files(cluster, ".zst")[0][0]], capture_output=True, check=True
    )
    assert len(by_hand.stdout) > 0 and by_hand.stdout in content
    shown = cluster.json("compress")
    assert {"path": "/raw", "level": 0} in shown["directories"]

    for name in SERVERS:
        cluster.restart(name)
    cluster.wait_healthy()
    with open(cluster.m2 / "log", "ab") as log:
        log.write(b"one more\n")
    assert (cluster.m2 / "log").read_bytes() == content + b"one more\n"
    cluster.cli("admin", "fsck", "--read")

    cluster.cli("seal", "/log")
    with open(cluster.m / "log", "rb") as log:
        with mmap.mmap(log.fileno(), 0, access=mmap.ACCESS_READ) as mapped:
            assert mapped[:] == content + b"one more\n"


@pytest.mark.slow
def test_flipped_byte_is_found_and_mended(cluster):
    cluster.cli("compress", "/", "9")
    content = some_lines(2 * CHUNK_BYTES)
    (cluster.m / "log").write_bytes(content)
    wait_until(lambda: all(len(files) >= 1 for files in chunk_files(cluster, ".zst")))
    victim = chunk_files(cluster, ".zst")[0][0]
    with open(victim, "r+b") as file:
        content_there = file.read()
        at = len(content_there) // 3
        file.seek(at)
        file.write(bytes([content_there[at] ^ 0x40]))
        file.flush()
        os.fsync(file.fileno())
    damaged = victim.read_bytes()
    cluster.cli("admin", "fsck", "--read", check=False)
    wait_until(lambda: not victim.exists() or victim.read_bytes() != damaged)
    assert (cluster.m2 / "log").read_bytes() == content

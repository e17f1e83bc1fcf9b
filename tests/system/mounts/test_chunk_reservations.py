"""A stream does not wait at the end of a chunk, and write(2) still reports a full quota."""

import errno
import os
import random
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tools import wait_until

MIB = 1 << 20
CHUNK_BYTES = 16 * MIB
BLOCK = random.randbytes(MIB // 2)


def stream_until_refused(path: Path) -> int:
    """Appends without fsync until a write fails with EDQUOT. Returns the acknowledged bytes."""
    written = 0
    with open(path, "ab", buffering=0) as file:
        # Before the mount has a chunk for the file, it knows of no limit.
        written += file.write(BLOCK)
        os.fsync(file.fileno())
        with pytest.raises(OSError) as refusal:
            while written < 1024 * MIB:
                written += file.write(BLOCK)
        assert refusal.value.errno == errno.EDQUOT
    return written


@pytest.mark.slow
@pytest.mark.parametrize("streams", [1, 3])
def test_streams_into_a_quota_lose_no_acknowledged_write(make_cluster, streams):
    cluster = make_cluster(chunk_bytes=CHUNK_BYTES)
    (cluster.m / "d").mkdir()
    cluster.cli("quota", "set", "/d", "--bytes", "100M")
    names = [f"d/log{number}" for number in range(streams)]
    with ThreadPoolExecutor(streams) as threads:
        written = list(threads.map(stream_until_refused, (cluster.m / name for name in names)))
    assert [(cluster.m2 / name).stat().st_size for name in names] == written
    assert 100 * MIB <= sum(written) <= (100 + streams) * MIB


@pytest.mark.parametrize("rotates", [False, True])
def test_stream_keeps_its_reserved_chunk_when_the_quota_is_lowered(make_cluster, rotates):
    cluster = make_cluster(chunk_bytes=CHUNK_BYTES)
    (cluster.m / "d").mkdir()
    cluster.cli("quota", "set", "/d", "--bytes", "10G")
    written = 0
    with open(cluster.m / "d/log", "ab", buffering=0) as file:
        while written < CHUNK_BYTES - MIB:
            written += file.write(BLOCK)
            os.fsync(file.fileno())
        cluster.cli("quota", "set", "/d", "--bytes", "1M")
        wait_until(lambda: cluster.admin_file("/d/log")["chunks"][0]["state"] == "sealed")
        if rotates:
            cluster.cli("rotate", "/d/log", "--now")
        expected = written + CHUNK_BYTES
        written += stream_until_refused(cluster.m / "d/log")
    assert sum(path.stat().st_size for path in (cluster.m2 / "d").iterdir()) == written == expected

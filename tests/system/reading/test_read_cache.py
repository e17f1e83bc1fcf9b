"""What a mount read it keeps, and yet it shows what others append."""

import os
import random

import pytest


def test_read_again_from_memory_and_never_old(make_cluster):
    cluster = make_cluster(chunk_bytes="1M")
    written = random.randbytes(5_000_000)
    with open(cluster.m2 / "log", "ab", buffering=0) as file:
        file.write(written)
        os.fsync(file.fileno())
        assert (cluster.m / "log").read_bytes() == written
        kept = cluster.json("mount-stats", cluster.m)
        assert 3_000_000 < kept["cached_bytes"] <= 5_000_000, "all but the chunk that grows"
        for _ in range(20):
            more = random.randbytes(100_000)
            file.write(more)
            os.fsync(file.fileno())
            written += more
            assert (cluster.m / "log").read_bytes() == written
    assert cluster.json("mount-stats", cluster.m)["cache_hits"] >= kept["cache_hits"] + 3 * 20


def test_cache_of_nothing_keeps_nothing(make_cluster):
    cluster = make_cluster(chunk_bytes="1M")
    (cluster.m / "log").write_bytes(bytes(3_000_000))
    with cluster.mounted("cache=0") as point:
        for _ in range(2):
            assert (point / "log").read_bytes() == bytes(3_000_000)
        said = cluster.json("mount-stats", point)
    assert said["cached_bytes"] == said["cache_hits"] == 0


@pytest.mark.slow
def test_cache_takes_memory_that_nobody_needs_unless_it_is_told_how_much(make_cluster):
    cluster = make_cluster()
    written = random.randbytes(1_000_000) * 210  # three whole chunks, and some of a fourth
    (cluster.m2 / "log").write_bytes(written)
    with cluster.mounted("cache=20M") as point:
        for mount in (cluster.m, point):
            assert (mount / "log").read_bytes() == written
        assert cluster.json("mount-stats", point)["cached_bytes"] <= 20 << 20
    assert cluster.json("mount-stats", cluster.m)["cached_bytes"] > 3 * 60_000_000

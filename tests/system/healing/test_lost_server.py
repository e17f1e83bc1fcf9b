"""A server is lost for good, with its disk, while writers go on."""

import os
import shutil

import pytest

from harness.writing import Writing
from healing.replicas import server_id, wait_for_three

# 2147483648 for a long look.
BYTES = int(os.environ.get("APPENDFS_HEALING_BYTES", 24 << 20))
FILES = 6


def block(i, number):
    return bytes([(i * 31 + number) % 251]) * 1_000_003


@pytest.mark.slow
@pytest.mark.seconds(240 + BYTES // 5_000_000)
def test_killed_for_good_healed_and_whole(make_cluster, tmp_path):
    cluster = make_cluster(
        chunkservers=4, chunk_bytes="1M" if BYTES < 1 << 28 else None,
        settings={"APPENDFS_REPAIR_AFTER": "2"},
    )
    blocks = BYTES // FILES // 1_000_003
    for i in range(FILES):
        with open(cluster.m / f"data{i}", "wb") as file:
            for number in range(blocks):
                file.write(block(i, number))
    writing = Writing(cluster, tmp_path, pace=0.01)
    lost = writing.primary()
    gone = server_id(cluster, lost)
    cluster.wait_safe_mode_left()
    assert (
        int(cluster.cli("admin", "forget", str(gone), check=False).returncode) == 4
    ), "it is in use"
    cluster.kill(lost)
    shutil.rmtree(cluster.dir / lost)
    writing.wait_for_more()
    paths = [f"/data{i}" for i in range(FILES)]
    wait_for_three(cluster, paths, without=gone, timeout=90 + BYTES // 10_000_000)
    assert cluster.admin_status()["under_replicated_chunks"] == 0
    writing.wait_for_more()
    cluster.cli("admin", "forget", str(gone))
    cluster.wait_healthy()
    assert len(cluster.json("admin", "servers")) == 3
    writing.finish()
    for i in range(FILES):  # on the other mount: nothing of it is kept there
        with open(cluster.m2 / f"data{i}", "rb") as file:
            for number in range(blocks):
                assert file.read(1_000_003) == block(i, number), (i, number)
            assert not file.read(1)

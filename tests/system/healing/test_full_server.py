"""One of four servers is full: the others take over, and what another one loses is healed."""

import random

import pytest

from harness.writing import Writing
from healing.replicas import server_id, wait_for_three
from tools import run, wait_until

# A server keeps 256 MiB free for recovery, and its journal takes up to 128 MiB.
SMALL = "512m"


@pytest.mark.slow
def test_a_full_server_and_a_lost_one(make_cluster, tmp_path):
    def small_disk(directory):
        (directory / "cs4").mkdir()
        run("mount", "-t", "tmpfs", "-o", f"size={SMALL}", "tmpfs", directory / "cs4")

    cluster = make_cluster(
        chunkservers=4, chunk_bytes="8M", prepare=small_disk,
        settings={"APPENDFS_REPAIR_AFTER": "2"},
    )
    cluster.cli("admin", "balance", "--off")  # it would move chunks off the full server
    writing = Writing(cluster, tmp_path, pace=0.01)
    full = server_id(cluster, "cs4")
    block = random.randbytes(1 << 20)  # compression must not free the space again
    paths = []

    def is_full():
        """Further chunks go elsewhere."""
        paths.append(f"/data{len(paths)}")
        with open(f"{cluster.m}{paths[-1]}", "wb") as file:
            for _ in range(24):
                file.write(block)
        holders = [
            {replica["server_id"] for replica in chunk["replicas"]}
            for chunk in cluster.admin_file(paths[-1])["chunks"]
        ]
        return all(full not in servers for servers in holders)

    wait_until(is_full, 90, "cs4 is full")
    writing.wait_for_more()
    lost = next(name for name in ("cs1", "cs2", "cs3") if name != writing.primary())
    gone = server_id(cluster, lost)
    cluster.kill(lost)
    writing.wait_for_more()
    # Two whole servers and a full one are left: all that fits gets its third replica, the
    # rest has two, and nothing is refused.
    wait_until(lambda: cluster.admin_status()["at_risk_chunks"] == 0)
    for path in paths:
        assert (cluster.m2 / path[1:]).read_bytes() == block * 24
    cluster.restart(lost)
    wait_for_three(cluster, paths)
    cluster.wait_healthy(90)
    assert gone in {s["server_id"] for s in cluster.json("admin", "servers") if s["alive"]}
    writing.finish()

"""Nine chunkservers in three racks keep their chunks in few sets of three."""

from collections.abc import Callable

import pytest

from cluster import PATIENCE, Cluster
from operations.scrape import metrics
from tools import wait_until

FILES = 12


@pytest.mark.slow
def test_chunks_follow_the_copysets_through_a_change_a_restart_and_a_loss(
    make_cluster: Callable[..., Cluster],
) -> None:
    cluster = make_cluster(
        chunkservers=9, racks=3, mounts=1, closed=False,
        settings={"APPENDFS_REPAIR_AFTER": "1", "APPENDFS_PARK_AFTER": "1"},
    )

    def all_in_copysets(planned: int) -> bool:
        cluster.cli("admin", "balance")  # starts the balancer's next round without its delay
        status = cluster.admin_status()
        assert not status["safe_mode"] and status["under_replicated_chunks"] == 0, status
        copysets = status["copysets"]
        assert copysets["planned"] == planned and copysets["chunks_outside"] == 0, copysets
        assert 1 <= copysets["in_use"] <= planned, copysets
        return True

    for number in range(FILES):
        (cluster.m / f"log{number}").write_text(f"line {number}\n", encoding="ascii")
    cluster.cli("admin", "config", "set", "scatter-width", "2")
    wait_until(lambda: all_in_copysets(3), PATIENCE, "the chunks have migrated")
    assert " of 84 in use; " in cluster.cli("admin", "status", check=False).stdout
    assert metrics(cluster.master)["appendfs_cluster_copysets_planned", ()] == 3

    cluster.kill("master")
    cluster.restart("master")
    wait_until(lambda: all_in_copysets(3), PATIENCE, "the master has the same copysets")

    holder = cluster.admin_file("/log0")["chunks"][0]["replicas"][0]["address"]
    cluster.kill(cluster.name_of_server(holder))
    wait_until(lambda: cluster.admin_status()["servers_alive"] == 8, PATIENCE, "it is missed")
    wait_until(lambda: all_in_copysets(3), PATIENCE, "its chunks are re-replicated")
    for number in range(FILES):
        assert cluster.cli("cat", f"/log{number}").stdout == f"line {number}\n"

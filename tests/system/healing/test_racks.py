"""Two racks: one is lost, and everything stands in both again when it is back."""

import pytest

from tools import wait_until


def racks_of(cluster):
    return {s["server_id"]: s["domain"].split(",")[0] for s in cluster.json("admin", "servers")}


@pytest.mark.slow
def test_a_rack_is_lost_and_returns(make_cluster):
    cluster = make_cluster(
        chunkservers=4, racks=2, chunk_bytes="1M",
        settings={"APPENDFS_REPAIR_AFTER": "2", "APPENDFS_PARK_AFTER": "2"},
    )
    racks = racks_of(cluster)
    assert sorted(racks.values()) == ["rack=r1", "rack=r1", "rack=r2", "rack=r2"]

    def stand_in_two(path):
        for chunk in cluster.admin_file(path)["chunks"]:
            assert len({racks[replica["server_id"]] for replica in chunk["replicas"]}) == 2, chunk
        return True

    for i in range(4):
        (cluster.m / f"before{i}").write_bytes(bytes([i]) * 2_500_000)
        wait_until(lambda: stand_in_two(f"/before{i}"), what="the third replica has followed")
    # Of a file that grows, two of three servers must answer; one is enough for a file at rest.
    for i in range(4):
        wait_until(lambda: cluster.admin_file(f"/before{i}")["chunks"][-1]["state"] != "open")
    cluster.wait_healthy()
    for name in ("cs1", "cs3"):
        cluster.kill(name)
    wait_until(lambda: cluster.admin_status()["servers_alive"] == 2)
    for i in range(4):
        assert (cluster.m2 / f"before{i}").read_bytes() == bytes([i]) * 2_500_000
    (cluster.m / "meanwhile").write_bytes(b"m" * 2_500_000)  # on what is left
    for name in ("cs1", "cs3"):
        cluster.restart(name)
    cluster.wait_healthy(90)
    wait_until(
        lambda: stand_in_two("/meanwhile"), what="both racks have what was written without one"
    )
    assert (cluster.m2 / "meanwhile").read_bytes() == b"m" * 2_500_000

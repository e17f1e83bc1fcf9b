"""A chunkserver comes back under another address, with what it has."""

import json

import pytest

from harness.writing import Writing
from healing.replicas import server_id, wait_for_three
from ports import free_port


@pytest.mark.slow
def test_server_returns_under_another_address(make_cluster, tmp_path):
    cluster = make_cluster(settings={"APPENDFS_REPAIR_AFTER": "3600"})  # nothing is copied for it
    (cluster.m / "rest").write_bytes(b"r" * 3_000_000)
    writing = Writing(cluster, tmp_path, pace=0.01)
    name = writing.primary()
    identity = server_id(cluster, name)
    cluster.kill(name)
    writing.wait_for_more()

    address = f"127.0.0.1:{free_port()}"
    layout = cluster.dir / "cluster.json"
    processes = json.loads(layout.read_text(encoding="utf-8"))
    moved = next(p for p in processes["processes"] if p["name"] == name)
    assert moved["address"] != address
    moved["address"] = address
    layout.write_text(json.dumps(processes), encoding="utf-8")
    cluster.restart(name)

    cluster.wait_healthy()
    servers = {s["server_id"]: s["address"] for s in cluster.json("admin", "servers")}
    assert len(servers) == 3 and servers[identity] == address
    wait_for_three(cluster, ["/rest"])
    # What only it and one other server have is read from it.
    for other in {"cs1", "cs2", "cs3"} - {name}:
        cluster.kill(other)
        assert (cluster.m2 / "rest").read_bytes() == b"r" * 3_000_000
        writing.wait_for_more()
        cluster.restart(other)
        cluster.wait_healthy()
    writing.finish()

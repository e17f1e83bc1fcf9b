"""One of a server's two disks is emptied into the other under load, and taken out."""

import pytest

from harness.admin import disks_of
from harness.disks import move
from harness.writing import Writing
from healing.replicas import server_id
from tools import wait_until


@pytest.mark.slow
def test_disk_drained_under_load_and_taken_out(make_cluster, tmp_path):
    cluster = make_cluster(disks=2, chunk_bytes="1M")
    for i in range(8):
        (cluster.m / f"data{i}").write_bytes(bytes([i]) * 2_000_000)
    writing = Writing(cluster, tmp_path, pace=0.01)
    name = writing.replica()
    server = str(server_id(cluster, name))
    leaving = cluster.dir / name

    said = cluster.json("admin", "drain", server, "--disk", leaving)
    assert said["draining"] and said["disk"] == str(leaving)
    done = cluster.json("admin", "drain", server, "--disk", leaving, "--wait")
    assert done["removable"] and done["chunks_left"] == 0
    writing.wait_for_more()
    states = {
        disk["directory"]: disk
        for disk in cluster.json("admin", "disks")
        if disk["server_id"] == int(server)
    }
    assert states[str(leaving)]["state"] == "drained"
    assert states[str(cluster.dir / f"{name}.disk2")]["chunks"] > 0
    wait_until(lambda: not list(leaving.rglob("*.data")), what="its files are deleted")

    cluster.kill(name, "TERM")
    move(leaving, tmp_path / "taken-out")
    cluster.restart(name)
    cluster.wait_healthy(90)
    # Nothing had to be copied from the other servers for it but what was written while it was away.
    assert cluster.json("admin", "repair")["copied_chunks"] <= 1
    assert [disk["chunks"] > 0 for disk in disks_of(cluster, name)] == [False, True]
    writing.wait_for_more()
    writing.finish()
    for i in range(8):
        assert (cluster.m2 / f"data{i}").read_bytes() == bytes([i]) * 2_000_000


def test_disk_that_cannot_be_drained(make_cluster):
    cluster = make_cluster(mounts=0)
    disk = wait_until(lambda: cluster.json("admin", "disks"))[0]
    server = str(disk["server_id"])

    def refused(code, words, directory):
        result = cluster.cli("admin", "drain", server, "--disk", directory, check=False)
        assert result.returncode == code, result
        assert words in result.stderr, result.stderr

    refused(4, "no other data directory", disk["directory"])
    refused(3, "admin disks", "/nowhere")


@pytest.mark.slow
def test_replaced_disk_is_filled_before_the_maintenance_ends(make_cluster, tmp_path):
    cluster = make_cluster(disks=2, mounts=0)
    for i in range(8):
        cluster.cli("append", f"/{i}.log", input="line\n")
        cluster.cli("seal", f"/{i}.log")
    wait_until(lambda: all(disk["chunks"] for disk in disks_of(cluster, "cs2")))
    cluster.cli("admin", "maintenance", server_id(cluster, "cs2"), "--for", "30m")
    cluster.kill("cs2", "TERM")
    move(cluster.dir / "cs2.disk2", tmp_path / "failed")
    (cluster.dir / "cs2.disk2").mkdir()
    cluster.restart("cs2")
    wait_until(lambda: cluster.json("admin", "repair")["copied_chunks"] > 0)
    cluster.wait_healthy(60)

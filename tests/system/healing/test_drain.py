"""One of four servers is drained under load, removed, and may not come back."""

import pytest

from harness.writing import Writing
from healing.replicas import server_id, wait_for_three
from tools import wait_until


@pytest.mark.slow
def test_drained_under_load_and_removed(make_cluster, tmp_path):
    cluster = make_cluster(chunkservers=4, chunk_bytes="1M")
    for i in range(6):
        (cluster.m / f"data{i}").write_bytes(bytes([i]) * 3_000_000)
    writing = Writing(cluster, tmp_path, pace=0.01)
    name = writing.replica()
    leaving = server_id(cluster, name)
    said = cluster.json("admin", "drain", str(leaving))
    assert said["draining"] and said["chunks_left"] > 0
    cluster.restart("master")  # it is logged
    done = cluster.json("admin", "drain", cluster.process(name)["address"], "--wait")
    assert done["removable"] and done["chunks_left"] == 0
    writing.wait_for_more()
    wait_for_three(cluster, [*(f"/data{i}" for i in range(6)), "/f"], without=leaving)
    assert leaving not in {replica["server_id"] for replica in writing.tail_chunk()["replicas"]}

    cluster.kill(name, "TERM")
    wait_until(
        lambda: not next(s for s in cluster.json("admin", "servers") if s["server_id"] == leaving)[
            "alive"
        ]
    )
    writing.wait_for_more()
    cluster.cli("admin", "forget", str(leaving))
    cluster.wait_healthy()
    writing.finish()
    for i in range(6):
        assert (cluster.m2 / f"data{i}").read_bytes() == bytes([i]) * 3_000_000

    again = cluster.cli(
        "cluster", "restart", name, "--dir", cluster.dir, "--wait", "5s", check=False
    )
    assert again.returncode != 0
    log = (cluster.dir / "log" / f"{name}.log").read_text(encoding="utf-8")
    # In the words of the master's gate, or of its tables if the gate has yet to hear of it.
    assert any(name in line and "has been revoked" in line for line in log.splitlines())
    assert len(cluster.json("admin", "servers")) == 3


@pytest.mark.slow
def test_orders_that_make_no_sense(make_cluster):
    cluster = make_cluster(mounts=0)
    cluster.wait_safe_mode_left()

    def fails(code, words, *arguments):
        result = cluster.cli("admin", *arguments, check=False)
        assert result.returncode == code, result
        assert words in result.stderr, result.stderr

    fails(4, "start another one first", "drain", "1")
    fails(3, "there is no chunkserver 'cs9'", "drain", "cs9")
    fails(4, "drain it first", "forget", "1")
    fails(2, "", "maintenance", "1")
    fails(2, "", "balance", "--on", "--off")
    assert cluster.json("admin", "maintenance", "1", "--for", "10m")["left_ms"] == 600_000
    assert "in maintenance" in cluster.cli("admin", "servers").stdout
    cluster.cli("admin", "maintenance", "1", "--end")
    assert not cluster.json("admin", "balance", "--off", "--threshold", "20")["on"]
    cluster.restart("master")
    kept = cluster.json("admin", "balance")
    assert (kept["on"], kept["threshold_percent"]) == (False, 20)
    assert cluster.json("admin", "repair", "--rate", "50M")["bytes_per_second"] == 50 << 20
    wait_until(lambda: [disk["state"] for disk in cluster.json("admin", "disks")] == ["in use"] * 3)
    cluster.wait_safe_mode_left()

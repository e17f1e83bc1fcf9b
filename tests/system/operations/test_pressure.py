"""What operators see of the work under way: `admin status`, `admin top`, `admin pressure`."""

import json
import os

import pytest

from tools import wait_until


def test_work_shows_in_all_three(make_cluster):
    cluster = make_cluster(mounts=1)
    with open(cluster.m / "log", "ab", buffering=0) as log:

        def everybody_tells():
            for _ in range(20):
                log.write(b"x" * 1000)
                os.fsync(log.fileno())
            status = cluster.admin_status()
            top = json.loads(cluster.cli("admin", "top", "--once", "--json").stdout)
            assert status["appends_per_second"] > 0 and status["append_bytes_per_second"] > 1000
            # One server orders the appends, all three sync them.
            assert [server["appends_per_second"] > 0 for server in top].count(True) == 1
            return all(server["sync_ms"] > 0 for server in top)

        wait_until(everybody_tells)
    for server in cluster.json("admin", "pressure"):
        assert server["cores"] == os.cpu_count()
        assert 0 < server["memory_available_bytes"] < server["memory_bytes"]
        assert 0 <= server["cpu"] <= 1 and 0 <= server["disk_busy"] <= 1
    cluster.kill("cs3")
    wait_until(lambda: not all(server["alive"] for server in cluster.json("admin", "pressure")))
    table = cluster.cli("admin", "top", "--once").stdout.splitlines()
    assert table[0].startswith("2 of 3 servers alive")
    assert sum(" dead " in line for line in table) == 1


@pytest.mark.slow
def test_a_chunk_without_its_servers_is_told_of(make_cluster):
    cluster = make_cluster(mounts=1)
    with open(cluster.m / "log", "ab", buffering=0) as log:
        log.write(b"a line\n")
        os.fsync(log.fileno())
    # Both at once: of one alone the others would have the chunk recovered in no time.
    for signal in ("STOP", "KILL"):
        for name in ("cs2", "cs3"):
            cluster.kill(name, signal)
    wait_until(lambda: cluster.admin_status()["stuck_recoveries"] == 1)

    def told():
        return cluster.cli("admin", "events", "--kind", "recovery-stuck").stdout

    # The count is taken when it is asked for, the event by the master's next look.
    wait_until(lambda: "cannot be appended to" in told())
    for name in ("cs2", "cs3"):
        cluster.restart(name)
    wait_until(lambda: cluster.admin_status()["stuck_recoveries"] == 0)

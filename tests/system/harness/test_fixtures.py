"""What the other tests rely on: that those beside and before them do not matter."""

import contextlib
import os
from pathlib import Path

from cluster import Cluster
from ports import claim


def test_mounts_of_a_test_are_seen_by_no_other_process(cluster):
    assert str(cluster.m) in Path("/proc/self/mountinfo").read_text(errors="replace")
    assert str(cluster.m) not in Path(f"/proc/{os.getppid()}/mountinfo").read_text(errors="replace")


def test_open_cluster_on_the_port_of_one_that_was_closed_lets_commands_in(monkeypatch):
    with contextlib.closing(Cluster(chunkservers=2, mounts=0, closed=False)) as first:
        first.cli("admin", "close")
        port = int(first.master.rpartition(":")[2])
    monkeypatch.setattr("cluster.first_port", lambda: claim(range(port, port + 1)))
    with contextlib.closing(Cluster(chunkservers=2, mounts=0, closed=False)) as second:
        assert second.admin_status()["servers_alive"] == 2

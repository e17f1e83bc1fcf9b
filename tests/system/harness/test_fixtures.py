"""What the other tests rely on: that those beside and before them do not matter."""

import contextlib
import os
from collections.abc import Callable
from pathlib import Path

import pytest

from cluster import Cluster
from harness.processes import paused
from ports import claim
from tools import run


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


def test_cluster_has_a_disk_of_its_own(cluster: Cluster) -> None:
    assert run("findmnt", "-no", "FSTYPE", cluster.dir).stdout == "tmpfs\n"


@pytest.mark.real_disk
def test_cluster_can_have_a_real_disk(make_cluster: Callable[..., Cluster]) -> None:
    cluster = make_cluster(chunkservers=1, mounts=0)
    assert run("findmnt", "-no", "FSTYPE", cluster.dir).stdout == "ext4\n"


def test_pause_returns_when_all_threads_have_stopped(cluster: Cluster) -> None:
    pid = cluster.process("cs1")["pid"]
    for _ in range(20):
        with paused(pid):
            states = [path.read_text() for path in Path(f"/proc/{pid}/task").glob("*/status")]
        assert len(states) > 1 and all("\nState:\tT" in state for state in states)

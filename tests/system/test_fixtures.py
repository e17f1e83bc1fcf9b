"""What the other tests rely on: that those beside and before them do not matter."""

import contextlib
import os
import sys
from pathlib import Path

from cluster import Cluster
from ports import claim
from tools import HERE, run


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


FAILS_ONCE = """
import pytest

tries = []

@pytest.fixture(scope="module")
def shared():
    return []

def test_fails_once(shared):
    shared.append("line")
    tries.append(None)
    assert shared == ["line"] and len(tries) == 2

def test_behind_it(shared):
    assert shared == ["line"]
"""


def test_second_try_does_not_find_what_the_first_has_left(tmp_path):
    (tmp_path / "test_once.py").write_text(FAILS_ONCE)
    said = run(
        sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", "-p", "conftest",
        "--reruns", "1", cwd=tmp_path, env={**os.environ, "PYTHONPATH": str(HERE)},
    ).stdout
    assert "2 passed, 1 rerun" in said

"""`appendfs admin events`: what happened, kept also when the master is killed."""

import subprocess

import pytest

from cluster import APPENDFS, environment
from harness.admin import events
from tools import wait_until


@pytest.mark.slow
def test_events_tell_of_servers_and_outlive_the_master(make_cluster):
    cluster = make_cluster(mounts=0)
    cluster.wait_healthy()
    address = cluster.process("cs3")["address"]
    follower = subprocess.Popen(
        [APPENDFS, "admin", "events", "--follow", "--kind", "server-lost"],
        stdout=subprocess.PIPE, env=environment(APPENDFS_MASTER=cluster.master), text=True,
    )
    try:
        cluster.kill("cs3")
        assert f"({address}) is down" in follower.stdout.readline()
    finally:
        follower.kill()
        follower.communicate()
    lost = events(cluster, "--kind", "server-lost")
    assert [event["level"] for event in lost] == ["warning"]
    cluster.restart("cs3")
    wait_until(lambda: events(cluster, "--kind", "server-back"), what="the server's return")

    # A second after it was told, an event is on the master's disk.
    directory = cluster.process("master")["data_dir"]
    wait_until(lambda: "server-back" in open(f"{directory}/events.jsonl", encoding="utf-8").read())
    cluster.kill("master")
    cluster.restart("master")
    kinds = [event["kind"] for event in events(cluster)]
    assert kinds.count("server-joined") == 3
    assert kinds.index("server-lost") < kinds.index("server-back")
    assert kinds.count("master-started") == 2
    assert events(cluster, "--kind", "server-lost") == lost
    assert len(events(cluster, "-n", "2")) == 2
    assert events(cluster, "-n", "0") == []
    assert not events(cluster, "--since", "1h", "--kind", "no-such-kind")


def test_bad_duration_is_told(make_cluster):
    cluster = make_cluster(mounts=0, chunkservers=1)
    said = cluster.cli("admin", "events", "--since", "soon", check=False)
    assert said.returncode == 2
    assert "soon" in said.stderr

"""Processes of neighbouring protocol versions work together; others are refused."""

import os

import pytest

from cluster import APPENDFS, STAGE, environment
from ports import free_port
from tools import run


def restart_as(cluster, name, versions):
    """As a process of a release that speaks these versions."""
    cluster.kill(name)
    run(
        APPENDFS, "cluster", "restart", name, "--dir", cluster.dir, timeout=150,
        env=environment(APPENDFS_PROTOCOL=versions),
    )


# Who speaks 5 can take part in a closed cluster.
@pytest.mark.parametrize("versions, closed", [("1-1", False), ("1-5", True)])
def test_a_cluster_in_the_middle_of_an_upgrade(make_cluster, versions, closed):
    cluster = make_cluster(mounts=2, closed=closed)
    written = b""
    with open(cluster.m / "log", "ab", buffering=0) as log:

        def write():
            nonlocal written
            for i in range(20):
                line = f"{len(written)} {i}\n".encode()
                log.write(line)
                written += line
            os.fsync(log.fileno())
            assert (cluster.m2 / "log").read_bytes() == written

        write()
        for name in ("cs1", "cs2", "master"):
            restart_as(cluster, name, versions)
            write()
    with cluster.mounted() as mount:
        assert (mount / "log").read_bytes() == written
    listed = run(
        APPENDFS, "cat", "/log",
        env=environment(APPENDFS_MASTER=cluster.master, APPENDFS_PROTOCOL=versions),
    )
    assert listed.stdout.encode() == written
    cluster.wait_healthy()


def test_a_far_version_is_refused_with_both_named(make_cluster, tmp_path):
    cluster = make_cluster(mounts=0, chunkservers=1, closed=False)
    far = environment(APPENDFS_MASTER=cluster.master, APPENDFS_PROTOCOL="11-12")
    server = run(
        STAGE / "sbin" / "appendfs-chunkserver", "--data-dir", tmp_path / "d", "--listen",
        f"127.0.0.1:{free_port()}", "--http", "none", check=False, env=far,
    )
    command = run(APPENDFS, "ls", "/", check=False, env=far)
    for said in (server, command):
        assert said.returncode != 0
        assert "protocol 11-12" in said.stderr and "1-10" in said.stderr, said.stderr

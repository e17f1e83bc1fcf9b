"""A closed cluster whose master is lost: its backup lets nobody in."""

import json
from collections.abc import Callable
from pathlib import Path

import pytest

from cluster import APPENDFS, STAGE, Cluster, environment
from harness.logs import append_synced
from harness.master_data import lose_the_disk
from tools import run

MASTER = STAGE / "sbin" / "appendfs-master"


@pytest.mark.slow
def test_restored_cluster_is_closed_and_all_join_anew(
    make_cluster: Callable[..., Cluster], tmp_path: Path
) -> None:
    cluster = make_cluster(mounts=1)
    append_synced(cluster.m / "a", b"before\n")
    cluster.cli("admin", "backup", tmp_path / "backup")
    data_dir = lose_the_disk(cluster, tmp_path / "lost")
    cluster.kill("mount1")
    run(MASTER, "--data-dir", data_dir, "--restore", tmp_path / "backup", env=environment())
    # It is not ready before the chunkservers are back.
    run(
        APPENDFS, "cluster", "restart", "master", "--dir", cluster.dir, "--wait", "3s", check=False,
        env=environment(),
    )

    # Nobody is let in as he was, nor without an identity.
    nobody = environment(APPENDFS_IDENTITY="none")
    assert cluster.cli("admin", "status", check=False).returncode != 0
    stranger = run(
        APPENDFS, "--master", cluster.master, "admin", "status", check=False, env=nobody
    )
    assert stranger.returncode != 0 and "closed" in stranger.stderr, stranger.stderr

    # Root on the master's machine is, and begins anew.
    socket = f"unix:{data_dir}/admin.sock"
    invited = run(
        APPENDFS, "--master", socket, "admin", "invite", "operator", "--json", env=nobody
    )
    cluster.join(json.loads(invited.stdout)["line"])
    for server in ("cs1", "cs2", "cs3"):
        (cluster.dir / server / "identity.pem").unlink()
        cluster.restart(server)  # with an invitation, as it has no identity
    cluster.wait_safe_mode_left()
    cluster.join(cluster.json("admin", "invite", "mount")["line"], "mount1")
    cluster.restart("mount1")
    assert (cluster.m / "a").read_bytes() == b"before\n"
    append_synced(cluster.m / "a", b"after\n")
    assert (cluster.m / "a").read_bytes() == b"before\nafter\n"

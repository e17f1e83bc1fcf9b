"""One damaged byte in any of a master's SST files: results are complete, or the command fails."""

import os
from collections.abc import Callable
from pathlib import Path

import pytest

from cluster import PATIENCE, Cluster
from harness.master_data import replace_directory
from tools import wait_until

ROUNDS, NAMES_PER_ROUND = 8, 50
MakeCluster = Callable[..., Cluster]


def fill(cluster: Cluster, master: str) -> list[str]:
    """Spreads the names in /logs over several files, because each restart writes new ones."""
    names = []
    cluster.cli("mkdir", "/logs")
    for number in range(ROUNDS):
        names += [f"day{number}-{one:03}" for one in range(NAMES_PER_ROUND)]
        cluster.cli("mkdir", *(f"/logs/{name}" for name in names[-NAMES_PER_ROUND:]))
        cluster.restart(master)
    return names


def stop(cluster: Cluster, master: str) -> None:
    cluster.kill(master, "TERM")
    wait_until(lambda: cluster.process(master)["state"] != "running")


def files_with_names(directory: Path) -> list[Path]:
    files = sorted(directory.glob("*.sst")) + sorted(directory.glob("tables-*/*.sst"))
    return [file for file in files if b"namedentries" in file.read_bytes()]


def damage_first_block(file: Path) -> None:
    with open(file, "r+b") as opened:
        os.pwrite(opened.fileno(), bytes([os.pread(opened.fileno(), 1, 10)[0] ^ 0xFF]), 10)


def problems(cluster: Cluster) -> set[str]:
    return {one["kind"] for one in cluster.admin_status()["problems"]}


@pytest.mark.slow
@pytest.mark.seconds(1800)
def test_standalone_master_fails_loudly(make_cluster: MakeCluster, tmp_path: Path) -> None:
    cluster = make_cluster(chunkservers=1, mounts=0, closed=False)
    names = fill(cluster, "master")
    stop(cluster, "master")
    directory, intact = cluster.dir / "master", tmp_path / "intact"
    replace_directory(directory, intact)
    every = os.environ.get("APPENDFS_MATRIX")
    files = sorted(directory.glob("*.sst")) if every else files_with_names(directory)[1:2]
    assert files
    for file in files:
        replace_directory(intact, directory)
        damage_first_block(file)
        started = cluster.cli("cluster", "restart", "master", "--dir", cluster.dir, check=False)
        if started.returncode != 0:
            assert file.name in (cluster.dir / "log/master.log").read_text()
            continue
        listed = cluster.cli("ls", "--timeout", "5s", "/logs", check=False)
        assert listed.returncode != 0 or listed.stdout.split() == names, file
        backup = cluster.cli("admin", "backup", "--timeout", "5s", tmp_path / "backup", check=False)
        if backup.returncode == 0:
            saved = (tmp_path / "backup").read_bytes()
            assert all(name.encode() in saved for name in names), file
            (tmp_path / "backup").unlink()
        assert not (tmp_path / "backup").exists()

        def is_reported(file: Path = file) -> bool:
            status = cluster.cli("admin", "status", "--timeout", "2s", check=False)
            has_exited = cluster.process("master")["state"] != "running"
            log = (cluster.dir / "log/master.log").read_text() if has_exited else ""
            return not file.exists() or file.name in status.stdout + status.stderr + log

        wait_until(is_reported, PATIENCE, f"the damage in {file}")
        if cluster.process("master")["state"] == "running":
            stop(cluster, "master")


@pytest.mark.slow
@pytest.mark.several_masters
def test_replicated_master_repairs_itself(make_cluster: MakeCluster) -> None:
    cluster = make_cluster(chunkservers=1, mounts=0, closed=False, masters=3)
    names = fill(cluster, "master3")
    stop(cluster, "master3")
    damaged = files_with_names(cluster.dir / "master3")[0]
    damage_first_block(damaged)
    cluster.restart("master3")
    wait_until(lambda: not damaged.exists(), PATIENCE, "the background check finds the damage")
    address = cluster.process("master3")["address"]
    wait_until(lambda: cluster.cli("admin", "masters", "lead", address), PATIENCE)
    assert cluster.cli("ls", "/logs").stdout.split() == names
    assert "master-damaged" not in problems(cluster)

"""Masters that are started on old copies of their data directories destroy nothing."""

import os
import signal
from pathlib import Path

import pytest

from cluster import STAGE, environment
from harness.admin import events
from harness.logs import append_synced
from harness.rollback import copy_contents, wait_until_servers_are_ahead
from tools import run, wait_until

OLD_COPY = "the master's data directory is older than the cluster"


def processes(cluster, role):
    return [one for one in cluster.status()["processes"] if one["role"] == role]


def directories(cluster, role):
    return [Path(one["data_dir"]) for one in processes(cluster, role)]


def take_snapshot(cluster, snapshot):
    masters = processes(cluster, "master")
    for master in masters:
        cluster.kill(master["name"], "STOP")
    for directory in directories(cluster, "master"):
        copy_contents(directory, snapshot / directory.name)
    for master in masters:
        os.kill(master["pid"], signal.SIGCONT)


def switch(cluster, keep_in, snapshot, also=()):
    """Starts the masters on `snapshot`. The servers named in `also` restart with them."""
    cluster.lose_power(*(one["name"] for one in processes(cluster, "master")), *also)
    for directory in directories(cluster, "master"):
        copy_contents(directory, keep_in / directory.name)
        copy_contents(snapshot / directory.name, directory)
    cluster.start()


def wait_until_halted(cluster):
    status = wait_until(lambda: (said := cluster.admin_status())["rolled_back"] and said)
    assert status["health"] == "critical" and status["safe_mode"], status
    assert OLD_COPY in status["reasons"][0] and "--restore" in status["reasons"][0], status


@pytest.mark.slow
@pytest.mark.parametrize("masters", [1, pytest.param(3, marks=pytest.mark.several_masters)])
def test_old_copy_halts_and_the_newest_directory_goes_on(make_cluster, tmp_path, masters):
    cluster = make_cluster(mounts=1, masters=masters)
    append_synced(cluster.m / "before", b"before\n")
    take_snapshot(cluster, tmp_path / "old")
    append_synced(cluster.m / "after", b"after\n")
    wait_until_servers_are_ahead(cluster, directories(cluster, "chunkserver"), tmp_path)

    # The chunkservers restart too, so only their disks can tell.
    switch(cluster, tmp_path / "new", tmp_path / "old", also=("cs1", "cs2", "cs3"))
    wait_until_halted(cluster)
    assert events(cluster, "--kind", "metadata-rolled-back")
    left = cluster.cli("admin", "safe-mode", "--leave", check=False)
    assert left.returncode != 0 and OLD_COPY in left.stdout
    # The command retries for longer than the 3 s after which a leader without chunkservers resigns.
    refused = cluster.cli("--timeout", "5s", "rm", "/before", check=False)
    assert refused.returncode != 0 and OLD_COPY in refused.stderr
    assert "can reach only" not in cluster.logs(lines=10_000)

    switch(cluster, tmp_path / "old", tmp_path / "new")
    append_synced(cluster.m / "after", b"again\n")
    assert (cluster.m / "before").read_bytes() == b"before\n"
    assert (cluster.m / "after").read_bytes() == b"after\nagain\n"


def test_backup_of_a_halted_master_is_the_way_out(make_cluster, tmp_path):
    cluster = make_cluster(mounts=0, closed=False)
    cluster.cli("append", "/before", input="before\n")
    take_snapshot(cluster, tmp_path / "old")
    cluster.cli("append", "/before", input="more\n")
    cluster.cli("append", "/after", input="after\n")
    wait_until_servers_are_ahead(cluster, directories(cluster, "chunkserver"), tmp_path)
    switch(cluster, tmp_path / "new", tmp_path / "old")
    wait_until_halted(cluster)

    cluster.cli("admin", "backup", tmp_path / "backup")
    cluster.kill("master")
    [directory] = directories(cluster, "master")
    directory.rename(directory.with_name("halted"))
    run(
        STAGE / "sbin" / "appendfs-master", "--data-dir", directory, "--restore",
        tmp_path / "backup", env=environment(),
    )
    cluster.start()
    wait_until(lambda: cluster.cli("cat", "/before").stdout == "before\nmore\n")
    cluster.cli("admin", "restored", "--save-to", tmp_path / "saved", check=False)
    saved = [path.read_bytes() for path in (tmp_path / "saved").rglob("*") if path.is_file()]
    assert b"after\n" in saved


@pytest.mark.slow
def test_undetected_rollback_ends_in_quarantine(make_cluster, tmp_path):
    cluster = make_cluster(mounts=0, closed=False)
    cluster.cli("append", "/before", input="before\n")
    take_snapshot(cluster, tmp_path / "old")
    cluster.cli("append", "/after", input="after\n")

    def switch_undetected(keep_in, snapshot):
        cluster.lose_power("cs1", "cs2", "cs3")
        for directory in directories(cluster, "chunkserver"):
            (directory / "position").unlink(missing_ok=True)
        switch(cluster, keep_in, snapshot)

    def quarantined_bytes():
        return cluster.admin_status()["quarantined_bytes"]

    switch_undetected(tmp_path / "new", tmp_path / "old")
    wait_until(lambda: quarantined_bytes() >= 2 * len("after\n"))
    assert "in quarantine" in cluster.cli("admin", "status", check=False).stdout
    assert events(cluster, "--kind", "replicas-quarantined")[-1]["level"] == "warning"

    switch_undetected(tmp_path / "old", tmp_path / "new")
    # Before all servers are back, the append would get a new chunk, whose handle reveals the next
    # rollback.
    cluster.wait_healthy()
    cluster.cli("append", "/after", input="again\n")
    assert cluster.cli("cat", "/after").stdout == "after\nagain\n"

    switch_undetected(tmp_path / "new", tmp_path / "old")
    wait_until(quarantined_bytes)
    cluster.cli("admin", "config", "set", "quarantine-keep", "0s")
    wait_until(lambda: [one["chunks"] for one in cluster.json("admin", "servers")] == [1, 1, 1])

"""Expiry rules on real processes: the command, mounts, a restart and a restore."""

import json
import os
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from cluster import APPENDFS, Cluster, environment
from harness.admin import events
from harness.logs import append_synced
from harness.master_data import master
from operations.scrape import get
from tools import wait_until

REFUSED = 4
KIB = 1024


def start(make_cluster: Callable[..., Cluster], **arguments: Any) -> tuple[Cluster, Path]:
    cluster = make_cluster(mounts=1, **arguments)
    cluster.cli("admin", "config", "set", "park-after", "1s")
    (cluster.m / "web").mkdir()
    return cluster, cluster.m / "web"


def await_names(directory: Path, *names: str) -> None:
    wait_until(lambda: sorted(os.listdir(directory)) == sorted(names), what=f"only {names} left")


def state_of(cluster: Cluster, path: str) -> str:
    return str(cluster.json("expire", path)["directories"][0]["state"])


@pytest.mark.slow
def test_size_limit_needs_confirmation_and_spares_open_files(
    make_cluster: Callable[..., Cluster],
) -> None:
    cluster, web = start(make_cluster)
    cluster.cli("trash", "keep", "1d")
    for name in "dcba":
        append_synced(web / name, b"x" * 10 * KIB)
        wait_until(lambda: cluster.admin_status()["open_chunks"] == 0)
    for bad in (["--after", "30"], ["--above", "500"], ["--above", "0G"], ["--after", "off"]):
        assert cluster.cli("expire", "/web", *bad, "--yes", check=False).returncode != 0, bad
    refused = cluster.cli("expire", "/web", "--above", "25K", check=False)
    assert refused.returncode == REFUSED and "--yes" in refused.stderr
    assert "/web/d" in refused.stdout and "/web/b" not in refused.stdout
    [change] = cluster.json("expire", "/web", "--above", "25K", "--dry-run")["changes"]
    assert [file["path"] for file in change["files"]] == ["/web/d", "/web/c"]
    assert cluster.json("expire")["directories"] == []

    with open(web / "d", "ab+") as log:
        cluster.cli("rotate", "/web", "--never")
        cluster.cli("expire", "/web", "--above", "25K", "--yes")
        await_names(web, "a", "b", "d")
        assert "/web/" not in cluster.cli("trash", "ls").stdout
        cluster.cli("expire", "/web", "--above", "5K", "--yes")
        await_names(web, "d")
        [warning] = wait_until(lambda: events(cluster, "--kind", "expiry-blocked"))
        assert "/web" in warning["text"] and warning["text"] in cluster.admin_status()["reasons"]
        assert "\nappendfs_expiry_blocked_rules 1\n" in get(cluster.master, "/metrics")[1]
        log.seek(0)
        assert len(log.read()) == 10 * KIB
    await_names(web)
    wait_until(lambda: cluster.admin_status()["expiry"]["removed_files"] == 4)
    assert state_of(cluster, "/web") == "active"
    wait_until(lambda: not list(cluster.dir.glob("cs*/chunks/*/*.data")), what="replicas deleted")
    audit = Path(cluster.process("master")["data_dir"]) / "audit.jsonl"
    assert "Expiry/SetExpiry" in [json.loads(line)["act"] for line in audit.open()]
    cluster.cli("expire", "/web", "--lift")
    assert cluster.json("expire")["directories"] == []


@pytest.mark.slow
def test_readers_do_not_change_which_files_go(make_cluster: Callable[..., Cluster]) -> None:
    cluster, web = start(make_cluster, closed=False)
    for name in ("mounted", "followed", "newest"):
        append_synced(web / name, b"x" * (10 * KIB - 1) + b"\n")
    wait_until(lambda: cluster.admin_status()["open_chunks"] == 0)
    command = [APPENDFS, "--master", cluster.master, "tail", "-F", "-n", "1", "/web/followed"]
    with open(web / "mounted", "rb") as reader, subprocess.Popen(
        command, stdout=subprocess.PIPE, env=environment()
    ) as follower:
        try:
            assert follower.stdout and follower.stdout.readline()
            cluster.cli("expire", "/web", "--above", "15K", "--yes")
            await_names(web, "newest")
            assert len(reader.read()) == 10 * KIB
        finally:
            follower.kill()


@pytest.mark.slow
def test_age_limit_across_a_restart_and_a_restore(
    make_cluster: Callable[..., Cluster], tmp_path: Path
) -> None:
    cluster, web = start(make_cluster, closed=False)
    cluster.cli("trash", "keep", "1d")
    (web / "keep").mkdir()
    for name in ("open", "closed", "keep/log"):
        append_synced(web / name, b"a line\n")
    cluster.cli("expire", "/web/keep", "--never")
    with open(web / "open", "rb"):
        cluster.cli("expire", "/web", "--after", "1s", "--yes")
        cluster.kill("master")
        cluster.restart("master")
        append_synced(web / "younger", b"a line\n")
        await_names(web, "keep", "open")
        assert "/web/closed" in cluster.cli("trash", "ls").stdout
        cluster.cli("admin", "backup", tmp_path / "backup")
    await_names(web, "keep")

    cluster.kill("master")
    cluster.kill("mount1")
    data_dir = cluster.process("master")["data_dir"]
    shutil.rmtree(data_dir)
    master("--data-dir", data_dir, "--restore", tmp_path / "backup")
    cluster.restart("master")
    cluster.restart("mount1")
    cluster.wait_safe_mode_left()
    assert state_of(cluster, "/web") == "paused"
    assert cluster.admin_status()["expiry"]["paused_rules"] == 1
    assert (web / "open").read_bytes() == b"a line\n"
    assert cluster.cli("expire", "--resume", check=False).returncode == REFUSED
    cluster.cli("expire", "--resume", "--yes")
    await_names(web, "keep")
    assert (web / "keep" / "log").read_bytes() == b"a line\n"


@pytest.mark.slow
def test_many_size_limits_act_beside_a_large_tree(make_cluster: Callable[..., Cluster]) -> None:
    cluster, web = start(make_cluster)
    for number in range(2200):  # its scan outgrows the scheduler's first lane
        (web / str(number)).mkdir()
    append_synced(web / "0" / "old", b"x")
    limited = [cluster.m / f"limited{number}" for number in range(5)]
    for directory in limited:
        directory.mkdir()
        cluster.cli("expire", f"/{directory.name}", "--above", "1K")
    cluster.cli("expire", "/web", "--after", "30d")
    for directory in limited:
        append_synced(directory / "file", b"x" * 2 * KIB)
    for directory in limited:
        await_names(directory)
    wait_until(lambda: state_of(cluster, "/web") == "active")
    assert (web / "0" / "old").exists()

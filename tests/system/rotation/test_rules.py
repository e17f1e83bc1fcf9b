"""Rotation rules: the command, and their meeting with other features."""

import contextlib
import errno
import os
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from cluster import Cluster
from harness.admin import events
from harness.guests import guest
from harness.here import Here
from harness.logs import APPEND, contents, opened, rotate, rotated_files, write_synced
from harness.master_data import master
from harness.offline_host import OfflineHost
from operations.scrape import get
from tools import fails_with, run, wait_until

REFUSED = 4


def await_rotations(log: Path, count: int) -> None:
    wait_until(lambda: len(rotated_files(log)) == count, what=f"{count} rotations of {log.name}")


def rule_at(cluster: Cluster, path: str) -> dict[str, object]:
    (rule,) = cluster.json("rotate", path)["directories"]
    return dict(rule)


@pytest.mark.slow
def test_size_rule_takes_matching_files_below_the_nearest_rule(here: Here) -> None:
    cluster, large = here.cluster, b"x" * 2047 + b"\n"
    for directory in ("deep", "exempt"):
        (here.m / directory).mkdir()
    for name in ("a.log", "deep/b.log", "exempt/c.log", "d.txt"):
        (here.m / name).write_bytes(b"x\n")
        cluster.cli("rm", rotate(cluster, f"{here.name}/{name}"))  # its successor is a log
        (here.m / name).write_bytes(large)
    (here.m / "small.log").write_bytes(b"x\n")
    cluster.cli("rotate", f"{here.name}/exempt", "--never")
    (change,) = cluster.json("rotate", here.name, "--above", "1K", "--dry-run")["changes"]
    assert sorted(change["due_paths"]) == [f"{here.name}/a.log", f"{here.name}/deep/b.log"]
    assert cluster.json("rotate", here.name)["directories"] == []

    cluster.cli("rotate", here.name, "--above", "1K")
    for name in ("a.log", "deep/b.log"):
        await_rotations(here.m2 / name, 1)
        assert contents(here.m2 / name) == [large, b""]
    cluster.cli("rotate", here.name, "--match", "*.txt")
    await_rotations(here.m2 / "d.txt", 1)
    assert not rotated_files(here.m2 / "exempt/c.log") + rotated_files(here.m2 / "small.log")
    assert rule_at(cluster, f"{here.name}/deep")["above_bytes"] == 1024
    cluster.cli("rotate", here.name, "--lift")
    assert cluster.json("rotate", here.name)["directories"] == []


def test_period_rule_leaves_finished_logs_alone(here: Here) -> None:
    (here.m / "finished.log").write_bytes(b"done\n")
    with opened(here.m / "open.log") as log, contextlib.ExitStack() as readers:
        write_synced(log, b"one\n")
        wait_until(lambda: here.cluster.json("rotate", here.name, "--every", "1s", "--dry-run")[
            "changes"][0]["due_paths"] == [f"{here.name}/open.log"])
        readers.enter_context((here.m2 / "finished.log").open("rb"))
        here.cluster.cli("rotate", here.name, "--every", "1s")
        await_rotations(here.m2 / "open.log", 1)
        write_synced(log, b"two\n")
    # A successor is due even if its writer, such as a daily job, has closed it.
    await_rotations(here.m2 / "open.log", 2)
    assert contents(here.m2 / "open.log") == [b"one\n", b"two\n", b""]
    assert not rotated_files(here.m2 / "finished.log")


def test_size_rule_spares_copies_and_rotates_a_log_that_is_opened_for_each_line(
    here: Here, tmp_path: Path,
) -> None:
    def log_a_line() -> list[Path]:
        with opened(here.m / "app.log") as log:
            os.write(log, b"a line\n")
        return rotated_files(here.m / "app.log")

    source = tmp_path / "source"
    source.write_bytes(b"old\n" * 100)
    run("cp", source, here.m / "cp.log")
    here.cluster.cli("rotate", here.name, "--above", "1B", "--match", "*")
    run("rsync", "-a", source, here.m / "rsync.log")
    here.cluster.cli("put", source, f"{here.name}/put.log")
    wait_until(log_a_line)
    for name in ("cp.log", "rsync.log", "put.log"):
        assert contents(here.m2 / name) == [source.read_bytes()]


@pytest.mark.slow
def test_expiry_takes_only_the_lines_of_a_quiet_log(make_cluster: Callable[..., Cluster]) -> None:
    cluster = make_cluster(mounts=1, closed=False)
    cluster.cli("admin", "config", "set", "park-after", "1s")
    web = cluster.m / "web"
    web.mkdir(0o755)
    for name in ("quiet.log", "unused.log"):
        run("install", "-o", "33", "-g", "4", "-m", "640", "/dev/null", web / name)
    for name in ("quiet.log", "job.log"):
        (web / name).write_bytes(b"old\n")
    cluster.cli("rotate", "/web", "--above", "1G")
    cluster.cli("quota", "set", "/web", "--files", "2")
    wait_until(lambda: os.statvfs(web).f_ffree == 0)
    cluster.cli("expire", "/web", "--after", "1s", "--yes")
    wait_until(lambda: "cannot rotate" in cluster.cli("admin", "status", check=False).stdout)
    cluster.cli("quota", "rm", "/web")
    wait_until(lambda: (web / "quiet.log").read_bytes() == b"")
    wait_until(lambda: sorted(os.listdir(web)) == ["quiet.log", "unused.log"])
    assert run("stat", "-c", "%u:%g %a", *web.iterdir()).stdout == "33:4 640\n" * 2


def test_bad_requests_change_nothing(here: Here) -> None:
    for name in ("linked.log", "sealed.log"):
        (here.m / name).write_bytes(b"line\n")
    os.link(here.m / "linked.log", here.m / "link")
    here.cluster.cli("seal", f"{here.name}/sealed.log")
    for path, options, message in (
        ("", "--every 30", "give a unit"), ("", "--above 0G", "at least 1B"),
        ("", "--match *.log", "no limit"), ("", "--every 1d --match a/b", "cannot match"),
        ("", "--lift", "no rotation rule"), ("", "--now", "not a regular file"),
        ("/link", "--every 1d", "set on directories"), ("/none", "--now", "no such file"),
        ("/linked.log", "--now", "hard links"), ("/sealed.log", "--now", "sealed"),
    ):
        result = here.cluster.cli("rotate", here.name + path, *options.split(), check=False)
        assert result.returncode != 0 and message in result.stderr, (options, result.stderr)
    assert len(os.listdir(here.m)) == 3
    assert here.cluster.json("rotate", here.name)["directories"] == []


def test_file_quota_blocks_the_rotation_and_not_the_writer(here: Here) -> None:
    cluster = here.cluster
    # A file that is older than its quota would be counted only later, in the background.
    cluster.cli("quota", "set", here.name, "--files", "1")
    with opened(here.m / "app.log") as log:
        write_synced(log, b"one\n")
        cluster.cli("rotate", here.name, "--above", "1B")
        (warning,) = wait_until(lambda: events(cluster, "--kind", "rotation-blocked"))
        assert f"{here.name}/app.log" in warning["text"]
        assert warning["text"] in cluster.admin_status()["reasons"]
        assert "\nappendfs_rotation_blocked_logs 1\n" in get(cluster.master, "/metrics")[1]
        write_synced(log, b"two\n")
        cluster.cli("quota", "rm", here.name)
        await_rotations(here.m2 / "app.log", 1)
    assert contents(here.m2 / "app.log") == [b"one\ntwo\n", b""]
    cluster.wait_healthy()


def test_guest_that_may_only_append_gets_rotation_under_retention(here: Here) -> None:
    with guest(here.cluster, "rotated", "append", "/audit") as point:
        here.cluster.cli("retain", "/audit", "1d")
        with opened(point / "app.log") as log:
            write_synced(log, b"one\n")
            rotated = rotate(here.cluster, "/audit/app.log")
            write_synced(log, b"two\n")
        assert contents(point / "app.log") == [b"one\n", b"two\n"]
    assert here.cluster.cli("rm", rotated, check=False).returncode == REFUSED


def test_spool_of_a_crashed_host_reaches_the_current_file(here: Here, tmp_path: Path) -> None:
    cluster, host = here.cluster, OfflineHost(here.cluster, tmp_path, ",logger", here.name)
    servers = ("cs1", "cs2", "cs3")
    host.mount()
    log = os.open(host.point / "app.log", APPEND)
    write_synced(log, b"one\n")
    host.await_drained()
    cluster.lose_power(*servers)
    write_synced(log, b"spooled\n")
    host.crash()
    with fails_with(errno.ENOTCONN):
        os.close(log)
    cluster.start()
    cluster.wait_healthy()
    cluster.cli("rm", wait_until(lambda: rotate(cluster, f"{here.name}/app.log")))
    host.mount()
    host.await_drained()
    host.unmount()
    assert contents(here.m / "app.log") == [b"spooled\n"]


@pytest.mark.slow
def test_rule_pauses_after_a_restore(make_cluster: Callable[..., Cluster], tmp_path: Path) -> None:
    cluster = make_cluster(mounts=1, closed=False)
    log = cluster.m / "app.log"
    log.write_bytes(b"first\n")
    rotate(cluster, "/app.log")
    cluster.cli("rotate", "/", "--above", "4B")
    assert "*.log" in get(cluster.master, "/rules")[1]
    cluster.cli("admin", "backup", tmp_path / "backup")
    cluster.kill("master")
    cluster.kill("mount1")
    data_dir = cluster.process("master")["data_dir"]
    shutil.rmtree(data_dir)
    master("--data-dir", data_dir, "--restore", tmp_path / "backup")
    cluster.restart("master")
    cluster.restart("mount1")
    cluster.wait_safe_mode_left()
    with opened(log) as descriptor:
        write_synced(descriptor, b"second\n")
    assert rule_at(cluster, "/")["state"] == "paused"
    assert cluster.admin_status()["rotation"]["paused_rules"] == 1
    cluster.cli("rotate", "--resume")
    await_rotations(log, 2)
    assert contents(log) == [b"first\n", b"second\n", b""]

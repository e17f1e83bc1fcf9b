"""Spooled records are neither lost nor doubled when the spool directory is copied, or when their
file is removed on another host."""

import contextlib
import os
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from cluster import Cluster, mounts_below
from harness.processes import kill_mount
from lines import check, make_line
from tools import run, wait_until

BATCHES = 100  # more than a chunk remembers of one client


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    one = Cluster(mounts=1)
    yield one
    one.close()


def spool_of(cluster: Cluster, point: Path) -> Any:
    return cluster.json("mount-stats", point)["spool"]


def await_empty(cluster: Cluster, point: Path) -> None:
    wait_until(lambda: spool_of(cluster, point)["bytes"] == 0, what="the spool is empty")


def open_log(path: Path) -> int:
    return os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND)


def write_synced(fd: int, writer: str, sequences: range) -> None:
    for sequence in sequences:
        os.write(fd, make_line(writer, sequence))
        os.fsync(fd)


def append(path: Path, writer: str, sequences: range) -> None:
    fd = open_log(path)
    write_synced(fd, writer, sequences)
    os.close(fd)


def test_copies_of_a_running_spool_get_identities_of_their_own(
    cluster: Cluster, tmp_path: Path
) -> None:
    with contextlib.ExitStack() as mounts:
        points = [mounts.enter_context(cluster.mounted(f"spool={tmp_path}/0"))]
        append(points[0] / "running", "first", range(1))
        for copy in ("1", "2"):
            shutil.copytree(tmp_path / "0", tmp_path / copy)
            points.append(mounts.enter_context(cluster.mounted(f"spool={tmp_path}/{copy}")))
        for line in range(5):
            for number, point in enumerate(points):
                append(point / "running", f"w{number}", range(line, line + 1))
        assert len({spool_of(cluster, point)["client_id"] for point in points}) == 3
    written = {"first": range(1), "w0": range(5), "w1": range(5), "w2": range(5)}
    check((cluster.m / "running").read_bytes(), written)


@pytest.mark.slow
def test_records_that_copies_inherited_arrive_once(cluster: Cluster, tmp_path: Path) -> None:
    """One copy starts before the original, one beside it, and one after it has been unmounted."""

    def options(name: str) -> str:
        return f"spool={tmp_path}/{name},ack=spool"

    def finish(point: Path, name: str) -> None:
        append(point / "inherited", name, range(3))
        await_empty(cluster, point)
        assert spool_of(cluster, point)["refused_files"] == 0
        assert spool_of(cluster, point)["perhaps_twice"] == 0

    with cluster.mounted(options("original")) as point:
        fd = open_log(point / "inherited")
        write_synced(fd, "w", range(1))
        cluster.lose_power()
        write_synced(fd, "w", range(1, BATCHES))
        kill_mount(cluster.json("mount-stats", point))
        run("umount", "-l", point)
        with contextlib.suppress(OSError):
            os.close(fd)
    copies = ("before", "beside", "after")
    for name in copies:
        shutil.copytree(tmp_path / "original", tmp_path / name)
    cluster.start()
    with cluster.mounted(options("before")) as point:
        finish(point, "before")
    with cluster.mounted(options("original")) as point:
        with cluster.mounted(options("beside")) as other:
            finish(other, "beside")
        finish(point, "original")
        closed = spool_of(cluster, point)["client_id"]
    wait_until(
        lambda: all(one["client_id"] != closed for one in cluster.json("admin", "sessions")),
        what="the original has closed its session",
    )
    cluster.lose_power()
    cluster.start()
    with cluster.mounted(options("after")) as point:
        finish(point, "after")
    written = {name: range(3) for name in (*copies, "original")}
    check((cluster.m / "inherited").read_bytes(), {"w": range(BATCHES), **written})


@pytest.mark.slow
def test_records_of_a_removed_file_go_to_refused(cluster: Cluster, tmp_path: Path) -> None:
    """One inode is kept alive by a reader on another host, the other by the trash."""
    options = f"spool={tmp_path}/spool,ack=spool,timeout=1s"
    servers = ("cs1", "cs2", "cs3")
    cluster.cli("admin", "config", "set", "trash-keep", "1h")
    (cluster.m / "web").mkdir()
    (cluster.m / "web" / "open.log").touch()  # the mount finds one file and creates the other
    with cluster.mounted(options) as point:
        logs = [open_log(point / "web" / name) for name in ("open.log", "trashed.log")]
        for fd in logs:
            write_synced(fd, "w", range(1))
        await_empty(cluster, point)
        daemon = cluster.json("mount-stats", point)["pid"]
        cluster.lose_power(*servers)
        for fd in logs:
            write_synced(fd, "w", range(1, 10))
            os.close(fd)
    wait_until(lambda: not Path(f"/proc/{daemon}/fd/0").exists(), what="the daemon has ended")
    assert not mounts_below(point)
    cluster.start()
    with open(cluster.m / "web" / "open.log", "rb"):
        inodes = {path.name: path.stat().st_ino for path in (cluster.m / "web").iterdir()}
        for name in inodes:
            (cluster.m / "web" / name).unlink()
        with cluster.mounted(options) as point:
            await_empty(cluster, point)
            wait_until(lambda: "spool-refused" in cluster.cli("admin", "events").stdout)
    lines = b"".join(make_line("w", sequence) for sequence in range(1, 10))
    kept = {path.name: path.read_bytes() for path in (tmp_path / "spool" / "refused").iterdir()}
    assert kept == {f"web%2F{name}.inode-{inode}": lines for name, inode in inodes.items()}

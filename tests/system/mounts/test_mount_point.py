"""The local directory below a mount: programs must not write logs that a mount will hide."""

import errno
import os
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import STAGE, Cluster, environment, mounts_below
from harness.logs import append
from tools import fails_with, run, wait_until


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    one = Cluster(mounts=1)
    yield one
    one.close()


@pytest.fixture
def point(tmp_path: Path) -> Iterator[Path]:
    directory = tmp_path / "logs"
    directory.mkdir()
    if run("chattr", "+i", directory, check=False).returncode != 0:
        pytest.skip("the file system of the temporary directory has no immutable flag")
    run("chattr", "-i", directory)
    yield directory
    while mounts_below(directory):
        run("umount", "-l", directory)
    run("chattr", "-R", "-i", directory, check=False)


def mount(cluster: Cluster, point: Path, *options: str, master: str = "") -> str:
    """Returns what mount.appendfs prints. The mount may fail only if `master` is given."""
    said = run(
        STAGE / "sbin" / "mount.appendfs", master or cluster.master, point, *options,
        check=not master, env=environment(**cluster.identity("mount1")),
    )
    return str(said.stderr)


def crash_and_clean_up(cluster: Cluster, point: Path) -> None:
    os.kill(cluster.json("mount-stats", point)["pid"], signal.SIGKILL)
    wait_until(lambda: cluster.json("umount", "--dead", point)["was_dead"])


def test_nothing_is_written_between_a_crash_and_the_next_mount(
    cluster: Cluster, point: Path
) -> None:
    assert mount(cluster, point) == ""
    crash_and_clean_up(cluster, point)
    with fails_with(errno.EPERM):
        append(point / "syslog")
    assert "no such" in mount(cluster, point, master=f"{cluster.master}/missing")
    with fails_with(errno.EPERM):
        append(point / "syslog")
    mount(cluster, point)
    append(point / "syslog")
    run("umount", point)
    point.rmdir()
    assert (cluster.m / "syslog").read_text() == "line\n"


def test_hidden_files_are_reported_protected_and_released(
    cluster: Cluster, point: Path, tmp_path: Path
) -> None:
    (point / "web").mkdir()
    hidden, frozen, outside = point / "web" / "old.log", point / "frozen", tmp_path / "outside"
    for path in (hidden, frozen, outside):
        path.touch()
    (point / "symlink").symlink_to(outside)
    os.link(outside, point / "hard-link")
    run("chattr", "+i", frozen)
    assert f"warning: {point} is not empty" in mount(cluster, point)
    crash_and_clean_up(cluster, point)
    for path in (hidden, point / "web" / "new.log"):
        with fails_with(errno.EPERM):
            append(path)
    append(outside)
    assert "writable again" in cluster.cli("umount", point).stdout
    append(hidden)
    append(point / "new.log")
    with fails_with(errno.EPERM):
        append(frozen)
    assert cluster.cli("umount", point, check=False).returncode == 3


def test_flag_of_an_administrator_stays(cluster: Cluster, point: Path) -> None:
    (point / "hidden").touch()
    run("chattr", "+i", point)
    mount(cluster, point)
    crash_and_clean_up(cluster, point)
    with fails_with(errno.EPERM):
        append(point / "hidden")
    mount(cluster, point)
    run("umount", point)
    append(point / "hidden")
    with fails_with(errno.EPERM):
        append(point / "syslog")


def test_flag_that_is_set_after_a_crash_stays(cluster: Cluster, point: Path) -> None:
    mount(cluster, point)
    crash_and_clean_up(cluster, point)
    run("chattr", "+i", point)
    mount(cluster, point)
    run("umount", point)
    with fails_with(errno.EPERM):
        append(point / "syslog")


def test_release_of_only_the_hidden_files_is_reported(cluster: Cluster, point: Path) -> None:
    (point / "hidden").touch()
    run("chattr", "+i", point)
    mount(cluster, point)
    crash_and_clean_up(cluster, point)
    assert "its files are writable again" in cluster.cli("umount", point).stdout
    append(point / "hidden")
    assert cluster.cli("umount", point, check=False).returncode == 3


def test_abandoned_spool_of_a_protected_mount_point_is_reported(
    cluster: Cluster, point: Path, tmp_path: Path,
) -> None:
    run("chattr", "+i", point)
    mount(cluster, point, "-o", f"logger,spool={tmp_path}/spool")
    append(point / "abandoned.log")
    with cluster.servers_paused():
        append(point / "abandoned.log")
        crash_and_clean_up(cluster, point)
        assert "only on this host" in cluster.cli("umount", point, check=False).stderr
    mount(cluster, point, "-o", f"logger,spool={tmp_path}/spool")
    cluster.cli("umount", "--wait", "1m", point)


def test_directory_below_another_mount_is_left_writable(cluster: Cluster, point: Path) -> None:
    run("mount", "-t", "tmpfs", "none", point)
    mount(cluster, point)
    crash_and_clean_up(cluster, point)
    run("umount", point)
    append(point / "syslog")

"""mount.appendfs as mount(8), fstab(5) and systemd call it."""

import errno
import os
import signal
import subprocess
import time
from pathlib import Path

import pytest

from cluster import STAGE, environment, mounts_below
from ports import free_port
from tools import DIES_WITH_US, fails_with, run

MOUNT = STAGE / "sbin" / "mount.appendfs"


def call(*arguments, check=True):
    return run(MOUNT, *arguments, check=check, timeout=60, env=environment())


@pytest.fixture
def point(tmp_path):
    directory = tmp_path / "mnt"
    directory.mkdir()
    yield directory
    for left in mounts_below(tmp_path):
        run("umount", "-l", left)


def test_fake_checks_and_mounts_nothing(cluster, point):
    said = call(cluster.master, point, "-fv")
    assert str(point) in said.stdout and cluster.master in said.stdout
    assert not mounts_below(point)
    # It does not even ask the master.
    call(f"127.0.0.1:{free_port()}", point, "-f")
    refused = call(cluster.master, point, "-f", "-o", "frobnicate", check=False)
    assert refused.returncode == 1 and "frobnicate" in refused.stderr
    refused = call(cluster.master, point / "missing", "-f", check=False)
    assert refused.returncode == 1 and "missing" in refused.stderr


def test_what_fstab_carries_for_others_is_accepted(cluster, point):
    said = call(
        cluster.master, point, "-n", "-v", "-s", "-o",
        "ro,_netdev,nofail,x-systemd.automount,x-systemd.idle-timeout=60,defaults,noauto,user",
    )
    assert f"mounted {cluster.master} on {point}" in said.stdout
    assert mounts_below(point)
    with fails_with(errno.EROFS):
        (point / "new").touch()
    run("umount", point)


def test_several_masters_and_a_directory(cluster, point):
    (cluster.m / "sub" / "dir").mkdir(parents=True)
    (cluster.m / "sub" / "dir" / "file").write_bytes(b"x")
    nobody = f"127.0.0.1:{free_port()}"
    call(f"{nobody},{cluster.master}/sub/dir/", point)
    assert (point / "file").read_bytes() == b"x"
    assert [entry.name for entry in point.iterdir()] == ["file"]
    run("umount", point)


# --- mount(8), which looks for its helpers in /sbin -------------------------------

INSTALL = """
set -e
mount -t tmpfs none "$SCRATCH"
mkdir "$SCRATCH"/upper "$SCRATCH"/work
layers=lowerdir=/usr/sbin,upperdir="$SCRATCH"/upper,workdir="$SCRATCH"/work
mount -t overlay -o "$layers" none /usr/sbin
ln -sf "$STAGE"/sbin/mount.appendfs "$STAGE"/sbin/mount.fuse.appendfs /usr/sbin/
trap '! mountpoint -q "$POINT" || umount -l "$POINT"' EXIT
# fails_with MESSAGE COMMAND...: `set -e` would ignore a command that is negated.
fails_with() {
  local message=$1 output
  shift
  if output=$(LC_ALL=C "$@" 2>&1); then echo "$*: succeeded" >&2; exit 1; fi
  [[ $output == *"$message"* ]] || { echo "$*: failed with: $output" >&2; exit 1; }
}
"""


@pytest.fixture
def installed(cluster, point, tmp_path):
    """Runs Bash where mount(8) finds AppendFS: in a mount namespace of its own."""
    scratch = tmp_path / "scratch"
    scratch.mkdir()

    def script(text):
        variables = {"SCRATCH": scratch, "STAGE": STAGE, "POINT": point, "MASTER": cluster.master}
        variables["IDENTITY"] = cluster.identity("mount1")["APPENDFS_IDENTITY"]
        return run(
            "unshare", "--mount", "bash", "-c", INSTALL + text,
            env=environment(**{name: str(value) for name, value in variables.items()}),
        ).stdout

    return script


def test_mount_is_made_read_only_for_a_while(installed):
    installed("""
        mount -t appendfs -o noexec $MASTER $POINT
        mount -o remount,ro $POINT
        fails_with 'Read-only file system' touch $POINT/refused
        mount -o remount,rw $POINT
        touch $POINT/made-again
        findmnt -no OPTIONS $POINT | grep -w noexec
        umount $POINT
    """)


def test_alias_that_is_named_like_its_mount_point_mounts_from_fstab(installed):
    said = installed("""
        export APPENDFS_CONFIG_DIR=$SCRATCH/config APPENDFS_IDENTITY=$IDENTITY
        $STAGE/bin/appendfs cluster-name add --all-users mnt $MASTER >&2
        echo "mnt $POINT appendfs _netdev 0 0" > $SCRATCH/fstab
        cd $POINT/..
        mount --fstab $SCRATCH/fstab $POINT
        mount --fstab $SCRATCH/fstab --all
        findmnt -no SOURCE $POINT
    """)
    assert said == "mnt\n"


def test_selinux_label_reaches_the_kernel(cluster, point, tmp_path):
    label = 'context="system_u:object_r:container_file_t:s0:c1,c2"'
    # A kernel without SELinux refuses the option.
    said = run("strace", "-fo", tmp_path / "calls", "-s", "500", "-e", "trace=mount,fsconfig",
               "timeout", "20", MOUNT, "-F", "-o", f"{label},nokeeper", cluster.master, point,
               check=False, env=environment())
    assert label.replace('"', r'\"') in (tmp_path / "calls").read_text()
    assert said.returncode == 124 or "the kernel refuses the SELinux label" in said.stderr


def test_remounting_asks_nothing_of_a_cluster_that_is_away(cluster, point):
    call(cluster.master, point, "-o", "timeout=10m")
    cluster.kill("master", "STOP")
    try:
        call(cluster.master, point, "-o", "remount,ro")
    finally:
        cluster.kill("master", "CONT")
    with fails_with(errno.EROFS):
        (point / "new").touch()
    run("umount", point)


def test_type_that_the_kernel_shows_can_be_mounted(installed):
    said = installed("""
        mount -t fuse.appendfs $MASTER $POINT
        findmnt -no FSTYPE $POINT
        line=$(grep " $POINT " /proc/mounts)
        umount $POINT
        # A line of that table is one for fstab, too.
        echo "$line" > $SCRATCH/fstab
        mount --fstab $SCRATCH/fstab $POINT
        mountpoint $POINT
    """)
    assert "fuse.appendfs" in said and "is a mountpoint" in said


def test_every_flag_of_mount_is_taken(installed):
    said = installed("""
        mount -t appendfs -o nodiratime,norelatime,lazytime,nosymfollow,nosuid $MASTER $POINT
        findmnt -no OPTIONS $POINT
        umount $POINT
        fails_with vers mount -t appendfs -o vers=4.2 $MASTER $POINT
        mount -s -t appendfs -o vers=4.2 $MASTER $POINT
        mountpoint $POINT
    """)
    assert "nosymfollow" in said and "is a mountpoint" in said


def test_mounted_in_the_mount_namespace_of_another_process(installed, point):
    said = installed("""
        unshare --mount sleep infinity &
        other=$!
        trap 'kill $other' EXIT
        until [ "$(readlink /proc/$other/ns/mnt)" != "$(readlink /proc/self/ns/mnt)" ]; do :; done
        mount -N $other -t appendfs $MASTER $POINT
        fails_with 'is not a mountpoint' mountpoint $POINT
        nsenter --mount --target $other mountpoint $POINT
        nsenter --mount --target $other umount $POINT
    """)
    assert f"{point} is a mountpoint" in said


# --- what is there already -------------------------------------------------------


def test_mounting_twice_is_refused(cluster, point):
    (cluster.m / "other").mkdir()
    call(cluster.master, point)
    refused = call(f"{cluster.master}/", point, check=False)
    assert refused.returncode == 32 and "already mounted" in refused.stderr
    assert len(mounts_below(point)) == 1
    # Another directory may well hide the first.
    call(f"{cluster.master}/other", point)
    run("umount", point)
    run("umount", point)


# --- what a daemon is given, and leaves -------------------------------------------


@pytest.mark.parametrize("closed", ["<&- >&- 2>&-", ">&-", "2>&-"])
def test_closed_standard_descriptors_do_no_harm(cluster, point, closed):
    run("bash", "-c", f"exec '{MOUNT}' {cluster.master} '{point}' {closed}", env=environment())
    with open(point / "works", "ab") as file:
        file.write(b"x")
    run("umount", point)


def test_daemon_keeps_nothing_of_who_started_it(cluster, point, tmp_path):
    lock = tmp_path / "lock"
    run(
        "bash", "-ec", f"exec 9>'{lock}'; flock 9; '{MOUNT}' {cluster.master} '{point}'",
        env=environment(),
    )
    run("flock", "--nonblock", lock, "true")
    run("umount", point)


@pytest.mark.parametrize("set_before", [0, 17])
def test_daemon_is_not_the_first_to_go_when_memory_is_short(cluster, point, set_before):
    # Where root may not ask for that, as in most containers, it stays as it is.
    may_ask = run("sh", "-c", "echo -500 >/proc/self/oom_score_adj", check=False).returncode == 0
    run(
        "sh", "-c",
        f"echo {set_before} >/proc/self/oom_score_adj; exec '{MOUNT}' {cluster.master} '{point}'",
        env=environment(),
    )
    stats = cluster.json("mount-stats", point)
    for pid, lowered in ((stats["pid"], -1000), (stats["daemon_pid"], -500)):
        expected = lowered if may_ask and set_before == 0 else set_before
        assert int(Path(f"/proc/{pid}/oom_score_adj").read_text(encoding="utf-8")) == expected
    run("umount", point)


def children(pid):
    return [int(child) for child in Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_signal_ends_the_wait_for_a_master(point, number):
    waiting = subprocess.Popen(
        [*DIES_WITH_US, MOUNT, f"127.0.0.1:{free_port()}", point, "-o", "connect_timeout=10m"],
        env=environment(),
    )
    # Without a pause, this also meets the short-lived child that tests for inotify support.
    deadline = time.monotonic() + 60
    while not (found := children(waiting.pid)):
        assert time.monotonic() < deadline, "the mount has started no process"
    (child,) = found
    waiting.send_signal(number)
    assert waiting.wait(60) == -number
    assert not os.path.exists(f"/proc/{child}")
    assert not mounts_below(point)


# --- locate ---------------------------------------------------------------------


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ('PRUNEFS="NFS nfs"\n', 'PRUNEFS="fuse.appendfs NFS nfs"\n'),
        (
            'PRUNEPATHS="/tmp"\n  PRUNEFS = ""\n',
            'PRUNEPATHS="/tmp"\n  PRUNEFS = "fuse.appendfs "\n',
        ),
        ("# PRUNEFS=x", '# PRUNEFS=x\nPRUNEFS = "fuse.appendfs"\n'),
    ],
)
def test_locate_is_told_to_skip_appendfs(tmp_path, before, after):
    settings = tmp_path / "updatedb.conf"
    settings.write_text(before)
    for _ in range(2):
        run(STAGE / "share" / "appendfs" / "locate" / "skip-appendfs", settings)
        assert settings.read_text() == after

"""Nothing more can be stored, and whoever wrote is told: by write(2), or by fsync(2) on every
descriptor of the file. A shell looks at write(2) only."""

import contextlib
import errno
import os
import subprocess

import pytest

from harness.processes import kill_daemon
from tools import bash, run, wait_until

MIB = 1 << 20
pytestmark = pytest.mark.alone
PATIENCE = "timeout=3s"  # how long the mounts try while too few servers answer


def fill(path, error_number):
    """Appends until it is refused."""
    fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND)
    with pytest.raises(OSError) as refused:
        for _ in range(4096):
            os.write(fd, b"x" * 100_000)
            os.fsync(fd)
    assert refused.value.errno == error_number
    with contextlib.suppress(OSError):
        os.close(fd)


class UsedUpQuota:
    error_number = errno.EDQUOT

    def __init__(self, make_cluster):
        self.cluster = make_cluster(mount_options=PATIENCE)
        (self.cluster.m / "d").mkdir()
        # Before there are files: those it finds are charged to it a little later.
        self.cluster.cli("quota", "set", "/d", "--bytes", "1G")

    def begin(self):
        self.cluster.cli("quota", "set", "/d", "--bytes", "1M")
        fill(self.cluster.m / "d" / "big", self.error_number)

    def end(self):
        self.cluster.cli("quota", "rm", "/d")


class FullDisks:
    error_number = errno.ENOSPC

    def __init__(self, make_cluster):
        # A server keeps 256 MiB free for recovery, and its journal takes up to 128 MiB.
        def small_disks(directory):
            for i in (1, 2, 3):
                point = directory / f"cs{i}"
                point.mkdir()
                run("mount", "-t", "tmpfs", "-o", "size=480m", "tmpfs", point)

        self.cluster = make_cluster(
            prepare=small_disks, chunk_bytes=16 * MIB, mount_options=PATIENCE
        )
        (self.cluster.m / "d").mkdir()

    def begin(self):
        fill(self.cluster.m / "big", self.error_number)

    def end(self):
        os.unlink(self.cluster.m / "big")


class TooFewServers:
    error_number = errno.EIO

    def __init__(self, make_cluster):
        self.cluster = make_cluster(mount_options=PATIENCE)
        (self.cluster.m / "d").mkdir()

    def begin(self):
        for name in ("cs1", "cs2"):
            self.cluster.kill(name)

    def end(self):
        for name in ("cs1", "cs2"):
            self.cluster.restart(name)


@pytest.fixture(params=[UsedUpQuota, FullDisks, TooFewServers])
def trouble(request, make_cluster):
    return request.param(make_cluster)


def lines_of(path):
    return path.read_text().splitlines() if path.exists() else []


def test_a_line_that_a_shell_appends_is_stored_or_refused(trouble):
    directory = trouble.cluster.m / "d"
    (directory / "old").write_text("before\n")
    said = {"before": 0}
    # One shell keeps its log open all the time.
    shell = run_beside(f"exec 3>> {directory}/kept")
    said["kept before"] = shell("echo kept before >&3")
    trouble.begin()
    said["new"] = bash(f"echo new >> {directory}/new", check=False).returncode
    said["old"] = bash(f"echo old >> {directory}/old", check=False).returncode
    said["both"] = bash(f"(echo one; echo two) > {directory}/both", check=False).returncode
    said["kept"] = shell("echo kept >&3")
    assert said["both"] != 0, "there was no room for a new file"
    # The first line of an outage may already have been sent, and then stays queued.
    assert said["new"] != 0 or isinstance(trouble, TooFewServers)
    trouble.end()

    def check():
        stored = [
            line for name in ("old", "kept", "new", "both") for line in lines_of(directory / name)
        ]
        lost = [line for line, code in said.items() if code == 0 and line not in stored]
        assert not lost, (said, stored)
        return True

    wait_until(check)


def run_beside(first):
    """A shell that stays: what it is given runs in it, and its exit code comes back."""
    shell = subprocess.Popen(
        ["bash"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL,
        text=True,
    )

    def do(command):
        shell.stdin.write(f"{command}\necho $?\n")
        shell.stdin.flush()
        return int(shell.stdout.readline())

    assert do(first) == 0
    return do


@pytest.mark.parametrize("kind", [UsedUpQuota, FullDisks])  # an outage loses no record
def test_fsync_tells_every_descriptor_of_a_lost_record(make_cluster, kind):
    trouble = kind(make_cluster)
    log = trouble.cluster.m / "d" / "log"
    # Not by open(2): a file that is made to be written to has its first chunk before the trouble.
    os.mknod(log)
    flags = os.O_WRONLY | os.O_APPEND
    writer, other = os.open(log, flags), os.open(log, flags)
    os.set_inheritable(writer, True)
    trouble.begin()
    try:
        taken = os.write(writer, b"an important line\n") > 0
    except OSError as error:
        assert error.errno == trouble.error_number
        taken = False
    # Neither the close of a duplicate nor that of a child takes the error away.
    with contextlib.suppress(OSError):
        os.close(os.dup(writer))
    os.system("true")
    for descriptor in (writer, other):
        if taken:
            with pytest.raises(OSError) as told:
                os.fsync(descriptor)
            assert told.value.errno == trouble.error_number
        os.fsync(descriptor)  # once
        os.close(descriptor)


def test_lines_up_to_the_end_of_a_quota_are_all_there(make_cluster):
    cluster = make_cluster()
    (cluster.m / "d").mkdir()
    cluster.cli("quota", "set", "/d", "--bytes", "1M")
    log = cluster.m / "d" / "log"
    # No descriptor is closed between two lines.
    script = f"i=0; while echo \"line $i {'x' * 400}\"; do i=$((i+1)); done > {log}; echo $i"
    stored = int(bash(script, timeout=120).stdout)
    lines = lines_of(log)
    assert stored > 1000
    assert [line.split()[1] for line in lines] == [str(i) for i in range(stored)]


def test_write_reports_a_used_up_quota_after_a_restart_of_the_daemon(make_cluster):
    quota = UsedUpQuota(make_cluster)
    cluster = quota.cluster
    quota.begin()
    with (
        open(cluster.m / "d" / "log", "ab", buffering=0) as log,
        open(cluster.m / "other", "ab", buffering=0) as other,
    ):
        kill_daemon(cluster.json("mount-stats", cluster.m)["pid"])
        # Writes return early only while the mount has a recent response.
        other.write(b"line\n")
        os.fsync(other.fileno())
        with pytest.raises(OSError) as refused:
            log.write(b"line\n")
        assert refused.value.errno == errno.EDQUOT

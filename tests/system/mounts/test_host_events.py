"""A mount outlives what happens on its host: signals, blocked logs, upgrades and remounts."""

import contextlib
import fcntl
import os
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import PATIENCE, STAGE, Cluster, environment, mounts_below
from harness.logs import APPEND, opened
from harness.processes import daemon_of
from tools import daemon, run, wait_until

MOUNT = STAGE / "sbin" / "mount.appendfs"
CHUNKSERVERS = ("cs1", "cs2", "cs3")


@contextlib.contextmanager
def in_foreground(
    cluster: Cluster, point: Path, *arguments: str, stderr: int
) -> Iterator["subprocess.Popen[bytes]"]:
    point.mkdir()
    command = (MOUNT, "-F", *arguments, cluster.master, point)
    with daemon(*command, stderr=stderr, env=environment(**cluster.identity("mount1"))) as process:
        wait_until(lambda: mounts_below(point))
        yield process


@pytest.mark.slow
@pytest.mark.parametrize("keeper", ["keeper", "nokeeper"])
def test_hangup_after_sigterm_keeps_the_queue(
    cluster: Cluster, tmp_path: Path, keeper: str
) -> None:
    point, messages = tmp_path / "m", tmp_path / "messages"
    arguments = ("-o", f"{keeper},spool={tmp_path}/spool,spool_size=64M", "--log-level", "info")
    with opened(messages, APPEND) as errors:
        with in_foreground(cluster, point, *arguments, stderr=errors) as mount:
            log = os.open(point / keeper, APPEND)
            os.write(log, b"first\n")
            os.fsync(log)
            for name in CHUNKSERVERS:
                cluster.kill(name, "STOP")
            try:
                os.write(log, b"queued\n")
                mount.send_signal(signal.SIGTERM)
                mount.send_signal(signal.SIGHUP)
                wait_until(lambda: "flushing and unmounting" in messages.read_text())
            finally:
                for name in CHUNKSERVERS:
                    cluster.kill(name, "CONT")
            mount.wait(PATIENCE)
            with contextlib.suppress(OSError):
                os.close(log)
    assert "discarding" not in messages.read_text()
    # The record may have gone to the spool before the chunkservers were back.
    with cluster.mounted(arguments[1]):
        wait_until(lambda: (cluster.m / keeper).read_text() == "first\nqueued\n")


def test_mount_works_while_nothing_reads_its_log(cluster: Cluster, tmp_path: Path) -> None:
    reader, writer = os.pipe()
    os.write(writer, bytes(fcntl.fcntl(writer, fcntl.F_GETPIPE_SZ)))
    point = tmp_path / "m"
    try:
        with in_foreground(cluster, point, "--log-level", "info", stderr=writer) as keeper:
            os.kill(daemon_of(keeper.pid), signal.SIGKILL)  # the keeper warns of it
            (point / "unread").write_text("line\n")
            cluster.cli("umount", point)
            assert keeper.wait(PATIENCE) == 0
    finally:
        os.close(reader)
        os.close(writer)
    assert (cluster.m / "unread").read_text() == "line\n"


def test_restart_is_refused_if_the_successor_could_not_start(
    cluster: Cluster, tmp_path: Path
) -> None:
    spool = tmp_path / "spool"
    with cluster.mounted(f"spool={spool},spool_size=64M") as point:
        spool.chmod(0o770)
        refused = cluster.cli("mount-restart", point, check=False)
        assert refused.returncode != 0 and f"spool {spool}" in refused.stderr
        (point / "kept").write_text("line\n")
        assert cluster.json("mount-stats", point)["restarts"] == 0
        spool.chmod(0o700)
        cluster.cli("mount-restart", point)


def test_restart_of_all_names_a_mount_that_it_leaves_alone(cluster: Cluster) -> None:
    with cluster.mounted("nokeeper") as point:
        # Other mounts would be restarted too, so the command sees only this one.
        others = f"findmnt -nlo TARGET -t fuse.appendfs | grep -vxF {point}"
        script = f'{others} | xargs -r umount -cl; exec "$0" mount-restart --all'
        said = run("unshare", "-m", "sh", "-c", script, STAGE / "bin/appendfs", env=environment())
        assert f"not restarted: {point}: mounted without a keeper" in said.stderr


def test_options_without_effect_are_named(cluster: Cluster, tmp_path: Path) -> None:
    point = tmp_path / "m"
    point.mkdir()

    def mount(options: str) -> str:
        settings = environment(**cluster.identity("mount1"))
        return str(run(MOUNT, cluster.master, point, "-o", options, env=settings).stderr)

    assert "option max_read has no effect" in mount("max_read=4096")
    try:
        assert "does not apply timeout=1h;" in mount("remount,noexec,timeout=1h")
        assert mount("remount,exec") == ""
    finally:
        cluster.cli("umount", point)

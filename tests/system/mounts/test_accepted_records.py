"""An accepted record has no deadline. Only calls time out, and a loss is reported."""

import contextlib
import errno
import os
import signal
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import APPENDFS, PATIENCE, STAGE, Cluster, environment
from harness.here import Here
from harness.logs import APPEND, append_synced, opened, write_synced
from harness.processes import paused
from tools import daemon, fails_with, wait_until

MOUNT = STAGE / "sbin" / "mount.appendfs"


@contextlib.contextmanager
def outage_with_accepted_line(cluster: Cluster, path: Path) -> Iterator[int]:
    """Yields the descriptor through which "accepted" was written after the chunkservers stopped."""
    servers = [one["pid"] for one in cluster.status()["processes"] if one["role"] == "chunkserver"]
    cluster.disturbed = True
    log = os.open(path, APPEND)
    # A write returns early only shortly after a response, so a busy machine needs more attempts.
    for _ in range(10):
        os.write(log, b"before\n")
        os.fsync(log)
        with paused(*servers):
            try:
                os.write(log, b"sent\n")
                os.write(log, b"accepted\n")
            except OSError:
                continue
            yield log
            return
    pytest.fail("no write has returned early")


@pytest.mark.parametrize("restarts", [False, True])
def test_lines_of_a_closed_file_outlast_the_timeout(here: Here, restarts: bool) -> None:
    cluster = here.cluster
    with cluster.mounted("timeout=1s") as point:
        with outage_with_accepted_line(cluster, point / here.m.name / "log") as log:
            with fails_with(errno.EIO):
                os.fsync(log)
            with fails_with(errno.EIO):
                os.close(log)
            if restarts:
                cluster.cli("mount-restart", point)
            assert int(cluster.json("mount-stats", point)["queued_records"]) >= 2
        wait_until(lambda: "sent\naccepted\n" in (here.m / "log").read_text())
    assert (here.m / "log").read_text().count("accepted\n") == 1


def test_fsync_succeeds_once_the_late_lines_are_stored(here: Here) -> None:
    with here.cluster.mounted("timeout=1s") as point:
        with outage_with_accepted_line(here.cluster, point / here.m.name / "log") as log:
            with fails_with(errno.EIO):
                os.fsync(log)
        wait_until(lambda: (here.m / "log").read_text().endswith("sent\naccepted\n"))
        os.fsync(log)
        os.close(log)


def test_program_that_repeats_failed_writes_stores_each_line_once(here: Here) -> None:
    """As Python's BufferedWriter and Java's BufferedOutputStream do."""
    lines = [b"%d\n" % number for number in range(8)]
    with here.cluster.mounted("timeout=1s", here.name) as point, opened(point / "log") as log:
        write_synced(log, lines[0])
        rest = lines[1:]
        with here.cluster.servers_paused("chunkserver"):
            os.close(os.dup(log))  # the next write waits for its record
            for _ in range(5):
                with contextlib.suppress(OSError):
                    os.write(log, rest[0])
                    del rest[0]
        wait_until(lambda: os.fsync(log) or True)
        write_synced(log, b"".join(rest))
    assert (here.m / "log").read_bytes() == b"".join(lines)


def test_follower_outlasts_the_timeout_beside_queued_lines(here: Here, tmp_path: Path) -> None:
    seen = tmp_path / "seen"
    (here.m / "log").write_text("first\n")
    with here.cluster.mounted("timeout=1s", here.name) as point, seen.open("w") as output, daemon(
        "tail", "-f", "---disable-inotify", "-s", "0.1", point / "log", stdout=output
    ) as tail:
        # A reader counts as a follower once it polls a file that it has had open for 0.5 s.
        wait_until(seen.read_text)
        follows_at = time.monotonic() + 0.5
        wait_until(lambda: time.monotonic() > follows_at)
        append_synced(here.m / "log", b"second\n")
        wait_until(lambda: seen.read_text().endswith("second\n"))
        with outage_with_accepted_line(here.cluster, point / "log") as log:
            for _ in range(3):
                with fails_with(errno.EIO):
                    os.fsync(log)
        os.close(log)
        wait_until(lambda: seen.read_text().endswith("sent\naccepted\n") or tail.poll() is not None)
        assert tail.poll() is None and seen.read_text() == (here.m / "log").read_text()


def test_umount_command_keeps_a_mount_whose_lines_are_only_in_memory(here: Here) -> None:
    with here.cluster.mounted("timeout=1s", here.name) as point:
        with outage_with_accepted_line(here.cluster, point / "log") as log:
            with fails_with(errno.EIO):
                os.close(log)
            wait_until(lambda: not int(here.cluster.json("mount-stats", point)["file_handles"]))
            refused = here.cluster.cli("umount", point, check=False)
            assert refused.returncode == 5 and "only on this host" in refused.stderr
        wait_until(lambda: here.cluster.cli("umount", point))
    assert (here.m / "log").read_text().endswith("sent\naccepted\n")


def test_unmount_in_an_outage_logs_what_it_loses(here: Here, tmp_path: Path) -> None:
    point, messages = tmp_path / "mount", tmp_path / "messages"
    point.mkdir()
    with messages.open("w") as stderr, daemon(
        MOUNT, "-F", "-o", "timeout=1s", here.cluster.master, point, stderr=stderr,
        env=environment(**here.cluster.identity("mount1")),
    ) as mount:
        wait_until(point.is_mount)
        with outage_with_accepted_line(here.cluster, point / here.m.name / "log") as log:
            with fails_with(errno.EIO):
                os.close(log)
            mount.terminate()
            mount.wait(PATIENCE)
    assert "could not be made durable: files=1 records=2 bytes=14" in messages.read_text()
    assert "accepted records may be missing: inode=" in messages.read_text()


@contextlib.contextmanager
def appending(here: Here) -> Iterator["subprocess.Popen[str]"]:
    """Yields an `appendfs append` that has stored its first line."""
    with daemon(
        APPENDFS, "append", "-v", "--timeout", "1s", f"{here.name}/log", text=True,
        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
        env=environment(APPENDFS_MASTER=here.cluster.master, **here.cluster.identity()),
    ) as command:
        assert command.stdout is not None
        feed(command, "first\n")
        assert command.stdout.readline() == "1 0 6\n"
        yield command


def feed(command: "subprocess.Popen[str]", lines: str) -> None:
    assert command.stdin is not None
    command.stdin.write(lines)
    command.stdin.flush()


def outlast_the_timeout(here: Here) -> None:
    late = here.cluster.cli("append", "--timeout", "2s", f"{here.name}/other", input="one\ntwo\n",
                            check=False)
    assert late.returncode != 0


def test_append_command_keeps_its_lines_through_an_outage(here: Here) -> None:
    with appending(here) as command:
        with here.cluster.servers_paused("chunkserver"):
            feed(command, "second\nthird\n")
            outlast_the_timeout(here)
        wait_until(lambda: (here.m / "log").read_text() == "first\nsecond\nthird\n")
        assert command.communicate(timeout=PATIENCE)[1] == ""
        assert command.returncode == 0


@pytest.mark.parametrize("end", ["end of input", "SIGTERM"])
def test_append_command_counts_the_lines_that_it_leaves(here: Here, end: str) -> None:
    with appending(here) as command, here.cluster.servers_paused("chunkserver"):
        feed(command, "second\nthird\n")
        if end == "SIGTERM":
            outlast_the_timeout(here)
            command.terminate()
            assert command.wait(PATIENCE) == -signal.SIGTERM
        error = command.communicate(timeout=PATIENCE)[1]
    assert command.returncode != 0
    assert error.endswith("unconfirmed records: 2\n")
    assert end == "SIGTERM" or "record 2: " in error

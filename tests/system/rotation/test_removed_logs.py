"""Writing to a log that has been removed is never silent."""

import contextlib
import gzip
import os
import select
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import APPENDFS, environment
from harness.here import Here
from harness.logs import opened, rotate, write_synced
from tools import daemon, run, wait_until

MIB = 1 << 20


def count_removed(here: Here, point: Path) -> int:
    return int(here.cluster.json("mount-stats", point)["removed_files_written"])


@pytest.mark.slow
def test_mount_warns_and_counts_only_for_a_log_that_is_still_written(here: Here) -> None:
    cluster = here.cluster
    with tempfile.TemporaryFile(dir=here.m) as own, opened(here.m / "idle") as idle, \
            opened(here.m / "app.log") as log:
        write_synced(idle, b"line\n")
        write_synced(log, b"one\n")
        assert str(cluster.m) in cluster.cli("admin", "file", f"{here.name}/app.log").stdout
        rotate(cluster, f"{here.name}/app.log")
        for path in (here.m2 / "idle", here.m2 / "app.log"):
            path.unlink()
        write_synced(own.fileno(), b"line\n")
        write_synced(log, b"two\n")
        wait_until(lambda: count_removed(here, cluster.m) > 0)
    assert count_removed(here, cluster.m) == 1
    assert "appending to 'app.log'" in (cluster.dir / "log" / "mount1.log").read_text()


def test_lines_of_a_logger_mount_return_from_the_trash(here: Here, tmp_path: Path) -> None:
    cluster = here.cluster
    cluster.cli("trash", "keep", "off")
    with cluster.mounted(f"logger,spool={tmp_path}/spool,spool_size=64M", here.name) as point:
        with opened(point / "app.log") as log:
            os.write(log, b"one\n")
            wait_until(lambda: (here.m2 / "app.log").read_bytes() == b"one\n")
            (here.m2 / "app.log").unlink()
            write_synced(log, b"two\n")
        wait_until(lambda: count_removed(here, point) == 1)
        wait_until(lambda: cluster.cli("trash", "restore", f"{here.name}/app.log"))
    assert (here.m / "app.log").read_bytes() == b"one\ntwo\n"


@pytest.mark.parametrize("was_rotated", [False, True])
def test_logrotate_on_the_same_host_loses_no_line_and_other_files_are_not_kept(
    here: Here, tmp_path: Path, was_rotated: bool,
) -> None:
    def trash() -> list[str]:
        return [file["path"] for file in cluster.json("trash", "ls", here.name)["files"]]

    cluster, config = here.cluster, tmp_path / "logrotate.conf"
    cluster.cli("trash", "keep", "off")
    with cluster.mounted(f"logger,spool={tmp_path}/spool,spool_size=64M", here.name) as point:
        point.chmod(0o755)
        config.write_text(f"{point}/app.log {{\nrotate 3\ncreate\ncompress\n}}\n")
        with opened(point / "app.log") as log, \
                tempfile.NamedTemporaryFile(dir=point, delete=False) as temporary:
            if was_rotated:
                write_synced(log, b"zero\n")
                wait_until(lambda: (here.m2 / "app.log").read_bytes())
                rotate(cluster, f"{here.name}/app.log")
            write_synced(log, b"one\n")
            write_synced(temporary.fileno(), b"before\n")
            os.unlink(temporary.name)
            write_synced(temporary.fileno(), b"after\n")
            temporary.close()
            for _ in range(10):
                (point / "closed").write_bytes(b"line\n")
                (point / "closed").unlink()
            run("/usr/sbin/logrotate", "--force", "--state", tmp_path / "state", config)
            write_synced(log, b"two\n")
        assert wait_until(trash) == [f"{here.name}/app.log.1"]
        assert wait_until(lambda: count_removed(here, point)) == 1
        assert gzip.decompress((point / "app.log.1.gz").read_bytes()) == b"one\n"
    cluster.cli("trash", "restore", f"{here.name}/app.log.1")
    assert (here.m / "app.log.1").read_bytes() == b"one\ntwo\n"


def test_log_that_is_removed_during_its_first_line_is_kept(here: Here, tmp_path: Path) -> None:
    cluster = here.cluster
    cluster.cli("trash", "keep", "off")
    with cluster.mounted(f"logger,spool={tmp_path}/spool,spool_size=64M", here.name) as point:
        with opened(point / "app.log") as log:
            os.write(log, b"starting ... ")
            (point / "app.log").unlink()
            write_synced(log, b"done\n")
        wait_until(lambda: cluster.json("trash", "ls", here.name)["files"])
        cluster.cli("trash", "restore", f"{here.name}/app.log")
        wait_until(lambda: (here.m / "app.log").read_bytes() == b"starting ... done\n")


@contextlib.contextmanager
def appending(here: Here, *options: str) -> Iterator["subprocess.Popen[bytes]"]:
    """`appendfs append`, once it has stored a first line."""
    with daemon(
        APPENDFS, "append", *options, f"{here.name}/app.log", stdin=subprocess.PIPE,
        stderr=subprocess.PIPE, bufsize=0, env=environment(APPENDFS_MASTER=here.cluster.master),
    ) as process:
        assert process.stdin
        process.stdin.write(b"first\n")
        wait_until(lambda: (here.m / "app.log").read_bytes() == b"first\n")
        yield process


def test_append_command_fails_for_a_removed_file(here: Here) -> None:
    with appending(here) as process:
        (here.m / "app.log").unlink()
        _, errors = process.communicate(b"lost\n", timeout=60)
    assert process.returncode != 0 and b"--follow-name" in errors


def test_append_command_follows_the_name(here: Here) -> None:
    def has_reopened() -> bool:
        assert process.stdin
        sent.append(b"line %d\n" % len(sent))
        process.stdin.write(sent[-1])
        return (here.m / "app.log").exists()

    sent = [b"first\n"]
    with appending(here, "-F") as process:
        (here.m / "app.log").rename(here.m / "app.log.1")
        wait_until(has_reopened)
        assert process.communicate(timeout=60) == (None, b"") and process.returncode == 0
    files = [(here.m / name).read_bytes() for name in ("app.log.1", "app.log")]
    assert files[1] and b"".join(files) == b"".join(sent)


def test_append_command_outlasts_a_missing_directory(here: Here) -> None:
    def has_warned() -> bool:
        assert process.stdin and process.stderr
        process.stdin.write(b"line\n")
        return bool(select.select([process.stderr], [], [], 0)[0])

    moved = here.m.with_name(f"{here.m.name}.old")
    with appending(here, "-F") as process:
        here.m.rename(moved)
        wait_until(has_warned)
        moved.rename(here.m)
        _, errors = process.communicate(b"last\n", timeout=60)
    assert process.returncode == 0 and b"appending to the old file" in errors
    assert (here.m / "app.log").read_bytes().endswith(b"line\nlast\n")


def test_overlong_line_is_split_and_the_stream_goes_on(here: Here) -> None:
    with appending(here) as process:
        _, errors = process.communicate(b"x" * 3 * MIB + b"\nlast\n", timeout=60)
    assert process.returncode != 0 and b"was split" in errors
    first, *parts, last = (here.m / "app.log").read_bytes().splitlines()
    assert (first, b"".join(parts), last) == (b"first", b"x" * 3 * MIB, b"last")


def test_own_removal_keeps_a_log_that_an_earlier_daemon_has_written(here: Here) -> None:
    here.cluster.cli("trash", "keep", "off")
    with here.cluster.mounted("keep_removed", here.name) as point, opened(point / "app.log") as log:
        write_synced(log, b"one\n")
        here.cluster.cli("mount-restart", point)
        (point / "app.log").unlink()
        write_synced(log, b"two\n")
    wait_until(lambda: here.cluster.json("trash", "ls", here.name)["files"])
    here.cluster.cli("trash", "restore", f"{here.name}/app.log")
    assert (here.m / "app.log").read_bytes() == b"one\ntwo\n"

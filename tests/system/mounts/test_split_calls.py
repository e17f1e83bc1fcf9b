"""The kernel splits calls, reuses lock owners and caches sizes. None of that hides an error."""

import contextlib
import errno
import fcntl
import os
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import PATIENCE, Cluster
from harness.here import Here
from harness.logs import APPEND, opened
from tools import fails_with, run, wait_until

MIB = 1 << 20


@pytest.mark.slow
@pytest.mark.parametrize("next_call", ["write", "fsync", "write after a restart"])
def test_error_behind_a_short_count_is_reported_by_the_next_call(
    cluster: Cluster, here: Here, next_call: str
) -> None:
    with cluster.mounted("ack=commit,timeout=3s") as point:
        with opened(point / here.m.name / "log", APPEND) as log:
            # The kernel sends 256 segments at a time. It gives no hint which request is the last.
            segments = [b"%09d\n" % number for number in range(1024)]
            short = threading.Event()
            errors = []

            def write_until_short() -> None:
                try:
                    while os.writev(log, segments) == 10 * len(segments):
                        pass
                    short.set()
                except OSError as error:  # the pause has hit the first request of a call
                    errors.append(error.errno)

            for _ in range(12):
                writer = threading.Thread(target=write_until_short)
                size = (here.m / "log").stat().st_size
                writer.start()
                wait_until(lambda size=size: (here.m / "log").stat().st_size > size)
                with cluster.servers_paused("chunkserver"):
                    writer.join(PATIENCE)
                if short.is_set():
                    break
                with contextlib.suppress(OSError):
                    os.fsync(log)
            assert short.is_set() and set(errors) <= {errno.EIO}
            if next_call == "write after a restart":
                cluster.cli("mount-restart", point)
            with fails_with(errno.EIO):
                os.fsync(log) if next_call == "fsync" else os.write(log, b"again\n")
            os.write(log, b"last\n")
    data = (here.m / "log").read_bytes()
    assert data.endswith(b"last\n") and b"again" not in data


@pytest.mark.slow
def test_sendfile_during_an_outage_copies_all_or_fails(
    cluster: Cluster, here: Here, tmp_path: Path
) -> None:
    data = (b"x" * 63 + b"\n") * (24 * MIB // 64)
    (here.m / "log").write_bytes(data)
    cluster.cli("seal", f"{here.name}/log")
    flags = os.O_WRONLY | os.O_CREAT
    with cluster.mounted("timeout=3s") as point, opened(tmp_path / "copy", flags) as copy:
        with opened(point / here.m.name / "log", os.O_RDONLY) as log:
            # The odd start makes a request straddle the end of what the mount has read ahead.
            done = start = 101 * 4096

            def copy_until(end: int) -> None:
                nonlocal done
                while done < end:
                    count = os.sendfile(copy, log, done, min(65536, end - done))
                    assert count > 0, f"the file seems to end at {done}"
                    done += count

            copy_until(2 * MIB)
            with cluster.servers_paused("chunkserver"), pytest.raises(
                OSError, match="Input/output"
            ):
                copy_until(len(data))
    assert (tmp_path / "copy").read_bytes() == data[start:done]


def test_late_release_keeps_the_next_flock(cluster: Cluster, here: Here, tmp_path: Path) -> None:
    run("flock", here.m2 / "lock", "true")

    def handles() -> int:
        return int(cluster.json("mount-stats", cluster.m)["file_handles"])

    wait_until(lambda: handles() == 0)
    cpus = os.sched_getaffinity(0)
    with contextlib.ExitStack() as stack:
        os.sched_setaffinity(0, {min(cpus)})  # so that the kernel reuses the first file's address
        stack.callback(os.sched_setaffinity, 0, cpus)
        with releases_held_back(cluster.m, tmp_path):
            with opened(here.m / "lock", os.O_RDONLY) as first:
                fcntl.flock(first, fcntl.LOCK_EX)
                fcntl.flock(first, fcntl.LOCK_UN)
            second = stack.enter_context(opened(here.m / "lock", os.O_RDONLY))
            fcntl.flock(second, fcntl.LOCK_EX)
            assert handles() == 2
        (here.m / "other").touch()  # its release makes the kernel send the earlier one
        wait_until(lambda: handles() == 1)
        assert run("flock", "-n", here.m2 / "lock", "true", check=False).returncode == 1


@contextlib.contextmanager
def releases_held_back(point: Path, control: Path) -> Iterator[None]:
    """The kernel sends a release only if the mount has a free background slot."""
    run("mount", "-t", "fusectl", "fusectl", control)
    slots = control / str(os.minor(point.stat().st_dev)) / "max_background"
    before = slots.read_text()
    slots.write_text("0")
    try:
        yield
    finally:
        slots.write_text(before)
        run("umount", control)

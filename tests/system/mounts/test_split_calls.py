"""The kernel splits calls, reuses lock owners and caches sizes. None of that hides an error."""

import contextlib
import errno
import fcntl
import os
import threading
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


def test_late_release_keeps_the_next_flock(cluster: Cluster, here: Here) -> None:
    (here.m2 / "sealed").write_bytes(bytes(40 * MIB))
    run("flock", here.m2 / "lock", "true")  # without a chunk, which an open would wait for
    cluster.cli("seal", f"/{here.m.name}/sealed")

    def handles() -> int:
        return int(cluster.json("mount-stats", cluster.m)["file_handles"])

    wait_until(lambda: handles() == 0)
    cpus = os.sched_getaffinity(0)
    os.sched_setaffinity(0, {min(cpus)})  # so that the kernel reuses the first file's address
    try:
        with opened(here.m / "sealed", os.O_RDONLY) as sealed, contextlib.ExitStack() as stack:
            # Waiting reads fill the kernel's queue, which then holds the release back.
            readers = [
                threading.Thread(target=os.pread, args=(sealed, 1, 4 * MIB + number * MIB // 4))
                for number in range(140)
            ]
            with cluster.servers_paused("chunkserver"):
                with opened(here.m / "lock", os.O_RDONLY) as first:
                    fcntl.flock(first, fcntl.LOCK_EX)
                    for reader in readers:
                        reader.start()
                    wait_until(lambda: all(is_in_kernel(reader) for reader in readers))
                    fcntl.flock(first, fcntl.LOCK_UN)
                second = stack.enter_context(opened(here.m / "lock", os.O_RDONLY))
                fcntl.flock(second, fcntl.LOCK_EX)
            for reader in readers:
                reader.join(PATIENCE)
            wait_until(lambda: handles() == 2)
            assert run("flock", "-n", here.m2 / "lock", "true", check=False).returncode == 1
    finally:
        os.sched_setaffinity(0, cpus)


def is_in_kernel(thread: threading.Thread) -> bool:
    call = Path(f"/proc/self/task/{thread.native_id}/syscall").read_text().split()
    return len(call) > 3 and int(call[3], 16) == 1  # a read of one byte


@pytest.mark.parametrize("restarts", [False, True])
def test_write_at_the_sought_end_succeeds(cluster: Cluster, here: Here, restarts: bool) -> None:
    def append_remotely(line: bytes) -> None:
        with open(here.m2 / "log", "ab") as other:
            other.write(line)
        (here.m / "log").stat()

    append_remotely(b"one\n")
    with opened(here.m / "log", os.O_WRONLY) as log:
        append_remotely(b"two\n")
        assert os.lseek(log, 0, os.SEEK_END) == 8
        if restarts:
            cluster.cli("mount-restart", cluster.m)
        append_remotely(b"three\n")
        with fails_with(errno.EPERM):
            os.pwrite(log, b"over", 4)
        os.write(log, b"four\n")
    assert (here.m2 / "log").read_bytes() == b"one\ntwo\nthree\nfour\n"

"""What open descriptors do when the cluster rotates their file (docs/design/rotation.md)."""

import errno
import fcntl
import os
import stat
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from cluster import APPENDFS, Cluster, environment
from harness.here import Here
from harness.logs import APPEND, contents, is_locked, opened, rotate, rotated_files, write_synced
from tools import bash, daemon, fails_with, wait_until


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    one = Cluster(chunk_bytes=1 << 20)
    one.cli("admin", "config", "set", "park-after", "1s")
    yield one
    one.close()


def cut(here: Here) -> str:
    return rotate(here.cluster, f"{here.name}/app.log")


def expire_rotated_files(here: Here) -> None:
    here.cluster.cli("expire", here.name, "--after", "1s", "--yes")
    wait_until(lambda: not rotated_files(here.m2 / "app.log"), what="the rotated files expire")


@pytest.mark.slow
def test_writers_of_two_hosts_continue_in_a_successor_with_the_same_attributes(here: Here) -> None:
    log = here.m / "app.log"
    with opened(log) as first, opened(here.m2 / "app.log") as second:
        os.fchown(first, 1001, 1002)
        os.fchmod(first, 0o640)
        os.setxattr(log, "user.team", b"web")
        inode = os.fstat(first).st_ino
        for generation in range(3):
            write_synced(first, b"first %d\n" % generation)
            write_synced(second, b"second %d\n" % generation)
            cut(here)
        write_synced(second, b"last\n")
        assert (os.fstat(first).st_ino, os.fstat(first).st_size) == (inode, 17)
        openers = here.cluster.admin_file(f"{here.name}/app.log")["openers"]
        assert [opener["appends"] for opener in openers] == [True, True]
    assert contents(log) == [b"first %d\nsecond %d\n" % (n, n) for n in range(3)] + [b"last\n"]
    now = log.stat()
    assert (now.st_uid, now.st_gid, stat.S_IMODE(now.st_mode)) == (1001, 1002, 0o640)
    assert os.getxattr(log, "user.team") == b"web"
    with fails_with(errno.EPERM):
        os.open(rotated_files(log)[1], APPEND)


def test_descriptor_without_o_append_continues_after_a_stat(here: Here) -> None:
    """As with `service > app.log`."""
    log = here.m / "app.log"
    with opened(log, os.O_WRONLY | os.O_CREAT | os.O_TRUNC) as output:
        for generation in range(3):
            write_synced(output, b"a %d\n" % generation)
            cut(here)
            write_synced(output, b"b\n")
            assert os.fstat(output).st_size == 4
    assert b"".join(contents(log)) == b"a 0\nb\na 1\nb\na 2\nb\n"


def test_one_mount_keeps_the_order_of_an_old_and_a_new_descriptor(here: Here) -> None:
    log = here.m / "app.log"
    with opened(log) as old:
        write_synced(old, b"start\n")
        cut(here)
        with opened(log) as new:
            for number in range(2000):
                os.write((old, new)[number % 2], b"%d\n" % number)
    assert contents(log) == [b"start\n", b"".join(b"%d\n" % number for number in range(2000))]


def test_reader_of_a_rotated_file_does_not_seal_the_successor(here: Here) -> None:
    log = here.m / "app.log"
    (here.m2 / "app.log").write_bytes(b"old\n")
    cut(here)
    with opened(rotated_files(log)[0], os.O_RDONLY) as reader, opened(log) as writer:
        write_synced(writer, b"new and longer\n")
        assert os.pread(reader, 100, 0) == b"old\n" and os.fstat(reader).st_size == 4
    assert log.read_bytes() == b"new and longer\n"


def test_reads_of_a_rotated_file_ignore_the_writes_through_it(here: Here) -> None:
    log, old = here.m / "app.log", b"x" * 9999 + b"\n"
    with opened(log) as writer:
        write_synced(writer, old)
        cut(here)
        (rotated,) = rotated_files(log)
        for _ in range(200):
            os.write(writer, b"y" * 999 + b"\n")
            assert rotated.read_bytes() == old
    assert log.stat().st_size == 200_000


@pytest.mark.slow
def test_open_for_each_line_never_fails_during_rotations(here: Here) -> None:
    def append_lines(host: Path, name: bytes) -> int:
        count = 0
        while not is_done:
            with opened(host / "app.log") as log:
                os.write(log, b"%s %d\n" % (name, count))
            count += 1
        return count

    is_done = False
    (here.m / "app.log").touch()
    with ThreadPoolExecutor() as pool:
        counts = {name: pool.submit(append_lines, host, name)
                  for host, name in ((here.m, b"a"), (here.m2, b"b"))}
        try:
            for _ in range(25):
                wait_until(lambda: (here.m / "app.log").stat().st_size > 0)
                cut(here)
        finally:
            is_done = True
    lines = b"".join(contents(here.m / "app.log")).splitlines()
    for name, count in counts.items():
        own = [line for line in lines if line.startswith(name)]
        assert own == [b"%s %d" % (name, number) for number in range(count.result())]


def test_child_inherits_a_descriptor_whose_first_file_has_expired(here: Here) -> None:
    log = here.m / "app.log"
    with opened(log) as output, opened(log, os.O_RDONLY) as reader:
        write_synced(output, b"x" * 99 + b"\n")
        cut(here)
        expire_rotated_files(here)
        # The successor is as old as the file that has gone, and only the idle writer keeps it.
        (here.m2 / "other").write_bytes(b"x\n")
        wait_until(lambda: os.listdir(here.m2) == ["app.log"])
        script = "set -e; echo one | cat; echo two >> /dev/stdout"
        subprocess.run(["bash", "-c", script], stdout=output, check=True)
        assert os.fstat(output).st_nlink == 0
        assert (here.m2 / "app.log").read_bytes() == b"one\ntwo\n"
        with fails_with(errno.ESTALE):
            os.pread(reader, 100, 0)


def test_locks_exclude_the_writers_of_all_files_of_a_log(here: Here) -> None:
    with opened(here.m / "app.log") as holder:
        fcntl.flock(holder, fcntl.LOCK_EX)
        write_synced(holder, b"before\n")
        cut(here)
        assert is_locked(here.m2 / "app.log", fcntl.flock)
        assert is_locked(here.m / "app.log", fcntl.flock)
        write_synced(holder, b"after\n")
        fcntl.flock(holder, fcntl.LOCK_UN)
        assert not is_locked(here.m2 / "app.log", fcntl.flock)


def test_writer_stays_with_a_successor_that_is_renamed(here: Here) -> None:
    with opened(here.m / "app.log") as log:
        write_synced(log, b"one\n")
        cut(here)
        os.rename(here.m2 / "app.log", here.m2 / "moved")
        write_synced(log, b"two\n")
    assert (here.m2 / "moved").read_bytes() == b"two\n" and not (here.m2 / "app.log").exists()


def test_rotated_files_keep_their_time_index(here: Here) -> None:
    def between(*times: str) -> str:
        return str(here.cluster.cli("cat", *times, rotated).stdout)

    (here.m / "app.log").write_bytes(b"line\n")
    rotated = cut(here)
    assert between("--since", "1h") == "line\n" and between("--until", "1h") == ""


def test_follower_joins_a_line_that_a_rotation_has_split(here: Here, tmp_path: Path) -> None:
    output = tmp_path / "output"
    command = (APPENDFS, "tail", "-F", "-n", "+1", f"{here.name}/app.log")
    with opened(here.m / "app.log") as log, open(output, "wb") as printed, daemon(
        *command, stdout=printed, env=environment(APPENDFS_MASTER=here.cluster.master)
    ):
        write_synced(log, b"first\nbegin ")
        wait_until(lambda: output.read_bytes().startswith(b"first\n"))
        for part in (b"middle ", b"end\nlast\n"):
            cut(here)
            write_synced(log, part)
        wait_until(lambda: output.read_bytes() == b"first\nbegin middle end\nlast\n")


def test_append_command_continues_in_the_successor(here: Here) -> None:
    script = f"""{{
        echo one; until [ -s {here.m}/app.log ]; do sleep 0.05; done
        {APPENDFS} rotate {here.name}/app.log --now >&2; echo two
    }} | {APPENDFS} append {here.name}/app.log"""
    bash(script, env=environment(APPENDFS_MASTER=here.cluster.master))
    assert contents(here.m / "app.log") == [b"one\n", b"two\n"]

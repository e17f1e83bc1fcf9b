"""The Python package `appendfs`, as it is installed, with a real cluster."""

import errno
import logging
import os
import random
import shutil
import sys
import threading
import time
from collections.abc import Iterator
from datetime import datetime

import pytest

from cluster import environment
from harness.here import Here
from harness.python_package import appendfs
from tools import run, wait_until


@pytest.fixture(autouse=True)
def of_this_host(monkeypatch: pytest.MonkeyPatch) -> None:
    """Programs of a host that has joined find an identity by themselves; this process is one."""
    for name, value in environment().items():
        monkeypatch.setenv(name, value)


@pytest.fixture
def client(here: Here) -> Iterator["appendfs.Client"]:
    with appendfs.connect(here.cluster.master, timeout="10s") as connected:
        yield connected


def test_files_are_as_those_of_open(here, client):
    name = f"{here.name}/log"
    with client.open(name, "a") as log:
        log.writelines(f"line {number}\n" for number in range(1000))
        log.flush()
        assert (here.m / "log").read_text().endswith("line 999\n")
        log.write("läst\n")
    local = here.m / "log"
    assert client.open(name, encoding="utf-8").read() == local.read_text(encoding="utf-8")
    with client.open(name, "rb") as log, open(local, "rb") as same:
        assert log.readline() == same.readline()
        assert log.seek(-10, os.SEEK_END) == same.seek(-10, os.SEEK_END)
        assert log.read() == same.read()
        assert log.tell() == same.tell()
    for mode in ("ab", "a+b", "a+"):
        with client.open(name, mode) as log, open(local, mode) as same:
            assert log.tell() == same.tell() == local.stat().st_size
            if "+" in mode:
                assert log.read() == same.read()
    with client.open(name, "a+") as log:
        log.write("behind\n")
        log.seek(0)
        assert log.readline() == "line 0\n"
        assert log.read().endswith("läst\nbehind\n")
    with pytest.raises(FileExistsError):
        client.open(name, "x")
    with pytest.raises(ValueError, match="'w'"):
        client.open(name, "w")


def test_what_may_be_in_the_file_is_not_written_again(here):
    servers = ("cs1", "cs2", "cs3")
    with appendfs.connect(here.cluster.master, timeout="2s") as client:
        log = client.open(f"{here.name}/log", "a")
        log.write("first\n")
        log.flush()
        for server in servers:
            here.cluster.kill(server, "STOP")
        log.write("paid 7\n")
        with pytest.raises(appendfs.InDoubtError):
            log.flush()
        for server in servers:
            here.cluster.kill(server, "CONT")
        here.cluster.settle()
        log.write("last\n")
        log.close()
    assert (here.m / "log").read_text() == "first\npaid 7\nlast\n"


def test_queued_records_outlast_the_timeout_and_a_full_queue_refuses(here):
    record = b"x" * 99_999 + b"\n"
    with appendfs.connect(here.cluster.master, timeout="1s", queue="1M") as client:
        log = client.open(f"{here.name}/log", "ab", buffering=0)
        log.append(b"first\n")
        accepted = 0
        with here.cluster.servers_paused("chunkserver"):
            with pytest.raises(OSError, match="queue stayed full"):
                for _ in range(20):
                    log.append_soon(record)
                    accepted += 1
            with pytest.raises(OSError, match="queue stayed full"):
                log.sync()
            with pytest.raises(appendfs.InDoubtError, match="stays queued"):
                log.sync()
            with pytest.raises(OSError):
                log.append_at(0, b"withdrawn\n")
            with pytest.raises(OSError):
                log.close()
        assert accepted > 1
        wait_until(lambda: (here.m / "log").read_bytes() == b"first\n" + record * accepted)


def test_close_tells_no_failure_that_was_made_good(here, client):
    here.cluster.cli("quota", "set", here.name, "--bytes", "1M")
    log = client.open(f"{here.name}/log", "ab")
    with pytest.raises(OSError) as refused:
        for _ in range(100):
            log.write(b"x" * 100_000)
            log.flush()
    assert refused.value.errno == errno.EDQUOT
    here.cluster.cli("quota", "rm", here.name)
    log.flush()
    log.close()


def test_records_larger_than_the_limit_are_written_in_several(here, client):
    data = random.randbytes((2 << 20) + 5)
    with client.open(f"{here.name}/large", "ab") as log:
        assert log.raw.record_limit < len(data)
        log.write(data)
    assert (here.m / "large").read_bytes() == data


CYCLE = """
import appendfs, gc, sys
with appendfs.connect(sys.argv[1]) as client:
    cycle = [client.open(sys.argv[2], "ab", buffering=0)]
cycle[0].append_soon(b"queued")
cycle.append(cycle)
del client, cycle
gc.collect()
"""


def test_file_in_a_cycle_is_collected(here):
    """Python then ends the file's handle before the file, which still flushes."""
    known = environment(PYTHONPATH=sys.path[-1])
    run(sys.executable, "-c", CYCLE, here.cluster.master, f"{here.name}/log", env=known)
    assert (here.m / "log").read_text() == "queued"


STARTS_ANOTHER = """
import appendfs, subprocess, sys
client = appendfs.connect(sys.argv[1])
log = client.open(sys.argv[2], "ab", buffering=0)
log.append(b"x")
log.lock()
subprocess.run(["ls", "-l", "/proc/self/fd"], close_fds=False)
"""


def test_program_that_is_started_inherits_no_connection(here):
    known = environment(PYTHONPATH=sys.path[-1])
    program = (sys.executable, "-c", STARTS_ANOTHER)
    said = run(*program, here.cluster.master, f"{here.name}/log", env=known)
    assert "pipe:" in said.stdout and "socket:" not in said.stdout


SHORT_OF_DESCRIPTORS = """
import appendfs, contextlib, os, resource, sys
master, name = sys.argv[1:]
allowed = resource.getrlimit(resource.RLIMIT_NOFILE)

@contextlib.contextmanager
def left(descriptors):
    used = len(os.listdir("/proc/self/fd")) - 1
    resource.setrlimit(resource.RLIMIT_NOFILE, (used + descriptors, allowed[1]))
    try:
        yield
    except OSError as error:
        print(error)
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, allowed)

with appendfs.connect(master, timeout="1s") as client:  # which loads what it needs
    log = client.open(name, "ab", buffering=0)
    with left(0):
        log.append(b"-")
for descriptors in range(20):
    with left(descriptors), appendfs.connect(master) as client:
        client.open(name, "ab", buffering=0).append(b"x")
"""


def test_who_has_no_descriptors_left_is_told(here):
    known = environment(PYTHONPATH=sys.path[-1])
    program = (sys.executable, "-c", SHORT_OF_DESCRIPTORS)
    said = run(*program, here.cluster.master, f"{here.name}/log", env=known)
    first, *refused = said.stdout.splitlines()
    assert "not answered in time" in first
    assert all(f"[Errno {errno.EMFILE}]" in line for line in refused), refused
    assert (here.m / "log").read_text().count("x") == 20 - len(refused) >= 3


def test_names_are_as_those_of_os(here, client):
    client.makedirs(f"{here.name}/a/b", exist_ok=True)
    client.makedirs(f"{here.name}/a/b", exist_ok=True)
    (here.m / "a" / "file").write_text("12345")
    os.symlink("file", here.m / "a" / "link")
    odd = os.fsdecode(b"\xff")
    (here.m / "a" / odd).touch()
    assert client.listdir(f"{here.name}/a") == ["b", "file", "link", odd]
    entries = {entry.name: entry for entry in client.scandir(f"{here.name}/a")}
    assert entries["b"].is_dir() and entries["link"].is_symlink() and entries["file"].is_file()
    assert entries["file"].path == f"{here.name}/a/file" and entries["file"].stat().st_size == 5
    told, same = client.stat(f"{here.name}/a/link"), os.stat(here.m / "a" / "link")
    for field in ("st_mode", "st_ino", "st_nlink", "st_uid", "st_gid", "st_size", "st_mtime_ns"):
        assert getattr(told, field) == getattr(same, field), field
    with pytest.raises(OSError) as failed:
        client.rmdir(f"{here.name}/a")
    assert failed.value.errno == errno.ENOTEMPTY and f"{here.name}/a" in str(failed.value)
    client.rename(f"{here.name}/a/file", f"{here.name}/moved")
    client.remove(f"{here.name}/moved")
    with pytest.raises(FileNotFoundError):
        client.stat(f"{here.name}/moved")
    assert not client.exists(f"{here.name}/a/link")


@pytest.mark.slow
def test_log_is_not_told_as_empty_and_old_while_its_servers_hang(here):
    servers = ("cs1", "cs2", "cs3")
    with open(here.m / "log", "a", encoding="ascii") as log:
        log.write("in use\n")
        log.flush()
        with appendfs.connect(here.cluster.master, timeout="2s") as client:
            for server in servers:
                here.cluster.kill(server, "STOP")
            try:
                assert client.listdir(here.name) == ["log"]
                with pytest.raises(OSError, match=f"{here.name}/log"):
                    list(client.scandir(here.name))
            finally:
                for server in servers:
                    here.cluster.kill(server, "CONT")
            here.cluster.settle()
            assert [entry.stat().st_size for entry in client.scandir(here.name)] == [7]


def test_links_attributes_and_room_are_as_those_of_os(here, client):
    (here.m / "log").touch()
    client.symlink("log", f"{here.name}/now")
    assert client.readlink(f"{here.name}/now") == os.readlink(here.m / "now") == "log"
    client.setxattr(f"{here.name}/now", "user.host", b"a\0b")
    assert os.getxattr(here.m / "log", "user.host") == b"a\0b"
    assert client.getxattr(f"{here.name}/log", "user.host") == b"a\0b"
    assert client.listxattr(f"{here.name}/log") == ["user.host"]
    client.removexattr(f"{here.name}/log", "user.host")
    with pytest.raises(OSError) as failed:
        client.getxattr(f"{here.name}/log", "user.host")
    assert failed.value.errno == errno.ENODATA and f"{here.name}/log" in str(failed.value)
    here.cluster.cli("quota", "set", here.name, "--bytes", "1G")
    assert client.disk_usage(here.name) == (1 << 30, 0, 1 << 30)
    assert client.disk_usage().total == shutil.disk_usage(here.cluster.m).total


def test_following_a_log_that_grows(here, client):
    log = here.m2 / "log"
    log.write_text("one\ntwo\nthr")
    lines = client.follow(f"{here.name}/log", wait=0.05)
    assert list(lines) == [b"one\n", b"two\n"]
    assert lines.position == 8
    with open(log, "a") as more:
        more.write("ee\n")
    assert next(client.follow(f"{here.name}/log", lines.position)) == b"three\n"
    news = client.follow(f"{here.name}/log", None)
    with client.open(f"{here.name}/log", "ab", buffering=0) as writer:
        assert writer.append(b"four\n") == 14
        writer.append_soon(b"five\n")
        writer.sync()
    assert [next(news), next(news)] == [b"four\n", b"five\n"]


def test_offset_at_time_is_that_of_the_first_later_record(here, client):
    (here.m / "log").write_text("old\n")
    next_second = int(time.time()) + 1
    wait_until(lambda: time.time() > next_second)
    with client.open_file(f"{here.name}/log", os.O_RDWR | os.O_APPEND) as log:
        log.append(b"new\n")
        assert log.offset_at_time(-1) == 0
        assert log.offset_at_time(datetime.fromtimestamp(next_second)) == 4
        assert log.offset_at_time(float("inf")) == 8


def test_following_a_name_across_rotations(here, client):
    log = here.m2 / "log"
    lines = client.follow_name(f"{here.name}/log", wait=0)
    assert list(lines) == []
    log.write_text("one\n")
    only_new = client.follow_name(f"{here.name}/log", None, wait=0)
    assert list(lines) == [b"one\n"]
    for number in (1, 2):
        with open(log, "a") as late:
            log.rename(f"{log}.{number}")
            log.write_text(f"new {number}\n")
            late.write(f"late {number}\n")
    assert list(lines) == list(only_new) == [b"late 1\n", b"new 1\n", b"late 2\n", b"new 2\n"]
    assert lines.position == 6
    with pytest.raises(IsADirectoryError):
        client.follow_name(here.name)


def test_following_a_pattern_from_a_cursor(here, client):
    pattern = f"{here.name}/*.log"
    (here.m / "a.log").write_text("one\ntwo\n")
    lines = client.follow_logs(pattern, wait=0)
    assert (next(lines), lines.path) == (b"one\n", f"{here.name}/a.log")
    cursor = lines.cursor
    (here.m / "a.log").rename(here.m / "a.log.1")
    (here.m / "a.log").write_text("three\n")
    (here.m / "b.log").write_text("four\n")
    resumed = client.follow_logs(pattern, cursor, wait=0)
    assert list(resumed) == [b"two\n", b"three\n", b"four\n"] and resumed.gaps == 0
    assert list(client.follow_logs(pattern, from_end=True, wait=0)) == []
    resumed.close()
    with pytest.raises(OSError):
        next(resumed)
    with pytest.raises(OSError, match="cursor"):
        client.follow_logs(pattern, cursor[:-1])


def test_follower_passes_a_long_line_and_names_a_gap(here, client):
    log, long_line = f"{here.name}/a.log", b"50%\r" * 4_300_000 + b"\n"
    (here.m / "a.log").write_bytes(long_line + b"next\n")
    here.cluster.cli("rotate", log, "--now")
    lines = client.follow_logs(log, wait=0)
    assert list(lines) == [long_line[:16 << 20], long_line[16 << 20:], b"next\n"]
    cursor, end = lines.cursor, len(long_line) + 5
    lines.close()
    here.cluster.cli("append", log, input="gone\n")
    here.cluster.cli("rotate", log, "--now")
    max(here.m.glob("a.log.*")).unlink()
    resumed = client.follow_logs(log, cursor, wait=0)
    assert (list(resumed), resumed.gaps, resumed.gap_message(1)) == ([], 1, "")
    assert f"{log}: lines may be missing: bytes {end} to {end + 5} " in resumed.gap_message(0)


def test_locks_hold_between_handles_and_mounts(here, client):
    name = f"{here.name}/log"
    first, second = (client.open(name, "ab", buffering=0) for _ in range(2))
    with first.locked():
        with pytest.raises(BlockingIOError):
            second.lock(wait=0)
        taken = run("flock", "--nonblock", here.m / "log", "true", check=False)
        assert taken.returncode == 1
        waiting = threading.Thread(target=second.lock)
        waiting.start()
        first.append(b"under the lock\n")
    waiting.join(10)
    assert not waiting.is_alive()
    second.unlock()


def test_lock_while_the_master_is_away_names_no_holder(here, client):
    with client.open(f"{here.name}/log", "ab", buffering=0) as log:
        here.cluster.kill("master", "STOP")
        with pytest.raises(BlockingIOError, match="in time"):
            log.lock(wait=0.5)
        here.cluster.kill("master", "CONT")
        with log.locked():
            log.append(b"under the lock\n")


def test_log_handler_leaves_the_spool_to_its_client(here, tmp_path):
    with pytest.raises(ValueError, match="spool"):
        appendfs.LogHandler(f"{here.name}/log", here.cluster.master, spool=str(tmp_path))
    with appendfs.connect(here.cluster.master, spool=str(tmp_path / "spool")) as client:
        handler = appendfs.LogHandler(f"{here.name}/log", client=client, max_wait=60)
        handler.emit(logging.makeLogRecord({"msg": "line"}))
        handler.close()
    assert (here.m / "log").read_text() == "line\n"


def test_new_files_and_directories_get_the_umask(here: Here, client: "appendfs.Client") -> None:
    for mask in 0o077, 0o027:
        top = f"{here.name}/{mask:o}"
        old = os.umask(mask)
        try:
            client.mkdir(top, 0o777)
            client.open(f"{top}/open", "a", permissions=0o666).close()
            handler = appendfs.LogHandler(f"{top}/handler", master=here.cluster.master)
        finally:
            os.umask(old)
        handler.handle(logging.makeLogRecord({"msg": "line", "levelno": logging.INFO}))
        handler.close()
        modes = [client.stat(f"{top}/{name}").st_mode & 0o777 for name in ("", "open", "handler")]
        assert modes == [0o777 & ~mask, 0o666 & ~mask, 0o644 & ~mask]

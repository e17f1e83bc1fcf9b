"""Whole lines, which every mount keeps by default, and the mount option `logger`."""

import contextlib
import errno
import fcntl
import os
import random
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import STAGE, Cluster, environment
from harness.here import Here
from harness.logs import APPEND, opened
from harness.pid_namespace import mounted_in_pid_namespace
from harness.processes import kill_daemon
from tools import bash, fails_with, run, wait_until


def test_buffered_jobs_of_two_hosts_tear_no_line(here: Here) -> None:
    job = "seq -f '%080g' 20000 | sed 's/.*/{} & end/' >> {}/jobs.log"
    bash(f"{job.format('a', here.m)} & {job.format('b', here.m2)}; wait $!")
    lines = (here.m / "jobs.log").read_text().splitlines()
    for host in "ab":
        own = [line for line in lines if line.startswith(host)]
        assert own == [f"{host} {number:080} end" for number in range(1, 20001)]
    assert len(lines) == 40000


def test_stat_and_exiting_children_do_not_end_a_line(here: Here) -> None:
    with opened(here.m / "log", APPEND) as log:
        os.write(log, b"one\ntwo ")
        assert os.fstat(log).st_size == 4
        subprocess.run(["true"], stdout=log, check=True)
        bash(f"echo other >> {here.m2}/log")
        subprocess.run(["echo", "ends"], stdout=log, check=True)
    assert (here.m2 / "log").read_bytes() == b"one\nother\ntwo ends\n"


@pytest.mark.parametrize("event", ["fsync", "second-fsync", "close", "unlock"])
def test_event_stores_an_unfinished_line(here: Here, event: str) -> None:
    with opened(here.m / "log", APPEND) as log:
        if event == "unlock":
            fcntl.flock(log, fcntl.LOCK_EX)
        os.write(log, b"unfinished")
        assert (here.m2 / "log").read_bytes() == b""
        if event == "fsync":
            os.fsync(log)
        elif event == "second-fsync":
            with opened(here.m / "log", os.O_RDONLY) as second:
                os.fsync(second)
        elif event == "close":
            os.close(os.dup(log))
        else:
            fcntl.flock(log, fcntl.LOCK_UN)
        assert (here.m2 / "log").read_bytes() == b"unfinished"


@pytest.mark.parametrize("write", ["t.run()", "t.start(); t.join()"], ids=["main", "exited-thread"])
def test_worker_syncs_the_line_of_its_inherited_descriptor(here: Here, write: str) -> None:
    worker = ("import os, sys, threading;"
              f"t = threading.Thread(target=os.write, args=(1, b'unfinished')); {write};"
              "os.fsync(os.open(sys.argv[1], os.O_RDONLY));"
              "assert open(sys.argv[2]).read() == 'unfinished'")
    with opened(here.m / "log", APPEND) as log:
        subprocess.run([sys.executable, "-c", worker, here.m / "log", here.m2 / "log"],
                       stdout=log, check=True)


def test_truncation_by_name_counts_the_unfinished_line(here: Here) -> None:
    with opened(here.m / "log", APPEND) as log:
        os.write(log, b"one\ntwo")
        with fails_with(errno.EPERM):
            os.truncate(here.m / "log", 4)
    assert (here.m2 / "log").read_bytes() == b"one\ntwo"


@pytest.mark.parametrize("command", [": > log", "truncate -s 0 log", "truncate -s 2 log"])
def test_file_with_an_unfinished_line_cannot_be_truncated(here: Here, command: str) -> None:
    with opened(here.m / "log", APPEND) as log:
        os.write(log, b"unfinished")
        assert "not permitted" in bash(command, cwd=here.m, check=False).stderr
        assert (here.m2 / "log").read_bytes() == b""
    assert (here.m2 / "log").read_bytes() == b"unfinished"


def test_second_fsync_works_outside_the_pid_namespace(here: Here, tmp_path: Path) -> None:
    with mounted_in_pid_namespace(here, tmp_path, "lines") as point:
        with opened(point / "log", APPEND) as log, opened(point / "log", os.O_RDONLY) as second:
            os.write(log, b"unfinished")
            assert "not permitted" in bash("truncate -s 1 log", cwd=point, check=False).stderr
            assert (here.m2 / "log").read_bytes() == b""
            os.fsync(second)
            assert (here.m2 / "log").read_bytes() == b"unfinished"


def test_data_without_newlines_keeps_its_bytes(here: Here) -> None:
    data = random.randbytes(3 << 20).replace(b"\n", b" ")
    with opened(here.m / "log", APPEND) as log:
        for start in range(0, 1 << 20, 4096):
            os.write(log, data[start:start + 4096])
        assert os.fstat(log).st_size >= (1 << 20) - (256 << 10)
        assert os.write(log, data[1 << 20:]) == 2 << 20
    assert (here.m2 / "log").read_bytes() == data


def test_unfinished_line_of_a_sealed_file_fails_the_sync(here: Here) -> None:
    log = os.open(here.m / "log", APPEND)
    os.write(log, b"line\nunfinished")
    assert os.fstat(log).st_size == 5
    here.cluster.cli("seal", f"{here.name}/log")
    with fails_with(errno.EPERM):
        os.fsync(log)
    with contextlib.suppress(PermissionError):
        os.close(log)
    assert (here.m2 / "log").read_bytes() == b"line\n"


@pytest.mark.slow
def test_killed_daemons_keep_unfinished_lines(here: Here) -> None:
    text = b"".join(b"line %d\n" % number for number in range(20000))
    script = f"head -c -3 | dd obs=5 status=none >> $0/{here.m.name}/log"
    with here.cluster.mounted() as point:
        keeper = here.cluster.json("mount-stats", point)["pid"]
        with subprocess.Popen(["bash", "-c", script, point], stdin=subprocess.PIPE) as writer:
            assert writer.stdin
            for start in range(0, len(text), 30000):
                writer.stdin.write(text[start:start + 30000])
                writer.stdin.flush()
                kill_daemon(keeper)
                wait_until(lambda: here.cluster.json("mount-stats", point))
        assert writer.returncode == 0
    assert (here.m2 / "log").read_bytes() == text[:-3]


@pytest.fixture
def var_spool() -> Iterator[Path]:
    """The tests have a mount namespace of their own."""
    run("mount", "-t", "tmpfs", "-o", "size=256M,mode=755", "tmpfs", "/var/spool")
    yield Path("/var/spool")
    run("umount", "-l", "/var/spool")


def options_of(cluster: Cluster, point: Path) -> set[str]:
    return set(cluster.json("mount-stats", point)["options"].split(","))


def test_logger_gives_each_mount_a_spool_and_yields_to_other_options(
    here: Here, var_spool: Path
) -> None:
    cluster = here.cluster
    overridden = "nooffline,noinotify,logger,ack=commit"
    with cluster.mounted("logger") as plain, cluster.mounted(overridden) as own:
        implied = {"lines", "offline", "keep_removed", "ack=spool", "inotify"}
        assert implied <= options_of(cluster, plain)
        assert implied & options_of(cluster, own) == {"keep_removed"}
        assert len(os.listdir(var_spool / "appendfs-logger")) == 2
        bash(f"echo one >> {plain}{here.name}/log")
    with cluster.mounted("logger,ro") as reader:
        assert implied & options_of(cluster, reader) == {"lines", "keep_removed", "inotify"}
    assert (here.m / "log").read_bytes() == b"one\n"


def test_lines_with_ack_commit_is_refused(here: Here, tmp_path: Path) -> None:
    result = run(STAGE / "sbin" / "mount.appendfs", here.cluster.master, tmp_path, "-o",
                 "lines,ack=commit", check=False, env=environment())
    assert result.returncode != 0 and "ack=commit" in result.stderr

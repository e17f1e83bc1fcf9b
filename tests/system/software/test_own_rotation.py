"""Programs that remove or replace their old logs, on a host of README.md, which may not delete."""

import errno
import os
import re
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import Cluster
from harness.fleet import SERVICE, TOP, Fleet
from harness.logger_mount import LoggerMount
from harness.logs import append_synced, assert_removal_keeps, rotate, rotated_files
from tools import bash, fails_with, run

LINES = 200
RUBY = f"""require "logger"; log = Logger.new("app.log", 1, 3000)
1.upto({LINES}) {{ |i| log.info("request #{{i}} was served") }}"""
PYTHON = f"""import logging.handlers, time
now = time.time()
time.time = lambda: now
handler = logging.handlers.%s
logging.raiseExceptions = True
logging.basicConfig(handlers=[handler], level="INFO")
for i in range(1, {LINES} + 1):
    logging.info(f"request {{i}} was served")
    now += 3600"""
PROGRAMS = {
    "ruby": ("ruby", "-e", RUBY),
    "python_by_size": (
        sys.executable, "-c", PYTHON % "RotatingFileHandler('app.log', 'a', 600, 2)"),
    "python_by_time": (
        sys.executable, "-c", PYTHON % "TimedRotatingFileHandler('app.log', 'midnight', 1, 2)"),
    "svlogd": ("sh", "-c", "printf 's4096\\nn2\\n' > config; "
                           f"seq -f 'request %g was served {'.' * 150}' {LINES} | svlogd ."),
}


@pytest.fixture(scope="module")
def host(cluster: Cluster) -> Iterator[LoggerMount]:
    with Fleet(cluster).host("web1") as mount:
        yield mount


@pytest.fixture
def directory(host: LoggerMount, request: pytest.FixtureRequest) -> Path:
    made = host.point / SERVICE / re.sub(r"\W", "_", request.node.name)
    made.mkdir()
    return Path(made)


def in_cluster(directory: Path) -> str:
    return f"{TOP}/web1/{SERVICE}/{directory.name}"


@pytest.mark.parametrize("program", PROGRAMS)
def test_program_logs_on_and_loses_no_line(
    cluster: Cluster, host: LoggerMount, directory: Path, program: str
) -> None:
    assert run(*PROGRAMS[program], cwd=directory, timeout=60).stderr == ""
    host.await_drained()
    assert len(list(directory.rglob("*T??????Z"))) >= 2
    for times in (), ("--since", "1h"):
        found = cluster.cli("grep", "-rhoE", *times, "request [0-9]+", in_cluster(directory))
        assert sorted(map(int, found.stdout.split()[1::2])) == list(range(1, LINES + 1))
        assert found.stderr == ""


def test_log_with_a_time_range_includes_what_was_removed(
    cluster: Cluster, host: LoggerMount, directory: Path
) -> None:
    log, path = directory / "app.log", f"{in_cluster(directory)}/app.log"
    append_synced(log, "rotated\n")
    host.await_drained()
    rotate(cluster, path, directory)
    for text in "removed\n", "removed again\n":
        append_synced(log, text)
        log.unlink()
    append_synced(log, "numbered\n")
    log.rename(directory / "app.1.log").unlink()  # as spdlog names it
    append_synced(log, "current\n")
    host.await_drained()
    found = cluster.cli("grep", "-h", "--since", "1h", "", path)
    assert found.stdout == "rotated\nremoved\nremoved again\nnumbered\ncurrent\n"
    assert found.stderr == ""


def test_sed_and_gzip_keep_the_original(directory: Path) -> None:
    log = directory / "app.log"
    bash("echo secret > app.log && sed -i s/secret/hidden/ app.log && gzip app.log", cwd=directory)
    assert [kept.read_text() for kept in rotated_files(log)] == ["secret\n", "hidden\n"]
    assert run("zcat", f"{log}.gz").stdout == "hidden\n" and not log.exists()


def test_names_of_one_second_sort_in_order(directory: Path) -> None:
    state = directory / "state"
    for number in range(30):
        (directory / "new").write_text(str(number))
        (directory / "new").replace(state)
    assert [int(one.read_text()) for one in (*rotated_files(state), state)] == list(range(30))


def test_writer_of_a_removed_file_loses_nothing(directory: Path) -> None:
    log = directory / "app.log"
    with open(log, "a", encoding="ascii") as file:
        print("before", file=file, flush=True)
        log.unlink()
        print("after", file=file, flush=True)
    assert [kept.read_text() for kept in rotated_files(log)] == ["before\nafter\n"]


def test_nothing_can_be_deleted(cluster: Cluster, directory: Path) -> None:
    log, long = directory / "app.log", directory / ("x" * 250)
    for path in log, long, directory / "other":
        path.write_text("line\n")
    assert_removal_keeps(log)
    log.unlink()
    (kept,) = rotated_files(log)
    (directory / "empty").mkdir()
    with fails_with(errno.EPERM):
        (directory / "other").replace(kept)
    with fails_with(errno.EPERM):
        long.unlink()
    with fails_with(errno.EPERM):
        (directory / "empty").rmdir()
    with fails_with(errno.ENOENT):
        log.unlink()
    assert sorted(os.listdir(directory)) == [kept.name, "empty", "other", long.name]

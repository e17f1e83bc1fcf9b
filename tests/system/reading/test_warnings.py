"""Results come first: what the readers say about gaps, cursors, times and encodings."""

import gzip
import json
import os
import random
import subprocess
from pathlib import Path

import pytest

from cluster import APPENDFS, environment
from harness.console import console_of
from harness.here import Here
from harness.logs import append, append_synced, rotate
from harness.tail import Tail
from tools import daemon, run

JOBS = 10


@pytest.fixture
def removed_jobs(here: Here) -> Here:
    (here.m / "ci").mkdir()
    for number in range(JOBS):
        append(here.m / "ci" / f"job{number}.log", "done\n")
    append(here.m / "app.log", "request failed\n")
    here.cluster.cli("rm", "-r", f"{here.name}/ci")
    return here


@pytest.mark.parametrize("reader", ["grep -h failed", "grep -h --merge failed", "cat", "tail -q"])
def test_gaps_are_summed_up_after_the_results(
    removed_jobs: Here, tmp_path: Path, reader: str
) -> None:
    cluster = removed_jobs.cluster
    command = (*reader.split(), "--since", "1h", f"{removed_jobs.name}/**/*.log")
    variables = environment(**cluster.identity(), APPENDFS_MASTER=cluster.master)
    run("sh", "-c", '"$@" > "$0" 2>&1', tmp_path / "out", APPENDFS, *command, env=variables)
    result, warning = (tmp_path / "out").read_text().splitlines()
    assert result == "request failed" and f"missing from {JOBS} logs" in warning
    # The reader of a pipe can end the command at its first result.
    piped = run("sh", "-c", '"$@" 2>&1 | head -n 1', "sh", APPENDFS, *command, env=variables)
    assert piped.stdout == f"{warning}\n"
    for option in "--gaps", "--json":
        details = cluster.cli(*command, option).stderr.splitlines()
        assert len(details) == JOBS and all(".log: lines may be missing" in one for one in details)


def test_follower_sums_up_the_gaps_before_its_start(removed_jobs: Here, tmp_path: Path) -> None:
    arguments = ("-qF", "--since", "1h", f"{removed_jobs.name}/**/*.log")
    with Tail(tmp_path).running(removed_jobs, *arguments) as tail:
        tail.await_output("request failed\n")
        tail.await_warning(f"missing from {JOBS} logs")
        assert "job1.log" not in tail.errors.read_text()


def test_follower_sums_up_the_files_that_are_not_text(here: Here, tmp_path: Path) -> None:
    append(here.m / "app.log")
    for number in range(JOBS):
        (here.m / f"old{number}.log").write_bytes(gzip.compress(b"line\n"))
    (here.m / "core.log").write_bytes(bytes(range(256)))
    with Tail(tmp_path).running(here, "-qF", "-n+1", f"{here.name}/*.log") as tail:
        tail.await_warning(f"is not followed; the same applies to {JOBS - 1} other files")
        tail.await_warning("core.log: is neither text")


def test_search_that_follows_names_a_binary_file_once(here: Here) -> None:
    (here.m / "core").write_bytes(random.Random(1).randbytes(3000))
    (here.m / "app.log").write_text("failed before\n")
    variables = environment(APPENDFS_MASTER=here.cluster.master, **here.cluster.identity())
    with daemon(APPENDFS, "grep", "--follow", "-r", "failed", here.name, env=variables, text=True,
                stdout=subprocess.PIPE, stderr=subprocess.PIPE) as grep:
        assert "failed before" in grep.stdout.readline()
        for _ in range(2):  # the warnings of each poll precede the lines of the next
            append_synced(here.m / "app.log", "failed again\n")
            assert "failed" in grep.stdout.readline()
        grep.terminate()
        assert grep.stderr.read().count("core: is neither text") == 1


def test_console_folds_gaps_and_offers_a_search_in_files(removed_jobs: Here) -> None:
    with console_of(removed_jobs.cluster.master, removed_jobs.cluster.identity()) as console:
        body = console.get("matches", q="failed", path=removed_jobs.name, since="1h")[1]
        (warning,) = (one for one in map(json.loads, body.splitlines()) if one["type"] == "warning")
        assert f"{JOBS} logs" in warning["text"] and len(warning["details"]) == JOBS
        assert "grep?path=/&amp;since=24h&amp;q=9f86d0" in console.get("search", q="9f86d0")[1]


def test_cursor_keeps_its_place_when_a_pattern_is_widened(here: Here, tmp_path: Path) -> None:
    def resume(second: str) -> subprocess.CompletedProcess[str]:
        return here.cluster.cli("tail", "-q", "-n0", "--cursor", tmp_path / "cursor",
                                f"{here.name}/web", f"{here.name}/{second}")

    append(here.m / "web")
    append(here.m / "db.log", "old\n")
    rotate(here.cluster, f"{here.name}/db.log", here.m)
    assert resume("db.log").stdout == ""
    append(here.m / "db.log", "new\n")
    widened = resume("*.log")
    assert widened.stdout == "new\n" and "saved without this path" in widened.stderr
    assert (resume("*.log").stdout, resume("*.log").stderr) == ("", "")


def test_repeated_local_time_is_explained(here: Here) -> None:
    append(here.m / "app.log")
    variables = environment(**here.cluster.identity(), APPENDFS_MASTER=here.cluster.master)
    result = run(APPENDFS, "cat", "--since", "2025-10-26 02:30", f"{here.name}/app.log",
                 env={**variables, "TZ": "CET-1CEST,M3.5.0,M10.5.0/3"})
    assert result.stdout == "line\n" and "occurs twice" in result.stderr


@pytest.mark.parametrize("start", [b"\xff\xfe", b"\xfe\xff", b"\x1f\x8b", b"\x1f\x9d"])
def test_two_bytes_do_not_hide_a_text_log(here: Here, tmp_path: Path, start: bytes) -> None:
    with open(here.m / "app.log", "ab") as log:
        log.write(start + b" bad request\n" + b"ERROR\n" * 10)
        os.fsync(log.fileno())
    path = f"{here.name}/app.log"
    assert here.cluster.cli("grep", "-c", "ERROR", path).stdout == "10\n"
    tail = here.cluster.cli("tail", "--cursor", tmp_path / "cursor", path, errors="replace")
    assert tail.stdout == "ERROR\n" * 10

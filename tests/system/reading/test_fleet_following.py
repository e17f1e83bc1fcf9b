"""Following and searching sets of logs: patterns, cursors, merging and encoded files."""

import gzip
import json
import os
import subprocess
import zipfile
from pathlib import Path
from typing import Any

import pytest

from cluster import APPENDFS, environment
from harness.here import Here
from harness.logs import append, rotate_by_rename
from harness.request_counts import master_requests
from harness.tail import Tail
from harness.whole_logs import next_time_argument
from tools import daemon, run, wait_until


def test_pattern_picks_up_new_hosts_and_directories(here: Here, tmp_path: Path) -> None:
    with Tail(tmp_path).running(here, "-qF", "-n0", f"{here.name}/**/*.log") as tail:
        tail.await_warning("waiting for it to appear")
        append(here.m / "a.log", "one\n")
        tail.await_output("one\n")
        (here.m / "web" / "eu").mkdir(parents=True)
        append(here.m / "web" / "notes", "no match\n")
        append(here.m / "web" / "eu" / "b.log", "two\n")
        tail.await_output("one\ntwo\n")
        here.cluster.cli("rotate", f"{here.name}/a.log", "--now")
        append(here.m / "a.log", "three\n")
        tail.await_output("one\ntwo\nthree\n")


def test_cursor_resumes_across_rotations_and_reports_a_gap(here: Here, tmp_path: Path) -> None:
    def resume(pattern: str = "*.log") -> Any:
        return here.cluster.cli("tail", "-q", "-n", "+1", "--cursor", tmp_path / "cursor",
                                f"{here.name}/{pattern}", check=False)

    log = here.m / "app.log"
    append(log, "1\n2")
    assert resume().stdout == "1\n"
    append(log, "\n")
    rotate_by_rename(log, "3\n")
    here.cluster.cli("rotate", f"{here.name}/app.log", "--now")
    append(log, "4\n")
    append(here.m / "new.log", "5\n")
    resumed = resume()
    assert (resumed.returncode, resumed.stdout) == (0, "2\n3\n4\n5\n")
    assert resume().stdout == ""
    assert "saved for other paths" in resume("other").stderr

    here.cluster.cli("append", f"{here.name}/gone.log", input="6\n")
    assert resume().stdout == "6\n"
    here.cluster.cli("append", f"{here.name}/gone.log", input="never read\n")
    here.cluster.cli("trash", "keep", "off")
    here.cluster.cli("rm", f"{here.name}/gone.log")
    append(log, "7\n")
    resumed = resume()
    assert resumed.returncode != 0 and "lines may be missing" in resumed.stderr
    assert resumed.stdout == "7\n" and resume().returncode == 0


def test_cursor_is_saved_at_a_signal_and_has_one_user(here: Here, tmp_path: Path) -> None:
    arguments = ("--cursor", str(tmp_path / "cursor"), f"{here.name}/app.log")
    append(here.m / "app.log", "one\n")
    with Tail(tmp_path).running(here, "-F", *arguments) as tail:
        tail.await_output("one\n")
        assert "is in use" in here.cluster.cli("tail", *arguments, check=False).stderr
        append(here.m / "app.log", "two\n")
        tail.await_output("one\ntwo\n")
    append(here.m / "app.log", "three\n")
    assert here.cluster.cli("tail", *arguments).stdout == "three\n"

    (tmp_path / "cursor").write_text("my notes\n")
    assert here.cluster.cli("tail", *arguments, check=False).returncode != 0
    assert (tmp_path / "cursor").read_text() == "my notes\n"


def test_many_logs_take_few_threads_and_requests(make_cluster: Any, tmp_path: Path) -> None:
    here = Here(make_cluster(closed=False), "web")
    for number in range(200):
        append(here.m / f"{number}.log", "line\n")
    with Tail(tmp_path).running(here, "-qF", "/web/*.log") as tail:
        tail.await_output("line\n" * 200)
        assert len(os.listdir(f"/proc/{tail.process.pid}/task")) < 50
        before, expected = master_requests(here), "line\n" * 200
        for number in range(10):
            append(here.m / "7.log", f"{number}\n")
            tail.await_output(expected := f"{expected}{number}\n")
        assert master_requests(here) - before < 200


def test_grep_follows_matches_after_the_existing_ones(here: Here, tmp_path: Path) -> None:
    def printed() -> list[tuple[str, str]]:
        lines = map(json.loads, output.read_text().splitlines())
        return [(Path(line["path"]).name, line["text"]) for line in lines if line["time"]]

    output = tmp_path / "output"
    append(here.m / "z.log", "error 1\nfine\n")
    next_time_argument()
    append(here.m / "a.log", "error 2\nerror")
    expected = [("z.log", "error 1"), ("a.log", "error 2")]
    with output.open("wb") as lines, daemon(
        APPENDFS, "grep", "--follow", "--timestamps", "--json", "-r", "error", here.name,
        stdout=lines, env=environment(APPENDFS_MASTER=here.cluster.master),
    ):
        wait_until(lambda: printed() == expected)
        append(here.m / "a.log", " 3\n")
        wait_until(lambda: printed() == [*expected, ("a.log", "error 3")])
        append(here.m / "new.log", "fine\n" * 100_000 + "error 4\n")
        wait_until(lambda: printed() == [*expected, ("a.log", "error 3"), ("new.log", "error 4")])


def test_merge_keeps_the_order_of_a_rotated_log(here: Here) -> None:
    append(here.m / "app.log", "1\n")
    rotate_by_rename(here.m / "app.log", "2\n")
    rotate_by_rename(here.m / "app.log", "3\n")
    assert here.cluster.cli("grep", "-h", "--merge", ".", f"{here.name}/*").stdout == "1\n2\n3\n"
    merged = here.cluster.cli("cat", "--merge", f"{here.name}/*").stdout
    assert [line[-1] for line in merged.splitlines()] == ["1", "2", "3"]


def test_time_range_includes_a_file_that_was_compressed_later(here: Here) -> None:
    since = next_time_argument()
    append(here.m / "app.log", "needle\n")
    until = next_time_argument()
    run("gzip", here.m / "app.log")
    for command in (["grep", "needle"], ["cat", "--merge"]):
        result = here.cluster.cli(*command, "--since", since, "--until", until, f"{here.name}/*")
        assert result.stdout.endswith("needle\n") and "app.log.gz" in result.stderr, command


def test_encoded_input_is_decoded_or_named(here: Here, tmp_path: Path) -> None:
    (here.m / "windows.log").write_bytes("hay\r\nneedle ä\r\n".encode("utf-16"))
    with zipfile.ZipFile(tmp_path / "old.zip", "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr("log", "needle\n" * 100)
    (here.m / "old.zip").write_bytes((tmp_path / "old.zip").read_bytes())
    refused = {"unmarked.log": "needle ä\n".encode("utf-16-le"),
               "windows.gz": gzip.compress("needle ä\n".encode("utf-16")),
               "twice.gz": gzip.compress(gzip.compress("needle ä\n".encode()))}
    for name, content in refused.items():
        (here.m / name).write_bytes(content)
    (tmp_path / "patterns").write_bytes(gzip.compress("needle ä\n".encode()))
    result = here.cluster.cli("grep", "-rh", "-f", tmp_path / "patterns", here.name, check=False)
    assert (result.returncode, result.stdout) == (2, "needle ä\n")
    assert all(name in result.stderr for name in ["old.zip", *refused]), result.stderr
    assert "UTF-16" in here.cluster.cli("tail", f"{here.name}/windows.log", errors="replace").stderr


def test_grep_takes_a_number_as_context(here: Here) -> None:
    append(here.m / "log", "a\nb\n-1\nc\nd\n")
    for flags in (["-1"], ["-i1", "--line-buffered"]):
        result = here.cluster.cli("grep", *flags, "-e", "-1", f"{here.name}/log")
        assert result.stdout == "b\n-1\nc\n"


@pytest.mark.parametrize("zone", ["JST-9", "Asia/Tokyo", "EST5EDT,M3.2.0,M11.1.0"])
def test_local_times_follow_tz(here: Here, zone: str) -> None:
    append(here.m / "log", "early\n")
    between = next_time_argument()
    append(here.m / "log", "late\n")
    variables = environment(APPENDFS_MASTER=here.cluster.master, TZ=zone, LC_ALL="C")
    for form in ("+%F %T", "+%b %e %T"):
        local = run("date", "-d", between, form, env=variables).stdout.strip()
        assert subprocess.check_output(
            [APPENDFS, "cat", "--since", local, f"{here.name}/log"], env=variables
        ) == b"late\n"


def test_doubtful_times_get_a_warning(here: Here) -> None:
    append(here.m / "log", "line\n")
    for option, when, warning in (
        ("--until", "20261231", "seconds ago"), ("--since", "+1h", "future"),
    ):
        assert warning in here.cluster.cli("cat", option, when, f"{here.name}/log").stderr

"""Followers and cursors go by log id: they get each line once, or name the bytes that are gone."""

import base64
import json
import os
import re
import socket
import subprocess
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from cluster import APPENDFS, PATIENCE, Cluster, environment
from harness.here import Here
from harness.master_data import lose_the_disk, master
from harness.processes import paused
from harness.request_counts import master_requests
from harness.tail import Tail
from harness.whole_logs import next_time_argument
from tools import daemon, run, wait_until


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    """One in which files come to rest at once, and are purged when they are removed."""
    own = Cluster()
    try:
        own.cli("admin", "config", "set", "park-after", "1s")
        own.cli("trash", "keep", "off")
        yield own
    finally:
        own.close()


class Logs:
    """Writes and rotates the logs of a test, and reads them with a cursor."""

    def __init__(self, here: Here, directory: Path) -> None:
        self.here, self.cursor = here, directory / "cursor"
        self.cli = here.cluster.cli

    def path(self, name: str) -> str:
        return f"{self.here.name}/{name}"

    def write(self, name: str, *files: str) -> None:
        """Appends each text, with a rotation between two."""
        for number, text in enumerate(files):
            if number:
                self.cli("rotate", self.path(name), "--now")
            self.cli("append", self.path(name), input=text)

    def rotated(self, name: str = "app.log") -> list[Path]:
        return sorted(self.here.m.glob(f"{name}.*Z"))

    def await_rest(self, name: str) -> None:
        def is_at_rest() -> bool:
            chunks = self.here.cluster.admin_file(self.path(name))["chunks"]
            return all(chunk["state"] in ("parked", "sealed") for chunk in chunks)

        wait_until(is_at_rest)

    def remove_at_rest(self, name: str) -> None:
        self.await_rest(name)
        self.cli("rm", self.path(name))

    def resume(self, *names: str) -> tuple[str, list[tuple[int, int]], bool]:
        """Returns the output, the gaps, and whether the command has failed."""
        paths = map(self.path, names)
        done = self.cli("tail", "-qn+1", "--cursor", self.cursor, *paths, check=False)
        return done.stdout, gaps_in(done.stderr), done.returncode != 0


def gaps_in(errors: str) -> list[tuple[int, int]]:
    gaps = [(int(begin), int(end)) for begin, end in re.findall(r"bytes (\d+) to (\d+)", errors)]
    assert len(gaps) == errors.count("missing"), errors
    return gaps


@pytest.fixture
def logs(here: Here, tmp_path: Path) -> Logs:
    return Logs(here, tmp_path)


@pytest.mark.slow
@pytest.mark.parametrize("names", [["app.log"], ["*.log"], ["*"], ["*Z", "app.log", "**"]])
def test_cursor_reads_each_line_once_and_names_each_gap(logs: Logs, names: list[str]) -> None:
    logs.write("app.log", "0\n", "1\n", "2\ncut ")
    logs.rotated()[0].unlink()
    assert logs.resume(*names) == ("1\n2\n", [], False)
    logs.write("app.log", "", "here\n", "3\n", "4\n", "5\n")
    logs.rotated()[-2].unlink()
    logs.rotated()[-1].rename(logs.here.m / "renamed")
    assert logs.resume(*names) == ("cut here\n4\n5\n", [(15, 17)], True)
    logs.write("app.log", "", "6\n")
    for file in logs.rotated()[1:]:
        file.unlink()
    assert logs.resume(*names) == ("6\n", [], False)
    logs.remove_at_rest("app.log")
    for _ in range(2):
        assert logs.resume(*names) == ("", [], False)


def test_cursor_learns_of_logs_that_came_and_went(logs: Logs) -> None:
    logs.write("read.log", "1\n")
    logs.write("grown.log", "2\n")
    assert logs.resume("*.log") == ("2\n1\n", [], False)
    for name in ("grown.log", "unseen.log", "finished.log", "other.txt"):
        logs.write(name, "text\n")
    logs.cli("mv", logs.path("finished.log"), logs.path("finished.done"))
    for name in ("read.log", "grown.log", "unseen.log", "other.txt"):
        logs.remove_at_rest(name)
    assert logs.resume("*.log") == ("text\n", [(2, 7), (0, 5)], True)
    assert logs.resume("*.log") == ("", [], False)


def test_log_is_found_under_a_remaining_hard_link(logs: Logs) -> None:
    logs.write("app.log", "1\n")
    logs.resume("*.log")
    logs.write("app.log", "2\n")
    os.link(logs.here.m / "app.log", logs.here.m / "kept")
    logs.cli("rm", logs.path("app.log"))
    assert logs.resume("*.log") == ("2\n", [], False)


def test_read_log_is_no_gap_when_its_directory_is_removed(logs: Logs) -> None:
    logs.cli("mkdir", logs.path("job"))
    logs.write("job/out.log", "1\n")
    assert logs.resume("*/*.log") == ("1\n", [], False)
    logs.remove_at_rest("job/out.log")
    logs.cli("rm", "-r", logs.path("job"))
    assert logs.resume("*/*.log") == ("", [], False)


@pytest.mark.parametrize("pattern", ["jobs/1/*.log", "jobs/*/new.log", "jobs/**"])
@pytest.mark.parametrize("is_removed", [False, True], ids=["moved", "removed"])
def test_new_log_that_leaves_with_its_directory_is_a_gap(
    logs: Logs, pattern: str, is_removed: bool
) -> None:
    logs.write("app.log", "1\n")
    logs.resume("app.log", pattern)
    (logs.here.m / "jobs" / "1").mkdir(parents=True)
    logs.write("jobs/1/new.log", "unread\n")
    if is_removed:
        logs.remove_at_rest("jobs/1/new.log")
        logs.cli("rm", "-r", logs.path("jobs"))
    else:
        logs.cli("mv", logs.path("jobs"), logs.path("away"))
    assert logs.resume("app.log", pattern) == ("", [(0, 7)], True)
    assert logs.resume("app.log", pattern) == ("", [], False)


def test_directory_that_still_matches_after_a_rename_is_no_gap(logs: Logs) -> None:
    logs.cli("mkdir", logs.path("running"))
    logs.write("running/a.log", "1\n")
    logs.resume("*/*.log")
    logs.write("running/b.log", "2\n", "3\n")
    logs.cli("mv", logs.path("running"), logs.path("done"))
    assert logs.resume("*/*.log") == ("2\n3\n", [], False)


@pytest.mark.slow
@pytest.mark.parametrize(("target", "pattern"), [("{}/a.log", "current"), ("{}", "current/*.log")])
def test_cursor_reads_each_target_of_a_symlink(logs: Logs, target: str, pattern: str) -> None:
    def deploy(release: str, *files: str) -> None:
        logs.cli("mkdir", logs.path(release))
        logs.write(f"{release}/a.log", *files)
        run("ln", "-sfn", target.format(release), logs.here.m / "current")

    deploy("red", "1\n")
    assert logs.resume(pattern) == ("1\n", [], False)
    logs.write("red/a.log", "2\n")
    deploy("green", "3\n", "4\n")
    deploy("grey", "gone\n")
    deploy("blue", "5\n")
    logs.remove_at_rest("grey/a.log")
    assert logs.resume(pattern) == ("2\n3\n4\n5\n", [(0, 5)], True)
    assert logs.resume(pattern) == ("", [], False)
    run("ln", "-sfn", target.format("red"), logs.here.m / "current")
    logs.write("red/a.log", "6\n")
    assert logs.resume(pattern) == ("6\n", [], False)


@pytest.mark.slow
def test_pattern_of_rotated_files_names_each_gap(logs: Logs) -> None:
    logs.write("app.log", "1\n", "")
    assert logs.resume("app.log.*") == ("1\n", [], False)
    logs.rotated()[0].unlink()
    assert logs.resume("app.log.*") == ("", [], False)
    logs.write("app.log", "2\n", "3\n", "4\n")
    logs.rotated()[0].unlink()
    assert logs.resume("app.log.*") == ("3\n", [(2, 4)], True)
    logs.write("app.log", "", "5\n")
    assert logs.resume("app.log.*") == ("4\n", [], False)


@pytest.mark.slow
@pytest.mark.parametrize("by_cluster", [True, False])
@pytest.mark.parametrize("pattern", ["worker.log", "*.log"])
def test_numbered_logs_stay_apart(logs: Logs, pattern: str, by_cluster: bool) -> None:
    def read() -> list[tuple[str, str]]:
        lines = logs.cli("tail", "--json", "--cursor", logs.cursor, logs.path(pattern)).stdout
        objects = map(json.loads, lines.splitlines())
        return [(Path(one["path"]).name, one["text"]) for one in objects]

    names = ["worker.1.log", "worker.log"]
    for name in names:
        logs.write(name, "first\n")
    read()
    for turn in "12":
        for name in names:
            if by_cluster:
                logs.cli("rotate", logs.path(name), "--now")
            else:
                logs.cli("mv", logs.path(name), logs.path(f"{name}-{turn}"))
            logs.write(name, f"{name} {turn}\n")
    selected = [name for name in names if Path(name).match(pattern)]
    assert read() == [(name, f"{name} {turn}") for name in selected for turn in "12"]


def test_stopped_follower_names_the_files_that_were_compressed(logs: Logs, tmp_path: Path) -> None:
    logs.write("app.log", "1\n")
    with Tail(tmp_path).running(logs.here, "-F", logs.path("app.log")) as tail:
        tail.await_output("1\n")
        with paused(tail.process.pid):
            logs.write("app.log", "", "2\n", "3\n", "4\n")
            run("gzip", *logs.rotated())
        tail.await_output("1\n4\n")
        assert gaps_in(tail.errors.read_text()) == [(2, 6)]


@pytest.mark.slow
def test_followed_logs_expire_and_leave_no_gap(logs: Logs, tmp_path: Path) -> None:
    logs.write("job.log", "1\nno newline")
    with Tail(tmp_path).running(logs.here, "-qF", logs.path("*.log")) as tail:
        tail.await_output("1\n")
        logs.cli("expire", logs.here.name, "--after", "1s", "--yes")
        wait_until(lambda: not logs.cli("ls", logs.here.name).stdout)
        tail.await_output("1\nno newline\n")
        logs.cli("expire", logs.here.name, "--lift")
        logs.write("next.log", "2\n")
        tail.await_output("1\nno newline\n2\n")
        assert not gaps_in(tail.errors.read_text())


@pytest.mark.slow
@pytest.mark.parametrize("follow", ["-f", "-F"])
def test_time_range_and_count_run_across_files(logs: Logs, tmp_path: Path, follow: str) -> None:
    logs.write("app.log", "old\n", "old\n")
    since = ("--since", next_time_argument(), logs.path("app.log"))
    logs.write("app.log", "1\n2\n", "3\n", "4\n", "")
    counts = {"-n+1": "1234", "-n3": "234", "-n+4": "4", "-c4": "34", "-n9": "1234"}
    for count, lines in counts.items():
        expected = "".join(f"{line}\n" for line in lines)
        assert logs.cli("tail", count, *since).stdout == expected
        with Tail(tmp_path).running(logs.here, follow, count, *since) as tail:
            tail.await_output(expected)


def read_since(logs: Logs, *names: str) -> tuple[str, list[tuple[int, int]]]:
    """Returns the lines and the gaps of the last hour, on which all commands must agree."""
    logs.cursor.unlink(missing_ok=True)
    commands = [["cat"], ["grep", "-h", "."], ["tail", "-q", "--cursor", str(logs.cursor)]]
    runs = [logs.cli(*command, "--since", "1h", *map(logs.path, names)) for command in commands]
    results = [(done.stdout, gaps_in(done.stderr)) for done in runs]
    assert results == results[:1] * len(commands)
    return results[0]


@pytest.mark.slow
def test_time_range_covers_the_former_logs_of_a_name(logs: Logs) -> None:
    logs.write("a.log", "0\n")
    logs.write("app.log", "1\n", "2\n", "gone\n")
    logs.rotated()[1].rename(logs.here.m / "kept")
    logs.remove_at_rest("app.log")
    assert read_since(logs, "*.log") == ("0\n1\n2\n", [(4, 9)])
    assert logs.cli("cat", "--since", "1h", logs.path("app.log")).stdout == "1\n2\n"
    logs.write("app.log", "3\n")
    logs.cli("mv", logs.path("app.log"), logs.path("app.log.1"))
    assert read_since(logs, "*.log") == ("0\n1\n2\n3\n", [(4, 9)])
    logs.write("app.log", "4\n")
    assert read_since(logs, "app.log") == ("1\n2\n3\n4\n", [(4, 9)])


@pytest.mark.slow
def test_time_range_names_a_removed_log_that_was_never_rotated(logs: Logs) -> None:
    logs.write("a.log", "1\n")
    logs.write("app.log", "gone\n")
    logs.remove_at_rest("app.log")
    assert read_since(logs, "*.log", "a*") == ("1\n", [(0, 5)])
    logs.write("app.log", "2\n")
    assert read_since(logs, "app.log") == ("2\n", [(0, 5)])
    until = logs.cli("cat", "--until", next_time_argument(), logs.path("app.log"))
    assert (until.stdout, gaps_in(until.stderr)) == ("2\n", [(0, 5)])


@pytest.mark.slow
@pytest.mark.parametrize("rotated", [[], ["1\n"]])
def test_time_range_names_a_log_that_was_renamed_by_hand(logs: Logs, rotated: list[str]) -> None:
    logs.write("app.log", *rotated, "kept\n")
    logs.await_rest("app.log")
    logs.cli("mv", logs.path("app.log"), logs.path("incident"))
    logs.write("app.log", "2\n")
    first = "".join(rotated)
    expected = (f"{first}2\n", [(len(first), len(first) + 5)])
    assert read_since(logs, "app.log") == expected
    assert read_since(logs, "incident", "app.log") == (f"{first}kept\n2\n", [])
    logs.remove_at_rest("incident")
    assert read_since(logs, "app.log") == expected


def test_gap_of_a_renamed_log_omits_the_files_before_the_range(logs: Logs) -> None:
    logs.write("app.log", "1\n", "2\n", "3\n")
    newest = max(logs.cli("ls", logs.path("")).stdout.split())
    logs.cli("mv", logs.path(newest), logs.path("evidence"))
    since = next_time_argument()
    logs.write("app.log", "kept\n")
    logs.await_rest("app.log")
    logs.cli("mv", logs.path("app.log"), logs.path("incident"))
    logs.write("app.log", "4\n")
    done = logs.cli("cat", "--since", since, logs.path("app.log"))
    assert (done.stdout, gaps_in(done.stderr)) == ("4\n", [(4, 11)])


def test_time_range_names_a_log_that_is_older_than_its_name(logs: Logs) -> None:
    logs.write("app.log", "1\n")
    logs.write("new", "gone\n")
    until = next_time_argument()
    logs.cli("mv", logs.path("app.log"), logs.path("app.log.1"))
    logs.cli("mv", logs.path("new"), logs.path("app.log"))
    logs.write("app.log", "late\n")
    logs.remove_at_rest("app.log")
    done = logs.cli("cat", "--until", until, logs.path("app.log"))
    assert (done.stdout, gaps_in(done.stderr)) == ("1\n", [(0, 10)])


def test_time_range_has_no_gap_for_a_temporary_name(logs: Logs) -> None:
    run("rsync", __file__, logs.here.m / "copy.txt")
    logs.write("new.log", "1\n")
    (logs.here.m / "new.log").rename(logs.here.m / "app.log").rename(logs.here.m / "app.log.1")
    logs.write("app.log", "2\n")
    for paths in ([logs.path("*.log")], ["-r", "--exclude=*.txt", logs.here.name]):
        done = logs.cli("grep", "-h", "--since", "1h", ".", *paths)
        assert (sorted(done.stdout.split()), done.stderr) == (["1", "2"], "")


def test_time_range_covers_a_log_whose_name_looks_temporary(logs: Logs) -> None:
    logs.write(".app.stdout", "1\n")
    logs.cli("mv", logs.path(".app.stdout"), logs.path(".app.stdout.1"))
    assert logs.cli("cat", "--since", "1h", logs.path(".app.stdout")).stdout == "1\n"
    logs.write(".app.stdout", "2\n")
    assert read_since(logs, ".app.stdout") == ("1\n2\n", [])


def test_time_range_names_a_log_with_many_names_once(logs: Logs) -> None:
    logs.write("new", "gone\n")
    (logs.here.m / "new").rename(logs.here.m / "app.log").rename(logs.here.m / "app.log.1")
    logs.remove_at_rest("app.log.1")
    logs.write("app.log", "1\n")
    errors = logs.cli("grep", "-r", "--since", "1h", ".", logs.here.name).stderr
    assert gaps_in(errors) == [(0, 5)] and "/app.log: " in errors


@pytest.mark.slow
def test_time_range_has_no_gap_for_a_log_that_it_finds_elsewhere(logs: Logs) -> None:
    logs.cli("mkdir", logs.path("done"))
    logs.write("job.log", "1\n")
    logs.cli("mv", logs.path("job.log"), logs.path("done"))
    assert read_since(logs, "**") == ("1\n", [])
    run("gzip", "--keep", logs.here.m / "done" / "job.log")
    logs.remove_at_rest("done/job.log")
    done = logs.cli("grep", "-h", "--since", "1h", ".", logs.path("done/*"))
    assert (done.stdout, gaps_in(done.stderr)) == ("1\n", [])


@pytest.mark.slow
@pytest.mark.parametrize(("target", "pattern"), [("{}/a.log", "current"), ("{}", "current/*.log")])
def test_time_range_names_the_former_target_of_a_symlink(
    logs: Logs, target: str, pattern: str
) -> None:
    for release in ("red", "blue", "blue"):
        (logs.here.m / release).mkdir(exist_ok=True)
        logs.write(f"{release}/a.log", f"{release}\n", "")
        run("ln", "-sfn", target.format(release), logs.here.m / "current")
    assert read_since(logs, pattern) == ("blue\nblue\n", [(0, 4)])
    assert read_since(logs, "red/a.log", pattern) == ("red\nblue\nblue\n", [])
    later = logs.cli("cat", "--since", next_time_argument(), logs.path(pattern))
    assert gaps_in(later.stderr) == []


@pytest.mark.slow
def test_time_range_names_a_log_that_a_symlink_has_replaced(logs: Logs) -> None:
    logs.write("app.log", "gone\n")
    logs.remove_at_rest("app.log")
    logs.write("app.log", "1\n")
    (logs.here.m / "app.log").rename(logs.here.m / "today")
    (logs.here.m / "app.log").symlink_to("today")
    for name in ("app.log", "*.log"):
        assert read_since(logs, name) == ("1\n", [(0, 5)])
    assert read_since(logs, "today") == ("1\n", [])


@pytest.mark.slow
def test_pattern_matches_below_a_symlink_that_is_being_replaced(logs: Logs) -> None:
    for directory in ("app1", "release"):
        logs.cli("mkdir", logs.path(directory))
        logs.write(f"{directory}/a.log", f"{directory}\n")
    link, new = logs.here.m / "app2", logs.here.m / "new"
    link.symlink_to("release")
    with ThreadPoolExecutor(1) as pool:
        for _ in range(10):
            reading = pool.submit(logs.cli, "cat", logs.path("app*/a.log"))
            for _ in range(200):
                if reading.done():
                    break
                new.symlink_to("release")
                new.replace(link)
            assert reading.result().stdout == "app1\nrelease\n"


@pytest.mark.slow
def test_time_range_names_the_logs_of_a_directory_that_has_left(logs: Logs) -> None:
    for job in ("job1", "job2"):
        logs.cli("mkdir", logs.path(job))
        logs.write(f"{job}/a.log", f"{job}\n")
    logs.cli("mv", logs.path("job2"), logs.path("old"))
    assert read_since(logs, "*/a.log") == ("job1\njob2\n", [])
    assert read_since(logs, "job*/a.log") == ("job1\n", [(0, 5)])
    logs.remove_at_rest("old/a.log")
    assert read_since(logs, "**") == ("job1\n", [(0, 5)])
    logs.cli("rm", "-r", logs.path("old"))
    assert read_since(logs, "**") == ("job1\n", [(0, 5)])
    search = ("grep", "-r", "--since", "1h", "job", logs.here.name)
    assert gaps_in(logs.cli(*search).stderr) == [(0, 5)]
    assert gaps_in(logs.cli(*search, "--exclude-dir=job2", "--exclude-dir=old").stderr) == []


def test_former_target_in_a_closed_directory_is_reported(logs: Logs, tmp_path: Path) -> None:
    logs.here.m.chmod(0o755)
    (logs.here.m / "closed").mkdir(0o700)
    for name in ("closed/a.log", "b.log"):
        logs.write(name, f"{name}\n")
        run("ln", "-sfn", name, logs.here.m / "current")
    arguments = ("-F", "--since", "1h", logs.path("current"))
    with Tail(tmp_path).running(logs.here, *arguments, user=1234) as tail:
        tail.await_output("b.log\n")
        assert "permission denied for a former target" in tail.errors.read_text()


def test_gap_names_no_file_of_a_directory_that_became_private(logs: Logs, tmp_path: Path) -> None:
    logs.here.m.chmod(0o755)
    logs.write("a.log", "1\n")
    (logs.here.m / "job").mkdir(0o755)
    (logs.here.m / "job").rename(logs.here.m / "closed").chmod(0o700)
    logs.write("closed/secret.log", "2\n")
    logs.cli("rm", "-r", logs.path("closed"))
    arguments = ("-qF", "--since", "1h", logs.path("**"))
    with Tail(tmp_path).running(logs.here, *arguments, user=1234) as tail:
        tail.await_output("1\n")
        assert "job: lines may be missing" in tail.errors.read_text()
        assert "secret" not in tail.errors.read_text()


@pytest.mark.slow
def test_guest_is_told_of_a_directory_that_has_left(
    make_cluster: Callable[..., Cluster], tmp_path: Path
) -> None:
    own = make_cluster(mounts=0, closed=True)
    own.cli("mkdir", "/web")
    own.cli("append", "/web/a.log", input="1\n")
    invite = ["admin", "invite", "mount", "--name", "g", "--directory", "/web", "--rights", "read"]
    own.join(own.cli(*invite).stdout, "g")

    def missing(*command: str | Path) -> list[str]:
        variables = environment(APPENDFS_MASTER=own.master, **own.identity("g"))
        errors = run(APPENDFS, *command, "/**/*.log", env=variables, check=False).stderr
        return sorted(re.findall(r"/(\w+): lines may be missing", errors))

    resume = ("tail", "--cursor", tmp_path / "cursor")
    assert missing(*resume) == []
    own.cli("mkdir", "/web/empty", "/web/moved", "/web/removed")
    for job in ("moved", "removed"):
        own.cli("append", f"/web/{job}/a.log", input="2\n")
    own.cli("mv", "/web/moved", "/web/old")
    own.cli("rm", "-r", "/web/empty", "/web/old", "/web/removed")
    assert missing(*resume) == missing("cat", "--since", "1h") == ["moved", "old", "removed"]
    assert missing(*resume) == []


@pytest.mark.slow
def test_readers_from_before_the_lost_names_get_one_warning(
    make_cluster: Callable[..., Cluster], tmp_path: Path
) -> None:
    """A restore voids them, as do 100,000 removals."""
    own = make_cluster(chunkservers=1, mounts=0, closed=False)
    own.cli("append", "/a.log", input="")
    resume = ("tail", "--cursor", tmp_path / "cursor", "/*.log")
    own.cli(*resume)
    own.cli("admin", "backup", tmp_path / "backup")
    assert own.cli("cat", "--since", "1h", "/a.log").stderr == ""
    tail = Tail(tmp_path)
    with open(tail.errors, "wb") as errors, daemon(
        APPENDFS, "tail", "-F", "/b*.log", "--master", own.master, stderr=errors, env=environment()
    ):
        tail.await_warning("waiting for it to appear")
        data = lose_the_disk(own, tmp_path / "lost")
        master("--data-dir", data, "--restore", tmp_path / "backup")
        own.restart("master")
        tail.await_warning("is older than the masters' record")
    wait_until(lambda: own.cli("ls", "/"), PATIENCE)
    assert ["cursor is older" in own.cli(*resume).stderr for _ in range(2)] == [True, False]
    assert "before the masters' record" in own.cli("cat", "--since", "1h", "/a.log").stderr
    assert own.cli("cat", "--since", next_time_argument(), "/a.log").stderr == ""


def test_grep_follows_a_file_that_was_renamed_before_its_start(logs: Logs, tmp_path: Path) -> None:
    logs.write("app.log", "1\n")
    logs.cli("mv", logs.path("app.log"), logs.path("app.log.1"))
    logs.write("app.log", "2\n")
    grep = Tail(tmp_path)
    with open(grep.output, "wb") as output, daemon(
        APPENDFS, "grep", "--follow", "-h", "--since", "1h", ".", logs.path("app.log"),
        stdout=output, env=environment(APPENDFS_MASTER=logs.here.cluster.master),
    ):
        grep.await_output("1\n2\n")
        logs.write("app.log.1", "3\n")
        logs.write("app.log", "4\n")
        grep.await_output("1\n2\n3\n4\n")


def test_time_range_crosses_logrotate_or_names_its_compressed_file(logs: Logs) -> None:
    logs.write("app.log", "error\n")
    logs.cli("mv", logs.path("app.log"), logs.path("app.log.1"))
    logs.write("app.log", "trace\n")
    grep = ("grep", "-h", "--since", "1h")
    assert logs.cli(*grep, "-A1", "error", logs.path("app.log")).stdout.endswith("trace\n")
    run("gzip", "--keep", logs.here.m / "app.log.1")
    logs.remove_at_rest("app.log.1")
    assert read_since(logs, "app.log") == ("trace\n", [(0, 6)])
    done = logs.cli(*grep, ".", logs.path("app.log*"))
    assert (sorted(done.stdout.split()), gaps_in(done.stderr)) == (["error", "trace"], [])


def test_hard_link_elsewhere_hides_no_rotated_file(logs: Logs) -> None:
    logs.write("app.log", "1\n", "2\n")
    (logs.here.m / "links").mkdir()
    os.link(logs.here.m / "app.log", logs.here.m / "links" / "app.log")
    assert read_since(logs, "links/app.log", "app.log") == ("1\n2\n", [])


def test_log_that_returns_continues(logs: Logs) -> None:
    logs.cli("mkdir", logs.path("web"))
    logs.write("web/app.log", "1\n", "2\n")
    assert logs.resume("web/*.log") == ("1\n2\n", [], False)
    logs.cli("mv", logs.path("web"), logs.path("away"))
    assert logs.resume("web/*.log") == ("", [], False)
    logs.cli("mv", logs.path("away"), logs.path("web"))
    logs.write("web/app.log", "3\n")
    assert logs.resume("web/*.log") == ("3\n", [], False)


def test_unreadable_current_file_hides_no_rotated_file(logs: Logs, tmp_path: Path) -> None:
    logs.here.m.chmod(0o755)
    logs.write("app.log", "1\n", "2\n")
    (logs.here.m / "app.log").chmod(0o600)
    arguments = ("-F", "--since", "1h", logs.path("app.log"))
    with Tail(tmp_path).running(logs.here, *arguments, user=1234) as tail:
        tail.await_output("1\n")
        (logs.here.m / "app.log").chmod(0o644)
        tail.await_output("1\n2\n")


def test_rotated_file_alone_means_only_itself(logs: Logs) -> None:
    logs.write("app.log", "1\n", "2\n", "3\n")
    name = logs.rotated()[1].name
    assert logs.resume(name) == ("2\n", [], False)
    assert logs.resume(name) == ("", [], False)
    logs.rotated()[1].unlink()
    assert logs.resume(name) == ("", [], False)


def test_unreadable_rotated_file_is_a_gap(logs: Logs, tmp_path: Path) -> None:
    logs.here.m.chmod(0o755)
    logs.write("app.log", "1\n", "secret\n", "3\n")
    logs.rotated()[1].chmod(0o600)
    arguments = ("-F", "--since", "1h", logs.path("app.log"))
    with Tail(tmp_path).running(logs.here, *arguments, user=1234) as tail:
        tail.await_output("1\n3\n")
        assert gaps_in(tail.errors.read_text()) == [(2, 9)]


@pytest.mark.slow
def test_start_at_the_end_opens_no_rotated_file(logs: Logs) -> None:
    logs.write("app.log", *["line\n"] * 60)
    before = master_requests(logs.here)
    assert logs.cli("tail", "-qn0", "--cursor", logs.cursor, logs.path("*.log*")).stdout == ""
    assert master_requests(logs.here) - before < 60


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


@pytest.mark.slow
def test_cursor_of_release_0_3_continues(logs: Logs) -> None:
    """It has a word for each open file of a log, and only the inode of one that is not open yet."""
    def encoded(name: str) -> str:
        return base64.urlsafe_b64encode(logs.path(name).encode()).decode().rstrip("=")

    logs.write("app.log", "1\n", "2\n3\n", "4\n", "5\n", "6\n")
    log, second, third, fourth = (
        logs.here.cluster.json("stat", logs.path(file.name))["inode"] for file in logs.rotated())
    logs.resume("*.log*")
    uuid, read = logs.cursor.read_text().split()[1], crc32c(b"2\n")
    text = (f"afc1 {uuid} t,{encoded('*.log*')} l,{encoded('app.log')},{fourth} "
            f"f,,{second},2,{read},{log},2,0 f,,{third},0,0,{log},6,0 f,,{fourth},0,0,0,0,0")
    logs.cursor.write_text(f"{text} {crc32c(text.encode())}\n")
    output, gaps, has_failed = logs.resume("*.log*")
    assert (sorted(output.split()), gaps, has_failed) == (list("3456"), [], False)
    assert logs.resume("*.log*") == ("", [], False)


@pytest.mark.parametrize("options", [["-F"], []])
@pytest.mark.parametrize("is_pipe", [True, False])
def test_cursor_stays_before_lines_that_were_not_taken(
    logs: Logs, options: list[str], is_pipe: bool
) -> None:
    logs.write("app.log", "skipped\n1\n2\n")
    reader, writer = os.pipe() if is_pipe else (end.detach() for end in socket.socketpair())
    with daemon(APPENDFS, "tail", *options, "-n2", "--cursor", logs.cursor, logs.path("app.log"),
                stdout=writer, stderr=subprocess.DEVNULL,
                env=environment(APPENDFS_MASTER=logs.here.cluster.master)) as process:
        os.close(writer)
        assert os.read(reader, 1) == b"1"
        os.close(reader)
        assert process.wait(60) != 0
    assert logs.resume("app.log") == ("1\n2\n", [], False)


@pytest.mark.slow
@pytest.mark.parametrize("signal_name", ["KILL", "STOP"])
def test_follower_reports_an_outage_and_its_end(
    make_cluster: Callable[..., Cluster], tmp_path: Path, signal_name: str
) -> None:
    logs = Logs(Here(make_cluster(), "outage"), tmp_path)
    logs.write("app.log", "1\n")
    with Tail(tmp_path).running(logs.here, "-F", logs.path("app.log")) as tail:
        tail.await_output("1\n")
        logs.here.cluster.kill("master", signal_name)
        tail.await_warning("lost the cluster")
        assert "is back" not in tail.errors.read_text()
        if signal_name == "STOP":
            logs.here.cluster.kill("master", "CONT")
        else:
            logs.here.cluster.restart("master")
        tail.await_warning("the cluster is back")
        logs.write("app.log", "2\n")
        tail.await_output("1\n2\n")

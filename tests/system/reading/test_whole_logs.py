"""cat, grep and get read logs and inodes, whatever rotations do to the names."""

import contextlib
import json
import os
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from cluster import APPENDFS, environment
from harness.here import Here
from harness.processes import paused
from harness.whole_logs import READERS, app_log, next_time_argument, rotated, write_log
from tools import daemon, run, wait_until

RECENT = ("--since", "1h")


def output(here: Here, *arguments: str) -> str:
    """Returns what a command prints, which must not warn."""
    done = here.cluster.cli(*arguments, check=False)
    assert "appendfs:" not in done.stderr and done.returncode in (0, 1), arguments
    return str(done.stdout)


@contextlib.contextmanager
def blocked(here: Here, *arguments: str) -> Iterator[Any]:
    """Runs a command that has selected its files, and then waits for its reader."""
    with daemon(
        APPENDFS, *arguments, stdout=subprocess.PIPE, stderr=subprocess.PIPE, pipesize=4096,
        env=environment(APPENDFS_MASTER=here.cluster.master),
    ) as process:
        assert os.read(process.stdout.fileno(), 1)
        yield process


def add_earlier_logs(here: Here) -> None:
    """Adds more than a reader can buffer or open ahead."""
    (here.m / "0.log").write_text(f"{'x' * 999}\n" * 3000)
    for number in range(1, 20):
        (here.m / f"{number}.log").touch()


@pytest.mark.slow
def test_time_range_has_each_line_of_the_log_once(here: Here) -> None:
    log = app_log(here, "1\n", "2\n", "")
    (here.m / "links").mkdir()
    (here.m / "links" / "current").symlink_to("../app.log")
    first, link = f"{here.name}/{rotated(here)[0].name}", f"{here.name}/links/current"
    for reader in READERS:
        for paths in ([log], [link], [first, f"{log}*", link, log]):
            assert output(here, *reader, *RECENT, *paths) == "1\n2\n"
        assert output(here, *reader, *RECENT, first) == "1\n"
        assert output(here, *reader, log, first, first) == "1\n1\n"
    assert output(here, "grep", "-rh", "--include=*.log", *RECENT, "", here.name) == "1\n2\n"
    assert output(here, "grep", "-rh", "--exclude=*Z", *RECENT, "", here.name) == ""
    (here.m / "app.log").unlink()
    assert output(here, "cat", *RECENT, app_log(here, "3\n")) == "1\n2\n3\n"


@pytest.mark.slow
def test_grep_answers_once_for_a_log(here: Here) -> None:
    log = app_log(here, "hit 1\na\nb\n", "hit 2\n", "c\nd\nhit 3\n")
    for flag, expected in (
        ("-c", "3\n"), ("-l", f"{log}\n"), ("-L", ""), ("-m2", "hit 1\nhit 2\n"),
        ("-A1", "hit 1\na\n--\nhit 2\nc\n--\nhit 3\n"),
        ("-B1", "hit 1\n--\nb\nhit 2\n--\nd\nhit 3\n"),
    ):
        assert output(here, "grep", flag, *RECENT, "hit", log) == expected
    first, second = (f"{here.name}/{file.name}" for file in rotated(here))
    assert output(here, "grep", "-nbC1", "--until", "+1h", "hit 2", log).splitlines() == [
        f"{first}-3-8-b", f"{second}:1:0:hit 2", f"{log}-1-0-c",
    ]
    found = json.loads(output(here, "grep", "--json", *RECENT, "b", log))
    assert found == {"path": first, "log": log, "offset": 8, "text": "b"}


@pytest.mark.slow
@pytest.mark.parametrize("filler_lines", [1, 60_000], ids=["client", "chunkservers"])
def test_cut_line_counts_when_it_ends(here: Here, filler_lines: int) -> None:
    filler = "filler\n" * filler_lines
    (here.m / "app.log").write_text(f"{filler}cut in")
    log = app_log(here, "", "")
    between = next_time_argument()
    app_log(here, f" two\n{filler}")
    expected = f"{here.name}/{rotated(here)[0].name}:{len(filler)}:cut in two\n"
    for grep in (("grep", "-b"), ("grep", "-b", "--merge")):
        assert output(here, *grep, *RECENT, "in two", log) == expected
        assert output(here, *grep, "--since", between, "two", log) == expected
        assert output(here, *grep, "--until", between, "cut", log) == ""


@pytest.mark.slow
def test_until_and_since_together_cover_every_line(here: Here) -> None:
    log = app_log(here, "1\n", "2\n")
    between = next_time_argument()
    app_log(here, "3\n", "4\n")
    (here.m / "imported.log").write_text("5\n")
    for name in ("app.log", "imported.log"):
        os.utime(here.m / name, (1e9, 1e9))
    for reader in READERS:
        # A merge warns that it cannot order the imported line.
        before = here.cluster.cli(*reader, "--until", between, f"{here.name}/*.log").stdout
        after = output(here, *reader, "--since", between, log, f"{here.name}/i*")
        # An imported file goes by its mtime, and a log that the cluster has rotated does not.
        assert before.split() == list("512" if "--merge" in reader else "125")
        assert after.split() == list("34")


@pytest.mark.slow
def test_gap_is_named_unless_copies_fill_it(here: Here) -> None:
    log = app_log(here, "1\n", "2\n", "3\n", "4\n")
    _, second, third = rotated(here)
    run("gzip", second)
    run("zstd", "-q", "--rm", third)
    gap = f"{log}: lines may be missing: bytes 2 to 6 of the log"
    for reader in READERS:
        done = here.cluster.cli(*reader, *RECENT, log)
        assert done.stdout == "1\n4\n" and gap in done.stderr
    done = here.cluster.cli("grep", "-h", *RECENT, "", f"{log}*")
    assert sorted(done.stdout.split()) == list("1234") and "missing" not in done.stderr
    assert gap in here.cluster.cli("grep", *RECENT, "", log, f"{log}*.zst").stderr
    assert gap in here.cluster.cli("cat", *RECENT, f"{log}*", errors="replace").stderr
    assert output(here, "cat", "--since", next_time_argument(), log) == ""


@pytest.mark.slow
def test_copies_do_not_hide_a_gap_between_them(here: Here) -> None:
    log = app_log(here, "1\n", "")
    since = next_time_argument()
    app_log(here, "2\n", "3\n", "")
    rotated(here)[1].unlink()
    run("gzip", *rotated(here))
    assert "missing" in here.cluster.cli("grep", "--since", since, "", f"{log}*").stderr


def test_mode_of_a_rotated_file_applies(here: Here) -> None:
    log = app_log(here, "private\n", "public\n")
    rotated(here)[0].chmod(0o600)
    done = run(APPENDFS, "cat", *RECENT, log, user=65534, env=here.cluster.environment_of(65534))
    assert done.stdout == "public\n" and "bytes 0 to 8" in done.stderr


@pytest.mark.parametrize("reader", [("cat",), ("cat", *RECENT), ("grep", "-sh", "")], ids=" ".join)
def test_file_is_read_after_a_rotation_and_named_after_a_removal(
    here: Here, reader: tuple[str, ...]
) -> None:
    add_earlier_logs(here)
    app_log(here, "removed\n", "kept\n")
    with blocked(here, *reader, f"{here.name}/*.log*") as process:
        app_log(here, "", "")
        rotated(here)[0].unlink()
        printed, errors = process.communicate(timeout=60)
    # grep searches many files at once, and may have got this one before its removal.
    if reader[0] == "grep" and printed.endswith(b"x\nkept\nremoved\n"):
        assert (process.returncode, errors) == (0, b"")
        return
    assert printed.endswith(b"x\nkept\n") and b"bytes 0 to 8 of the log" in errors
    assert process.returncode > 0


def test_vanished_file_is_named_with_what_it_has_gained(here: Here) -> None:
    add_earlier_logs(here)
    app_log(here, "1\n")
    with blocked(here, "cat", f"{here.name}/*.log") as process:
        app_log(here, "2\n", "")
        rotated(here)[0].unlink()
        assert b"bytes 0 to 4 of the log" in process.communicate(timeout=60)[1]


def test_compressed_file_is_named_after_a_removal(here: Here) -> None:
    """The chunkservers have searched its compressed bytes by then, and found nothing."""
    for number in range(8):  # their output blocks all of grep's threads
        (here.m / f"{number}.log").write_text(f"{'x' * 999}\n" * 3000)
    (here.m / "z.log").write_text("".join(f"xxxx needle {number}\n" for number in range(100)))
    run("gzip", here.m / "z.log")
    with blocked(here, "grep", "xxxx", *RECENT, f"{here.name}/*") as process:
        (here.m / "z.log.gz").unlink()
        printed, errors = process.communicate(timeout=60)
    assert b"needle" not in printed and b"z.log.gz: lines may be missing" in errors
    assert process.returncode == 2


def test_get_copies_the_files_that_it_has_listed(here: Here, tmp_path: Path) -> None:
    for number in range(40):
        (here.m / f"{number:0200}").touch()  # with -v, these names fill the pipe
    app_log(here, "rotated\n")
    (here.m / "b.log").write_text("renamed\n")
    with blocked(here, "get", "-rv", here.name, str(tmp_path / "copy")) as process:
        app_log(here, "", "")
        (here.m / "b.log").rename(here.m / "c.log")
        errors = process.communicate(timeout=60)[1]
    assert process.returncode == 0, errors
    copies = {file.name: file.read_text() for file in tmp_path.glob("copy/*.log")}
    assert copies == {"app.log": "rotated\n", "b.log": "renamed\n"}


def test_merge_takes_a_numbered_log_for_its_own(here: Here) -> None:
    next_time_argument()
    names = ("worker.log", "worker.1.log", "other.log")
    for name in names:
        (here.m / name).write_text("line\n")
    paths = [f"{here.name}/{name}" for name in (names[1], names[2], names[0])]
    merged = map(json.loads, output(here, "cat", "--merge", "--json", *paths).splitlines())
    order = [(line["time"], paths.index(line["path"])) for line in merged]
    assert len(order) == 3 and order == sorted(order)


def test_follow_continues_the_context_of_each_log(here: Here, tmp_path: Path) -> None:
    log, printed = app_log(here, "error 1\n", "at a\n"), tmp_path / "printed"
    other = write_log(here.cluster, f"{here.name}/other.log", "fine\n")
    with printed.open("wb") as lines, daemon(
        APPENDFS, "grep", "--follow", "-hA3", *RECENT, "error", f"{log}*", other,
        stdout=lines, env=environment(APPENDFS_MASTER=here.cluster.master),
    ):
        wait_until(lambda: printed.read_text() == "error 1\nat a\n")
        write_log(here.cluster, other, "fine\n")
        app_log(here, "at b\n", "at c\n" + "fine\n" * 10_000 + "error 2\nat d\n")
        wait_until(lambda: "at d" in printed.read_text())
    assert printed.read_text() == "error 1\nat a\nat b\nat c\n--\nerror 2\nat d\n"


def test_follow_names_the_rotated_file_of_an_offset(here: Here) -> None:
    log = app_log(here, "hit 1\n")
    with blocked(here, "grep", "--follow", "--json", *RECENT, "hit", log) as process:
        process.stdout.readline()
        with paused(process.pid):
            app_log(here, "", "fine\nhit 2\n", "")
        line = json.loads(process.stdout.readline())
    file = f"{here.name}/{rotated(here)[1].name}"
    assert (line["path"], line["offset"], line["log"]) == (file, 5, log)


@pytest.mark.slow
def test_follow_reports_an_outage_in_the_middle_of_a_search(make_cluster: Any) -> None:
    here = Here(make_cluster(closed=False, chunk_bytes=1 << 20), "web")
    log, backlog = app_log(here, "\n"), f"{'x' * 9999}\n".encode() * 2500
    with ThreadPoolExecutor() as pool, blocked(
        here, "--timeout", "5s", "grep", "--follow", "", log
    ) as process:
        with paused(process.pid):
            here.cluster.cli("append", log, input=backlog, text=False)
        process.stdout.peek()  # the backlog has more chunks than the search fetches ahead
        here.cluster.stop()
        printed = pool.submit(process.stdout.read, len(backlog))
        assert pool.submit(any, (b"lost the" in line for line in process.stderr)).result(90)
        here.cluster.start()
        assert pool.submit(any, (b"is back" in line for line in process.stderr)).result(90)
        assert printed.result(90) == backlog

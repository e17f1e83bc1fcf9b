"""A search says what it has left out, and gives each line the same time as the other readers."""

import gzip
import os
import subprocess
import time
from pathlib import Path

import pytest

from cluster import APPENDFS, Cluster, environment
from harness.here import Here
from harness.logs import rotate
from harness.wall_clock import WallClock, wait_for_cluster_time
from tools import daemon, next_second, wait_until

DAY = 24 * 3600


def test_log_without_a_match_names_its_rotated_files(here: Here) -> None:
    cli, log = here.cluster.cli, f"{here.name}/app.log"
    hint = (f"appendfs: {log}: has rotated files, which were left out; a time range includes them, "
            "as in --since 7d\n")
    cli("append", log, input="request 7 failed\n")
    assert cli("grep", "nothing", log, check=False).stderr == ""
    rotated = rotate(here.cluster, log)
    for command in "grep request", "grep --merge request", "cat --merge", "tail -n 100":
        done = cli(*command.split(), f"{here.name}/*.log", check=False)
        assert (done.stdout, done.stderr) == ("", hint), command
    variables = environment(APPENDFS_MASTER=here.cluster.master, **here.cluster.identity())
    with daemon(APPENDFS, "tail", "-F", log, env=variables, stderr=subprocess.PIPE) as tail:
        assert tail.stderr.readline().decode() == hint

    cli("append", log, input="request 8\nrequest 9\n")
    assert cli("tail", "-n3", log).stderr == hint
    for command in "grep request", "tail -n2", "grep -q 7", "grep -s 7", "grep --since 1h 7":
        assert cli(*command.split(), log, check=False).stderr == "", command
    assert cli("grep", "nothing", f"{log}*", check=False).stderr == ""
    assert cli("grep", "--last", "5", "7", log).stdout == "request 7 failed\n"
    cli("rm", rotated)
    assert cli("grep", "7", log, check=False).stderr == ""


def write_old(path: Path, content: bytes, days: int) -> None:
    path.write_bytes(content)
    os.utime(path, (time.time() - days * DAY,) * 2)


def test_range_names_the_imported_rotations_that_it_skips(here: Here, tmp_path: Path) -> None:
    cli, log = here.cluster.cli, f"{here.name}/old/access.log"
    write_old(tmp_path / "access.log", b"today\n", 0)
    write_old(tmp_path / "access.log.1", b"needle\n", 2)
    write_old(tmp_path / "access.log.2.gz", gzip.compress(b"needle\n"), 3)
    cli("put", "-r", tmp_path, f"{here.name}/old")
    (said,) = cli("grep", "--since", "7d", "needle", log, check=False).stderr.splitlines()
    assert said.startswith(f"appendfs: {log}.1: was left out") and said.endswith("access.log*")
    assert cli("grep", "--since", "1d", "needle", log, check=False).stderr == ""
    done = cli("grep", "-h", "--since", "7d", "needle", f"{here.name}/old/access*")
    assert done.stdout == "needle\n" * 2 and "left out" not in done.stderr


@pytest.mark.parametrize("command", ["grep -h --follow memory", "tail -qF"])
def test_since_holds_for_files_that_appear(here: Here, tmp_path: Path, command: str) -> None:
    cluster, printed = here.cluster, tmp_path / "printed"
    cluster.cli("trash", "keep", "1d")
    write_old(tmp_path / "imported", b"last week: memory\n" * 100_000, 7)
    cluster.cli("append", f"{here.name}/job.log", input="earlier: memory\n")
    cluster.cli("rm", f"{here.name}/job.log")
    variables = environment(APPENDFS_MASTER=cluster.master, **cluster.identity())

    def say(name: str, line: str) -> None:
        cluster.cli("append", f"{here.name}/{name}", input=line)
        wait_until(lambda: line in printed.read_text())

    with printed.open("w") as output, daemon(APPENDFS, *command.split(), "--since",
                                             f"@{next_second()}", f"{here.name}/*", env=variables,
                                             stdout=output, stderr=subprocess.DEVNULL):
        say("app.log", "1 memory\n")
        cluster.cli("put", "-p", tmp_path / "imported", f"{here.name}/error.log.1")
        cluster.cli("trash", "restore", f"{here.name}/job.log")
        say("job.log", "2 memory\n")
        say("new.log", "3 memory\n")
    assert printed.read_text() == "1 memory\n2 memory\n3 memory\n"


@pytest.mark.slow
def test_lines_after_a_clock_correction_stay_in_their_range(tmp_path: Path) -> None:
    clock = WallClock(tmp_path)
    cluster = Cluster(mounts=0, closed=False, settings=clock.settings)
    try:
        for seconds, line in (0, "before\n"), (7200, "during\n"), (0, "afterwards\n"):
            clock.put(seconds)
            wait_for_cluster_time(cluster)
            cluster.cli("append", "/app.log", input=line)
        now = int(time.time())
        done = cluster.cli("grep", "--since", f"@{now - 5}", "--until", f"@{now + 60}", "after",
                           "/app.log")
        assert (done.stdout, done.stderr) == ("afterwards\n", "")
    finally:
        cluster.close()

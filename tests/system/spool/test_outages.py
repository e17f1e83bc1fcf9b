"""Scripts, followers and programs with a spool while the cluster is unavailable."""

import contextlib
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from cluster import STAGE, Cluster, environment
from harness.outages import outage
from harness.processes import kill_daemon
from tools import DIES_WITH_US, daemon, run, wait_until


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    one = Cluster(mounts=1)
    yield one
    one.close()


def reports(script: "subprocess.Popen[str]") -> str:
    """Lets the script take its next step, and returns the line that it reports."""
    assert script.stdin is not None and script.stderr is not None
    script.stdin.write("\n")
    script.stdin.flush()
    return script.stderr.readline().strip()


# cat fails if fstat or close of its output fails. For `>&2`, the shell duplicates and closes its
# own descriptor.
SCRIPT = """
exec >> "$1"
read -r; /bin/echo before; echo $? >&2
read -r; cat <<< first && /bin/true && echo second && cat <<< third; echo $? >&2
read -r; echo ready to exit >&2
read -r; exit 0
"""


@pytest.mark.slow
def test_commands_that_inherit_a_log_do_not_wait(cluster: Cluster, tmp_path: Path) -> None:
    # With this timeout, a command that waited for the cluster would outlast the test.
    with cluster.mounted(f"spool={tmp_path}/spool,spool_size=64M,timeout=1h") as point, daemon(
        *DIES_WITH_US, "bash", "-c", SCRIPT, "script", point / "jobs.log",
        stdin=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
    ) as script:
        assert reports(script) == "0"
        assert (cluster.m / "jobs.log").read_text() == "before\n"
        with outage(cluster):
            assert reports(script) == "0"
            assert reports(script) == "ready to exit"
            assert script.stdin is not None
            script.stdin.close()

            def shell_waits_in_close() -> bool:
                waiting = cluster.json("mount-stats", point)["waiting"]
                return any(
                    one["call"] == "flush" and one["pid"] == script.pid and one["waiting_ms"] > 1500
                    for one in waiting
                )

            wait_until(shell_waits_in_close)
        assert script.wait(90) == 0
        assert (cluster.m / "jobs.log").read_text() == "before\nfirst\nsecond\nthird\n"


# Reads to the end of a file for each line of input. Then it makes the call of its second argument.
POLLS_AND_CALLS = """
import os, sys
path = sys.argv[1]
log = os.open(path, os.O_RDONLY)
for _ in sys.stdin:
    while os.read(log, 100):
        pass
    print("polled", file=sys.stderr, flush=True)
eval(sys.argv[2])
"""


@pytest.mark.slow
def test_followers_outlast_the_timeout(cluster: Cluster, tmp_path: Path) -> None:
    (cluster.m / "app.log").write_text("old\n")
    with cluster.mounted("timeout=2s") as point, contextlib.ExitStack() as stack:
        log = point / "app.log"
        outputs = [tmp_path / flag for flag in ("-f", "-F")]
        followers = [
            stack.enter_context(daemon(
                "tail", output.name, "-s", "0.05", log, stdout=stack.enter_context(output.open("w"))
            ))
            for output in outputs
        ]
        reader, reopener = (
            stack.enter_context(daemon(
                sys.executable, "-c", POLLS_AND_CALLS, log, call, stdin=subprocess.PIPE,
                stderr=subprocess.PIPE, text=True,
            ))
            for call in ("os.read(log, 100)", "os.open(path, os.O_RDONLY)")
        )
        followers += [reader, reopener]

        def stats() -> dict[str, Any]:
            return dict(cluster.json("mount-stats", point))

        def append_and_await(line: str) -> None:
            with open(cluster.m / "app.log", "a", encoding="ascii") as file:
                file.write(line)
            wait_until(lambda: all(output.read_text().endswith(line) for output in outputs))

        # A program counts as a follower after it has polled for half a second.
        wait_until(lambda: all(output.read_text() for output in outputs))
        assert reports(reader) == reports(reopener) == "polled"
        opened_ms = stats()["uptime_ms"]
        wait_until(lambda: stats()["uptime_ms"] > opened_ms + 600)
        append_and_await("before\n")
        assert reports(reader) == reports(reopener) == "polled"
        with outage(cluster):
            # The mount's cache is valid for a moment. After that, other programs time out.
            wait_until(lambda: run("stat", log, check=False).returncode != 0)
            for follower in (reader, reopener):
                assert follower.stdin is not None
                follower.stdin.close()

            def all_wait_beyond_the_timeout() -> bool:
                pids = {one["pid"] for one in stats()["waiting"] if one["waiting_ms"] > 2700}
                return pids == {follower.pid for follower in followers}

            wait_until(all_wait_beyond_the_timeout)
            kill_daemon(stats()["pid"])  # the next daemon must know the followers too
            wait_until(all_wait_beyond_the_timeout)
        assert reader.wait(90) == 0 and reopener.wait(90) == 0
        append_and_await("after\n")
        assert [output.read_text() for output in outputs] == ["old\nbefore\nafter\n"] * 2


LIBRARY_WRITER = """
import appendfs, os, sys
client = appendfs.connect(timeout="3s", spool=sys.argv[1], spool_size="64M")
log = client.open("/library.log", "ab")
input()
print("open", file=sys.stderr, flush=True)
input()
log.raw.append_soon(b"queued\\n")
log.write(b"buffered\\n")
try:
    log.flush()
except appendfs.SpooledError:
    log.flush()  # must not write the line again
    print("spooled", file=sys.stderr, flush=True)
os.kill(os.getpid(), 9)
"""

LIBRARY_SUCCESSOR = """
import appendfs, sys
client = appendfs.connect(spool=sys.argv[1])
try:
    appendfs.connect(spool=sys.argv[1])
except OSError as error:
    print(error)
client.open("/library.log", "ab", buffering=0).append(b"next\\n")
"""


def test_next_program_delivers_the_spool_of_a_killed_one(cluster: Cluster, tmp_path: Path) -> None:
    spool = tmp_path / "spool"
    with_library = environment(
        APPENDFS_MASTER=cluster.master, PYTHONPATH=str(STAGE / "lib" / "python3" / "dist-packages")
    )
    with daemon(
        sys.executable, "-c", LIBRARY_WRITER, spool, env=with_library, stdin=subprocess.PIPE,
        stderr=subprocess.PIPE, text=True,
    ) as writer:
        assert reports(writer) == "open"
        with outage(cluster):
            assert reports(writer) == "spooled"
            assert writer.wait(90) == -signal.SIGKILL
            assert cluster.cli("spool", "cat", spool, "/library.log").stdout == "queued\nbuffered\n"
    second_connection = run(sys.executable, "-c", LIBRARY_SUCCESSOR, spool, env=with_library).stdout
    assert str(spool) in second_connection
    assert (cluster.m / "library.log").read_text() == "queued\nbuffered\nnext\n"

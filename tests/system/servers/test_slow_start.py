"""Servers whose disks are slow: they say how far their start is, and can be stopped meanwhile."""

import re
import signal
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from cluster import Cluster, environment
from tools import daemon, run, wait_until

FILES = 120  # of which a server looks at 32 at once
SlowDisk = Callable[[str], dict[str, str]]


@pytest.fixture(name="slow_disk")
def fixture_slow_disk(tmp_path: Path) -> SlowDisk:
    """The environment of a process that takes a second to open files with names that end so."""
    library = tmp_path / "slow_open.so"
    source = Path(__file__).with_name("slow_open.c")
    run("cc", "-O1", "-Wall", "-shared", "-fPIC", "-o", library, source, "-ldl")
    return lambda names: environment(LD_PRELOAD=str(library), SLOW_OPEN=names)


def command_of(cluster: Cluster, name: str) -> list[str]:
    """How `appendfs cluster` has started it."""
    line = Path(f"/proc/{cluster.process(name)['pid']}/cmdline").read_bytes()
    return [part.decode() for part in line.split(b"\0")[:-1]]


def end_at_once(process: subprocess.Popen[bytes]) -> None:
    """One that had finished its start first would end orderly, with 0."""
    process.send_signal(signal.SIGTERM)
    assert process.wait(60) == -signal.SIGTERM


@pytest.mark.slow
def test_server_that_starts_says_how_far_it_is_and_can_be_stopped(
    make_cluster: Callable[..., Cluster], slow_disk: SlowDisk
) -> None:
    cluster = make_cluster(mounts=1)
    for i in range(FILES):
        (cluster.m / f"f{i}").write_text("line\n")
    command = command_of(cluster, "cs1")
    cluster.kill("cs1", "TERM")
    wait_until(lambda: any("is down" in reason for reason in cluster.admin_status()["reasons"]))
    # The master has prepared a chunk for the next file, unless it has discarded that already.
    told = re.compile(rf"is starting, \d+ of ({FILES}|{FILES + 1}) chunks read")
    with daemon(*command, env=slow_disk(".meta"), stderr=subprocess.DEVNULL) as starting:
        wait_until(lambda: any(map(told.search, cluster.admin_status()["reasons"])))
        end_at_once(starting)
    cluster.restart("cs1")
    cluster.wait_healthy()


def test_master_that_starts_can_be_stopped(
    make_cluster: Callable[..., Cluster], slow_disk: SlowDisk
) -> None:
    cluster = make_cluster(chunkservers=1, mounts=0)
    command = command_of(cluster, "master")
    cluster.kill("master")
    with daemon(*command, env=slow_disk(".log"), stderr=subprocess.DEVNULL) as starting:
        threads = Path(f"/proc/{starting.pid}/task")
        wait_until(lambda: any(t.read_text() == "signals\n" for t in threads.glob("*/comm")))
        end_at_once(starting)
    cluster.restart("master")

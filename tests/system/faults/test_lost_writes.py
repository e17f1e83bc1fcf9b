"""Chunkservers that return without data that they had synced."""

import os
import shutil
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest

from chaos.hosts import Hosts
from cluster import STAGE, environment
from faults.servers import (
    copy_directory, events, numbered, problems, read_log, running_hosts, start, stop, wait_reported,
)
from harness.admin import wait_ok
from harness.replicas import append_on_three, append_records, tail_of
from tools import run, wait_until

ALL_LINES = b"".join(numbered(0, 100))


@pytest.fixture
def hosts() -> Iterator[Hosts]:
    with running_hosts() as running:
        yield running


def swap_directory(hosts: Hosts, name: str, away: str, back: str) -> None:
    place = hosts.hosts[name].place
    place.rename(place.with_name(f"{name}.{away}"))
    place.with_name(f"{name}.{back}").rename(place)


def lose_lines(hosts: Hosts, unnoticed: bool = False) -> tuple[str, str, str]:
    """Syncs 100 lines, of which one server misses 90 and another loses them. Stops all three.

    Returns the faulty, the intact and the lagging server. With `unnoticed`, the master is down
    while the lines are written, so it has no evidence of them.
    """
    with open(hosts.mount_points[0] / "a.log", "ab", buffering=0) as log:
        faulty, intact, lagging = append_on_three(hosts, "/a.log", numbered(0, 10))
        # A read through the faulty server shows that it has the first lines too.
        assert read_log(hosts, "/a.log", "30s") == b"".join(numbered(0, 10))
        wait_reported(hosts, lagging)
        if unnoticed:
            stop(hosts, "master")
        stop(hosts, lagging)
        copy_directory(hosts, faulty, "old")
        for line in numbered(10, 100):
            log.write(line)
            os.fsync(log.fileno())
        if not unnoticed:
            wait_reported(hosts, faulty)
        stop(hosts, faulty, intact)
        swap_directory(hosts, faulty, "current", "old")
        hosts.start("master")
    return faulty, intact, lagging


@pytest.mark.slow
def test_old_copy_of_a_directory_does_not_vote_even_after_restarts(hosts: Hosts) -> None:
    faulty, intact, lagging = lose_lines(hosts)
    start(hosts, faulty)
    told = wait_until(lambda: events(hosts, "writes-lost"), 10, "the event is written")
    assert hosts.hosts[faulty].address in told
    stop(hosts, "master", faulty)
    hosts.start("master")
    start(hosts, faulty, lagging)
    (problem,) = wait_until(lambda: problems(hosts, "writes-lost"), 30, "the recovery is waiting")
    assert hosts.hosts[faulty].address in problem["text"]
    said = hosts.cli("append", "--timeout", "3s", "/a.log", input="early\n", check=False)
    assert said.returncode != 0 and "its disk has lost writes" in said.stderr
    start(hosts, intact)
    assert read_log(hosts, "/a.log", "30s") == ALL_LINES
    wait_ok(hosts)


@pytest.mark.slow
def test_intact_and_lagging_server_recover_without_the_third(hosts: Hosts) -> None:
    _, intact, lagging = lose_lines(hosts)
    start(hosts, intact, lagging)
    assert read_log(hosts, "/a.log", "30s") == ALL_LINES


@pytest.mark.slow
def test_force_seal_keeps_what_is_left_and_quarantines_the_rest(
    hosts: Hosts, tmp_path: Path
) -> None:
    faulty, intact, lagging = lose_lines(hosts)
    start(hosts, faulty, lagging)
    wait_until(
        lambda: hosts.cli("admin", "force-seal", "/a.log", "--yes-lose-data"), 30,
        "the chunk is sealed",
    )
    assert read_log(hosts, "/a.log", "30s") == b"".join(numbered(0, 10))
    start(hosts, intact)
    assert_cut_lines_can_be_saved(hosts, tmp_path / "saved")


@pytest.mark.slow
def test_lines_lost_unnoticed_are_quarantined(hosts: Hosts, tmp_path: Path) -> None:
    faulty, intact, lagging = lose_lines(hosts, unnoticed=True)
    start(hosts, faulty, lagging)
    wait_until(lambda: tail_of(hosts, "/a.log")["state"] == "sealed", 30, "the chunk is sealed")
    listed = hosts.cli("admin", "quarantine", check=False)
    assert listed.returncode == 7 and "may be incomplete" in listed.stdout
    start(hosts, intact)
    assert_cut_lines_can_be_saved(hosts, tmp_path / "saved")
    told = wait_until(lambda: events(hosts, "bytes-cut"), 10, "the event is written")
    assert "bytes that a recovery has left out" in told


@pytest.mark.slow
def test_quarantined_lines_are_saved_separately_after_a_restore(
    hosts: Hosts, tmp_path: Path
) -> None:
    hosts.cli("admin", "backup", tmp_path / "backup")
    faulty, intact, lagging = lose_lines(hosts, unnoticed=True)
    start(hosts, faulty, lagging)
    wait_until(lambda: tail_of(hosts, "/a.log")["state"] == "sealed", 30, "the chunk is sealed")
    start(hosts, intact)
    wait_until(lambda: hosts.admin_status()["quarantined_bytes"], 30, "the lines are quarantined")
    hosts.cli("append", "/a.log", input="next\n")

    stop(hosts, "master")
    place = hosts.hosts["master"].place
    shutil.rmtree(place)
    restore = ("--data-dir", place, "--restore", tmp_path / "backup")
    run(STAGE / "sbin" / "appendfs-master", *restore, env=environment())
    hosts.start("master")
    wait_until(lambda: hosts.admin_status()["servers_alive"] == 3, 30, "the servers are back")
    files = hosts.json("admin", "restored", "--save-to", tmp_path / "saved")["files"]
    assert [Path(file["local"]).read_bytes() for file in files] == [
        b"".join(numbered(0, 10)) + b"next\n", b"".join(numbered(10, 100)),
    ]


def assert_cut_lines_can_be_saved(hosts: Hosts, directory: Path) -> None:
    wait_until(lambda: hosts.admin_status()["quarantined_bytes"], 30, "the lines are quarantined")
    replicas = hosts.json("admin", "quarantine", "--save-to", directory)["replicas"]
    (saved,) = [replica for replica in replicas if replica["length"]]
    kept = read_log(hosts, "/a.log", "30s")
    assert kept is not None and saved["offset"] == len(kept)
    assert saved["inode"] == (hosts.mount_points[0] / "a.log").stat().st_ino
    assert kept + Path(saved["saved_as"]).read_bytes() == ALL_LINES


@pytest.mark.slow
def test_recorded_length_is_a_lower_bound(hosts: Hosts) -> None:
    log = hosts.mount_points[0] / "a.log"
    append_records(log, numbered(0, 10))
    # The master would seal an open chunk if its recovery began before the third server is back.
    hosts.cli("admin", "config", "set", "park-after", "1s")
    wait_until(lambda: tail_of(hosts, "/a.log")["state"] == "parked", 30, "the chunk is parked")
    stop(hosts, *hosts.servers, how=signal.SIGTERM)
    for name in hosts.servers:
        copy_directory(hosts, name, "old")
    start(hosts, *hosts.servers)
    wait_ok(hosts)
    append_records(log, [b"".join(numbered(10, 100))])
    wait_until(lambda: tail_of(hosts, "/a.log")["state"] == "parked", 30, "the chunk is parked")

    stop(hosts, *hosts.servers)
    for name in hosts.servers:
        swap_directory(hosts, name, "current", "old")
    start(hosts, *hosts.servers)
    said = hosts.cli("append", "--timeout", "3s", "/a.log", input="new\n", check=False)
    assert said.returncode != 0 and f"at least {len(ALL_LINES)} bytes" in said.stderr
    told = wait_until(lambda: events(hosts, "recovery-stuck"), 10, "the event is written")
    assert f"at least {len(ALL_LINES)} bytes" in told
    assert hosts.admin_status()["health"] == "critical" and problems(hosts, "recoveries-stuck")

    stop(hosts, *hosts.servers)
    for name in hosts.servers:
        shutil.rmtree(hosts.hosts[name].place)
        hosts.hosts[name].place.with_name(f"{name}.current").rename(hosts.hosts[name].place)
    start(hosts, *hosts.servers)
    append_records(log, numbered(100, 101))
    assert log.read_bytes() == b"".join(numbered(0, 101))
    wait_ok(hosts)


@pytest.mark.slow
@pytest.mark.parametrize("state", ["sealed", "parked", "compressed"])
def test_replicas_damaged_in_different_blocks_are_repaired(hosts: Hosts, state: str) -> None:
    text = b"".join(numbered(0, 400_000))
    if state != "compressed":
        hosts.cli("admin", "config", "set", "compress", "off")
    hosts.cli("admin", "config", "set", "park-after", "1s")
    hosts.cli("append", "/a.log", input=text.decode())
    if state != "parked":
        hosts.cli("seal", "/a.log")
    pattern = "chunks/*/*.zst" if state == "compressed" else "chunks/*/*.data"
    places = [hosts.hosts[name].place for name in hosts.servers]
    wait_until(lambda: not tail_of(hosts, "/a.log")["primary_id"], 30, "the chunk is at rest")
    wait_until(lambda: all(any(place.glob(pattern)) for place in places), 60, "the files exist")
    wait_ok(hosts)
    times = hosts.cli("cat", "--merge", "--timestamps", "/a.log").stdout
    stop(hosts, *hosts.servers, how=signal.SIGTERM)
    for number, place in enumerate(places):
        path = max(place.glob(pattern), key=lambda one: one.stat().st_size)
        with open(path, "r+b") as file:
            at = 500 + number * path.stat().st_size // 4
            os.pwrite(file.fileno(), bytes([os.pread(file.fileno(), 1, at)[0] ^ 1]), at)
    start(hosts, *hosts.servers)
    assert hosts.cli("admin", "fsck", "--read", check=False).returncode != 0
    assert read_log(hosts, "/a.log", "30s") == text
    wait_ok(hosts)
    assert hosts.cli("admin", "fsck", "--read").returncode == 0
    assert hosts.cli("cat", "--merge", "--timestamps", "/a.log").stdout == times

"""The machine's wall clock is set while the cluster runs, as NTP does with a wrong clock."""

import os
import threading
import time

import pytest

from cluster import Cluster
from harness.wall_clock import TEN_YEARS, WallClock
from tools import AT_ONCE_SECONDS, wait_until

WATCHED_SECONDS = 6  # a server is dead after 2 without a heartbeat


@pytest.fixture(name="wall_clock")
def fixture_wall_clock(tmp_path):
    return WallClock(tmp_path)


@pytest.fixture(name="cluster")
def fixture_cluster(wall_clock):
    cluster = Cluster(mounts=1, settings=wall_clock.settings)
    cluster.wait_safe_mode_left()
    cluster.wait_healthy()
    yield cluster
    cluster.close()


def alive(cluster):
    return sum(server["alive"] for server in cluster.json("admin", "pressure"))


def appends(path, seconds):
    """One line after the other, with fsync, for so long; how long the slowest took."""
    slowest, end = 0, time.monotonic() + seconds
    with open(path, "ab", buffering=0) as file:
        while time.monotonic() < end:
            begun = time.monotonic()
            file.write(b"line\n")
            os.fsync(file.fileno())
            slowest = max(slowest, time.monotonic() - begun)
    return slowest


@pytest.mark.parametrize("seconds", [-30, 3600], ids=["back", "ahead"])
@pytest.mark.slow
def test_clock_is_put_and_nobody_notices(cluster, wall_clock, seconds):
    appends(cluster.m / "log", 0.1)
    wall_clock.put(seconds)
    end = time.monotonic() + WATCHED_SECONDS
    while time.monotonic() < end:  # nothing but time passes: no work wakes who waits for it
        assert cluster.admin_status()["reasons"] == []
    assert appends(cluster.m / "log", WATCHED_SECONDS / 2) < AT_ONCE_SECONDS
    assert appends(cluster.m / "new", 0.1) < AT_ONCE_SECONDS


@pytest.mark.slow
def test_clock_is_put_back_and_a_dead_server_is_noticed(cluster, wall_clock):
    (cluster.m / "log").write_bytes(b"line\n")
    wall_clock.put(-30)
    cluster.kill("cs1")
    wait_until(lambda: alive(cluster) == 2, 20, "the master notices, before that clock does")
    with open(cluster.m / "log", "ab", buffering=0) as file:
        begun = time.monotonic()
        file.write(b"another\n")
        os.fsync(file.fileno())
        assert time.monotonic() - begun < AT_ONCE_SECONDS
    cluster.restart("cs1")
    wait_until(lambda: alive(cluster) == 3, 20, "it is back")


def test_host_that_has_slept_asks_what_names_mean(cluster, wall_clock):
    """Nobody has waited for it for longer than its lease, of which its own clock has some left."""
    log = cluster.m / "log"
    log.write_bytes(b"line\n")
    log.stat()
    cluster.kill("master", "STOP")
    looker = threading.Thread(target=log.stat)
    try:
        wall_clock.sleep(3600)
        looker.start()
        looker.join(0.3)
        assert looker.is_alive()
    finally:
        cluster.kill("master", "CONT")
    looker.join()


@pytest.mark.slow
def test_closed_cluster_of_1970_lets_in_who_is_decades_later(wall_clock):
    """Who proves who he is does so whatever the clocks say."""
    wall_clock.put(60 - int(time.time()))
    cluster = Cluster(mounts=1, settings=wall_clock.settings)
    try:
        appends(cluster.m / "log", 0.1)
        cluster.cli("ls", "/")  # which has the machine's clock
        wall_clock.put(TEN_YEARS)
        cluster.restart("cs1")
        cluster.wait_healthy()
        assert appends(cluster.m / "log", 0.1) < AT_ONCE_SECONDS
        line = cluster.cli("admin", "invite", "operator").stdout.strip()
        joined = cluster.cli("join", "--identity", cluster.dir / "late.pem", input=line)
        assert "joined as operator" in joined.stdout
    finally:
        cluster.close()

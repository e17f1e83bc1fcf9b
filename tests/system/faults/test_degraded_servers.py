"""Chunkservers that run, but with a slow disk, a wrong clock or no free space."""

import errno
import itertools
import random
import signal
import time
from pathlib import Path

import pytest

from chaos import slow_disks
from faults.servers import events, numbered, problems, running_hosts, start, stop
from harness.admin import wait_ok
from harness.replicas import append_records, members_of
from harness.wall_clock import WallClock
from tools import run, wait_until

YEAR = 365 * 24 * 3600


@pytest.mark.slow
def test_server_with_slow_syncs_is_named_and_loses_its_primaries(tmp_path: Path) -> None:
    with running_hosts(variables=slow_disks.prepare(tmp_path)) as hosts:
        log = hosts.mount_points[0] / "a.log"
        lines = itertools.count(1)
        append_records(log, numbered(0, 1))
        slow = hosts.hosts[members_of(hosts, "/a.log")[0]]
        (tmp_path / slow_disks.DIRECTORY / str(slow.process.pid)).symlink_to("400")

        def is_replaced() -> bool:
            line = next(lines)
            append_records(log, numbered(line, line + 1))
            return members_of(hosts, "/a.log")[0] != slow.name

        wait_until(is_replaced, 60, "another server is the primary")
        (problem,) = problems(hosts, "server-slow")
        assert slow.address in problem["text"] and "disk syncs take" in problem["text"]
        assert log.read_bytes() == b"".join(numbered(0, next(lines)))


@pytest.mark.slow
@pytest.mark.parametrize(("skew", "word"), [(YEAR, "ahead of"), (-YEAR, "behind")])
def test_wrong_clock_is_reported_and_not_stored(tmp_path: Path, skew: int, word: str) -> None:
    clock = WallClock(tmp_path)
    with running_hosts() as hosts:
        stop(hosts, "cs1", how=signal.SIGTERM)
        hosts.hosts["cs1"].variables = clock.settings
        start(hosts, "cs1")
        wait_ok(hosts)
        names = (f"{number}.log" for number in itertools.count())

        def create_log_on_cs1() -> str | None:
            name = next(names)
            # Each client has its own favourite primary, and each command is a new client.
            hosts.cli("append", f"/{name}", input="before\n")
            return name if members_of(hosts, f"/{name}")[0] == "cs1" else None

        name = wait_until(create_log_on_cs1, 60, "cs1 is a primary")
        began = time.time()
        clock.put(skew)
        append_records(hosts.mount_points[0] / name, [b"during\n"])
        (problem,) = wait_until(lambda: problems(hosts, "clock-skew"), 30, "the skew is reported")
        assert hosts.hosts["cs1"].address in problem["text"] and word in problem["text"]
        clock.put(0)
        wait_ok(hosts)
        hosts.cli("seal", f"/{name}")
        assert began - 2 < (hosts.mount_points[0] / name).stat().st_mtime < time.time() + 2
        found = hosts.cli("cat", "--since", "10m", "--until", "+10m", f"/{name}").stdout
        assert found == "before\nduring\n"


@pytest.mark.slow
def test_wrong_clock_of_the_master_does_not_misdate_new_logs(tmp_path: Path) -> None:
    clock = WallClock(tmp_path)
    clock.put(YEAR)
    with running_hosts() as hosts:
        stop(hosts, "master", how=signal.SIGTERM)
        hosts.hosts["master"].variables = clock.settings
        hosts.start("master")
        (problem,) = wait_until(lambda: problems(hosts, "clock-skew"), 30, "the skew is reported")
        assert "the clock of the master" in problem["text"]
        assert "chunkserver" not in events(hosts, "clock-skew")
        hosts.cli("append", "/a.log", input="line\n")
        assert hosts.cli("cat", "--since", "10m", "--until", "+10m", "/a.log").stdout == "line\n"


@pytest.mark.slow
def test_new_server_relieves_a_cluster_that_is_full_of_parked_logs() -> None:
    def make_small_disks(directory: Path) -> None:
        for name in "cs1", "cs2", "cs3":
            (directory / name).mkdir()
            run("mount", "-t", "tmpfs", "-o", "size=360m,mode=700", "tmpfs", directory / name)

    with running_hosts(4, chunk_bytes=4 << 20, prepare=make_small_disks) as hosts:
        hosts.cli("admin", "config", "set", "compress", "off")
        hosts.cli("admin", "config", "set", "park-after", "1s")
        stop(hosts, "cs4", how=signal.SIGTERM)
        block = random.randbytes(1 << 20)
        logs = []
        with pytest.raises(OSError) as refusal:
            for number in range(400):
                append_records(hosts.mount_points[0] / f"{number}.gz", [block])
                logs.append(hosts.mount_points[0] / f"{number}.gz")
        assert refusal.value.errno == errno.ENOSPC

        start(hosts, "cs4")
        wait_until(
            lambda: hosts.json("admin", "balance")["moved_chunks"] > len(logs) // 2, 120,
            "the balancer has moved most logs",
        )
        for log in logs[:8]:
            wait_until(lambda: append_records(log, [b"more\n"]) or True, 60, "there is room")
            assert log.read_bytes() == block + b"more\n"
        for log in logs[8:]:
            data = log.read_bytes()
            assert (len(data), data == block) == (len(block), True), log

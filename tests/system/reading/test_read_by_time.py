"""--since, --until and --merge select what was appended in a time range."""

import gzip
import json
import os
import select
import subprocess
import time
from collections.abc import Callable, Iterator
from datetime import datetime
from pathlib import Path

import pytest

from cluster import APPENDFS, Cluster, environment
from harness.logs import append_synced, rotate
from harness.wall_clock import WallClock, wait_for_cluster_time
from healing.replicas import wait_for_three
from tools import next_second, run, wait_until

HOUR = 3600
CHUNK = 1 << 20
SERVERS = ("cs1", "cs2", "cs3")


class Hours:
    """Sets the cluster's clock to numbered hours of the past day, so that no test has to wait."""

    def __init__(self, directory: Path) -> None:
        self.clock = WallClock(directory)
        self._first = int(time.time()) - 24 * HOUR
        self.set(0)

    def set(self, hour: int) -> None:
        """Steps all clocks to the middle of this hour."""
        self.clock.put(self.start(hour) + HOUR // 2 - int(time.time()))

    def set_in(self, cluster: Cluster, hour: int) -> None:
        """Like set, but returns only when the servers date appends in this hour."""
        self.set(hour)
        wait_for_cluster_time(cluster)

    def start(self, hour: int) -> int:
        return self._first + hour * HOUR

    def between(self, first: int, end: int) -> list[str]:
        return ["--since", f"@{self.start(first)}", "--until", f"@{self.start(end)}"]


def lines_of(hour: int, count: int) -> str:
    return "".join(f"hour {hour} GET /orders/{number} 200\n" for number in range(count))


BIG = {hour: lines_of(hour, 25_000) for hour in range(1, 6)}  # 0.7 chunks per hour


@pytest.fixture(name="past", scope="module")
def make_past(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Cluster, Hours]]:
    """A cluster whose logs were written in the hours 1 to 5."""
    hours = Hours(tmp_path_factory.mktemp("clock"))
    cluster = Cluster(mounts=1, chunk_bytes=CHUNK, settings=hours.clock.settings)
    try:
        cluster.cli("compress", "/", "on")
        (cluster.m / "web").mkdir()
        archive = gzip.compress(b"first\nlast\n")
        for hour in range(1, 6):
            hours.set_in(cluster, hour)
            append_synced(cluster.m / "big", BIG[hour])
            append_synced(cluster.m / "web" / ("a.log" if hour % 2 else "b.log"), lines_of(hour, 2))
            append_synced(cluster.m / "cut", f"ends in {hour}\nbegins in {hour}, ")
            if hour <= 2:
                append_synced(cluster.m / "old.gz", archive[:10] if hour == 1 else archive[10:])
        yield cluster, hours
    finally:
        cluster.close()


def printed(cluster: Cluster, *arguments: str) -> str:
    """Returns the output of a command that must not warn. It may log a read from a slow server."""
    done = cluster.cli(*arguments)
    assert "appendfs:" not in done.stderr
    return str(done.stdout)


@pytest.mark.slow
def test_cat_grep_and_tail_agree_on_every_range(past: tuple[Cluster, Hours]) -> None:
    cluster, hours = past
    wait_until(lambda: len(list(cluster.dir.glob("cs?/chunks/*/*.zst"))) >= 6, what="compression")
    for first, end in ((0, 1), (0, 2), (2, 3), (2, 5), (5, 9), (6, 9)):
        expected = "".join(BIG.get(hour, "") for hour in range(first, end))
        times = hours.between(first, end)
        assert printed(cluster, "cat", *times, "/big") == expected
        assert printed(cluster, "tail", *times, "/big") == expected
        last = "".join(expected.splitlines(keepends=True)[-2:])
        assert printed(cluster, "tail", "-n", "2", *times, "/big") == last
        found = cluster.cli("grep", "-E", *times, "/orders/(0|24999) ", "/big", check=False)
        assert "appendfs:" not in found.stderr and found.stdout.splitlines() == [
            line for line in expected.splitlines() if "/0 " in line or "/24999 " in line
        ]


def test_offsets_are_those_of_the_file(past: tuple[Cluster, Hours]) -> None:
    cluster, hours = past
    found = json.loads(printed(cluster, "grep", "--json", *hours.between(2, 3), "/0 ", "/big"))
    assert found == {"path": "/big", "offset": len(BIG[1]), "text": "hour 2 GET /orders/0 200"}


def test_line_written_in_two_hours_counts_when_it_ends(past: tuple[Cluster, Hours]) -> None:
    cluster, hours = past
    times = hours.between(2, 3)
    assert printed(cluster, "cat", *times, "/cut") == "ends in 2\nbegins in 2, "
    assert printed(cluster, "tail", *times, "/cut") == "begins in 1, ends in 2\n"
    assert printed(cluster, "grep", *times, "begins", "/cut") == "begins in 1, ends in 2\n"
    assert printed(cluster, "cat", "--merge", *times, "/cut") == "/cut:begins in 1, ends in 2\n"


def test_archive_is_searched_whole_with_a_warning(past: tuple[Cluster, Hours]) -> None:
    cluster, hours = past
    for first, end in ((0, 1), (1, 3), (2, 3)):  # its lines are older than its own appends
        found = cluster.cli("grep", *hours.between(first, end), "st", "/old.gz")
        assert found.stdout == "first\nlast\n" and "outside the time range" in found.stderr


def test_merge_interleaves_files_and_survives_a_missing_one(past: tuple[Cluster, Hours]) -> None:
    cluster, hours = past
    expected = [
        f"/web/{name}.log:{line}"
        for hour, name in ((2, "b"), (3, "a"), (4, "b"))
        for line in lines_of(hour, 2).splitlines()
    ]
    merge = ["cat", "--merge", *hours.between(2, 5)]
    assert printed(cluster, *merge, "/web/*.log").splitlines() == expected
    done = cluster.cli(*merge, "/web/a.log", "/none", "/web/b.log", check=False)
    assert done.returncode != 0 and "/none" in done.stderr and done.stdout.splitlines() == expected
    first = json.loads(printed(cluster, *merge, "--json", "/web/*.log").splitlines()[0])
    assert 0 < datetime.fromisoformat(first["time"]).timestamp() - hours.start(2) < HOUR
    assert printed(cluster, *merge, "--timestamps", "/web/*.log").startswith(
        f"{first['time']} {expected[0]}\n"
    )


def test_times_are_local(past: tuple[Cluster, Hours]) -> None:
    cluster, hours = past
    env = environment(APPENDFS_MASTER=cluster.master, TZ="Asia/Tokyo", **cluster.identity())
    since = run("date", "-d", f"@{hours.start(5)}", "+%F %T", env=env).stdout.strip()
    assert run(APPENDFS, "cat", "--since", since, "/web/a.log", env=env).stdout == lines_of(5, 2)


def test_guest_reads_by_time(past: tuple[Cluster, Hours]) -> None:
    cluster, hours = past
    invite = ["admin", "invite", "mount", "--name", "g", "--directory", "/web", "--rights", "read"]
    cluster.join(cluster.cli(*invite).stdout, "g")
    env = environment(APPENDFS_MASTER=cluster.master, **cluster.identity("g"))
    assert run(APPENDFS, "cat", *hours.between(3, 4), "/a.log", env=env).stdout == lines_of(3, 2)


def test_tail_follows_from_a_time(past: tuple[Cluster, Hours]) -> None:
    cluster, hours = past
    env = environment(APPENDFS_MASTER=cluster.master, **cluster.identity())
    command = [str(APPENDFS), "tail", "-F", "--since", f"@{hours.start(4)}", "/web/b.log"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, env=env) as tail:
        try:
            assert tail.stdout is not None and select.select([tail.stdout], [], [], 60)[0]
            assert tail.stdout.readline() == b"hour 4 GET /orders/0 200\n"
        finally:
            tail.terminate()


@pytest.mark.parametrize("arguments, message", [
    (["cat", "--since", "soon"], "'soon' is not a time"),
    (["cat", "--since", "-1h", "--until", "2h ago"], "is later than --until"),
    (["tail", "-f", "--until", "now"], "--until cannot be combined with -f"),
    (["grep", "-n", "--since", "1h", "x"], "use -b"),
])
def test_bad_times_are_refused(
    past: tuple[Cluster, Hours], arguments: list[str], message: str
) -> None:
    done = past[0].cli(*arguments, "/big", check=False)
    assert done.returncode != 0 and message in done.stderr and done.stdout == ""


@pytest.mark.slow
def test_mount_that_starts_as_all_clocks_jump_uses_the_new_time(
    make_cluster: Callable[..., Cluster], tmp_path: Path,
) -> None:
    hours = Hours(tmp_path)
    cluster = make_cluster(settings=hours.clock.settings)
    hours.set_in(cluster, 1)
    hours.set(2)
    with cluster.mounted() as point:  # its session begins before the servers have agreed
        wait_for_cluster_time(cluster)
        append_synced(point / "log", "line\n")
    assert cluster.cli("cat", *hours.between(2, 3), "/log").stdout == "line\n"


def test_every_replica_has_the_times_after_repair(
    make_cluster: Callable[..., Cluster], tmp_path: Path
) -> None:
    hours = Hours(tmp_path)
    cluster = make_cluster(mounts=1, settings=hours.clock.settings)
    log = cluster.m / "log"
    log.touch()
    os.utime(log, (2e9, 2e9))  # a future mtime must not become the time of later appends
    for hour, lost in enumerate(SERVERS, start=1):
        hours.set_in(cluster, hour)
        append_synced(log, lines_of(hour, 1))
        cluster.kill(lost)
        append_synced(log, lines_of(hour, 1))
        cluster.restart(lost)
        cluster.wait_healthy()
    hours.set_in(cluster, 1)  # the clocks go back, but the file's times do not
    os.utime(log, (0, 0))
    append_synced(log, "late\n")
    cluster.cli("seal", "/log")
    wait_for_three(cluster, ["/log"])
    for alive in SERVERS:
        hung = [name for name in SERVERS if name != alive]
        try:
            for name in hung:
                cluster.kill(name, "STOP")
            lines = printed(cluster, "cat", "--merge", "--json", "/log").splitlines()
        finally:
            for name in hung:
                cluster.kill(name, "CONT")
        found = sorted(map(json.loads, lines), key=lambda line: line["offset"])

        def hours_of(field: str) -> list[float]:
            times = [datetime.fromisoformat(line[field]).timestamp() for line in found]
            return [(one - hours.start(0)) // HOUR for one in times]

        assert hours_of("arrival") == [1, 1, 2, 2, 3, 3, 3]
        assert hours_of("time")[:-1] == [1, 1, 2, 2, 3, 3]


def write_with_sidecars(cluster: Cluster) -> tuple[str, int, list[Path]]:
    """Returns a rotated file whose time index is only on disk, the second of its last line, and the
    sidecars of its chunk."""
    cluster.cli("compress", "/", "off")
    for number in range(18):  # a sealed replica keeps up to 16 spans in memory
        since = next_second()
        append_synced(cluster.m / "log", f"{number}\n")
    path = rotate(cluster, "/log")
    cluster.sync_chunks()
    *_, chunk = cluster.admin_file(path)["chunks"]
    sidecars = list(cluster.dir.rglob(f"{chunk['handle']:016x}.meta"))
    assert len(sidecars) == 3
    return path, since, sidecars


@pytest.mark.slow
def test_bytes_without_a_time_index_are_printed_with_a_warning(
    make_cluster: Callable[..., Cluster]
) -> None:
    cluster = make_cluster(mounts=1)
    path, since, sidecars = write_with_sidecars(cluster)
    for sidecar in sidecars:
        sidecar.write_bytes(b"damaged")
    for command in (["cat"], ["tail"], ["grep", "17"], ["cat", "--merge"]):
        done = cluster.cli(*command, "--since", f"@{since}", path)
        assert done.stdout.endswith("17\n") and "times of some lines are" in done.stderr


@pytest.mark.slow
def test_one_intact_sidecar_gives_exact_times(make_cluster: Callable[..., Cluster]) -> None:
    cluster = make_cluster(mounts=1)
    path, since, sidecars = write_with_sidecars(cluster)
    for sidecar in sidecars[1:]:
        sidecar.write_bytes(b"damaged")
    # Each client picks its own first replica, and skips one that responds too slowly.
    read = ("cat", "--since", f"@{since}", path)
    wait_until(lambda: all(cluster.cli(*read).stdout == "17\n" for _ in range(8)))

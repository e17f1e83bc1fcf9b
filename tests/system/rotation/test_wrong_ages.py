"""Rules after a wrong clock or a rename, and beside the trash."""

import os
import signal
import time
from collections.abc import Callable
from pathlib import Path

import pytest

from cluster import Cluster
from faults.servers import problems, running_hosts, stop
from harness.admin import wait_ok
from harness.logs import append_synced, rotate, rotated_files
from harness.wall_clock import WallClock, wait_for_cluster_time
from tools import wait_until

YEAR = 365 * 24 * 3600
pytestmark = pytest.mark.slow


@pytest.mark.parametrize("skew", [YEAR, -YEAR])
def test_leaders_wrong_clock_reaches_no_file(tmp_path: Path, skew: int) -> None:
    clock = WallClock(tmp_path)
    with running_hosts() as hosts:
        stop(hosts, "master", how=signal.SIGTERM)
        hosts.hosts["master"].variables = clock.settings
        hosts.start("master")
        wait_ok(hosts)
        wait_for_cluster_time(hosts)
        hosts.cli("admin", "config", "set", "park-after", "1s")
        top, began = hosts.mount_points[0], time.time()
        clock.put(skew)
        wait_until(lambda: problems(hosts, "clock-skew"), what="the skew is reported")
        hosts.cli("rotate", "/", "--every", "2s")
        hosts.cli("expire", "/", "--after", "8s")
        hosts.cli("append", "/job.out", input="line\n")
        hosts.cli("append", "/app.log", input="line\n")
        rotate(hosts, "/app.log")
        hosts.cli("append", "/app.log", input="line\n")
        wait_until(lambda: len(rotated_files(top / "app.log")) == 2, what="the rule rotates")
        for path in top, *top.iterdir():
            assert began - 2 < path.stat().st_ctime < time.time() + 2, path
        clock.put(0)
        wait_until(lambda: os.listdir(top) == ["app.log"], what="the old files expire")


def test_later_files_do_not_inherit_a_future_time(
    make_cluster: Callable[..., Cluster], tmp_path: Path
) -> None:
    clock = WallClock(tmp_path)
    cluster = make_cluster(mounts=0, closed=False, settings=clock.settings)
    cluster.cli("append", "/app.log", input="before\n")
    for skew, line in (YEAR, "during\n"), (0, "after\n"):
        clock.put(skew)
        wait_for_cluster_time(cluster)
        rotate(cluster, "/app.log")
        cluster.cli("append", "/app.log", input=line)
    assert time.strftime(".%Y", time.gmtime()) in rotate(cluster, "/app.log")
    assert cluster.cli("cat", "--since", "1h", "--until", "+1h", "/app.log").stdout == (
        "before\nafter\n")


def test_copy_keeps_its_time_if_the_chunkservers_are_slightly_ahead(tmp_path: Path) -> None:
    clock = WallClock(tmp_path)
    clock.put(-0.5)
    with running_hosts() as hosts:
        stop(hosts, "master", how=signal.SIGTERM)
        hosts.hosts["master"].variables = clock.settings
        hosts.start("master")
        wait_ok(hosts)
        (tmp_path / "old").write_text("line\n")
        os.utime(tmp_path / "old", (1000, 1000))
        hosts.cli("put", "-p", tmp_path / "old", "/")
        hosts.cli("seal", "/old")
        assert (hosts.mount_points[0] / "old").stat().st_mtime == 1000


def test_log_with_a_final_name_is_finished(cluster: Cluster) -> None:
    web = cluster.m / "web"
    web.mkdir()
    for name in "app.log", "quiet.log":
        append_synced(web / name, "yesterday\n")
        rotate(cluster, f"/web/{name}", web)
        append_synced(web / name, "today\n")
    (web / "app.log").rename(web / "app-1.log")
    cluster.cli("admin", "config", "set", "park-after", "1s")
    wait_until(lambda: cluster.admin_status()["open_chunks"] == 0)
    cluster.cli("rotate", "/web", "--every", "1s")
    wait_until(lambda: len(rotated_files(web / "quiet.log")) == 2)
    append_synced(web / "quiet.log", "another scan\n")
    wait_until(lambda: len(rotated_files(web / "quiet.log")) == 3)
    assert (web / "app-1.log").read_text() == "today\n"


def test_trash_makes_room_under_any_size_limit(cluster: Cluster) -> None:
    cluster.cli("trash", "keep", "1d")
    cluster.cli("mkdir", "/flood")
    cluster.cli("quota", "set", "/flood", "--bytes", "100K")
    cluster.cli("expire", "/flood", "--above", "80K")
    for name, size in ("old", 30), ("new", 68):
        cluster.cli("append", f"/flood/{name}", input="x" * size * 1024)
        cluster.cli("seal", f"/flood/{name}")
        if name == "old":
            cluster.cli("rm", "/flood/old")
            wait_until(lambda: "/flood/old" in cluster.cli("trash", "ls").stdout)
    wait_until(lambda: "/flood/old" not in cluster.cli("trash", "ls").stdout)
    assert (cluster.m / "flood" / "new").exists()

"""Quotas hold for everybody who makes or appends to files below a directory."""

import contextlib
import errno
import os
from collections.abc import Callable
from typing import Any

import pytest

from cluster import Cluster
from harness.logger_mount import logger_mount
from harness.logs import append, opened, write_synced
from tools import bash, fails_with, wait_until

MIB = 1 << 20


def quota_of(cluster, path):
    return cluster.json("quota", "get", path)[0]


def test_put_over_the_limit_is_refused_and_leaves_nothing(here):
    cluster = here.cluster
    cluster.cli("quota", "set", here.name, "--bytes", "4M")
    put = cluster.cli("put", "-", f"{here.name}/big", check=False, input="x" * (20 * MIB))
    assert put.returncode == 4 and "the quota of" in put.stderr, put.stderr
    assert "may be in the file" not in put.stderr
    assert not os.listdir(here.m)


def test_files_are_refused_at_the_limit(here):
    cluster = here.cluster
    cluster.cli("quota", "set", here.name, "--files", "2")
    (here.m / "a").touch()
    (here.m2 / "b").mkdir()
    with fails_with(errno.EDQUOT):
        (here.m2 / "b" / "c").touch()
    said = cluster.cli("mkdir", f"{here.name}/d", check=False)
    assert said.returncode == 4 and "quota" in said.stderr
    (here.m / "a").unlink()
    (here.m / "b" / "c").touch()
    assert quota_of(cluster, here.name)["used_files"] == 2


def test_bytes_are_refused_and_df_shows_the_quota(here):
    cluster = here.cluster
    cluster.cli("quota", "set", here.name, "--bytes", "8M", "--files", "5")
    assert os.statvfs(here.m).f_blocks * 4096 == 8 * MIB < os.statvfs(cluster.m).f_blocks * 4096
    with fails_with(errno.EDQUOT):
        with open(here.m / "log", "ab", buffering=0) as log:
            for _ in range(20):
                log.write(b"x" * MIB)
                os.fsync(log.fileno())
    size = (here.m2 / "log").stat().st_size
    assert 7 * MIB <= size <= 9 * MIB, "it may pass the limit by less than one write"
    assert quota_of(cluster, here.name)["used_bytes"] == size
    with cluster.mounted(subdirectory=here.name) as mounted:
        df = bash(f"df -B1 --output=size,used,itotal,iused {mounted} | tail -1").stdout.split()
        assert df == [str(8 * MIB), str(min(size, 8 * MIB)), "5", "1"]
    told = cluster.json("df", f"{here.name}/log")["quotas"]
    assert [(one["path"], one["max_bytes"], one["used_bytes"]) for one in told] == [
        (here.name, 8 * MIB, size)
    ]
    assert not cluster.json("df")["quotas"]
    # Other directories are not concerned, and room comes back.
    (cluster.m / "elsewhere").write_bytes(b"x")
    (here.m / "log").unlink()
    wait_until(lambda: quota_of(cluster, here.name)["used_bytes"] == 0, what="its room back")
    (here.m / "log").write_bytes(b"again")


def test_what_was_there_is_counted_and_moves_along(here):
    cluster = here.cluster
    bash("mkdir -p a/b c && head -c 100000 /dev/zero >a/b/f && touch a/g", here.m)
    for name in ("a", "c"):
        cluster.cli("quota", "set", f"{here.name}/{name}", "--files", "10")

    def used(name, files):
        now = quota_of(cluster, f"{here.name}/{name}")
        assert now["used_files"] == files and not now["counting"]
        return True

    wait_until(lambda: used("a", 3), what="what was there before")
    os.rename(here.m / "a" / "b", here.m / "c" / "b")
    wait_until(lambda: used("a", 1) and used("c", 2), what="what came with the directory")
    paths = [quota["path"] for quota in cluster.json("quota", "ls")]
    assert f"{here.name}/a" in paths and f"{here.name}/c" in paths
    cluster.cli("quota", "rm", f"{here.name}/a")
    assert cluster.cli("quota", "get", f"{here.name}/a", check=False).returncode == 3


def test_use_is_exact_after_the_master_was_killed(make_cluster):
    cluster = make_cluster(mounts=1)
    (cluster.m / "d").mkdir()
    cluster.cli("quota", "set", "/d", "--files", "100")
    for i in range(40):
        (cluster.m / "d" / str(i)).touch()
        if i == 20:
            cluster.kill("master")
            cluster.restart("master")
    for i in range(0, 40, 2):
        (cluster.m / "d" / str(i)).unlink()
    assert len(os.listdir(cluster.m / "d")) == 20
    # A master that has restarted asks what is still open before it lets go of anything.
    wait_until(lambda: quota_of(cluster, "/d")["used_files"] == 20, what="20 files are charged")


@pytest.mark.parametrize("before", ["nothing", "open", "parked", "failover"])
def test_each_open_log_exceeds_a_quota_by_a_mebibyte_at_most(
    make_cluster: Callable[..., Cluster], before: str
) -> None:
    """The logs may have their chunks from before the quota. Their further lines wait."""
    def set_quota() -> None:
        cluster.cli("quota", "set", "/web", "--bytes", quota)
        wait_until(lambda: not quota_of(cluster, "/web")["counting"], what="logs are charged")

    def chunks() -> list[dict[str, Any]]:
        return [one for name in names for one in cluster.admin_file(f"/web/{name}")["chunks"]]

    quota, written, line = 4 * MIB, 5 * MIB, b"x" * 65535 + b"\n"
    names = [f"{number}.log" for number in range(4)]
    cluster = make_cluster(mounts=1)
    (cluster.m / "web").mkdir()
    if before in ("nothing", "failover"):
        set_quota()
    if before == "parked":
        cluster.cli("admin", "config", "set", "park-after", "1s")
    with logger_mount(cluster, "web1", "/web") as host:
        with contextlib.ExitStack() as stack:
            logs = [stack.enter_context(opened(host.point / name)) for name in names]
            for log in logs:
                write_synced(log, line)
            host.await_drained()
            if before == "failover":
                cluster.kill("master")
                cluster.restart("master")
            elif before != "nothing":
                if before == "parked":
                    wait_until(lambda: all(one["state"] == "parked" for one in chunks()))
                set_quota()
                wait_until(lambda: all(one["state"] != "open" for one in chunks()))
            for _ in range(written // len(line) - 1):
                for log in logs:
                    os.write(log, line)
        wait_until(lambda: quota_of(cluster, "/web")["used_bytes"] >= quota
                   and all(one["state"] == "sealed" for one in chunks()))
        assert quota_of(cluster, "/web")["used_bytes"] <= quota + len(names) * MIB
        cluster.cli("quota", "rm", "/web")
        host.await_drained()
    assert {(cluster.m / "web" / name).stat().st_size for name in names} == {written}


def test_new_logs_do_not_each_get_the_rest_of_a_quota(make_cluster: Callable[..., Cluster]) -> None:
    """A create comes with a prepared chunk, if that fits."""
    cluster = make_cluster(mounts=1, chunk_bytes="4M")
    (cluster.m / "web").mkdir()
    cluster.cli("quota", "set", "/web", "--bytes", "24M")
    names = [f"web/{number}.log" for number in range(12)]
    for name in names:
        append(cluster.m / name)
    room = [cluster.admin_file(f"/{name}")["chunks"][0]["capacity"] for name in names]
    assert room[0] == 4 * MIB and sum(room) <= 24 * MIB + len(names) * MIB, room

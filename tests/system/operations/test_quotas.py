"""Quotas hold for everybody who makes or appends to files below a directory."""

import errno
import os
from collections.abc import Callable

from cluster import Cluster
from harness.logger_mount import logger_mount
from harness.logs import opened, write_synced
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


def test_each_open_log_exceeds_a_quota_by_up_to_a_chunk(
    make_cluster: Callable[..., Cluster]
) -> None:
    """As docs/limits.md says, `logger` does not prevent that. Its further lines wait."""
    chunk, written = 8 * MIB, 12 * MIB
    cluster = make_cluster(mounts=1, chunk_bytes="8M")
    stored = [cluster.m / "web" / name for name in ("a.log", "b.log")]
    (cluster.m / "web").mkdir()
    line = b"x" * 1023 + b"\n"
    with logger_mount(cluster, "web1", "/web") as host:
        with opened(host.point / "a.log") as one, opened(host.point / "b.log") as other:
            for log in one, other:
                write_synced(log, line)
            host.await_drained()
            cluster.cli("quota", "set", "/web", "--bytes", "1M")
            wait_until(lambda: not quota_of(cluster, "/web")["counting"], what="logs are charged")
            for log in one, other:
                for _ in range(written // len(line) - 1):
                    os.write(log, line)
        wait_until(lambda: quota_of(cluster, "/web")["used_bytes"] > 2 * (chunk - MIB))
        assert all(path.stat().st_size <= chunk for path in stored)
        assert cluster.json("mount-stats", host.point)["spool"]["bytes"] >= 2 * (written - chunk)
        cluster.cli("quota", "rm", "/web")
        host.await_drained()
    assert [path.stat().st_size for path in stored] == [written, written]

"""Disks that run out of bytes or inodes, and used-up quotas: what operators and writers see."""

import errno
import os
import random
import re
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from cluster import Cluster
from tools import bash, fails_with, run, wait_until

MIB = 1 << 20
RESERVED_BYTES, RESERVED_INODES = 256 * MIB, 128  # on each disk of a chunkserver
SERVERS = ("cs1", "cs2", "cs3")
MakeCluster = Callable[..., Cluster]


def own_disks(*names: str) -> Callable[[Path], None]:
    def prepare(directory: Path) -> None:
        for name in names:
            (directory / name).mkdir()
            run("mount", "-t", "tmpfs", "-o", "size=2g,nr_inodes=50000", "tmpfs", directory / name)

    return prepare


def leave_bytes(disk: Path, free: int) -> None:
    now = os.statvfs(disk)
    run("mount", "-o", f"remount,size={(now.f_blocks - now.f_bfree) * now.f_frsize + free}", disk)


def leave_inodes(disk: Path, free: int) -> None:
    now = os.statvfs(disk)
    run("mount", "-o", f"remount,nr_inodes={now.f_files - now.f_ffree + free}", disk)


def problems(cluster: Cluster) -> dict[str, str]:
    return {one["kind"]: one["text"] for one in cluster.admin_status()["problems"]}


def trashed(cluster: Cluster) -> set[str]:
    return {file["path"] for file in cluster.json("trash", "ls", "/")["files"]}


def can_append(cluster: Cluster, path: str) -> bool:
    return bool(cluster.cli("append", path, input="line\n", check=False).returncode == 0)


def flood(paths: list[Path], error_number: int) -> int:
    """Writes to all paths at once until each is refused. Returns the bytes that write(2) took."""
    def write(path: Path) -> int:
        written, block = 0, random.randbytes(1 << 16)
        with open(path, "ab", buffering=0) as log, fails_with(error_number):
            while written < 256 * MIB:
                written += log.write(block)
        return written

    with ThreadPoolExecutor(len(paths)) as threads:
        return sum(threads.map(write, paths))


def test_two_small_servers_limit_df_and_health(make_cluster: MakeCluster) -> None:
    cluster = make_cluster(chunk_bytes="4M", prepare=own_disks(*SERVERS))
    for name in SERVERS[:2]:
        leave_bytes(cluster.dir / name, RESERVED_BYTES + 28 * MIB)
    wait_until(lambda: "space-low" in problems(cluster))
    assert cluster.json("df")["available_bytes"] < 28 * MIB

    for name in SERVERS[:2]:
        leave_bytes(cluster.dir / name, RESERVED_BYTES + MIB)
    wait_until(lambda: "no-new-chunks" in problems(cluster))
    assert os.statvfs(cluster.m).f_bavail == 0
    for name in SERVERS[:2]:
        leave_bytes(cluster.dir / name, 1024 * MIB)
    wait_until(lambda: not problems(cluster))


def test_full_disks_lose_no_returned_write(make_cluster: MakeCluster) -> None:
    def small_disks(directory: Path) -> None:
        own_disks(*SERVERS)(directory)
        for name in SERVERS:
            leave_bytes(directory / name, RESERVED_BYTES + 96 * MIB)

    cluster = make_cluster(chunk_bytes="16M", prepare=small_disks)
    names = ("a.log", "b.log", "c.log")
    paths = [mount / name for mount in cluster.mount_points for name in names]
    written = flood(paths, errno.ENOSPC)
    assert sum((cluster.m / name).stat().st_size for name in names) == written


@pytest.mark.slow
def test_chunkservers_without_inodes_checkpoint_and_recover(make_cluster: MakeCluster) -> None:
    cluster = make_cluster(mounts=1, prepare=own_disks(*SERVERS))
    for name in SERVERS:
        leave_inodes(cluster.dir / name, RESERVED_INODES + 100)
    wait_until(lambda: [0 < disk["total_inodes"] < 1000 for disk in cluster.json("admin", "disks")]
               == [True] * len(SERVERS))
    (cluster.m / "d").mkdir()
    for number in range(35):
        (cluster.m / f"d/{number}").write_text("line\n")
    wait_until(lambda: "inodes" in problems(cluster).get("space-low", ""))

    def is_full() -> bool:
        """A chunk that the master has prepared and then discards makes room for another file."""
        with fails_with(errno.ENOSPC):
            for number in range(35, 100):
                with open(cluster.m / f"d/{number}", "ab", buffering=0) as log:
                    log.write(b"line\n")
        return "inodes" in problems(cluster).get("server-full", "")

    wait_until(is_full)

    cluster.stop()  # the chunkservers write a checkpoint
    assert all(os.statvfs(cluster.dir / name).f_ffree > 0 for name in SERVERS)
    cluster.start()
    assert (cluster.m / "d/34").read_text() == "line\n"
    cluster.cli("rm", "-r", "/d")
    wait_until(lambda: not problems(cluster))
    assert can_append(cluster, "/new.log")


def test_master_warns_before_its_inodes_run_out(make_cluster: MakeCluster) -> None:
    cluster = make_cluster(mounts=1, prepare=own_disks("master"))
    disk = cluster.dir / "master"
    for number in range(1000):
        (disk / f"other{number}").touch()
    leave_inodes(disk, 100)
    wait_until(lambda: "inodes" in problems(cluster).get("master-disk-low", ""))
    (cluster.m / "a").mkdir()
    leave_inodes(disk, 20)
    wait_until(lambda: "inodes" in problems(cluster).get("master-disk-full", ""))
    with fails_with(errno.ENOSPC):
        (cluster.m / "b").mkdir()
    leave_inodes(disk, 1000)
    wait_until(lambda: not problems(cluster))


@pytest.mark.slow
def test_quota_loses_no_returned_write_and_status_names_it(make_cluster: MakeCluster) -> None:
    cluster = make_cluster(chunk_bytes="4M")
    directory = "team's logs"
    (cluster.m / directory).mkdir()
    cluster.cli("quota", "set", f"/{directory}", "--bytes", "18M")
    names = [f"{directory}/{name}.log" for name in "ab"]
    for name in names:
        assert can_append(cluster, f"/{name}")
    paths = [mount / name for mount in cluster.mount_points for name in names]
    written = flood(paths, errno.EDQUOT) + len(names) * len("line\n")
    assert sum((cluster.m / name).stat().st_size for name in names) == written
    with open(cluster.m / directory / "new.log", "ab", buffering=0) as log:
        with fails_with(errno.EDQUOT):
            log.write(b"line\n")

    [advice] = re.findall(r"'appendfs (quota set .*?G)', or", problems(cluster)["quota-used-up"])
    cluster.cli(*bash(f"printf '%s\\n' {advice}").stdout.splitlines())
    wait_until(lambda: not problems(cluster))
    assert can_append(cluster, f"/{names[0]}")


@pytest.mark.slow
def test_quota_and_expiry_of_one_size_keep_the_log_going(make_cluster: MakeCluster) -> None:
    cluster = make_cluster(mounts=1)
    web = cluster.m / "web"
    web.mkdir()
    cluster.cli("trash", "keep", "7d")
    cluster.cli("quota", "set", "/web", "--bytes", "4M")
    cluster.cli("rotate", "/web", "--never")  # the test decides where the files end
    assert "3.6 MiB" in cluster.cli("expire", "/web", "--above", "4M").stdout
    assert "3.6 MiB" in cluster.cli("quota", "set", "/web", "--bytes", "4M").stderr
    assert can_append(cluster, "/other.log")
    cluster.cli("rm", "/other.log")

    def add_rotated_file() -> None:
        with open(web / "app.log", "ab") as log:
            log.write(bytes(MIB))
        cluster.cli("rotate", "/web/app.log", "--now")
        wait_until(lambda: cluster.json("quota", "ls")[0]["used_bytes"] <= 3 * MIB)

    for _ in range(5):
        add_rotated_file()
    rotated = list(web.glob("app.log.*"))
    assert len(rotated) == 3
    cluster.cli("expire", "/web", "--above", "3M")
    refused = cluster.cli("quota", "set", "/web", "--bytes", "3M", check=False)
    assert refused.returncode != 0 and "would make expiry remove" in refused.stderr
    cluster.cli("expire", "/web", "--above", "4M")
    # The trash counts towards the quota, but not towards the size limit.
    for path in rotated:
        path.unlink()
    wait_until(lambda: len(trashed(cluster)) == 4)
    add_rotated_file()
    assert len(trashed(cluster)) == 3 and "/other.log" in trashed(cluster)
    assert can_append(cluster, "/web/app.log")


def test_new_quota_expires_no_bytes_that_are_not_counted_yet(make_cluster: MakeCluster) -> None:
    cluster = make_cluster(mounts=1)
    cluster.cli("mkdir", "/web")
    cluster.cli("expire", "/web", "--above", "10000B")
    for name in "ab":
        cluster.cli("append", f"/web/{name}", input="line\n" * 1000)
    refused = cluster.cli("quota", "set", "/web", "--bytes", "10000B", check=False)
    assert refused.returncode != 0 and "would make expiry remove" in refused.stderr
    assert not cluster.json("quota", "ls")


def test_parent_quota_is_named_when_it_gets_in_the_way(make_cluster: MakeCluster) -> None:
    cluster = make_cluster(mounts=1)
    cluster.cli("mkdir", "/team")
    cluster.cli("quota", "set", "/team", "--bytes", "4M", "--files", "2")
    cluster.cli("mkdir", "/team/a", "/team/b")
    warning = "can stop appends before files expire"
    assert warning not in cluster.cli("expire", "/team/a", "--above", "2M").stderr
    assert warning in cluster.cli("expire", "/team/b", "--above", "2M").stderr
    assert warning in cluster.cli("quota", "set", "/team", "--bytes", "3M").stderr
    assert warning not in cluster.cli("quota", "set", "/team", "--bytes", "5M").stderr

    assert "quota-used-up" not in problems(cluster)
    assert not can_append(cluster, "/team/a/new.log")
    assert "'appendfs quota set /team --files 4'" in problems(cluster)["quota-used-up"]
    cluster.cli("quota", "set", "/team", "--files", "4")
    assert "quota-used-up" not in problems(cluster)

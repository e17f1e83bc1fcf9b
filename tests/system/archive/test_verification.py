"""Damage in the bucket: how it is found, what is claimed afterwards, and how it ends."""

import errno
import os
import random
import shutil
import time
from datetime import datetime
from pathlib import Path

import pytest

from archive.buckets import GARAGE, FakeBucket, Garage, S3Objects, write_archive_file
from archive.sites import MakeCluster, archive_of, await_no_replicas, await_tier, start_site
from cluster import Cluster
from harness.admin import events
from harness.logs import append_synced
from harness.master_data import master
from tools import fails_with, wait_until

KINDS = ("missing", "empty", "truncated", "flipped", "stale")
SEEDS = int(os.environ.get("APPENDFS_DAMAGE_SEEDS", "1"))


def damage(objects: S3Objects, key: str, kind: str, older: bytes, rng: random.Random) -> None:
    """`older` is a valid object of the same sort."""
    stored = bytearray(objects[key])
    if kind == "missing":
        del objects[key]
        return
    if kind == "flipped":
        stored[rng.randrange(len(stored))] ^= 1 << rng.randrange(8)
    else:
        truncated = stored[:rng.randrange(1, len(stored))]
        stored = {"empty": bytearray(), "truncated": truncated, "stale": bytearray(older)}[kind]
    objects[key] = bytes(stored)


def extract(file: Path, target: Path) -> tuple[bool, dict[str, bytes]]:
    """Whether `--extract /web` succeeds, and the files that it writes."""
    shutil.rmtree(target, ignore_errors=True)
    result = master("--archive", file, "--extract", "/web", "--to", target, check=False)
    files = {f"/web/{path.relative_to(target)}": path.read_bytes()
             for path in target.rglob("*") if path.is_file()}
    return result.returncode == 0, files


def verify(cluster: Cluster) -> tuple[set[str], bool]:
    """The files that a full check names, and whether the status then says "restorable"."""
    report = cluster.json("archive", "verify", "--read", "100", check=False)
    assert report["problem"] == ""
    is_restorable = report["archive"]["data_as_of"] is not None
    status = cluster.cli("archive", "status", check=False).stdout
    assert ("restorable up to" in status) == is_restorable
    return {file["path"] for file in report["files"]}, is_restorable


@pytest.mark.skipif(not GARAGE.exists(), reason="./dev setup installs Garage with micromamba")
@pytest.mark.slow
@pytest.mark.parametrize("seed", range(SEEDS))
def test_restorable_is_said_only_if_a_restore_matches(
    make_cluster: MakeCluster, tmp_path: Path, seed: int
) -> None:
    rng = random.Random(seed)
    garage, file, copy = Garage(tmp_path), tmp_path / "archive.conf", tmp_path / "copy"
    objects = S3Objects(garage.settings())
    with garage.running():
        write_archive_file(file, garage.settings())
        cluster = start_site(make_cluster, file, closed=False)
        cluster.cli("mkdir", "/web/cold", "/web/warm")
        cluster.cli("archive", "/web")
        cluster.cli("archive", "/web/cold", "--cold-after", "1s")
        # Random bytes of one length give objects of one size, so only a read finds a stale one.
        files = {f"/web/{tier}/{name}": rng.randbytes(50_000)
                 for tier in ("cold", "warm") for name in "abc"}
        for path, data in files.items():
            append_synced(cluster.m / path[1:], data)
        for name in "abc":
            await_tier(cluster, f"/web/cold/{name}", "cold")
        cluster.cli("admin", "config", "set", "archive-period", "1h")
        assert verify(cluster) == (set(), True)

        def newest_object(path: str) -> str:
            inode = cluster.admin_file(path)["inode"]
            return max((key for key in objects.below("data") if f"{inode:016x}/" in key),
                       key=lambda key: key.rsplit("/", 1)[1].split("-")[1])

        cases = [(target, kind) for target in ("cold", "warm", "catalogue") for kind in KINDS]
        rng.shuffle(cases)
        for target, kind in cases:
            print(f"{target}: {kind}")
            if target == "catalogue":
                first, *_, key = objects.below("catalogues")
                paths, older = set(), objects[first]
            else:
                path, other = rng.sample([f"/web/{target}/{name}" for name in "abc"], 2)
                key, paths, older = newest_object(path), {path}, objects[newest_object(other)]
            intact = objects[key]
            damage(objects, key, kind, older, rng)

            assert verify(cluster) == (paths, target != "cold")
            is_complete, extracted = extract(file, copy)
            assert target == "cold" or (is_complete and extracted == files)
            assert is_complete == (extracted == files)
            assert all(data in files[path] for path, data in extracted.items())

            if target != "warm":
                objects[key] = intact
            assert verify(cluster) == (set(), True)
            assert extract(file, copy) == (True, files)
        cluster.wait_healthy()


@pytest.mark.slow
@pytest.mark.several_masters
def test_failed_read_is_remembered_until_the_loss_is_accepted(
    make_cluster: MakeCluster, bucket: FakeBucket, archive_file: Path, tmp_path: Path
) -> None:
    cluster = start_site(make_cluster, archive_file, masters=3)
    wait_until(cluster.all_masters_vote)
    cluster.cli("archive", "/web", "--cold-after", "1s")
    for name in ("a", "b"):
        append_synced(cluster.m / "web" / name, b"cold\n")
    await_no_replicas(cluster)
    cluster.cli("archive", "sync")
    for key in bucket.keys("data"):
        bucket.objects[key] = b""

    drill = master("--data-dir", tmp_path / "drill", "--archive", archive_file,
                   "--restore-archive", "--servers-lost", "--read-only", check=False)
    assert drill.returncode == 1 and "all is well" not in drill.stdout
    listed = (tmp_path / "drill" / "damaged-files.txt").read_text().splitlines()
    assert [line.split(":")[0] for line in listed] == ["/web/a", "/web/b"]

    with cluster.mounted("timeout=2") as point, fails_with(errno.EIO):
        (point / "web" / "a").read_bytes()
    wait_until(lambda: cluster.admin_status()["health"] == "critical")
    assert verify(cluster) == ({"/web/a", "/web/b"}, False)
    cluster.cli("admin", "masters", "lead")
    wait_until(lambda: archive_of(cluster)["lost_chunks"] == 2)
    append_synced(cluster.m / "web" / "later", b"kept\n")
    wait_until(lambda: len(bucket.keys("data")) == 3)
    written = time.time()
    wait_until(lambda: datetime.fromisoformat(archive_of(cluster)["metadata_as_of"]).timestamp()
               > written + 5)
    assert len(cluster.admin_file("/web/later")["chunks"][0]["replicas"]) == 3

    refused = cluster.cli("archive", "accept-loss", check=False)
    assert refused.returncode == 4 and "/web/b" in refused.stdout
    assert archive_of(cluster)["data_as_of"] is None
    cluster.cli("archive", "accept-loss", "--yes-lose-data")
    assert "except for accepted losses" in cluster.cli("archive", "sync").stdout
    await_tier(cluster, "/web/later", "cold")
    assert "archive-loss-accepted" in cluster.cli("admin", "events").stdout


@pytest.mark.slow
def test_older_backup_keeps_the_data_that_has_become_cold(
    make_cluster: MakeCluster, archive_file: Path, tmp_path: Path
) -> None:
    cluster = start_site(make_cluster, archive_file, closed=False)
    cluster.cli("archive", "/web")
    append_synced(cluster.m / "web" / "older", b"before\n")
    cluster.cli("archive", "sync")
    cluster.cli("admin", "backup", tmp_path / "backup")
    append_synced(cluster.m / "web" / "older", b"after\n")
    append_synced(cluster.m / "web" / "newer", b"only copy\n")
    cluster.cli("archive", "/web", "--cold-after", "1s")
    await_no_replicas(cluster)
    cluster.cli("archive", "sync")

    cluster.kill("mount1")
    cluster.kill("master")
    data_dir = cluster.process("master")["data_dir"]
    shutil.rmtree(data_dir)
    master("--data-dir", data_dir, "--restore", tmp_path / "backup", "--archive", archive_file)
    cluster.restart("master")
    wait_until(lambda: cluster.cli("cat", "/web/older").stdout == "before\nafter\n")
    advice = cluster.cli("admin", "restored", check=False).stdout.splitlines()[-1].split()
    assert advice[:4] == ["appendfs-master", "--archive", "FILE", "--at"]
    master("--archive", archive_file, *advice[3:5], "--extract", "/web", "--to", tmp_path / "web")
    assert (tmp_path / "web" / "newer").read_bytes() == b"only copy\n"


@pytest.mark.slow
def test_older_backup_keeps_cold_data_although_a_chunkserver_is_lost(
    make_cluster: MakeCluster, archive_file: Path, tmp_path: Path
) -> None:
    cluster = start_site(make_cluster, archive_file, closed=False)
    cluster.cli("archive", "/web")
    for name in ("grows", "stays"):
        append_synced(cluster.m / "web" / name, b"before\n")
    cluster.cli("archive", "sync")
    cluster.cli("admin", "backup", tmp_path / "backup")
    append_synced(cluster.m / "web" / "grows", b"after\n")
    member = cluster.admin_file("/web/grows")["chunks"][0]["replicas"][0]
    lost = cluster.name_of_server(member["address"])
    cluster.cli("archive", "/web", "--cold-after", "1s")
    for name in ("grows", "stays"):
        await_tier(cluster, f"/web/{name}", "cold")
    await_no_replicas(cluster)

    for name in ("mount1", "master", lost):
        cluster.kill(name)
    data_dir = cluster.process("master")["data_dir"]
    shutil.rmtree(data_dir)
    master("--data-dir", data_dir, "--restore", tmp_path / "backup", "--archive", archive_file)
    cluster.restart("master")
    wait_until(lambda: cluster.cli("admin", "safe-mode", "--leave"))
    wait_until(lambda: cluster.cli("cat", "/web/stays").stdout == "before\n")
    wait_until(lambda: cluster.cli("cat", "/web/grows").stdout == "before\nafter\n")
    for event in wait_until(lambda: events(cluster, "--kind", "recovered-from-archive")):
        assert event["level"] == "info" and "the archive has all" in event["text"]


def test_extract_reports_a_file_that_has_grown_outside_its_rule(
    make_cluster: MakeCluster, archive_file: Path, tmp_path: Path
) -> None:
    cluster = start_site(make_cluster, archive_file, park_after="1h", closed=False)
    cluster.cli("admin", "config", "set", "archive-period", "1h")
    cluster.cli("archive", "/web")
    cluster.cli("append", "/web/log", input="uploaded\n")
    cluster.cli("archive", "sync")
    cluster.cli("mv", "/web/log", "/log")
    cluster.cli("append", "/log", input="only local\n")
    cluster.cli("archive", "sync")
    result = master("--archive", archive_file, "--extract", "/log", "--to", tmp_path / "log",
                    check=False)
    assert result.returncode == 1 and "archive rule" in result.stdout


@pytest.mark.slow
def test_extract_gets_files_back_as_of_a_time(
    make_cluster: MakeCluster, bucket: FakeBucket, archive_file: Path, tmp_path: Path
) -> None:
    cluster = start_site(make_cluster, archive_file, closed=False)
    cluster.cli("archive", "/web")
    append_synced(cluster.m / "web" / "log", b"first\n")
    (cluster.m / "web" / "log").chmod(0o640)
    append_synced(cluster.m / "unarchived", b"only here\n")
    cluster.cli("archive", "sync")
    then = cluster.json("archive", "status")["catalogues"][-1]["made"][:19]
    wait_until(lambda: archive_of(cluster)["metadata_as_of"][:19] > then)
    (cluster.m / "web" / "log").unlink()
    cluster.cli("archive", "sync")
    cluster.stop()
    before = dict(bucket.objects)

    def attempt(path: str, *options: str) -> tuple[int, str]:
        result = master("--archive", archive_file, "--extract", path, *options, check=False)
        return result.returncode, result.stdout + result.stderr

    log = tmp_path / "log"
    assert "--at selects" in attempt("/web/log", "--to", str(log))[1]
    assert attempt("/web/log", "--to", str(log), "--at", then + "Z")[0] == 0
    assert (log.read_bytes(), log.stat().st_mode & 0o777) == (b"first\n", 0o640)
    assert "exists" in attempt("/web", "--to", str(log))[1]
    code, output = attempt("/", "--to", str(tmp_path / "all"))
    assert code == 1 and "/unarchived: it was under no archive rule" in output
    assert bucket.objects == before


def test_extract_leaves_out_only_the_damaged_range_and_exempt_files(
    make_cluster: MakeCluster, bucket: FakeBucket, archive_file: Path, tmp_path: Path
) -> None:
    cluster = start_site(make_cluster, archive_file, closed=False)
    cluster.cli("mkdir", "/web/tmp")
    cluster.cli("archive", "/web")
    cluster.cli("archive", "/web/tmp", "--never")
    append_synced(cluster.m / "web" / "tmp" / "scratch", b"exempt\n")
    for line in (b"first\n", b"second\n"):
        append_synced(cluster.m / "web" / "log", line)
        cluster.cli("archive", "sync")
    cluster.stop()
    assert extract(archive_file, tmp_path / "copy") == (True, {"/web/log": b"first\nsecond\n"})
    del bucket.objects[bucket.keys("data")[0]]
    assert extract(archive_file, tmp_path / "copy") == (False, {"/web/log": b"second\n"})

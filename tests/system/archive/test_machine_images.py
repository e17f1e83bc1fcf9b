"""The archive of a cluster with machines that are rolled back, cloned or outlive the site."""

import shutil
from pathlib import Path

import pytest

from archive.buckets import FakeBucket, rebuild_files
from archive.sites import MakeCluster, archive_of, await_tier, restore_site, start_site, sweep
from cluster import APPENDFS, Cluster, environment
from harness.disks import move
from harness.logs import append_synced
from harness.processes import paused
from tools import run, wait_until

CHUNKSERVERS = ("cs1", "cs2", "cs3")


def take_image(cluster: Cluster, names: tuple[str, ...], image: Path) -> None:
    """Copies the data directories while their servers are paused, as a snapshot of a VM does.
    The master is always paused. During a slow copy it would declare the chunkservers lost, and move
    their files on to new chunks."""
    image.mkdir(exist_ok=True)
    pids = [cluster.process(name)["pid"] for name in dict.fromkeys(("master", *names))]
    with paused(*pids):
        run("cp", "-a", *(cluster.dir / name for name in names), image)


def roll_chunkservers_back(cluster: Cluster, image: Path) -> None:
    cluster.lose_power(*CHUNKSERVERS)
    for name in CHUNKSERVERS:
        shutil.rmtree(cluster.dir / name)
        move(image / name, cluster.dir)
    cluster.start()


@pytest.mark.slow
@pytest.mark.parametrize("is_parked", [False, True], ids=["open", "parked"])
def test_rolled_back_chunkservers_get_their_lines_from_the_archive(
    make_cluster: MakeCluster, bucket: FakeBucket, archive_file: Path, tmp_path: Path,
    is_parked: bool,
) -> None:
    cluster = start_site(make_cluster, archive_file, park_after="1h", closed=False)
    cluster.cli("archive", "/web")
    cluster.cli("append", "/web/log", input="in the image\n")
    take_image(cluster, CHUNKSERVERS, tmp_path / "image")
    cluster.cli("append", "/web/log", input="only in the archive\n")
    cluster.cli("archive", "sync")
    if is_parked:
        cluster.cli("admin", "config", "set", "park-after", "1s")
        wait_until(lambda: cluster.admin_status()["parked_chunks"] == 1)
    assert len(cluster.admin_file("/web/log")["chunks"]) == 1
    roll_chunkservers_back(cluster, tmp_path / "image")

    cluster.cli("append", "/web/log", input="later\n")
    text = "in the image\nonly in the archive\nlater\n"
    assert cluster.cli("cat", "/web/log").stdout == text
    cluster.cli("archive", "sync")
    assert rebuild_files(bucket.objects) == {"/web/log": text.encode()}
    cluster.wait_healthy()
    if not is_parked:
        wait_until(lambda: "/web/log" in cluster.cli(
            "admin", "events", "--kind", "recovered-from-archive").stdout)


@pytest.mark.slow
def test_chunk_that_is_newer_than_the_image_comes_back_after_a_force_seal(
    make_cluster: MakeCluster, bucket: FakeBucket, archive_file: Path, tmp_path: Path
) -> None:
    cluster = start_site(make_cluster, archive_file, park_after="1h", closed=False)
    cluster.cli("archive", "/web")
    take_image(cluster, CHUNKSERVERS, tmp_path / "image")
    cluster.cli("append", "/web/log", input="only in the archive\n")
    cluster.cli("archive", "sync")
    roll_chunkservers_back(cluster, tmp_path / "image")

    wait_until(lambda: "force-seal" in cluster.cli(
        "append", "/web/log", "--timeout", "2s", input="refused\n", check=False).stderr)
    cluster.cli("admin", "force-seal", "/web/log", "--yes-lose-data")
    cluster.cli("append", "/web/log", input="later\n")
    assert cluster.cli("cat", "/web/log").stdout == "only in the archive\nlater\n"


@pytest.mark.slow
def test_clone_of_a_running_master_leaves_the_bucket_alone(
    make_cluster: MakeCluster, bucket: FakeBucket, archive_file: Path, tmp_path: Path
) -> None:
    original = start_site(make_cluster, archive_file, closed=False)
    original.cli("archive", "/web", "--cold-after", "1s")
    append_synced(original.m / "web" / "old", b"old\n")
    await_tier(original, "/web/old", "cold")
    take_image(original, ("master",), tmp_path / "image")
    append_synced(original.m / "web" / "new", b"unknown to the clone\n")
    await_tier(original, "/web/new", "cold")

    clone = make_cluster(
        settings={"APPENDFS_ARCHIVE": str(archive_file)}, mounts=0, closed=False,
        prepare=lambda directory: move(tmp_path / "image" / "master", directory),
    )
    wait_until(lambda: archive_of(clone)["state"] == "contested")
    clone.cli("rm", "/web/old")
    assert "take-over" in clone.cli("archive", "sync", check=False).stderr
    sweep(original)
    assert rebuild_files(bucket.objects) == {
        "/web/old": b"old\n", "/web/new": b"unknown to the clone\n"
    }


@pytest.mark.slow
def test_spool_outlives_the_site(
    make_cluster: MakeCluster, archive_file: Path, tmp_path: Path
) -> None:
    old = start_site(make_cluster, archive_file, closed=False)
    old.cli("archive", "/web")
    spool = tmp_path / "spool"
    with old.mounted(f"spool={spool},ack=spool,timeout=1s") as mount:
        append_synced(mount / "web" / "log", b"archived\n")
        wait_until(lambda: old.cli("cat", "/web/log").stdout)
        old.cli("archive", "sync")
        with open(mount / "web" / "log", "ab", buffering=0) as log:
            old.lose_power()
            log.write(b"spooled\n")
        assert run(APPENDFS, "umount", mount, env=environment(), check=False).returncode == 5

    new, _ = restore_site(make_cluster, archive_file)
    with new.mounted(f"spool={spool}"):
        wait_until(lambda: new.cli("cat", "/web/log").stdout == "archived\nspooled\n")

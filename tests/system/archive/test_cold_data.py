"""Files that are only in the bucket, and how they meet the other features."""

import errno
import os
import re
import shutil
import time
from pathlib import Path

import pytest

from archive.buckets import MINIO, FakeBucket, Minio, rebuild_files, write_archive_file
from archive.sites import MakeCluster, archive_of, await_no_replicas, await_tier, start_site
from harness.guests import guest
from harness.logs import append_synced
from lines import make_line
from operations.scrape import get
from tools import fails_with, wait_until

OLDER = b"".join(make_line("older", number) for number in range(30_000))
NEWER = b"".join(make_line("newer", number) for number in range(10_000))


@pytest.mark.slow
@pytest.mark.several_masters
def test_cold_file_reads_as_before_and_comes_back(
    make_cluster: MakeCluster, bucket: FakeBucket, archive_file: Path
) -> None:
    cluster = start_site(make_cluster, archive_file, masters=3, chunk_bytes=4 << 20)
    log = cluster.m / "web" / "log"
    cluster.cli("admin", "config", "set", "trash-keep", "1h")
    wait_until(cluster.all_masters_vote)
    cluster.cli("archive", "/web")
    append_synced(log, OLDER[:1_000_004])  # an object ends inside the line "older 5000"
    cluster.cli("archive", "sync")
    append_synced(log, OLDER[1_000_004:])
    second = int(time.time()) + 1
    wait_until(lambda: time.time() > second)
    append_synced(log, NEWER)
    since = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(second))
    commands = [
        ("cat",), ("tail", "-n", "3"), ("cat", "--since", since), ("grep", "-n", "older 5000 "),
        ("grep", "-c", "er 1"), ("grep", "--since", since, "er 77 "),
    ]

    def outputs() -> list[str]:
        return [cluster.cli(*command, "/web/log").stdout for command in commands]

    before = outputs()
    assert before[2] == NEWER.decode()
    with open(log, "rb") as opened_while_local:
        cluster.cli("archive", "/web", "--cold-after", "1s")
        await_no_replicas(cluster)
        assert opened_while_local.read() == OLDER + NEWER
    assert outputs() == before
    with guest(cluster, "reader", "read") as point:
        assert (point / "log").read_bytes() == OLDER + NEWER

    cluster.cli("admin", "masters", "lead")
    cluster.wait_healthy()
    assert cluster.json("admin", "fsck", "--read")["cold_chunks"] >= 2
    wait_until(lambda: archive_of(cluster)["cold_bytes"] == len(before[0]))
    metrics = get(cluster.leader(), "/metrics")[1]
    (cold,) = re.findall(r'appendfs_archive_data_bytes\{tier="cold"\} (\S+)', metrics)
    assert float(cold) == len(before[0])
    for name in ("cs1", "cs2"):
        cluster.kill(name)
    assert cluster.cli("cat", "/web/log").stdout == before[0]
    cluster.start()

    log.rename(log.with_suffix(".1"))
    log.with_suffix(".1").unlink()
    cluster.cli("trash", "restore", "/web/log.1")
    log.with_suffix(".1").rename(log)
    cluster.cli("archive", "/web", "--lift")
    await_tier(cluster, "/web/log", "local")
    bucket.is_failing = True
    assert outputs() == before


@pytest.mark.slow
def test_compressed_replicas_are_archived_and_recalled(
    make_cluster: MakeCluster, bucket: FakeBucket, archive_file: Path
) -> None:
    cluster = start_site(make_cluster, archive_file, closed=False)
    append_synced(cluster.m / "web" / "log", NEWER)
    cluster.cli("seal", "/web/log")
    wait_until(lambda: len(list(cluster.dir.glob("cs*/chunks/*/*.zst"))) == 3
               and not list(cluster.dir.glob("cs*/chunks/*/*.data")), 180, "compressed replicas")
    cluster.cli("archive", "/web", "--cold-after", "1s")
    await_no_replicas(cluster)
    assert rebuild_files(bucket.objects) == {"/web/log": NEWER}
    assert cluster.cli("grep", "-c", "newer 77 ", "/web/log").stdout == "1\n"
    cluster.cli("archive", "/web", "--lift")
    await_tier(cluster, "/web/log", "local")
    assert cluster.cli("cat", "/web/log", text=False).stdout == NEWER


@pytest.mark.slow
def test_bucket_is_slow_or_down(
    make_cluster: MakeCluster, bucket: FakeBucket, archive_file: Path
) -> None:
    cluster = start_site(make_cluster, archive_file, closed=False)
    bucket.checks_md5 = False
    assert "Content-MD5" in cluster.cli("archive", "/web", check=False).stderr
    assert cluster.json("archive") == {"directories": []}
    bucket.checks_md5 = True
    cluster.cli("archive", "/web", "--cold-after", "1s")
    for name in ("slow", "down"):
        append_synced(cluster.m / "web" / name, b"cold\n")
    for name in ("slow", "down"):
        await_tier(cluster, f"/web/{name}", "cold")
    await_no_replicas(cluster)

    bucket.latency = 3  # longer than a client waits for a chunkserver
    assert cluster.cli("cat", "/web/slow").stdout == "cold\n"
    bucket.latency, bucket.is_failing = 0, True
    with cluster.mounted("timeout=2") as point, fails_with(errno.EIO):
        (point / "web" / "down").read_bytes()
    append_synced(cluster.m / "web" / "down", b"during the outage\n")
    assert "HTTP 503" in cluster.cli("archive", "sync", "--timeout", "2s", check=False).stderr
    bucket.is_failing = False
    cluster.cli("archive", "sync")
    assert rebuild_files(bucket.objects)["/web/down"] == b"cold\nduring the outage\n"


@pytest.mark.slow
def test_spool_delivers_to_a_cold_file(
    make_cluster: MakeCluster, bucket: FakeBucket, archive_file: Path
) -> None:
    cluster = start_site(make_cluster, archive_file, closed=False)
    cluster.cli("archive", "/web", "--cold-after", "1s")
    with cluster.mounted(f"spool={cluster.dir}/spool,ack=spool") as point:
        with open(point / "web" / "log", "ab", buffering=0) as log:
            log.write(b"cold\n")
            await_tier(cluster, "/web/log", "cold")
            await_no_replicas(cluster)
            cluster.lose_power("master", "cs1", "cs2", "cs3")
            log.write(b"spooled\n")
            os.fsync(log.fileno())
            cluster.start()
        wait_until(lambda: cluster.cli("cat", "/web/log").stdout == "cold\nspooled\n")
    cluster.cli("archive", "sync")
    assert rebuild_files(bucket.objects) == {"/web/log": b"cold\nspooled\n"}


@pytest.mark.slow
def test_damaged_object_is_replaced_before_the_replicas_go(
    make_cluster: MakeCluster, bucket: FakeBucket, archive_file: Path
) -> None:
    cluster = start_site(make_cluster, archive_file, closed=False)
    append_synced(cluster.m / "web" / "log", NEWER)
    cluster.cli("archive", "/web")
    cluster.cli("archive", "sync")
    (key,) = bucket.keys("data")
    bucket.objects[key] = bucket.objects[key][:1000] + b"damage" + bucket.objects[key][1006:]
    cluster.cli("archive", "/web", "--cold-after", "1s")
    await_no_replicas(cluster)
    assert "archive-object-replaced" in cluster.cli("admin", "events").stdout
    assert cluster.cli("cat", "/web/log", text=False).stdout == NEWER

    cluster.cli("retain", "/web", "1d")  # the bucket's owner could delete it
    await_tier(cluster, "/web/log", "archived")


@pytest.mark.slow
def test_all_replicas_are_lost_but_the_master_is_not(
    make_cluster: MakeCluster, bucket: FakeBucket, archive_file: Path
) -> None:
    cluster = start_site(make_cluster, archive_file, closed=False, chunk_bytes=1 << 20)
    cluster.cli("archive", "/web")
    append_synced(cluster.m / "web" / "parked", NEWER)
    wait_until(lambda: cluster.admin_status()["open_chunks"] == 0)
    cluster.cli("admin", "config", "set", "park-after", "1h")
    append_synced(cluster.m / "web" / "open", b"archived\n")
    cluster.cli("archive", "sync")
    cluster.lose_power("cs1", "cs2", "cs3")
    for number in (1, 2, 3):
        shutil.rmtree(cluster.process(f"cs{number}")["data_dir"])
    wait_until(lambda: cluster.admin_status()["servers_alive"] == 0)
    wait_until(lambda: cluster.cli("admin", "force-seal", "/web/open", "--yes-lose-data"))
    for number in (1, 2, 3):
        cluster.cli("admin", "forget", str(number), "--yes-lose-data")
    cluster.start()
    for name in ("parked", "open"):
        await_tier(cluster, f"/web/{name}", "archived")
    bucket.is_failing = True
    assert cluster.cli("cat", "/web/parked", "/web/open").stdout == NEWER.decode() + "archived\n"


@pytest.mark.slow
@pytest.mark.skipif(not MINIO.exists(), reason="./dev setup installs MinIO with micromamba")
def test_retained_file_is_cold_only_under_object_lock(
    make_cluster: MakeCluster, tmp_path: Path
) -> None:
    minio, file = Minio(tmp_path), tmp_path / "archive.conf"
    with minio.running():
        write_archive_file(file, minio.settings())
        cluster = start_site(make_cluster, file, closed=False)
        cluster.cli("retain", "/web", "30d")
        for name in ("sealed", "growing"):
            append_synced(cluster.m / "web" / name, NEWER)
        cluster.cli("seal", "/web/sealed")
        assert "Object Lock" in cluster.cli("archive", "check").stdout
        cluster.cli("archive", "/web", "--cold-after", "1s")
        await_tier(cluster, "/web/sealed", "cold")
        await_tier(cluster, "/web/growing", "archived")
        cluster.stop()

        def versions() -> list[tuple[str, str]]:
            listing = minio.request("GET", "?versions=")
            return re.findall("<Version><Key>(.*?)</Key>.*?<VersionId>(.*?)</VersionId>", listing)

        for key, version in versions():
            minio.request("DELETE", f"/{key}?versionId={version}")
            minio.request("DELETE", f"/{key}")
        left = [key.split("/")[1] for key, _ in versions() if "/checks/" not in key]
        assert left == ["catalogues", "data"]
        cluster.start()
        cluster.cli("archive", "sync")
        assert (cluster.m / "web" / "sealed").read_bytes() == NEWER

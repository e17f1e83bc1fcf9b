"""Every master and chunkserver is lost, and the cluster is rebuilt from the bucket."""

import re
import time
from pathlib import Path

import pytest

from archive.buckets import GARAGE, FakeBucket, Garage, TlsProxy, rebuild_files, write_archive_file
from archive.sites import (
    MakeCluster, archive_of, await_no_replicas, await_tier, restorable_time, restore_site,
    start_site, sweep,
)
from harness.disks import move
from harness.logs import append_synced
from harness.master_data import master
from lines import check, make_line
from tools import Acks, next_second, start_writer, wait_until

WRITERS = {"fast": ("--size", "4000", "--pace", "0.005"), "slow": ("--pace", "0.05")}
TEXT = b"".join(make_line("text", number) for number in range(15_000))


@pytest.mark.slow
def test_site_is_lost_under_load_and_comes_back(
    make_cluster: MakeCluster, bucket: FakeBucket, archive_file: Path, tmp_path: Path
) -> None:
    old = start_site(make_cluster, archive_file, chunk_bytes=256 << 10, closed=False)
    old.cli("archive", "/web", "--cold-after", "2s")
    old.cli("quota", "set", "/web", "--bytes", "1G")
    old.cli("expire", "/web", "--after", "30d")
    append_synced(old.m / "unarchived", b"only here\n")
    writers = [
        start_writer(old.m / "web" / name, name, 0, tmp_path / name, "--fsync", *options)
        for name, options in WRITERS.items()
    ]
    try:
        wait_until(lambda: archive_of(old)["cold_bytes"] > 1 << 20)
        shown = restorable_time(old) - time.time() + time.monotonic()
        old.lose_power()
    finally:
        for writer in writers:
            writer.kill()
        old.kill("mount1")
        for writer in writers:
            writer.communicate()
    servers = [one for one in old.status()["processes"] if one["role"] != "mount"]
    for server in servers:
        move(server["data_dir"], tmp_path / server["name"])

    new, output = restore_site(make_cluster, archive_file)
    assert "all is well" in output and "/unarchived: 0 of " in output
    assert (new.m / "unarchived").read_bytes() == b""
    restored = {name: (new.m / "web" / name).read_bytes() for name in WRITERS}
    for name, data in restored.items():
        acks = Acks(tmp_path / name)
        due = [number for number, when in zip(acks.sequences, acks.times) if when < shown]
        assert due
        check(data, {name: due}, {name: range(len(acks.attempted()) + 1)})
        append_synced(new.m / "web" / name, b"after the restore\n")
    assert new.admin_status()["expiry"]["paused_rules"] == 1
    new.cli("archive", "sync")
    objects = set(bucket.keys("data"))

    for server in servers:
        move(tmp_path / server["name"], server["data_dir"])
    old.start()
    wait_until(lambda: archive_of(old)["state"] == "contested")
    assert "take-over" in old.cli("archive", "sync", check=False).stderr
    sweep(new)
    for name, data in restored.items():
        assert (old.m / "web" / name).read_bytes().startswith(data)
        (old.m / "web" / name).unlink()
    assert old.cli("archive", "sync", check=False).returncode != 0
    new.cli("archive", "sync")
    assert objects <= set(bucket.keys("data"))
    assert rebuild_files(bucket.objects) == {
        f"/web/{name}": data + b"after the restore\n" for name, data in restored.items()
    }


@pytest.mark.slow
def test_second_attempt_does_not_take_the_first_attempts_catalogue(
    make_cluster: MakeCluster, archive_file: Path
) -> None:
    old = start_site(make_cluster, archive_file, closed=False)
    old.cli("archive", "/web")
    append_synced(old.m / "web" / "log", b"early\n")
    old.cli("archive", "sync")
    early = next_second()
    next_second()
    append_synced(old.m / "web" / "log", b"late\n")
    old.cli("archive", "sync")
    old.stop()
    first, _ = restore_site(make_cluster, archive_file, "--at", f"@{early}")
    assert (first.m / "web" / "log").read_bytes() == b"early\n"
    next_second()
    first.cli("archive", "sync")
    first.stop()

    refused = master("--data-dir", old.dir / "again", "--archive", archive_file,
                     "--restore-archive", "--servers-lost", check=False)
    assert refused.returncode != 0 and "--at now" in refused.stderr
    (lost_site,) = re.findall("--at '([^']+)'", refused.stderr)
    second, _ = restore_site(make_cluster, archive_file, "--at", lost_site)
    assert (second.m / "web" / "log").read_bytes() == b"early\nlate\n"


@pytest.mark.slow
def test_sweep_deletes_only_unused_objects_and_finds_lost_ones(
    make_cluster: MakeCluster, bucket: FakeBucket, archive_file: Path
) -> None:
    cluster = start_site(make_cluster, archive_file, closed=False)
    cluster.cli("archive", "/web")
    append_synced(cluster.m / "web" / "kept", b"kept\n")
    append_synced(cluster.m / "web" / "removed", b"removed\n")
    cluster.cli("archive", "sync")
    kept, removed = bucket.keys("data")
    (cluster.m / "web" / "removed").unlink()
    cluster.cli("archive", "sync")
    sweep(cluster)
    assert bucket.keys("data") == [kept, removed]  # a catalogue still has the removed file

    for key in (*bucket.keys("catalogues")[:-1], kept):
        del bucket.objects[key]
    sweep(cluster)
    cluster.cli("archive", "sync")
    assert rebuild_files(bucket.objects) == {"/web/kept": b"kept\n"}
    (kept,) = bucket.keys("data")

    cluster.cli("archive", "/web", "--cold-after", "1s")
    await_no_replicas(cluster)
    stored = bucket.objects.pop(kept)
    cluster.cli("archive", "check")
    wait_until(lambda: cluster.admin_status()["health"] == "critical")
    # An event about a file appears once the leader has looked up the path, in the background.
    event = wait_until(
        lambda: cluster.cli("admin", "events", "--kind", "archive-object-lost").stdout
    )
    assert "/web/kept" in event
    assert "cannot find or read the objects" in cluster.cli("archive", "sync", check=False).stderr
    bucket.objects[kept] = stored
    sweep(cluster)
    assert cluster.cli("cat", "/web/kept").stdout == "kept\n"
    cluster.wait_healthy()


@pytest.mark.skipif(not GARAGE.exists(), reason="./dev setup installs Garage with micromamba")
@pytest.mark.slow
def test_drill_of_a_closed_cluster_with_garage_over_https(
    make_cluster: MakeCluster, tmp_path: Path
) -> None:
    garage, file = Garage(tmp_path), tmp_path / "archive.conf"
    tls = TlsProxy(tmp_path, garage.port)
    with garage.running(), tls.running():
        write_archive_file(file, garage.settings() | {
            "endpoint": f"https://127.0.0.1:{tls.server_port}", "ca-file": str(tls.certificate)
        })
        cluster = start_site(make_cluster, file)
        append_synced(cluster.m / "web" / "log", TEXT)
        cluster.cli("archive", "/web")
        cluster.cli("archive", "sync")

        drill, _ = restore_site(make_cluster, file, "--read-only", closed=True)
        assert "no damage" in drill.cli("archive", "verify", "--read", "100").stdout
        assert "--read-only" in drill.cli("archive", "check", check=False).stderr
        assert (drill.m / "web" / "log").read_bytes() == TEXT
        await_tier(drill, "/web/log", "archived")  # the rule wants replicas
        assert archive_of(drill)["state"] == "read-only"

        cluster.cli("archive", "/web", "--cold-after", "1s")
        await_no_replicas(cluster)
        assert cluster.cli("cat", "/web/log", text=False).stdout == TEXT
        sweep(cluster)

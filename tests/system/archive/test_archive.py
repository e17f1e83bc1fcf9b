"""The backups of the metadata in a bucket: the check, restores, outages and a second cluster."""

import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from archive.buckets import GARAGE, FakeBucket, Garage, TlsProxy, write_archive_file
from archive.sites import archive_of
from cluster import Cluster
from harness.admin import events
from harness.logs import append_synced
from harness.master_data import master
from operations.scrape import get
from tools import run, wait_until

MakeCluster = Callable[..., Cluster]


def start(make_cluster: MakeCluster, file: Path, proxy: int = 0, **arguments: Any) -> Cluster:
    settings = {"APPENDFS_ARCHIVE": str(file)}
    if proxy:
        settings["ALL_PROXY"] = f"http://127.0.0.1:{proxy}"
    cluster = make_cluster(settings=settings, **{"mounts": 0, **arguments})
    cluster.cli("admin", "config", "set", "archive-period", "1s")
    return cluster


def await_catalogue(cluster: Cluster) -> str:
    """Waits for a round that begins after this call, and returns its catalogue's time."""
    for _ in range(2):
        before = archive_of(cluster)["metadata_as_of"]
        wait_until(lambda: archive_of(cluster)["metadata_as_of"] != before)
    return str(cluster.json("archive", "status", check=False)["catalogues"][-1]["made"])


def check_fails(cluster: Cluster) -> str:
    result = cluster.cli("archive", "check", check=False)
    assert result.returncode != 0, result.stdout
    return str(result.stderr)


def lose_master(cluster: Cluster) -> Path:
    cluster.kill("master")
    data_dir = Path(cluster.process("master")["data_dir"])
    shutil.rmtree(data_dir)
    return data_dir


@pytest.mark.slow
def test_restore_and_a_second_cluster(
    make_cluster: MakeCluster, bucket: FakeBucket, tmp_path: Path
) -> None:
    file = tmp_path / "archive.conf"
    write_archive_file(file, bucket.settings())
    cluster = start(make_cluster, file, mounts=1, closed=False)
    append_synced(cluster.m / "log", b"before\n")
    early = await_catalogue(cluster)
    await_catalogue(cluster)  # --at has a resolution of one second
    append_synced(cluster.m / "later", b"later\n")
    await_catalogue(cluster)
    append_synced(cluster.m / "log", b"after\n")

    # The drill, and a restore without the product's S3 client, leave the cluster alone.
    restore = ["--archive", file, "--restore-archive"]
    drill = master(
        "--data-dir", tmp_path / "drill", *restore, "--read-only", "--at", early[:19] + "Z"
    )
    assert "2 inodes" in drill.stdout and "all is well" in drill.stdout
    newest = max(key for key in list(bucket.objects) if "/catalogues/" in key)
    (tmp_path / "backup.zst").write_bytes(bucket.objects[newest])
    run("zstd", "-d", tmp_path / "backup.zst")
    from_file = master("--data-dir", tmp_path / "try", "--restore", tmp_path / "backup")
    assert "3 inodes" in from_file.stdout
    await_catalogue(cluster)

    master("--data-dir", tmp_path / "twin", *restore)
    wait_until(lambda: events(cluster, "--kind", "archive-contested"))
    assert archive_of(cluster)["state"] == "contested"
    assert "--local" in cluster.cli("archive", "take-over", check=False).stderr
    socket = f"unix:{cluster.process('master')['data_dir']}/admin.sock"
    cluster.cli("--master", socket, "archive", "take-over")
    assert archive_of(cluster)["state"] == "ok"

    cluster.kill("mount1")
    master("--data-dir", lose_master(cluster), *restore)
    cluster.restart("master")
    cluster.restart("mount1")
    wait_until(lambda: (cluster.m / "log").read_bytes() == b"before\nafter\n")
    assert (cluster.m / "later").read_bytes() == b"later\n"
    wait_until(lambda: archive_of(cluster)["state"] == "ok")


@pytest.mark.slow
def test_check_failover_and_a_bucket_that_hangs(
    make_cluster: MakeCluster, bucket: FakeBucket, tmp_path: Path
) -> None:
    file = tmp_path / "archive.conf"
    write_archive_file(file, bucket.settings())
    proxy = FakeBucket()
    with proxy.running():
        cluster = start(make_cluster, file, proxy.server_port, masters=3, chunkservers=1)
        assert "can be the archive" in cluster.cli("archive", "check").stdout
        assert proxy.requests == 0
    bucket.checks_md5 = False
    assert "Content-MD5" in check_fails(cluster)
    assert not [key for key in list(bucket.objects) if "/checks/" in key]
    bucket.skew = 3600
    assert "behind the server's" in check_fails(cluster)
    file.chmod(0o644)
    assert "chmod o=" in check_fails(cluster)
    file.chmod(0o600)

    cluster.all_masters_vote()
    await_catalogue(cluster)
    bucket.responds.clear()
    wait_until(lambda: archive_of(cluster)["behind"])
    assert "\nappendfs_archive_behind 1\n" in get(cluster.leader(), "/metrics")[1]
    cluster.cli("admin", "masters", "lead")
    cluster.cli("mkdir", "/web")
    cluster.cli("expire", "/web", "--after", "30d")
    bucket.responds.set()
    wait_until(lambda: archive_of(cluster)["state"] == "ok")
    assert not events(cluster, "--kind", "archive-contested")


@pytest.mark.slow
@pytest.mark.skipif(not GARAGE.exists(), reason="./dev setup installs Garage with micromamba")
def test_garage_over_https(make_cluster: MakeCluster, tmp_path: Path) -> None:
    garage, file = Garage(tmp_path), tmp_path / "archive.conf"
    tls = TlsProxy(tmp_path, garage.port)
    with garage.running(), tls.running():
        good = garage.settings() | {
            "endpoint": f"https://127.0.0.1:{tls.server_port}", "ca-file": str(tls.certificate)
        }
        write_archive_file(file, garage.settings())
        cluster = start(make_cluster, file, chunkservers=1, closed=False)
        assert "unencrypted" in cluster.cli("archive", "check").stdout
        for wrong, cause in (
            ({"access-key": "GK" + "0" * 24}, "check access-key"),
            ({"secret-key": "0" * 64}, "check secret-key"),
            ({"bucket": "other"}, "bucket does not exist"),
            ({"region": "other"}, "another region"),
            ({"ca-file": ""}, "certificate is not trusted"),
        ):
            write_archive_file(file, good | wrong)
            error = check_fails(cluster)
            assert cause in error and garage.secret not in error
        write_archive_file(file, good)
        assert cluster.json("archive", "check")["tls"]
        garage.admin("bucket", "set-quotas", "logs", "--max-size", "1KiB")
        assert "bucket is full" in check_fails(cluster)
        garage.admin("bucket", "set-quotas", "logs", "--max-size", "none")

        cluster.cli("mkdir", "/web")
        await_catalogue(cluster)
        master("--data-dir", lose_master(cluster), "--archive", file, "--restore-archive")
        cluster.restart("master")
        wait_until(lambda: "web" in cluster.cli("ls", "/").stdout)
        wait_until(lambda: archive_of(cluster)["state"] == "ok")

"""What storage services need: temporary keys, proxies, encryption, versions and slow links."""

import json
import random
from pathlib import Path

import pytest

from archive.buckets import (
    GARAGE, FakeBucket, Garage, HttpProxy, Minio, S3Objects, write_archive_file,
)
from archive.minio_keys import needs_minio, temporary_keys
from archive.sites import MakeCluster, archive_of, await_no_replicas, await_tier, start_site
from harness.logs import append_synced
from tools import wait_until

LIFECYCLE = (
    "<LifecycleConfiguration><Rule><ID>appendfs</ID><Status>Enabled</Status><Filter></Filter>"
    "<NoncurrentVersionExpiration><NoncurrentDays>7</NoncurrentDays></NoncurrentVersionExpiration>"
    "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>"
    "</Rule></LifecycleConfiguration>"
)


@pytest.mark.slow
@needs_minio
def test_temporary_keys_proxy_encryption_and_storage_class(
    make_cluster: MakeCluster, tmp_path: Path
) -> None:
    minio, file, keys = Minio(tmp_path), tmp_path / "archive.conf", tmp_path / "keys.json"
    proxy, objects = HttpProxy(minio.port), S3Objects(minio.settings())
    with minio.running(), proxy.running():
        keys.write_text(json.dumps(temporary_keys(minio)))
        settings = {
            # Only the proxy knows this name.
            "endpoint": "http://bucket.invalid", "bucket": "logs  # a comment",
            "proxy": f"http://a:b@127.0.0.1:{proxy.server_port}",
            "credential-process": f"cat {keys}",
            "encryption": "aws:kms", "kms-key": "local", "storage-class": "REDUCED_REDUNDANCY",
        }
        write_archive_file(file, settings)
        cluster = start_site(make_cluster, file, closed=False)
        append_synced(cluster.m / "web" / "log", b"a line\n")
        cluster.cli("archive", "/web", "--cold-after", "1s")
        await_no_replicas(cluster)
        assert cluster.cli("cat", "/web/log").stdout == "a line\n"
        cluster.cli("archive", "verify", "--read", "100")
        for key in (objects.below("catalogues")[-1], *objects.below("data")):
            headers = objects.request(f"/{key}", "--head").decode().lower()
            assert "x-amz-server-side-encryption: aws:kms" in headers
            assert ("reduced_redundancy" in headers) == ("/data/" in key)
        per_day = archive_of(cluster)["per_day"]
        assert min(per_day["write_requests"], per_day["read_requests"], per_day["sent_bytes"]) > 0

        for wrong, cause in (
            ({"credential-process": "exit 3"}, "credential-process has failed with exit code 3"),
            ({"proxy": f"http://127.0.0.1:{proxy.server_port}"}, "the proxy refuses"),
            ({"storage-class": "FAST"}, "check storage-class"),
            ({"kms-key": "unknown"}, "the encryption key does not exist"),
        ):
            write_archive_file(file, settings | wrong)
            assert cause in cluster.cli("archive", "check", check=False).stderr


@pytest.mark.slow
@needs_minio
def test_bucket_with_versions_and_locks(make_cluster: MakeCluster, tmp_path: Path) -> None:
    minio, file = Minio(tmp_path), tmp_path / "archive.conf"
    objects = S3Objects(minio.settings())
    with minio.running():
        write_archive_file(file, minio.settings())
        cluster = start_site(make_cluster, file, closed=False)
        assert "NoncurrentVersionExpiration" in cluster.cli("archive", "check").stdout
        objects.set_lifecycle(LIFECYCLE.encode())
        assert cluster.json("archive", "check")["warnings"] == []

        cluster.cli("retain", "/web", "30d")
        append_synced(cluster.m / "web" / "log", b"a line\n")
        cluster.cli("seal", "/web/log")
        cluster.cli("archive", "/web")  # without --cold-after
        cluster.cli("archive", "sync")
        (key,) = objects.below("data")
        wait_until(lambda: b"COMPLIANCE" in objects.request(f"/{key}", "--head"))


@needs_minio
@pytest.mark.skipif(not GARAGE.exists(), reason="./dev setup installs Garage with micromamba")
@pytest.mark.slow
def test_move_to_another_service(make_cluster: MakeCluster, tmp_path: Path) -> None:
    minio, garage, file = Minio(tmp_path), Garage(tmp_path), tmp_path / "archive.conf"
    old, new = S3Objects(minio.settings()), S3Objects(garage.settings())
    with minio.running(), garage.running():
        write_archive_file(file, minio.settings())
        cluster = start_site(make_cluster, file, closed=False)
        cluster.cli("archive", "/web", "--cold-after", "1s")
        append_synced(cluster.m / "web" / "early", b"early\n")
        await_tier(cluster, "/web/early", "cold")
        await_no_replicas(cluster)
        new.update({key: old[key] for key in old.below("catalogues") + old.below("data")})
        append_synced(cluster.m / "web" / "late", b"late\n")
        await_tier(cluster, "/web/late", "cold")
        await_no_replicas(cluster)

        write_archive_file(file, garage.settings() | {"prefix": ""})
        wait_until(lambda: archive_of(cluster)["lost_chunks"] == 1)
        new.update({key: old[key] for key in old.below("catalogues") + old.below("data")})
        cluster.cli("archive", "check")
        assert "restorable up to" in cluster.cli("archive", "verify", "--read", "100").stdout
        old.clear()
        assert cluster.cli("cat", "/web/early", "/web/late").stdout == "early\nlate\n"
        cluster.wait_healthy()


@pytest.mark.slow
def test_cold_read_takes_longer_than_the_timeout_on_a_slow_link(
    make_cluster: MakeCluster, bucket: FakeBucket, archive_file: Path
) -> None:
    data = random.randbytes(24 << 20)
    cluster = start_site(make_cluster, archive_file, closed=False)
    cluster.cli("archive", "/web", "--cold-after", "1s")
    append_synced(cluster.m / "web" / "log.gz", data)
    await_no_replicas(cluster)
    bucket.bytes_per_second = 250_000
    with cluster.mounted("timeout=3") as point, open(point / "web" / "log.gz", "rb") as log:
        assert log.read(3 << 20) == data[:3 << 20]

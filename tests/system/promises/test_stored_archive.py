"""The bucket and the offline spool that a release left behind open with today's programs
(make_stored_archived.py)."""

import contextlib
import tarfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from archive.buckets import FakeBucket, rebuild_files, write_archive_file
from archive.sites import MakeCluster, restore_site
from promises.make_stored_archived import ARCHIVED_LINES, OFFLINE_LINES, contents
from promises.stored_cluster import (
    BUCKET_ADDRESS, MADE_AT, RELEASES, StoredCluster, private_network,
)
from tools import wait_until

pytestmark = pytest.mark.parametrize(
    "stored",
    [path for release in RELEASES for path in release.glob("archived.tar.xz")],
    ids=lambda path: path.parent.name,
)


@contextlib.contextmanager
def serve(bucket: FakeBucket, stored: Path, settings: Path) -> Iterator[None]:
    with tarfile.open(stored) as archive:
        for member in archive:
            key = member.name.partition("/d/bucket/")[2]
            if key and (file := archive.extractfile(member)):
                bucket.objects[key] = file.read()
    write_archive_file(settings, bucket.settings())
    with bucket.running():
        yield


def test_cold_data_is_read_and_the_offline_spool_drains(stored: Path, tmp_path: Path) -> None:
    settings = tmp_path / "archive.conf"
    expected = {name: contents(name, n) for name, n in (ARCHIVED_LINES | OFFLINE_LINES).items()}
    with contextlib.ExitStack() as stack:
        stack.enter_context(private_network())
        bucket = FakeBucket(BUCKET_ADDRESS)
        stack.enter_context(serve(bucket, stored, settings))
        cluster = StoredCluster(stored, MADE_AT, APPENDFS_ARCHIVE=str(settings))
        stack.callback(cluster.close)
        wait_until(lambda: cluster.json("mount-stats", cluster.m)["spool"]["bytes"] == 0)
        for name, data in expected.items():
            assert cluster.cli("cat", f"/{name}").stdout.encode() == data
        assert {chunk["tier"] for chunk in cluster.admin_file("/cold/log")["chunks"]} == {"cold"}
        cluster.cli("archive", "sync")
        assert rebuild_files(bucket.objects) == {f"/{name}": expected[name] for name in expected}


def test_cluster_is_restored_from_the_bucket_alone(
    stored: Path, make_cluster: MakeCluster, tmp_path: Path
) -> None:
    settings = tmp_path / "archive.conf"
    with serve(FakeBucket(), stored, settings):
        cluster, output = restore_site(make_cluster, settings)
        assert "all is well" in output
        for name, lines in ARCHIVED_LINES.items():
            assert (cluster.m / name).read_bytes() == contents(name, lines)

"""The StorageClass parameters for the archive."""

import contextlib
from pathlib import Path

from archive.buckets import FakeBucket, write_archive_file
from cluster import Cluster
from csi.driver import Driver


def test_archive_rules_come_and_go_with_their_volumes(tmp_path: Path) -> None:
    bucket, file = FakeBucket(), tmp_path / "archive.conf"
    with bucket.running(), contextlib.ExitStack() as stack:
        write_archive_file(file, bucket.settings())
        cluster = Cluster(mounts=0, settings={"APPENDFS_ARCHIVE": str(file)})
        stack.callback(cluster.close)
        driver = stack.enter_context(contextlib.closing(Driver(cluster)))
        cold = driver.create("cold", archive="true", coldAfter="7d")
        exempt = driver.create("exempt", archive="false")
        driver.create("inherits")
        assert cluster.json("archive")["directories"] == [
            {"path": cold, "archived": True, "cold_after_seconds": 7 * 86400},
            {"path": exempt, "archived": False, "cold_after_seconds": 0},
        ]
        driver.delete(cold)
        driver.delete(exempt)
        assert cluster.json("archive")["directories"] == []

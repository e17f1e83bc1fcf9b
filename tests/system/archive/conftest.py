"""Fixtures of the archive's tests."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from archive.buckets import FakeBucket, write_archive_file


@pytest.fixture(name="bucket")
def fixture_bucket() -> Iterator[FakeBucket]:
    bucket = FakeBucket()
    with bucket.running():
        yield bucket
        bucket.responds.set()


@pytest.fixture(name="archive_file")
def fixture_archive_file(bucket: FakeBucket, tmp_path: Path) -> Path:
    write_archive_file(tmp_path / "archive.conf", bucket.settings())
    return tmp_path / "archive.conf"

"""Work that needs a request for each object does not wait for one round trip after another."""

import contextlib
import threading
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from archive.buckets import FakeBucket, write_archive_file
from archive.sites import MakeCluster, archive_of, start_site
from harness.master_data import master
from tools import run, wait_until

FILES = 40
# With this many at a time, a million requests of 50 ms take less than 30 minutes.
OVERLAP = 32


class GatedBucket(FakeBucket):
    """Accepts locks, and can hold the reads of data objects until enough of them are waiting."""

    def __init__(self) -> None:
        super().__init__()
        self.version = "1"
        self.waiting: set[str] = set()
        self.gate = threading.Event()
        self.gate.set()
        self.has_timed_out = False

    def answer(
        self, method: str, path: str, headers: dict[str, str], body: bytes
    ) -> tuple[int, bytes]:
        key, _, query = path.partition("?")
        if "retention" in query:
            return 200, b""
        if method == "GET" and "/data/" in key:
            self.waiting.add(key)
            if len(self.waiting) < OVERLAP and not self.gate.wait(60):
                self.has_timed_out = True
            self.gate.set()
        return super().answer(method, path, headers, body)

    @contextlib.contextmanager
    def expecting_overlap(self) -> Iterator[None]:
        """The block must read all data objects, and OVERLAP of them at once."""
        self.waiting.clear()
        self.gate.clear()
        yield
        assert len(self.waiting) == FILES and not self.has_timed_out


@pytest.mark.slow
def test_locked_objects(make_cluster: MakeCluster, tmp_path: Path) -> None:
    bucket, file = GatedBucket(), tmp_path / "archive.conf"
    contents = {f"{number}.log": f"line {number}\n" for number in range(FILES)}
    (tmp_path / "logs").mkdir()
    for name, text in contents.items():
        (tmp_path / "logs" / name).write_text(text)
    paths = [f"/web/logs/{name}" for name in contents]
    size = sum(map(len, contents.values()))
    with bucket.running():
        write_archive_file(file, bucket.settings())
        cluster = start_site(make_cluster, file, closed=False, mounts=0)
        cluster.cli("admin", "config", "set", "archive-sample", "0")
        cluster.cli("put", "-r", tmp_path / "logs", "/web/logs")
        cluster.cli("retain", "/web", "30d")
        cluster.cli("seal", *paths)
        # A lock needs the digest, which a parked chunk gets only after this rule has sealed it.
        cluster.cli("archive", "/web", "--cold-after", "1s")
        for path in paths:
            wait_until(lambda path=path: "sha256" in cluster.admin_file(path)["chunks"][0], 90)
        cluster.cli("archive", "sync")

        with bucket.expecting_overlap():
            write_archive_file(file, bucket.settings() | {"object-lock": "compliance"})
            # Retained files become cold only after their locks are logged.
            wait_until(lambda: archive_of(cluster)["cold_bytes"] == size, 120)
        with bucket.expecting_overlap():
            cluster.cli("archive", "verify")
        cluster.cli("archive", "sync")
        cluster.stop()

        with bucket.expecting_overlap():
            master("--archive", file, "--extract", "/web/logs", "--to", tmp_path / "copy")
        assert {path.name: path.read_text() for path in (tmp_path / "copy").iterdir()} == contents

        lost = bucket.objects.pop(bucket.keys("data")[FILES // 2])
        number = run("zstd", "-dc", input=lost, text=False).stdout.split()[1].decode()
        with bucket.expecting_overlap():
            report = master("--data-dir", tmp_path / "restored", "--archive", file,
                            "--restore-archive", "--servers-lost", "--read-only", check=False)
        assert "1 file is DAMAGED" in report.stdout and f"/web/logs/{number}.log" in report.stdout


class NarrowBucket(FakeBucket):
    """Serves four slow downloads at a time, and refuses further ones."""

    def __init__(self) -> None:
        super().__init__()
        self._slots = threading.Semaphore(4)

    def answer(
        self, method: str, path: str, headers: dict[str, str], body: bytes
    ) -> tuple[int, bytes]:
        if method == "GET" and "/data/" in path.partition("?")[0]:
            if not self._slots.acquire(blocking=False):
                return 503, b"<Error><Code>SlowDown</Code></Error>"
            time.sleep(0.2)
            self._slots.release()
        return super().answer(method, path, headers, body)


@pytest.mark.slow
def test_bucket_that_limits_concurrency(make_cluster: MakeCluster, tmp_path: Path) -> None:
    bucket, file = NarrowBucket(), tmp_path / "archive.conf"
    (tmp_path / "logs").mkdir()
    for number in range(FILES):
        (tmp_path / "logs" / f"{number}.log").write_text(f"line {number}\n")
    with bucket.running():
        write_archive_file(file, bucket.settings())
        cluster = start_site(make_cluster, file, closed=False, mounts=0)
        cluster.cli("put", "-r", tmp_path / "logs", "/web/logs")
        cluster.cli("archive", "/web")
        cluster.cli("archive", "sync")
        cluster.stop()
        master("--archive", file, "--extract", "/web/logs", "--to", tmp_path / "copy")
    run("diff", "-r", tmp_path / "logs", tmp_path / "copy")

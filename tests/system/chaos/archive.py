"""A bucket with outages for a chaos run. It is a process on the switch of the run's network."""

import pickle
import random
import signal
import subprocess
import sys
import threading
from collections.abc import Callable
from pathlib import Path

from archive.buckets import FakeBucket, rebuild_files, write_archive_file
from archive.sites import archive_of
from chaos.hosts import Hosts
from chaos.network import OBSERVER
from tools import DIES_WITH_US, HERE, wait_until

ADDRESS = (OBSERVER.partition("/")[0], 9000)
RECALL_SECONDS = 600


class Archive:
    def __init__(self, scratch: Path, seed: int) -> None:
        self._seed, self._dump = seed, scratch / "bucket.pickle"
        self._bucket: subprocess.Popen[bytes] | None = None
        self.variables = {"APPENDFS_ARCHIVE": str(scratch / "archive.conf")}
        write_archive_file(scratch / "archive.conf", {
            "endpoint": f"http://{ADDRESS[0]}:{ADDRESS[1]}", "bucket": "logs",
            "access-key": "key", "secret-key": "secret",
        })

    def start(self, cluster: Hosts) -> None:
        self._bucket = subprocess.Popen(
            [*DIES_WITH_US, *cluster.enter, sys.executable, "-m", "chaos.archive", str(self._seed),
             self._dump], cwd=HERE, stdin=subprocess.PIPE,
        )
        cluster.cli("admin", "config", "set", "archive-period", "2s")
        wait_until(lambda: cluster.cli("archive", "/", "--cold-after", "5s"))

    def end_outages(self) -> None:
        assert self._bucket and self._bucket.stdin
        self._bucket.stdin.close()

    def verify(
        self, cluster: Hosts, say: Callable[[str], None], contents: dict[str, bytes]
    ) -> None:
        """Recalls all chunks, so that their replicas can be compared, and ends the bucket. It must
        have each file completely."""
        status = archive_of(cluster)
        say(f"archive: {status['cold_bytes']} bytes are cold, in {status['objects']} objects")
        assert status["cold_bytes"] > 0, "no chunk has gone cold"
        cluster.cli("archive", "/", "--cold-after", "off")
        cluster.cli("archive", "sync")
        wait_until(lambda: archive_of(cluster)["recalling_bytes"] == 0, RECALL_SECONDS, "recalls")
        cluster.wait_healthy(RECALL_SECONDS)
        assert self._bucket
        self._bucket.terminate()
        self._bucket.wait()
        rebuilt = rebuild_files(pickle.loads(self._dump.read_bytes()))
        for file, data in contents.items():
            assert rebuilt.get(cluster.path(file), b"") == data, f"{file} differs in the bucket"

    def close(self) -> None:
        if self._bucket:
            self._bucket.kill()
            self._bucket.wait()


def cause_outages(bucket: FakeBucket, draw: random.Random, is_over: threading.Event) -> None:
    while not is_over.wait(draw.uniform(10, 30)):
        if draw.random() < 0.5:
            bucket.is_failing = True
        else:
            bucket.responds.clear()  # the requests take effect late
        is_over.wait(draw.uniform(1, 8))
        bucket.is_failing = False
        bucket.responds.set()


def serve(seed: int, dump: Path) -> None:
    """Has outages until standard input ends. Writes all objects to `dump` at SIGTERM."""
    signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGTERM})
    bucket, is_over = FakeBucket(ADDRESS), threading.Event()
    with bucket.running():
        threading.Thread(target=cause_outages, args=(bucket, random.Random(seed), is_over)).start()
        sys.stdin.read()
        is_over.set()
        signal.sigwait({signal.SIGTERM})
        dump.write_bytes(pickle.dumps(dict(bucket.objects)))


if __name__ == "__main__":
    serve(int(sys.argv[1]), Path(sys.argv[2]))

"""The archive's rows of an aged cluster: the cost of a round in which few files have changed."""

import time
from pathlib import Path

from archive.buckets import FakeBucket, write_archive_file
from archive.sites import archive_of
from cluster import APPENDFS, Cluster, environment
from scenarios.follow import cpu_seconds
from tools import run, wait_until

ROUNDS_PER_DAY = 144
# A leader's third round starts its daily sweep, which must not count as part of a round.
WARM_UP_ROUNDS = 4
TIMEOUT = 3600


class MeteredBucket(FakeBucket):
    def __init__(self) -> None:
        super().__init__()
        self.transfers: list[tuple[int, int]] = []  # the bytes of each request and its response

    def answer(
        self, method: str, path: str, headers: dict[str, str], body: bytes
    ) -> tuple[int, bytes]:
        status, response = super().answer(method, path, headers, body)
        self.transfers.append((len(body), len(response)))
        return status, response


def archive_cpu_seconds(pid: int) -> float:
    """The CPU time of the archive's threads, once they are idle. Tiering outlasts a sync."""
    def read() -> float:
        return sum(int((task / "schedstat").read_text().split()[0]) for task in tasks) / 1e9

    tasks = wait_until(lambda: [task for task in Path(f"/proc/{pid}/task").iterdir()
                                if (task / "comm").read_text().startswith("archive")])
    while True:
        before = read()
        time.sleep(0.5)
        if (after := read()) - before < 0.005:
            return after


def measure_archive(
    cluster: Cluster, directory: str, logs: int = 10, rounds: int = 3
) -> dict[str, float]:
    """Archives `directory`, a path in a cluster with one master, and appends to `logs` new logs
    before each round. Restarts the master. Call it last, because the bucket ends with the call."""
    def run_round() -> float:
        for number in range(logs):
            cluster.cli("append", f"{directory}/archived-{number}.txt", input="a line\n")
        cluster.cli("archive", "sync", timeout=TIMEOUT)
        return archive_cpu_seconds(pid)

    bucket, file = MeteredBucket(), cluster.dir / "archive.conf"
    write_archive_file(file, bucket.settings())
    with bucket.running():
        run(APPENDFS, "cluster", "restart", "master", "--dir", cluster.dir, timeout=TIMEOUT,
            env=environment(APPENDFS_ARCHIVE=str(file)))
        pid = cluster.process("master")["pid"]
        cluster.cli("admin", "config", "set", "archive-period", "1d")
        cluster.cli("admin", "config", "set", "archive-sample", "0")
        cluster.cli("archive", directory, timeout=TIMEOUT)
        began = [run_round() for _ in range(WARM_UP_ROUNDS)][-1]
        bucket.transfers.clear()
        ended = [run_round() for _ in range(rounds)][-1]
        requests = len(bucket.transfers) / rounds
        sent = sum(size for size, _ in bucket.transfers) / rounds

        bucket.transfers.clear()
        bucket.latency = 0.05
        cpu, clock = cpu_seconds(pid), time.monotonic()
        cluster.cli("archive", "verify", timeout=TIMEOUT)
        took, objects = time.monotonic() - clock, archive_of(cluster)["objects"]
        return {
            "archive: objects": objects,
            "archive round: master CPU (s)": (ended - began) / rounds,
            "archive round: requests": requests,
            "archive round: bytes uploaded": sent,
            "archive: bytes of a catalogue": len(bucket.objects[bucket.keys("catalogues")[-1]]),
            "archive: bytes of a name list": len(bucket.objects[bucket.keys("names")[-1]]),
            "archive day: requests": requests * ROUNDS_PER_DAY + len(bucket.transfers),
            "archive day: bytes uploaded": sent * ROUNDS_PER_DAY,
            "archive verify: master CPU (s)": cpu_seconds(pid) - cpu,
            "archive verify: bytes downloaded": sum(size for _, size in bucket.transfers),
            "archive verify: unlocked objects per second at 50 ms": objects / took,
        }

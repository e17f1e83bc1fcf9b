"""./dev bench compression [--mib N] [--logs DIR] [--rounds N]

Stores each log twice, raw and compressed. Tells the room that it takes, what compressing it costs a
program that appends meanwhile, and how quickly it is read from a cold disk, a quick and a slow one.
"""

import argparse
import concurrent.futures
import contextlib
import os
import statistics
import tempfile
import time
import zlib
from pathlib import Path

from cluster import Cluster
from scenarios.log_programs import WRITERS
from scenarios.slow_disk import slow_disk
from tools import wait_until

MIB = 1 << 20
SLOW_BYTES_PER_SECOND = 150_000_000
APPEND_SECONDS = 3
LINE = b"x" * 199 + b"\n"


def write_logs(directory: Path, length: int) -> None:
    with concurrent.futures.ProcessPoolExecutor() as pool:
        begun = [pool.submit(write, directory / name, length) for name, write in WRITERS.items()]
        for one in begun:
            one.result()


def crc_of(path: Path) -> int:
    crc = 0
    with path.open("rb", buffering=0) as file:
        while part := file.read(MIB):
            crc = zlib.crc32(part, crc)
    return crc


class StoredLog:
    """One log in a cluster that compresses nothing yet: as NAME/raw/log and NAME/packed/log."""

    def __init__(self, cluster: Cluster, log: Path) -> None:
        self._cluster = cluster
        self.name, self.length, self._crc = log.name, log.stat().st_size, crc_of(log)
        for way in ("raw", "packed"):
            cluster.cli("mkdir", "-p", f"/{self.name}/{way}")
            cluster.cli("put", log, f"/{self.name}/{way}/log", timeout=600)
            cluster.cli("seal", f"/{self.name}/{way}/log")

    def _stored(self) -> list[int]:
        """Of each replica; 0: it is raw."""
        chunks = self._cluster.admin_file(f"/{self.name}/packed/log")["chunks"]
        return [replica.get("stored_bytes", 0) for chunk in chunks for replica in chunk["replicas"]]

    def begin_compressing(self) -> None:
        self._cluster.cli("compress", f"/{self.name}/packed", "on")
        wait_until(lambda: any(self._stored()), 120, f"some of {self.name} is compressed")

    def is_compressed(self) -> bool:
        return all(self._stored())

    def room(self) -> float:
        return sum(self._stored()) / (3 * self.length)

    def check(self) -> None:
        assert crc_of(self._cluster.m / self.name / "packed/log") == self._crc

    def read_cold(self, way: str) -> float:
        """Seconds, through a mount that has seen nothing of it."""
        for path in self._cluster.dir.glob("cs*/chunks/*/*"):
            with path.open("rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        part = bytearray(MIB)
        with self._cluster.mounted() as point:
            begin = time.monotonic()
            with (point / self.name / way / "log").open("rb", buffering=0) as file:
                while file.readinto(part):
                    pass
            return time.monotonic() - begin


def synced_lines_per_second(cluster: Cluster) -> float:
    lines, end = 0, time.monotonic() + APPEND_SECONDS
    with (cluster.m / "appends").open("ab", buffering=0) as file:
        while time.monotonic() < end:
            file.write(LINE)
            os.fsync(file.fileno())
            lines += 1
    return lines / APPEND_SECONDS


def compress(cluster: Cluster, log: StoredLog, rounds: int) -> None:
    alone = [synced_lines_per_second(cluster) for _ in range(rounds)]
    log.begin_compressing()
    beside = [synced_lines_per_second(cluster) for _ in range(rounds)]
    ended_early = log.is_compressed()
    wait_until(log.is_compressed, 60 + log.length / MIB, f"{log.name} is compressed")
    alone += [synced_lines_per_second(cluster) for _ in range(rounds)]
    log.check()
    ratio = statistics.median(beside) / statistics.median(alone)
    appends = "it is too short to tell" if ended_early else f"{ratio:.2f} x"
    print(
        f"{log.name}: {log.length / MIB:.0f} MiB take {100 * log.room():.1f} %; "
        f"appends with fsync while it is compressed: {appends}",
        flush=True,
    )


def compare_reads(log: StoredLog, disk: str, rounds: int) -> None:
    turns = [(log.read_cold("raw"), log.read_cold("packed")) for _ in range(rounds)]
    raw, packed = (log.length / 1e6 / statistics.median(seconds) for seconds in zip(*turns))
    ratio = statistics.median(first / second for first, second in turns)
    print(
        f"{log.name}, read from {disk}: raw {raw:.0f} MB/s, compressed {packed:.0f}: {ratio:.2f} x",
        flush=True,
    )


def measure(cluster: Cluster, directory: Path, rounds: int) -> None:
    cluster.cli("compress", "/", "off")
    logs = [StoredLog(cluster, log) for log in sorted(directory.iterdir()) if log.is_file()]
    cluster.sync_chunks()
    for log in logs:
        compress(cluster, log, rounds)
    for log in logs:
        compare_reads(log, "the disk as it is", rounds)
    servers = [p["pid"] for p in cluster.status()["processes"] if p["role"] == "chunkserver"]
    with slow_disk(cluster.dir, servers, SLOW_BYTES_PER_SECOND):
        for log in logs:
            compare_reads(log, f"a disk of {SLOW_BYTES_PER_SECOND / 1e6:.0f} MB/s", rounds)


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="./dev bench compression", description=__doc__.split("\n\n")[1]
    )
    parser.add_argument("--mib", type=int, default=1024, help="of each log that is generated")
    parser.add_argument(
        "--logs", type=Path, metavar="DIR",
        help="measure the files in it; if it is empty, generate them there and keep them",
    )
    parser.add_argument("--rounds", type=int, default=3)
    arguments = parser.parse_args()
    if arguments.logs and not arguments.logs.is_dir():
        parser.error(f"--logs {arguments.logs}: no such directory; give its whole path")

    with tempfile.TemporaryDirectory(prefix="appendfs-logs-") as scratch:
        directory = arguments.logs.resolve() if arguments.logs else Path(scratch)
        if not any(directory.iterdir()):
            write_logs(directory, arguments.mib * MIB)
        with contextlib.closing(Cluster(mounts=1, closed=False)) as cluster:
            measure(cluster, directory, arguments.rounds)


main()

"""./dev bench archive: the cost and the speed of the archive. The bucket is in this process, so
that it takes little CPU time from the cluster, and delays each request by 30 ms."""

import argparse
import contextlib
import os
import random
import statistics
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from archive.buckets import FakeBucket, write_archive_file
from archive.sites import (
    archive_of, await_no_replicas, await_tier, restorable_time, restore_site, start_site,
)
from cluster import APPENDFS, STAGE, Cluster
from scenarios.log_programs import write_access_log
from tools import Acks, bash, finish_writer, run, start_writer, wait_until

FILL_MASTER = STAGE.parent / "tests" / "bench" / "master" / "appendfs-fill-master"
SAMPLE_MIB = 32  # far more than zstd's window, so its repetition does not improve compression


@contextlib.contextmanager
def site(**arguments: Any) -> Iterator[tuple[Cluster, FakeBucket, Path]]:
    bucket = FakeBucket()
    bucket.latency = 0.03
    with tempfile.TemporaryDirectory() as scratch, bucket.running():
        file = Path(scratch) / "archive.conf"
        write_archive_file(file, bucket.settings())
        with contextlib.closing(start_site(Cluster, file, closed=False, **arguments)) as cluster:
            yield cluster, bucket, file


def describe(ratios: list[float]) -> str:
    return f"{statistics.median(ratios):.2f} x ({min(ratios):.2f} to {max(ratios):.2f})"


def appends(options: argparse.Namespace) -> None:
    """Four writers that sync each line, in alternating runs. The period is one second."""
    with site() as (cluster, _, file):
        cluster.cli("archive", "/web")

        def rate(is_archived: bool) -> float:
            cluster.cli("archive", "sync")
            cluster.cli("admin", "config", "set", "archive-period", "1s" if is_archived else "1d")
            directory = Path(tempfile.mkdtemp(dir=cluster.m / "web" if is_archived else cluster.m))
            acks = [file.parent / f"{directory.name}-{number}" for number in range(4)]
            writers = [start_writer(directory / a.name, "w", 3000, a, "--fsync") for a in acks]
            for writer in writers:
                finish_writer(writer)
            times = [when for one in acks for when in Acks(one).times]
            return len(times) / (max(times) - min(times))

        ratios = [rate(True) / rate(False) for _ in range(options.rounds)]
        print(f"appends with fsync while archiving: {describe(ratios)} of without")


def logs(options: argparse.Namespace) -> None:
    """Each log gets a line every 20 s, or as often as the machine allows, for three periods."""
    with site() as (cluster, _, _), ThreadPoolExecutor(16) as pool:
        cluster.cli("admin", "config", "reset", "park-after")
        cluster.cli("admin", "config", "set", "archive-period", "1m")
        cluster.cli("archive", "/web")

        def line(number: int) -> float:
            began = time.monotonic()
            with open(cluster.m / "web" / str(number), "ab") as log:
                log.write(b"x" * 199 + b"\n")
            return time.monotonic() - began

        list(pool.map(line, range(options.logs)))
        cluster.cli("archive", "sync", timeout=900)
        ages: list[float] = []
        times, began = [], time.monotonic()
        while time.monotonic() < began + 190:
            times += list(pool.map(line, range(len(ages) % 20, options.logs, 20)))
            ages.append(time.time() - restorable_time(cluster))
            time.sleep(max(0, began + len(ages) - time.monotonic()))
        status = cluster.admin_status()
        print(f"{options.logs} active logs: the loss of the site would have cost at most "
              f"{max(ages) / 60:.2f} periods; {status['chunks']} chunks, "
              f"{status['archive']['objects']} objects; "
              f"p99 of a line {statistics.quantiles(times, n=100)[-1] * 1000:.0f} ms")


def seconds_of(command: str) -> float:
    began = time.monotonic()
    bash(command, timeout=900)
    return time.monotonic() - began


def cold(options: argparse.Namespace) -> None:
    """An access log of nginx, with one line that has a request id."""
    with site() as (cluster, bucket, file):
        write_access_log(file.parent / "sample", SAMPLE_MIB << 20)
        sample, word = (file.parent / "sample").read_bytes(), random.Random(1).randbytes(8).hex()
        with open(cluster.m / "web" / "log", "ab") as log:
            for part in range(max(options.mib // SAMPLE_MIB, 2)):
                log.write(sample + (f"request {word} failed\n".encode() if part == 1 else b""))
            os.fsync(log.fileno())
        cluster.cli("admin", "config", "set", "archive-rate", "1G")
        cluster.cli("archive", "/web", "--cold-after", "1s")
        await_tier(cluster, "/web/log", "cold", 3600)
        await_no_replicas(cluster)
        cluster.cli("admin", "config", "set", "archive-period", "1d")

        before, began = bucket.fetched_bytes, time.monotonic()
        assert cluster.cli("grep", "-c", word, "/web/log").stdout == "1\n"
        took, stored = time.monotonic() - began, archive_of(cluster)["object_bytes"]
        print(f"a rare word in {options.mib} MiB: {(bucket.fetched_bytes - before) / stored:.2%} "
              f"of the objects' {stored >> 20} MiB fetched, in {took:.1f} s")

        endpoint = bucket.settings()["endpoint"]
        urls = " ".join(f"{endpoint}/logs/{key}" for key in bucket.keys("data"))
        readers = {
            "a mount": f"cat {cluster.m}/web/log",
            "appendfs cat": f"{APPENDFS} --master {cluster.master} cat /web/log",
        }
        for name, command in readers.items():
            ratios = []
            for _ in range(min(options.rounds, 3)):
                cluster.stop()  # empties the caches
                cluster.start()
                ours = seconds_of(f"{command} >/dev/null")
                curl = seconds_of(f"curl -sS --noproxy '*' {urls} | zstd -dc >/dev/null")
                ratios.append(curl / ours)
            print(f"sequential read with {name}: {describe(ratios)} of curl | zstd -d; "
                  f"{options.mib / ours:.0f} and {options.mib / curl:.0f} MiB/s in the last run")


def restore(options: argparse.Namespace) -> None:
    """Each file has one cold chunk. Only the file that is read has its object in the bucket."""
    def fill(directory: Path) -> None:
        run(FILL_MASTER, "--files", options.files, "--cold", directory / "master", timeout=1800)

    with site(prepare=fill) as (cluster, bucket, file):
        (cluster.m / "web" / "log").write_bytes(b"line\n")
        cluster.cli("archive", "/web")
        wait_until(lambda: bucket.keys("data"), 900)
        older = bucket.keys("catalogues")
        wait_until(lambda: bucket.keys("catalogues") != older, 900)
        cluster.lose_power()
        cluster.kill("mount1")
        size = len(bucket.objects[bucket.keys("catalogues")[-1]])
        began = time.monotonic()
        with contextlib.closing(restore_site(Cluster, file)[0]) as restored:
            assert (restored.m / "web" / "log").read_bytes() == b"line\n"
            print(f"from empty directories to the first read, {options.files} files: "
                  f"{time.monotonic() - began:.0f} s; the catalogue has {size >> 20} MiB")


def main() -> None:
    parts = {part.__name__: part for part in (appends, logs, cold, restore)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("parts", nargs="*", metavar="|".join(parts))
    parser.add_argument("--rounds", type=int, default=9)
    parser.add_argument("--logs", type=int, default=1000)
    parser.add_argument("--mib", type=int, default=4096)
    parser.add_argument("--files", type=int, default=1_000_000)
    options = parser.parse_args()
    if not set(options.parts) <= set(parts):
        parser.error(f"the parts are {', '.join(parts)}")
    for name in options.parts or parts:
        parts[name](options)


if __name__ == "__main__":
    main()

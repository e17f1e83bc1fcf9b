"""./dev bench rotation: the pause of a writer, many logs that are due at once, and `-o lines`."""

import argparse
import contextlib
import os
import resource
import statistics
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import own_mounts
from cluster import Cluster
from harness.logs import APPEND, opened, rotate, write_synced
from scenarios.keeper import stream

LINE = b"x" * 199 + b"\n"
FILES_PER_DIRECTORY = 500
IDLE_SECONDS = 8
WRITERS = 16


def append_until(path: Path, is_done: Callable[[], bool]) -> list[tuple[float, float]]:
    """Returns when each synced append has begun and ended."""
    appends = []
    with opened(path, APPEND) as log:
        while not is_done():
            began = time.monotonic()
            write_synced(log, LINE)
            appends.append((began, time.monotonic()))
    return appends


def measure_pauses(cluster: Cluster, rotations: int) -> None:
    def rotate_repeatedly() -> list[tuple[float, float]]:
        times = []
        for _ in range(rotations):
            time.sleep(0.05)
            began = time.monotonic()
            rotate(cluster, "/paused.log")
            times.append((began, time.monotonic() + 0.03))  # the writer still needs a new chunk
        return times

    (cluster.m / "paused.log").write_bytes(LINE)
    with ThreadPoolExecutor() as pool:
        rotating = pool.submit(rotate_repeatedly)
        appends = append_until(cluster.m / "paused.log", rotating.done)
    pauses = sorted(max(end - began for began, end in appends if began < last and end > first)
                    for first, last in rotating.result())
    usual = statistics.median(end - began for began, end in appends)
    median, p99 = statistics.median(pauses), pauses[len(pauses) * 99 // 100]
    print(f"longest synced append in each of {rotations} rotations: median {median * 1e3:.1f} ms, "
          f"p99 {p99 * 1e3:.1f} ms, which is {p99 / usual:.0f} times a usual append")


def measure_midnight(cluster: Cluster, logs: int) -> None:
    def fill(directory: Path) -> None:
        directory.mkdir(parents=True)
        for number in range(FILES_PER_DIRECTORY):
            # A rule takes a closed file for a finished one.
            write_synced(writers.enter_context(opened(directory / f"{number}.log")), LINE)

    def rate_until(is_done: Callable[[], bool]) -> float:
        appends = append_until(cluster.m / "other", is_done)
        return len(appends) / (appends[-1][1] - appends[0][0])

    def idle_rate() -> float:
        end = time.monotonic() + IDLE_SECONDS
        return rate_until(lambda: time.monotonic() > end)

    def await_rotations() -> float:
        began = time.monotonic()
        for directory in directories:
            # The size of a directory is its number of entries.
            while directory.stat().st_size < 2 * FILES_PER_DIRECTORY:
                time.sleep(0.5)
        return time.monotonic() - began

    directories = [cluster.m / "web" / str(n) for n in range(max(logs // FILES_PER_DIRECTORY, 1))]
    _, max_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max_files, max_files))
    with contextlib.ExitStack() as writers, ThreadPoolExecutor(WRITERS) as pool:
        list(pool.map(fill, directories))
        before, open_chunks = idle_rate(), cluster.admin_status()["open_chunks"]
        cluster.cli("rotate", "/web", "--above", "1B")
        rotating = pool.submit(await_rotations)
        during = rate_until(rotating.done)
    print(f"{len(directories) * FILES_PER_DIRECTORY} logs ({open_chunks} open chunks) rotated in "
          f"{rotating.result():.0f} s; synced appends to another file, during / before and after: "
          f"{2 * during / (before + idle_rate()):.2f}")


def measure_lines(cluster: Cluster, rounds: int) -> None:
    with cluster.mounted("nolines") as plain, cluster.mounted("lines") as lines:
        ratios = []
        for number in range(rounds):
            order = (plain, lines) if number % 2 else (lines, plain)
            took = {point: stream(point / point.name, os.getpid())[0] for point in order}
            ratios.append(took[plain] / took[lines])
    low, median, high = statistics.quantiles(ratios, n=4)
    print(f"200-byte lines per second, lines / nolines: {median:.2f} "
          f"(quartiles {low:.2f} to {high:.2f})")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rotations", type=int, default=200)
    parser.add_argument("--logs", type=int, default=10_000)
    parser.add_argument("--rounds", type=int, default=30)
    arguments = parser.parse_args()
    own_mounts.enter()
    with contextlib.closing(Cluster(mounts=1, closed=False)) as cluster:
        measure_lines(cluster, arguments.rounds)
        measure_pauses(cluster, arguments.rotations)
        measure_midnight(cluster, arguments.logs)


if __name__ == "__main__":
    main()

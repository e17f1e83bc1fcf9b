"""./dev bench expiry: the latency of other metadata operations while many files expire."""

import argparse
import contextlib
import os
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cluster import Cluster

FILES_PER_DIRECTORY = 1000
IDLE_SECONDS = 8
WRITERS = 16


def fill(directory: Path) -> None:
    directory.mkdir()
    for number in range(FILES_PER_DIRECTORY):
        os.mknod(directory / f"app-{number}.log")


def latencies(directory: Path, is_done: Callable[[], bool]) -> list[float]:
    """Renames a file back and forth, each time through the metadata log. Returns sorted times."""
    names, times = [directory / "a", directory / "b"], []
    names[0].touch()
    while not is_done():
        for _ in range(200):
            began = time.monotonic()
            names[0].rename(names[1])
            times.append(time.monotonic() - began)
            names.reverse()
    names[0].unlink()
    return sorted(times)


def report(name: str, times: list[float]) -> float:
    p99 = times[len(times) * 99 // 100]
    print(f"{name:14} {len(times):7} renames, median {times[len(times) // 2] * 1e3:.2f} ms, "
          f"p99 {p99 * 1e3:.2f} ms")
    return p99


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--files", type=int, default=100_000)
    count = max(parser.parse_args().files // FILES_PER_DIRECTORY, 1)
    with contextlib.closing(Cluster(mounts=1, closed=False)) as cluster:
        directories = [cluster.m / "web" / str(number) for number in range(count)]
        (cluster.m / "web").mkdir()
        with ThreadPoolExecutor(WRITERS) as pool:
            list(pool.map(fill, directories))
        end = time.monotonic() + IDLE_SECONDS
        idle = report("without expiry", latencies(cluster.m, lambda: time.monotonic() > end))
        cluster.cli("expire", "/web", "--after", "1s", "--yes")
        began = time.monotonic()

        def all_have_expired() -> bool:
            # The size of a directory is its number of entries.
            while directories and directories[-1].stat().st_size == 0:
                directories.pop()
            return not directories

        busy = report("with expiry", latencies(cluster.m, all_have_expired))
        print(f"{count * FILES_PER_DIRECTORY} files expired in {time.monotonic() - began:.0f} s; "
              f"p99 ratio {busy / idle:.2f}")


if __name__ == "__main__":
    main()

"""Compares a stream of 200-byte writes on mounts with and without the option `keeper`.

    ./dev bench keeper [ROUNDS]

Run it under `taskset -c 0`: otherwise the choice of CPUs changes the result more than the option.
"""

import os
import statistics
import sys
import time
from pathlib import Path

import own_mounts
from cluster import Cluster
from harness.logs import APPEND, opened
from scenarios.inotify import cpu_seconds

LINES = 10_000


def stream(path: Path, daemon: int) -> tuple[float, float]:
    """Returns the seconds that the stream took, and the daemon's CPU seconds."""
    begin, cpu_before = time.monotonic(), cpu_seconds([daemon])
    with opened(path, APPEND) as fd:
        for _ in range(LINES):
            os.write(fd, b"x" * 199 + b"\n")
    return time.monotonic() - begin, cpu_seconds([daemon]) - cpu_before


def main() -> None:
    own_mounts.enter()
    cluster = Cluster(mounts=1, closed=False)
    try:
        with cluster.mounted("nokeeper") as plain, cluster.mounted("keeper") as kept:
            daemons = {one: cluster.json("mount-stats", one)["daemon_pid"] for one in (plain, kept)}
            speeds, costs = [], []
            for number in range(int(sys.argv[1]) if len(sys.argv) > 1 else 30):
                order = (plain, kept) if number % 2 else (kept, plain)
                took = {one: stream(one / one.name, daemons[one]) for one in order}
                speeds.append(took[plain][0] / took[kept][0])
                costs.append(took[kept][1] / took[plain][1])
        for what, ratios in (("lines per second", speeds), ("daemon CPU per line", costs)):
            low, median, high = statistics.quantiles(ratios, n=4)
            print(f"{what}, keeper / nokeeper: {median:.2f} (quartiles {low:.2f} to {high:.2f})")
    finally:
        cluster.close()


if __name__ == "__main__":
    main()

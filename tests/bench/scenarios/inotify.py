"""./dev bench inotify: the delay of events for another mount's changes, and what they cost."""

import argparse
import contextlib
import os
import random
import statistics
import time
from collections.abc import Callable
from pathlib import Path

from cluster import Cluster
from mounts.inotify_watcher import Watcher, find_daemon, find_notifiers

LINE = b"x" * 199 + b"\n"
ROUND_SECONDS = 1


def print_delays(remote: Path, local: Path, samples: int) -> None:
    """From the return of the writer's call until the watcher has read the event."""
    delays: dict[str, list[float]] = {}
    with Watcher(local) as watcher, open(remote / "log", "ab", buffering=0) as log:
        watcher.await_discovery(remote)

        def append() -> None:
            log.write(LINE)
            os.fsync(log.fileno())

        changes: list[tuple[str, Callable[[], None], str]] = [
            ("append", append, "MODIFY log"),
            ("create", (remote / "a").touch, "CREATE a"),
            ("rename", lambda: os.rename(remote / "a", remote / "b"), "MOVED_TO b"),
            ("remove", (remote / "b").unlink, "DELETE b"),
        ]
        for _ in range(samples):
            for name, change, event in changes:
                time.sleep(random.uniform(0, 0.1))  # or all samples would follow a poll
                change()
                start = time.monotonic()
                watcher.until(event)
                delays.setdefault(name, []).append((time.monotonic() - start) * 1000)
    print(f"event delay in ms, {samples} samples each     p50     p99     max")
    for name, values in delays.items():
        p99 = statistics.quantiles(values, n=100, method="inclusive")[98]
        print(f"  {name:33} {statistics.median(values):7.0f} {p99:7.0f} {max(values):7.0f}")


def rate_ratio(watched: Path, unwatched: Path, lines_per_sync: int) -> float:
    """Alternates between the two logs after every fsync, so that both meet the same load."""
    seconds = [0.0, 0.0]
    with open(watched, "ab", buffering=0) as one, open(unwatched, "ab", buffering=0) as other:
        while sum(seconds) < ROUND_SECONDS:
            for index in random.sample([0, 1], 2):
                log, start = (one, other)[index], time.monotonic()
                for _ in range(lines_per_sync):
                    log.write(LINE)
                os.fsync(log.fileno())
                seconds[index] += time.monotonic() - start
    return seconds[1] / seconds[0]


def print_writer_cost(remote: Path, local: Path, rounds: int) -> None:
    """The two logs swap roles halfway, because they may have different primaries."""
    ratios: dict[int, list[float]] = {1: [], 100: []}
    for name in "ab":
        (remote / name).mkdir()
    for watched, unwatched in (("a", "b"), ("b", "a")):
        with Watcher(local / watched) as watcher:
            watcher.await_discovery(remote / watched)
            for _ in range(rounds // 2):
                for lines, values in ratios.items():
                    logs = remote / watched / "log", remote / unwatched / "log"
                    values.append(rate_ratio(*logs, lines))
                    watcher.until("MODIFY log")
    print(f"writer's rate, watched / unwatched, {rounds} rounds: median (quartiles)")
    for lines, values in ratios.items():
        low, median, high = statistics.quantiles(values)
        print(f"  {f'lines per fsync: {lines}':33} {median:7.2f} ({low:.2f} to {high:.2f})")


def cpu_seconds(pids: list[int]) -> float:
    threads = [stat for pid in pids for stat in Path(f"/proc/{pid}/task").glob("*/schedstat")]
    return sum(int(stat.read_text().split()[0]) for stat in threads) / 1e9


def print_idle_cost(cluster: Cluster, point: Path, silent: Path) -> None:
    groups = {
        "without the option": [cluster.json("mount-stats", silent)["daemon_pid"]],
        "with the option": [find_daemon(point), *find_notifiers(point)],
    }
    before = {name: cpu_seconds(pids) for name, pids in groups.items()}
    time.sleep(10)
    print("CPU of an idle mount without watchers, in % of one core")
    for name, pids in groups.items():
        print(f"  {name:33} {(cpu_seconds(pids) - before[name]) * 10:7.2f}")


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench inotify", description=__doc__)
    parser.add_argument("--samples", type=int, default=200, help="changes of each kind")
    parser.add_argument("--rounds", type=int, default=20, help="rounds of the writer")
    arguments = parser.parse_args()
    if arguments.samples < 2 or arguments.rounds < 2:
        parser.error("--samples and --rounds must be at least 2")
    with contextlib.closing(Cluster()) as cluster, cluster.mounted("inotify") as point:
        with cluster.mounted("noinotify") as silent:
            print_idle_cost(cluster, point, silent)
        for name in ("delay", "cost"):
            (cluster.m / name).mkdir()
        print_delays(cluster.m / "delay", point / "delay", arguments.samples)
        print_writer_cost(cluster.m / "cost", point / "cost", arguments.rounds)


if __name__ == "__main__":
    main()

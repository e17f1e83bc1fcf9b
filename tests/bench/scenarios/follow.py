"""./dev bench follow: the cost and the delay of `appendfs tail -F` on thousands of logs."""

import argparse
import contextlib
import os
import random
import subprocess
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import own_mounts
from cluster import APPENDFS, Cluster, environment
from harness.logs import APPEND, opened, write_synced
from operations import scrape
from tools import daemon

FILES_PER_DIRECTORY = 500
IDLE_SECONDS = 10
ACTIVE_LOGS, LINES, NEW_FILES = 20, 300, 10


def master_requests(cluster: Cluster) -> float:
    samples = scrape.metrics(cluster.master).items()
    return float(sum(n for (name, _), n in samples if name == "appendfs_master_call_seconds_count"))


def cpu_seconds(pid: int) -> float:
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def report_idle(cluster: Cluster, pid: int) -> None:
    open_chunks = cluster.admin_status()["open_chunks"]
    requests, cpu = master_requests(cluster), cpu_seconds(pid)
    time.sleep(IDLE_SECONDS)
    lines = Path(f"/proc/{pid}/status").read_text().splitlines()
    status = dict(line.split(":", 1) for line in lines)
    print(f"  idle, {open_chunks} open chunks: {status['Threads'].strip()} threads, peak memory "
          f"{int(status['VmHWM'].split()[0]) / 1000:.0f} MB, "
          f"{(cpu_seconds(pid) - cpu) / IDLE_SECONDS:.1%} of a core, "
          f"{(master_requests(cluster) - requests) / IDLE_SECONDS:.1f} master requests a second")


def report_delays(logs: list[Path], read_line: Callable[[], bytes]) -> None:
    """A delay runs from the start of a synced append until the follower has printed the line."""
    def append_and_await(log: int) -> tuple[float, float]:
        time.sleep(random.uniform(0, 0.03))
        began = time.monotonic()
        write_synced(log, b"new\n")
        synced = time.monotonic()
        assert read_line() == b"new\n"
        return time.monotonic() - began, synced - began

    with contextlib.ExitStack() as files:
        def open_log(path: Path) -> int:
            return files.enter_context(opened(path, APPEND))

        active = [open_log(log) for log in random.sample(logs, ACTIVE_LOGS)]
        delays, syncs = (sorted(times) for times in zip(
            *(append_and_await(random.choice(active)) for _ in range(LINES)), strict=True))
        new = [append_and_await(open_log(logs[0].with_name(f"new{n}.log")))[0]
               for n in range(NEW_FILES)]
    p99 = LINES * 99 // 100
    print(f"  a line shows after {delays[LINES // 2] * 1e3:.0f} ms, "
          f"p99 {delays[p99] * 1e3:.0f} ms, {delays[p99] / syncs[p99]:.1f} times that of the "
          f"append; a new file after at most {max(new):.2f} s")


def measure(count: int) -> None:
    def create(log: Path) -> None:
        log.parent.mkdir(exist_ok=True)
        log.write_bytes(b"old\n")

    with contextlib.closing(Cluster(mounts=1, closed=False)) as cluster:
        logs = [cluster.m / str(n // FILES_PER_DIRECTORY) / f"{n}.log" for n in range(count)]
        with ThreadPoolExecutor(16) as pool:
            list(pool.map(create, logs))
        began = time.monotonic()
        with daemon(APPENDFS, "tail", "-qF", "/*/*.log", stdout=subprocess.PIPE,
                    env=environment(APPENDFS_MASTER=cluster.master)) as tail:
            assert all(tail.stdout.readline() == b"old\n" for _ in logs)
            print(f"{count} logs: their last lines take {time.monotonic() - began:.1f} s")
            report_idle(cluster, tail.pid)
            while cluster.admin_status()["open_chunks"] > count // 100:
                time.sleep(2)
            report_idle(cluster, tail.pid)
            report_delays(logs, tail.stdout.readline)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--logs", type=int, nargs="+", default=[1_000, 10_000])
    arguments = parser.parse_args()
    own_mounts.enter()
    for count in arguments.logs:
        measure(count)


if __name__ == "__main__":
    main()

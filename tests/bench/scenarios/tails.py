"""./dev bench tails: the cost of appends to a very large file, to logs that rarely get a line, and
after all servers were killed."""

import argparse
import contextlib
import os
import statistics
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from cluster import Cluster
from scenarios.inotify import cpu_seconds
from tools import run, wait_until

FILLER = Path(__file__).resolve().parents[3] / "build/tests/bench/master/appendfs-fill-master"
LINE = b"x" * 199 + b"\n"
DIRECTORIES = 64
NEVER = "86400"  # a park-after that no run reaches


@contextlib.contextmanager
def running(**options: Any) -> Iterator[Cluster]:
    cluster = Cluster(mounts=1, closed=False, **options)
    try:
        cluster.wait_safe_mode_left()
        yield cluster
    finally:
        cluster.close()


def pids_of(cluster: Cluster, *roles: str) -> list[int]:
    return [one["pid"] for one in cluster.status()["processes"] if one["role"] in roles]


def append_line(path: Path) -> None:
    with open(path, "ab", buffering=0) as file:
        file.write(LINE)


def read_last_line(path: Path) -> None:
    with open(path, "rb", buffering=0) as file:
        file.seek(-len(LINE), os.SEEK_END)
        assert file.read() == LINE


def make_logs(cluster: Cluster, count: int) -> list[Path]:
    for number in range(DIRECTORIES):
        (cluster.m / str(number)).mkdir()
    logs = [cluster.m / str(number % DIRECTORIES) / str(number) for number in range(count)]
    append_to_all(logs, threads=DIRECTORIES)
    return logs


def append_to_all(logs: list[Path], threads: int = 16) -> None:
    with ThreadPoolExecutor(threads) as pool:
        list(pool.map(append_line, logs))


def idle_cpu_rate(pids: list[int]) -> float:
    before = cpu_seconds(pids)
    time.sleep(3)
    return (cpu_seconds(pids) - before) / 3


def serving_cpu_seconds(master: int) -> float:
    """Returns the CPU time of the threads that serve clients' reads. The master's other threads
    are busy with the chunks of the large file, which no chunkserver has."""
    threads = Path(f"/proc/{master}/task").iterdir()
    serving = [thread for thread in threads if (thread / "comm").read_text() == "links\n"]
    return sum(int((thread / "schedstat").read_text().split()[0]) for thread in serving) / 1e9


def measure_calls(master: int, call: Callable[[], None]) -> list[float]:
    """Returns the median duration of a call, and the master's CPU time per call, in ms."""
    durations = []
    cpu = serving_cpu_seconds(master)
    for _ in range(60):
        began = time.monotonic()
        call()
        durations.append(time.monotonic() - began)
        time.sleep(0.04)  # the mount releases a closed file after 20 ms
    cpu = serving_cpu_seconds(master) - cpu
    return [statistics.median(durations) * 1e3, cpu / len(durations) * 1e3]


def measure_large_file(chunks: int) -> list[float]:
    def fill(directory: Path) -> None:
        run(FILLER, "--files", "0", "--chunks", str(chunks), directory / "master", timeout=600)

    with running(prepare=fill) as cluster:
        path, master = cluster.m / "large", cluster.process("master")["pid"]
        append_line(path)  # only this last chunk exists on the chunkservers
        wait_until(lambda: idle_cpu_rate([master]) < 0.1, 120, "an idle master")
        return [
            *measure_calls(master, lambda: append_line(path)),
            *measure_calls(master, lambda: read_last_line(path)),
        ]


def bench_large_file(chunks: int) -> None:
    names = ["echo >>", "master's CPU", "tail", "master's CPU"]
    print(f"{'ms for a file of':20}" + "".join(f"{name:>14}" for name in names))
    rows = {f"{count:,} chunks": measure_large_file(count) for count in (100, chunks)}
    results = list(rows.values())
    rows["ratio"] = [large / small for small, large in zip(results[0], results[-1])]
    for name, values in rows.items():
        print(f"  {name:18}" + "".join(f"{value:14.2f}" for value in values), flush=True)


def measure_slow_logs(count: int, settings: dict[str, str]) -> tuple[float, float]:
    """Returns the servers' CPU time in µs and their log output in bytes, per line."""
    pause, rounds = 3, 2
    with running(masters=3, settings=settings) as cluster:
        servers = pids_of(cluster, "master", "chunkserver")

        def log_bytes() -> int:
            return sum(log.stat().st_size for log in (cluster.dir / "log").glob("*.log"))

        idle = idle_cpu_rate(servers)
        logs = make_logs(cluster, count)
        time.sleep(pause)
        append_to_all(logs)  # the first pause shows that the logs are slow
        time.sleep(pause)
        cpu, output, start = cpu_seconds(servers), log_bytes(), time.monotonic()
        for _ in range(rounds):
            append_to_all(logs)
            time.sleep(pause)
        cpu = cpu_seconds(servers) - cpu - idle * (time.monotonic() - start)
        return cpu / count / rounds * 1e6, (log_bytes() - output) / count / rounds


def bench_slow_logs(count: int) -> None:
    """Shortens the times: logs are parked after 1 s, and get a line every few seconds."""
    policies = {
        "never parked": {"APPENDFS_PARK_AFTER": NEVER},
        "default policy": {"APPENDFS_PARK_AFTER": "1", "APPENDFS_PARK_SLOW_AFTER": "1800"},
        "parked every time": {"APPENDFS_PARK_AFTER": "1"},
    }
    print(f"{f'a line to {count:,} logs':24}{'CPU, µs':>10}{'ratio':>10}{'log bytes':>12}")
    first = None
    for name, settings in policies.items():
        cpu, output = measure_slow_logs(count, settings)
        first = first or cpu
        print(f"  {name:22}{cpu:10.0f}{cpu / first:10.2f}{output:12.0f}", flush=True)


def bench_restart(count: int) -> None:
    with running(masters=3, settings={"APPENDFS_PARK_AFTER": NEVER}) as cluster:
        logs = make_logs(cluster, count)
        servers = pids_of(cluster, "master", "chunkserver")
        print(f"{count:,} open logs; the idle servers use {idle_cpu_rate(servers):.1%} of a core")
        cluster.lose_power()
        start = time.monotonic()

        def done(what: str) -> None:
            print(f"  {what:34}{time.monotonic() - start:8.2f} s", flush=True)

        cluster.start()
        done("all servers have started after")
        append_line(logs[-1])
        done("the first append")
        read_last_line(logs[len(logs) // 2])
        done("then a read of another log")
        wait_until(lambda: cluster.admin_status()["recovering_chunks"] == 0, 1800)
        done("all logs are recovered")


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench tails", description=__doc__)
    parser.add_argument("parts", nargs="*", help="large, slow or restart (default: all)")
    parser.add_argument("--chunks", type=int, default=1_000_000, help="of the large file")
    parser.add_argument("--slow-logs", type=int, default=1000)
    parser.add_argument("--open-logs", type=int, default=20_000, help="at the restart")
    arguments = parser.parse_args()
    parts = {
        "large": lambda: bench_large_file(arguments.chunks),
        "slow": lambda: bench_slow_logs(arguments.slow_logs),
        "restart": lambda: bench_restart(arguments.open_logs),
    }
    if unknown := set(arguments.parts) - set(parts):
        parser.error(f"unknown part {unknown.pop()}: choose from {', '.join(parts)}")
    for name in arguments.parts or parts:
        parts[name]()


if __name__ == "__main__":
    main()

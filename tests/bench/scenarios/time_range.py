"""./dev bench time-range: reads one minute of a large log."""

import argparse
import contextlib
import os
import statistics
import subprocess
import tempfile
import time
from pathlib import Path

from cluster import APPENDFS, Cluster, environment
from harness.wall_clock import WallClock, wait_for_cluster_time
from tools import run

ROUNDS = 9
LINE = b'10.1.2.3 - - "GET /orders/1234567 HTTP/1.1" 200 ' + b"x" * 79 + b"\n"


def loopback_bytes() -> int:
    """Returns the bytes that the loopback interface has carried, for all processes."""
    return int(Path("/sys/class/net/lo/statistics/tx_bytes").read_text())


def median_ms(command: list[str], env: dict[str, str]) -> float:
    times = []
    for _ in range(ROUNDS):
        begun = time.monotonic()
        subprocess.run(command, env=env, stdout=subprocess.DEVNULL, check=True)
        times.append((time.monotonic() - begun) * 1000)
    return statistics.median(times)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--gib", type=float, default=10, help="size of the log; needs 3 times that")
    parser.add_argument("--hours", type=float, default=24, help="time that the log covers")
    options = parser.parse_args()
    steps = int(options.hours * 360)  # each write stands for ten seconds
    record = LINE * int(options.gib * 2**30 / steps / len(LINE) + 1)
    with contextlib.ExitStack() as stack:
        clock = WallClock(Path(stack.enter_context(tempfile.TemporaryDirectory())))
        first = int(time.time()) - steps * 10
        clock.put(first - int(time.time()))
        cluster = Cluster(mounts=1, closed=False, settings=clock.settings)
        stack.callback(cluster.close)
        cluster.cli("compress", "/", "off")
        minute_step = steps // 3
        with (cluster.m / "log").open("ab", buffering=0) as log:
            for step in range(steps):
                # The servers need several heartbeats to adopt a step, so the clock follows the
                # writes only once an hour, and during the minute that is read.
                if step % 360 == 0 or minute_step <= step <= minute_step + 6:
                    clock.put(first + step * 10 - int(time.time()))
                    wait_for_cluster_time(cluster)
                log.write(record)
                os.fsync(log.fileno())
        os.sync()
        env = environment(APPENDFS_MASTER=cluster.master)
        since = first + minute_step * 10
        minute = ["--since", f"@{since}", "--until", f"@{since + 60}"]
        cat = [str(APPENDFS), "cat", *minute, "/log"]
        before = loopback_bytes()
        returned = len(run(*cat, env=env).stdout)
        moved = loopback_bytes() - before
        floor = median_ms([str(APPENDFS), "stat", "/log"], env)
        print(f"one minute of {len(record) * steps / 2**30:.1f} GiB is {returned / 2**20:.1f} MiB")
        print(f"bytes transferred: {moved / returned:.2f} x the bytes returned")
        for name, command in (
            ("cat", cat), ("grep -c", [str(APPENDFS), "grep", "-c", *minute, "GET", "/log"])
        ):
            took = median_ms(command, env)
            print(f"{name}: {took:.0f} ms, {took / floor:.1f} x appendfs stat")


if __name__ == "__main__":
    main()

"""./dev bench storm: a quiet writer's fsync beside a log storm, relative to an idle cluster."""

import argparse
import multiprocessing
import os
import statistics
import time
from dataclasses import dataclass, field
from pathlib import Path

import own_mounts
from harness.fleet import readme_fleet
from harness.logger_mount import LoggerMount
from harness.logs import opened, write_synced
from tools import wait_until

LINE = b"x" * 127 + b"\n"
PAUSE_SECONDS = 0.005  # between the quiet writer's lines
WARM_UP_SECONDS = 0.5  # for the storm to fill the queues
MAX_STORM_BYTES = 2 << 30  # in one round, so that a fast machine does not fill its disk


@dataclass
class Samples:
    seconds: list[float] = field(default_factory=list)
    storm_rates: list[float] = field(default_factory=list)  # bytes per second

    def percentile(self, percent: int) -> float:
        return sorted(self.seconds)[len(self.seconds) * percent // 100]


def time_line(log: int) -> float:
    """Includes the write, because a mount can make either call wait for the cluster."""
    time.sleep(PAUSE_SECONDS)
    began = time.monotonic()
    write_synced(log, LINE)
    return time.monotonic() - began


def flood(path: Path, block: bytes, end: float) -> None:
    with opened(path) as log:
        written = 0
        while time.monotonic() < end and written < MAX_STORM_BYTES:
            written += os.write(log, block)


def measure_idle(quiet: Path, seconds: float, samples: Samples) -> None:
    with opened(quiet) as log:
        write_synced(log, LINE)
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            samples.seconds.append(time_line(log))


def measure_storm(
    quiet: Path, mount: LoggerMount, block: bytes, seconds: float, samples: Samples
) -> None:
    path, began = mount.point / "storm.log", time.monotonic()
    end = began + WARM_UP_SECONDS + seconds
    storm = multiprocessing.Process(target=flood, args=(path, block, end))
    storm.start()
    with opened(quiet) as log:
        while time.monotonic() < began + WARM_UP_SECONDS:
            time_line(log)
        while time.monotonic() < end and storm.is_alive():
            samples.seconds.append(time_line(log))
    storm.join()
    assert storm.exitcode == 0, "the storm has failed"
    mount.await_drained()
    samples.storm_rates.append(path.stat().st_size / (time.monotonic() - began))
    mount.cluster.cli("rm", "--glob", "/hosts/*/storm.log")  # a host may not
    # The storm's deletion and writeback would slow down the next idle measurement.
    wait_until(lambda: all(one["chunks"] <= 1 for one in mount.cluster.json("admin", "servers")),
               what="the chunkservers have deleted the storm")
    os.sync()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=2, help="of each measurement in a round")
    parser.add_argument("--lines", type=int, default=512, help="of 128 bytes in a storm's write")
    arguments = parser.parse_args()
    if min(arguments.rounds, arguments.seconds, arguments.lines) <= 0:
        parser.error("--rounds, --seconds and --lines must be positive")
    own_mounts.enter()
    idle, same, other = Samples(), Samples(), Samples()
    # With logger's own ack=spool, an fsync could return before the cluster has the line.
    options = "ack=buffered,nokeep_removed"
    with readme_fleet() as (_, fleet), fleet.host("host", options) as host, \
            fleet.host("neighbour", options) as neighbour:
        quiet = host.point / "quiet.log"
        for _ in range(arguments.rounds):
            measure_idle(quiet, arguments.seconds, idle)
            for mount, samples in ((host, same), (neighbour, other)):
                measure_storm(quiet, mount, LINE * arguments.lines, arguments.seconds, samples)
    print(f"{'storm':18} {'MB/s':>5} {'fsyncs':>7} {'p50 ms':>8} {'/ idle':>7} {'p99 ms':>8} "
          f"{'/ idle':>7}")
    for name, samples in (("none", idle), ("on the same mount", same), ("on another mount", other)):
        print(f"{name:18} {statistics.median(samples.storm_rates or [0]) / 1e6:5.0f} "
              f"{len(samples.seconds):7}",
              *(f"{samples.percentile(percent) * 1e3:8.2f} "
                f"{samples.percentile(percent) / idle.percentile(percent):7.2f}"
                for percent in (50, 99)))


if __name__ == "__main__":
    main()

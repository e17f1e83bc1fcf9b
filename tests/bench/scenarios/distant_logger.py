"""Measures a service's logging on a host of README.md, with and without a distance."""

import argparse
import contextlib
import os
import time
from collections.abc import Iterator

from chaos.hosts import Hosts
from distance.network import Distance, DistantNetwork
from distance.place import CHUNK_BYTES
from harness.fleet import SERVICE, WWW_DATA, acting_as
from peers.applications import (
    HEADER,
    Result,
    Target,
    append,
    line,
    lines,
    python_handlers,
    reopened_logs,
)
from tools import wait_until


def synced_lines(target: Target) -> Iterator[Result]:
    with target.start_log("synced").open("ab", buffering=0) as log:
        def write(number: int) -> None:
            log.write(line(number).encode())
            os.fsync(log)

        start = time.monotonic()
        count = target.repeat(write)
    yield target.finish("write + fsync", start, count,
                        lambda: target.read("synced") == HEADER + lines(count))


def logs_of_an_outage(hosts: Hosts, target: Target) -> Iterator[Result]:
    """Counts new logs per second, from the end of the outage until the spool is empty."""
    def is_offline() -> bool:
        os.statvfs(target.directory)  # a mount notices an outage only while it has a request
        return "offline" in hosts.json("mount-stats", target.directory.parent)["spool"]["trouble"]

    logs = {f"job{job}.log": line(job) for job in range(651)}
    hosts.network.unplug("mount1")
    wait_until(is_offline)
    with acting_as(WWW_DATA):
        for name, text in logs.items():
            append(target.directory / name, text)
    hosts.network.plug("mount1")
    wait_until(lambda: not is_offline())
    yield target.finish("new logs of an outage", time.monotonic(), len(logs),
                        lambda: target.read("job650.log") == logs["job650.log"])


def measure(round_trip_ms: float) -> list[Result]:
    with contextlib.closing(Hosts(
        3, 1, CHUNK_BYTES, network=DistantNetwork, masters=3, closed=True, spool=True, fleet=True,
    )) as hosts:
        (point,) = hosts.mount_points

        def await_drained() -> None:
            with acting_as(0):
                wait_until(lambda: hosts.json("mount-stats", point)["spool"]["bytes"] == 0, 300)

        hosts.network.set_distance(Distance(round_trip_ms))
        target = Target(point / SERVICE, point / SERVICE, 1, await_drained)
        with acting_as(WWW_DATA):
            results = [*python_handlers(target), *reopened_logs(target), *synced_lines(target)]
        return [*results, *logs_of_an_outage(hosts, target)]


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench distant-logger", description=__doc__)
    parser.add_argument("--rtt", type=float, default=20, metavar="MS", help="default: 20")
    round_trip_ms = parser.parse_args().rtt
    print(f"{'lines per second':22} {'0 ms':>8} {round_trip_ms:5g} ms {'ratio':>6}")
    for near, far in zip(measure(0), measure(round_trip_ms)):
        print(f"{near.phase:22} {near.ops_per_second:8.0f} {far.ops_per_second:8.0f} "
              f"{far.ops_per_second / near.ops_per_second:6.2f} {near.remark or far.remark}")


if __name__ == "__main__":
    main()

"""./dev bench lost-hosts: the cost of a log that many lost hosts have written, relative to none."""

import argparse
import contextlib
import statistics
import time
from collections.abc import Callable

import own_mounts
from cluster import STAGE, Cluster
from harness.logger_mount import LoggerMount, logger_mount
from harness.logs import opened, rotate, write_synced
from scenarios.inotify import cpu_seconds
from tools import run, wait_until

LOAD = STAGE.parent / "tests" / "bench" / "appendfs-lost-hosts-load"
LOG = "app.log"
LINE = b"line\n"
LINES_PER_HOST = 64
# Hosts are lost much faster here than in a fleet, so the leader must notice it sooner too.
SETTINGS = {"APPENDFS_SESSION_TIMEOUT": "2"}


def append(host: LoggerMount) -> None:
    with opened(host.point / LOG) as log:
        write_synced(log, LINE)


def rotate_and_append(host: LoggerMount) -> None:
    rotate(host.cluster, f"/{LOG}")
    append(host)


def ask_status(host: LoggerMount) -> None:
    host.cluster.admin_status()


STEPS = (("open, append, close", append, 300), ("rotation and append", rotate_and_append, 20),
         ("admin status", ask_status, 20))


def lose_hosts(cluster: Cluster, count: int) -> None:
    cluster.cli("admin", "config", "set", "compress", "off")  # it would run during the measurement
    cluster.cli("append", f"/{LOG}", input="")
    run(LOAD, cluster.master, cluster.admin_file(f"/{LOG}")["inode"], count, timeout=3600)
    assert cluster.cli("cat", f"/{LOG}").stdout == LINE.decode() * LINES_PER_HOST * count
    wait_until(lambda: cluster.admin_status()["spools"]["silent"] == count)


def check_spooling(host: LoggerMount) -> None:
    before = (host.point / LOG).read_bytes()
    with opened(host.point / LOG) as log, host.cluster.servers_paused():
        write_synced(log, LINE)
    host.await_drained()
    assert (host.point / LOG).read_bytes() == before + LINE


def measure(host: LoggerMount, step: Callable[[LoggerMount], None], count: int) -> list[float]:
    """Returns the elapsed time and the master's CPU time of one step, in milliseconds."""
    master = [host.cluster.process("master")["pid"]]
    cpu, began = cpu_seconds(master), time.monotonic()
    for _ in range(count):
        step(host)
    return [1e3 * total / count for total in (time.monotonic() - began, cpu_seconds(master) - cpu)]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--hosts", type=int, default=100_000)
    parser.add_argument("--rounds", type=int, default=7)
    arguments = parser.parse_args()
    if min(arguments.hosts, arguments.rounds) <= 0:
        parser.error("--hosts and --rounds must be positive")
    own_mounts.enter()
    with contextlib.ExitStack() as stack:
        hosts = []
        for count in (0, arguments.hosts):
            cluster = Cluster(mounts=1, closed=False, settings=SETTINGS)
            stack.callback(cluster.close)
            lose_hosts(cluster, count)
            hosts.append(stack.enter_context(logger_mount(cluster, "new")))
        print(f"{'ms, and / none':20} {'elapsed':>16} {'master CPU':>16}")
        for name, step, count in STEPS:
            rounds = [[measure(host, step, count) for host in hosts]
                      for _ in range(arguments.rounds)]
            print(f"{name:20}", *(
                f"{statistics.median(lost[column] for _, lost in rounds):9.2f} "
                f"{statistics.median(lost[column] / none[column] for none, lost in rounds):6.2f}"
                for column in (0, 1)))
        check_spooling(hosts[1])
        print(f"after {arguments.hosts:,} lost hosts, a new one has spooled and delivered a line")


if __name__ == "__main__":
    main()

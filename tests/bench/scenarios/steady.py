"""./dev bench steady: what the ordinary trickle of a fleet costs, beside rsyslog."""

import argparse
import contextlib
import os
import random
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

from cluster import Cluster
from harness.fleet import SERVICE, readme_fleet
from harness.logs import opened
from harness.processes import children_of
from operations.scrape import metrics
from ports import free_port
from scenarios.meter import cpu_seconds, wake_ups
from software.nginx import wait_listening
from tools import daemon, wait_until

LOGS, LINES_PER_SECOND, LINE = 30, 100, b"x" * 199 + b"\n"
QUIET_SECONDS = 16  # until a mount counts as idle
LARGE_MIB = 256
RECEIVER = """
module(load="imtcp" StreamDriver.Name="gtls" StreamDriver.Mode="1" StreamDriver.AuthMode="anon")
template(name="path" type="string" string="{directory}/%programname%.log")
ruleset(name="store") {{ action(type="omfile" dynaFile="path" dynaFileCacheSize="1000" sync="on") }}
input(type="imtcp" address="127.0.0.1" port="{port}" ruleset="store")
action(type="omfile" file="{directory}/own")
"""
SENDER = """
global(workDirectory="{directory}")
module(load="imfile")
ruleset(name="send") {{
  action(type="omfwd" target="127.0.0.1" port="{port}" protocol="tcp" StreamDriver="gtls"
         StreamDriverMode="1" StreamDriverAuthMode="anon")
}}
action(type="omfile" file="{directory}/own")
"""
INPUT = """
input(type="imfile" file="{directory}/{log}.log" tag="{directory.name}-{log}:" ruleset="send")
"""


@dataclass
class Setup:
    directories: list[Path]  # one for each host
    hosts: list[int]  # the processes of all hosts
    servers: list[int]  # those that store the lines
    stored_lines: Callable[[], int]
    syncs: Callable[[], float] = lambda: float("nan")

    def sample(self) -> list[float]:
        return [sum(map(cpu_seconds, self.servers)), self.syncs(),
                sum(map(cpu_seconds, self.hosts)), sum(map(wake_ups, self.hosts))]


def family(pid: int) -> list[int]:
    return [pid, *(one for child in children_of(pid) for one in family(child))]


@contextlib.contextmanager
def appendfs(hosts: int) -> Iterator[Setup]:
    with readme_fleet(masters=3) as (cluster, fleet), contextlib.ExitStack() as stack:
        mounts = [stack.enter_context(fleet.host(f"web{host}")) for host in range(hosts)]
        servers = [cluster.process(f"cs{number}") for number in (1, 2, 3)]
        yield Setup(
            [mount.point / SERVICE for mount in mounts],
            [pid for mount in mounts for pid in family(mount.keeper)],
            [server["pid"] for server in servers],
            lambda: cluster.cli("grep", "-rh", "x", "/hosts", check=False).stdout.count("\n"),
            lambda: sum(count for server in servers
                        for (name, _), count in metrics(server["address"]).items()
                        if name == "appendfs_store_commit_seconds_count"))


@contextlib.contextmanager
def rsyslog(hosts: int) -> Iterator[Setup]:
    """Each host's rsyslog follows the files, and forwards them with TLS to one synced copy."""
    def start(directory: Path, text: str) -> int:
        (directory / "conf").write_text(text)
        return stack.enter_context(daemon("rsyslogd", "-n", "-f", directory / "conf", "-i",
                                          directory / "pid", stderr=subprocess.DEVNULL)).pid

    with tempfile.TemporaryDirectory() as top, contextlib.ExitStack() as stack:
        central, *directories = (Path(top, f"web{host}") for host in range(hosts + 1))
        for directory in central, *directories:
            directory.mkdir()
        port = free_port()
        receiver = start(central, RECEIVER.format(directory=central, port=port))
        wait_listening(port)
        senders = [start(one, SENDER.format(directory=one, port=port) + "\n".join(
            INPUT.format(directory=one, log=log) for log in range(LOGS))) for one in directories]
        yield Setup(directories, senders, [receiver],
                    lambda: sum(file.read_bytes().count(LINE) for file in central.glob("*.log")))


def trickle(logs: list[int], seconds: float) -> int:
    """Writes lines at random times, and returns their number."""
    began, at, lines = time.monotonic(), 0.0, 0
    while (at := at + random.expovariate(len(logs) / LOGS * LINES_PER_SECOND)) < seconds:
        time.sleep(max(0, began + at - time.monotonic()))
        lines += os.write(random.choice(logs), LINE) // len(LINE)
    return lines


def rates(setup: Setup, load: Callable[[], object]) -> list[float]:
    before, began = setup.sample(), time.monotonic()
    load()
    seconds = (time.monotonic() - began) * len(setup.directories)
    return [(after - first) / seconds for first, after in zip(before, setup.sample())]


def measure(setup: Setup, seconds: float) -> dict[str, float]:
    with contextlib.ExitStack() as stack:
        logs = [stack.enter_context(opened(directory / f"{log}.log"))
                for directory in setup.directories for log in range(LOGS)]
        lines = [sum(os.write(log, LINE) for log in logs) // len(LINE)]
        time.sleep(QUIET_SECONDS)
        idle = rates(setup, lambda: time.sleep(seconds))
        loaded = rates(setup, lambda: lines.append(trickle(logs, seconds)))
        wait_until(lambda: setup.stored_lines() == sum(lines), what="every line is stored")
    return {"servers above idle, % of a core": 100 * (loaded[0] - idle[0]),
            "their journal syncs a second": loaded[1] - idle[1],
            "the host, loaded, % of a core": 100 * loaded[2],
            "the host, idle, % of a core": 100 * idle[2],
            "the host, idle, wake-ups a second": idle[3]}


def large_writes(cluster: Cluster, log: Path) -> float:
    """Returns MiB a second, until the cluster has them."""
    block, began = (b"x" * 255 + b"\n") * 4096, time.monotonic()
    with opened(log) as descriptor:
        for _ in range(LARGE_MIB):
            os.write(descriptor, block)
    wait_until(lambda: not cluster.json("mount-stats", log.parent).get("spool", {}).get("bytes"))
    return LARGE_MIB / (time.monotonic() - began)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--hosts", type=int, nargs="*", default=[1, 8, 30])
    parser.add_argument("--seconds", type=float, default=10)
    arguments = parser.parse_args()
    for hosts in arguments.hosts:
        with appendfs(hosts) as setup:
            ours = measure(setup, arguments.seconds)
        with rsyslog(hosts) as setup:
            theirs = measure(setup, arguments.seconds)
        print(f"{f'for each of {hosts} hosts':36} AppendFS  rsyslog  ratio")
        for name, value in ours.items():
            ratio = value / theirs[name] if theirs[name] > 0 else float("nan")
            row = f"  {name:34} {value:8.2f} {theirs[name]:8.2f} {ratio:6.2f}"
            print(row.replace("nan", "  -"), flush=True)
    with readme_fleet(masters=3) as (cluster, fleet), fleet.host("web1") as host:
        ratios = sorted(large_writes(cluster, host.point / f"{turn}")
                        / large_writes(cluster, cluster.m / f"{turn}") for turn in range(3))
    print("1 MiB writes with logger, against a plain mount:", *(f"{one:.2f}" for one in ratios))


if __name__ == "__main__":
    main()

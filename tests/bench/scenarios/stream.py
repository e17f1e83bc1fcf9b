"""./dev bench stream: the throughput of one large stream when every host has a link of limited
speed, and the bytes that each link carries. Needs root."""

import argparse
import json
import os
import signal
import statistics
import tempfile
import time
from functools import partial

from chaos.hosts import Hosts
from chaos.network import Network
from tools import run

CHUNK_BYTES = 64 << 20
BLOCK = os.urandom(1 << 20)  # incompressible, so that compression takes no CPU time


class ShapedNetwork(Network):
    """Limits each host's link in both directions with the kernel's token bucket filter."""

    def __init__(self, hosts: list[str], megabits: int) -> None:
        super().__init__(hosts)
        self._limit = ("root", "tbf", "rate", f"{megabits}mbit", "burst", "256k", "latency", "20ms")

    def _join(self) -> None:
        super()._join()
        for host in self.addresses:
            run(*self.enter(host), "tc", "qdisc", "add", "dev", "eth0", *self._limit)
            run(*self.enter(), "tc", "qdisc", "add", "dev", self._port(host), *self._limit)

    def traffic(self, host: str) -> tuple[int, int]:
        """Returns the bytes that the host has received and sent."""
        shown = run(*self.enter(host), "ip", "-json", "-stats", "link", "show", "eth0").stdout
        counters = json.loads(shown)[0]["stats64"]
        return counters["rx"]["bytes"], counters["tx"]["bytes"]


def write_stream(hosts: Hosts, name: str, mebibytes: int) -> float:
    """Returns MB/s, including the final fsync."""
    with open(hosts.mount_points[0] / name, "ab", buffering=0) as file:
        begun = time.perf_counter()
        for _ in range(mebibytes):
            file.write(BLOCK)
        os.fsync(file.fileno())
        return mebibytes * len(BLOCK) / (time.perf_counter() - begun) / 1e6


def measure_throughput(hosts: Hosts, mebibytes: int, rounds: int) -> None:
    names = [*hosts.mounts, *hosts.servers]
    rates = []
    for _ in range(rounds):
        before = {name: hosts.network.traffic(name) for name in names}
        rates.append(write_stream(hosts, "stream", mebibytes))
        shares = []
        for name in names:
            received, sent = (
                (now - then) / (mebibytes * len(BLOCK))
                for now, then in zip(hosts.network.traffic(name), before[name])
            )
            shares.append(f"{name} {received:.2f}/{sent:.2f}")
        print(f"{rates[-1]:6.1f} MB/s; received/sent per byte: {', '.join(shares)}", flush=True)
        (hosts.mount_points[0] / "stream").unlink()
    print(f"median: {statistics.median(rates):.1f} MB/s")


def measure_pause(hosts: Hosts, number: signal.Signals) -> None:
    """Sends the signal to the middle server between two synced batches of 1 MiB."""
    hosts.wait_healthy()
    name = f"pause-{number.name}"
    before = {server: hosts.network.traffic(server)[1] for server in hosts.servers}
    write_stream(hosts, name, 8)
    replicas = hosts.admin_file(f"/{name}")["chunks"][-1]["replicas"]
    secondaries = [replica["address"] for replica in replicas if not replica["primary"]]
    middle = max(
        (server for server in hosts.servers if hosts.hosts[server].address in secondaries),
        key=lambda server: hosts.network.traffic(server)[1] - before[server],
    )
    hosts.signal(middle, number)
    seconds = max(len(BLOCK) / 1e6 / write_stream(hosts, name, 1) for _ in range(8))
    hosts.signal(middle, signal.SIGCONT)
    print(f"{number.name} to the middle server: the slowest append takes {seconds * 1000:.0f} ms")


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench stream", description=__doc__)
    parser.add_argument("--mbit", type=int, default=1000, help="speed of each link in Mbit/s")
    parser.add_argument("--mib", type=int, default=768, help="length of the stream")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--closed", action="store_true", help="use TLS")
    parser.add_argument(
        "--dir", default="/dev/shm", help="where the servers store data; by default in memory"
    )
    options = parser.parse_args()
    if min(options.mbit, options.mib, options.rounds) < 1:
        parser.error("--mbit, --mib and --rounds must be at least 1")
    tempfile.tempdir = options.dir
    network = partial(ShapedNetwork, megabits=options.mbit)
    hosts = Hosts(3, 1, CHUNK_BYTES, network=network, closed=options.closed)
    try:
        hosts.wait_healthy()
        measure_throughput(hosts, options.mib, options.rounds)
        for number in (signal.SIGSTOP, signal.SIGKILL):
            measure_pause(hosts, number)
    finally:
        hosts.close()


if __name__ == "__main__":
    main()

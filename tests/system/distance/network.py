"""Hosts with a distance between them, which may change while they run."""

import subprocess
import tempfile
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from chaos.network import OBSERVER, Network
from tools import DIES_WITH_US, run

RELAY = Path(__file__).with_name("relay.cc")


@dataclass(frozen=True)
class Distance:
    """Between any two hosts. Bandwidth is of each host's link, both ways; 0: no bound."""

    round_trip_ms: float = 0
    megabytes_per_second: float = 0


class DistantNetwork(Network):
    """Joined by a relay (relay.cc), not by the kernel's bridge. As root; needs a C++ compiler."""

    def __init__(self, hosts: Iterable[str], distance: Distance = Distance()) -> None:
        super().__init__(hosts)
        self.distance = distance
        self._relay: subprocess.Popen[str] | None = None
        self._numbers = {host: number for number, host in enumerate(self.addresses, start=1)}

    def _join(self) -> None:
        with tempfile.TemporaryDirectory(prefix="appendfs-relay-") as directory:
            program = Path(directory) / "relay"
            run("c++", "-std=c++23", "-O1", "-Wall", "-Wextra", "-o", program, RELAY)
            namespaces = [self._switch, *(self._namespace(host) for host in self.addresses)]
            self._relay = subprocess.Popen(
                [*DIES_WITH_US, str(program), *namespaces],
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, start_new_session=True,
            )
            self.set_distance(self.distance)  # answered: every host has its device
        self._begin(self._switch, OBSERVER)
        for host, address in self.addresses.items():
            self._begin(self._namespace(host), f"{address}/24")

    def _begin(self, namespace: str, address: str) -> None:
        self._ip(namespace, "addr", "add", address, "dev", "eth0")
        self._ip(namespace, "link", "set", "eth0", "txqueuelen", "10000", "up")

    def _tell(self, *words: object) -> str:
        assert self._relay and self._relay.stdin and self._relay.stdout
        self._relay.stdin.write(" ".join(map(str, words)) + "\n")
        self._relay.stdin.flush()
        answer = self._relay.stdout.readline().strip()
        assert answer and not answer.endswith("?"), f"relay, {words}: {answer or 'it has ended'}"
        return answer

    def set_distance(self, distance: Distance) -> None:
        self._tell("distance", distance.round_trip_ms, distance.megabytes_per_second)
        self.distance = distance

    def forget_ways(self, *hosts: str) -> None:
        """Their connections begin anew, and kernels forget what they learnt at another distance.
        BBR believes for 10 s in the shortest round trip that it saw, and sends no more than was
        enough for that."""
        for name in self.addresses:
            self._ip(self._namespace(name), "tcp_metrics", "flush", "all", check=False)
        for host in hosts:
            self.reset_connections(host)

    def moved(self, host: str) -> tuple[int, int]:
        """Bytes that the host has received and sent, with the headers of what passed as one."""
        received, sent = self._tell("moved", self._numbers[host]).split()
        return int(received), int(sent)

    def unplug(self, host: str) -> None:
        self._tell("unplug", self._numbers[host])

    def plug(self, host: str) -> None:
        self._tell("plug", self._numbers[host])

    def close(self) -> None:
        if self._relay:
            self._relay.kill()
            self._relay.communicate()
        super().close()

"""Pod networks that have only one IP family."""

from collections.abc import Iterable

from chaos.network import Network
from tools import run


def bracketed(address: str) -> str:
    """Returns an IP address as it is written before a port."""
    return f"[{address}]" if ":" in address else address


class Ipv6Network(Network):
    """As in an IPv6 Kubernetes cluster, only the loopback interfaces have an IPv4 address."""

    observer = "2001:db8::fffe"

    def __init__(self, hosts: Iterable[str]) -> None:
        super().__init__([])
        self.addresses = {host: f"2001:db8::{number}" for number, host in enumerate(hosts, 1)}

    def _add(self, namespace: str) -> None:
        super()._add(namespace)
        # Duplicate address detection would keep each new address unusable for a second or two.
        setting = "/proc/sys/net/ipv6/conf/default/accept_dad"
        run("ip", "netns", "exec", namespace, "tee", setting, input="0")

    def _assign(self, namespace: str, address: str, device: str) -> None:
        self._ip(namespace, "addr", "add", f"{address}/64", "dev", device, "nodad")


class NetworkWithoutIpv6(Network):
    def _add(self, namespace: str) -> None:
        super()._add(namespace)
        setting = "/proc/sys/net/ipv6/conf/all/disable_ipv6"
        run("ip", "netns", "exec", namespace, "tee", setting, input="1")

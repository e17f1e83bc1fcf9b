"""A network link between the mounts and a cluster that listens on loopback addresses.

Not every kernel has netem, so a relay process delays or drops the packets.
"""

import contextlib
import ctypes
import fcntl
import math
import struct
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass

from explore.habits import relay
from tools import bash, daemon

CLONE_NEWNET = 0x40000000
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x1, 0x1000
OWN_NAMESPACE = "/proc/thread-self/ns/net"
CLUSTER_ADDRESS, HOST_ADDRESS = "192.0.2.1", "192.0.2.2"
LIBC = ctypes.CDLL(None, use_errno=True)


@contextlib.contextmanager
def in_namespace(namespace: int | None = None) -> Iterator[None]:
    """Moves this thread, and the processes that it starts, to that or a new network namespace."""
    with open(OWN_NAMESPACE, "rb") as before:
        if LIBC.unshare(CLONE_NEWNET) if namespace is None else LIBC.setns(namespace, CLONE_NEWNET):
            raise OSError(ctypes.get_errno(), "cannot enter a network namespace")
        try:
            yield
        finally:
            LIBC.setns(before.fileno(), CLONE_NEWNET)


@contextlib.contextmanager
def tun_device(address: str, peer: str) -> Iterator[int]:
    with open("/dev/net/tun", "r+b", buffering=0) as device:
        fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", b"tun0", IFF_TUN | IFF_NO_PI))
        bash(f"ip address add {address} peer {peer} dev tun0; ip link set tun0 mtu 60000 up;"
             "echo 1 > /proc/sys/net/ipv4/conf/tun0/route_localnet")
        yield device.fileno()


@dataclass
class Link:
    """The caller starts the mounts in `host_namespace`."""

    host_namespace: int
    relay: subprocess.Popen[bytes]
    round_trip_seconds: float = 0

    def set_round_trip(self, seconds: float) -> None:
        assert self.relay.stdin and self.relay.stdout
        self.relay.stdin.write(f"{seconds / 2}\n".encode())
        assert self.relay.stdout.readline(), "the relay has ended"
        self.round_trip_seconds = seconds

    @contextlib.contextmanager
    def cut(self) -> Iterator[None]:
        before = self.round_trip_seconds
        self.set_round_trip(math.inf)
        try:
            yield
        finally:
            self.set_round_trip(before)


@contextlib.contextmanager
def running_link() -> Iterator[Link]:
    """The block runs on the cluster's side, in a new namespace."""
    with in_namespace(), tun_device(CLUSTER_ADDRESS, HOST_ADDRESS) as cluster_end, \
            contextlib.ExitStack() as stack:
        bash("ip link set lo up")
        with in_namespace():
            namespace = stack.enter_context(open(OWN_NAMESPACE, "rb"))
            ends = (cluster_end, stack.enter_context(tun_device(HOST_ADDRESS, CLUSTER_ADDRESS)))
            bash("ip route add 127.0.0.0/8 dev tun0")
        yield Link(namespace.fileno(), stack.enter_context(daemon(
            sys.executable, "-S", relay.__file__, *ends, pass_fds=ends, start_new_session=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0,
        )))

"""Ports that nobody else takes: not the kernel for an outgoing connection, which it puts above
32767, and not the tests that run beside these, in this checkout or another one. A server that is
down keeps its port that way."""

import itertools
import os
import socket

CLUSTERS, DAEMONS, END = 10_000, 30_000, 32_768

# By port. Each is a name in the kernel, which is free again when this process has ended.
claims: dict[int, socket.socket] = {}
# Not always the same ones first: connections to a server that has ended linger.
turn = itertools.count(os.getpid())


def claim(ports: range) -> int:
    """The first of these that is free; this process's from now on."""
    start = next(turn) % len(ports)
    for port in itertools.chain(ports[start:], ports[:start]):
        name = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        try:
            name.bind(f"\0appendfs-test-port-{port}")
        except OSError:
            name.close()
            continue
        if is_free(port):
            claims[port] = name
            return port
        name.close()
    raise AssertionError("no port is free")


def is_free(port: int) -> bool:
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind(("", port))  # a test's network may lack 127.0.0.1
        except OSError:
            return False
    return True


def first_port() -> int:
    """For `appendfs cluster start --port`, which takes this one and every tenth after it, with the
    one behind each for HTTP. All hundred are the cluster's until they are given back."""
    return claim(range(CLUSTERS, DAEMONS, 100))


def give_back(port: int) -> None:
    """Unless that was done."""
    if name := claims.pop(port, None):
        name.close()


def free_port() -> int:
    """A port of 127.0.0.1 that nobody listens on. The next one is not given out: servers
    take it for HTTP."""
    return claim(range(DAEMONS, END, 2))

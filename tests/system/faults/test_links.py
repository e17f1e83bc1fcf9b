"""Each link of a cluster, cut in each direction.

The tests assert that service continues within the mount's timeout. They record how long each step
took, and `pytest -rP` prints that.
"""

import concurrent.futures
import contextlib
import itertools
import os
import time
from collections.abc import Callable, Iterator

import pytest

from chaos.hosts import Hosts
from cluster import PATIENCE
from faults.cells import sample
from faults.servers import numbered, running_hosts
from harness.admin import wait_ok
from harness.replicas import append_on_three, append_records, members_of
from tools import wait_until

pytestmark = pytest.mark.several_masters

# The links that carry requests or probes. A cut in another has no effect until it is used.
LINKS_IN_USE = [
    ("primary", "replica"),
    ("primary", "other chunkservers"),
    ("replica", "second replica"),
    ("writer", "primary"),
    ("reader", "primary"),
    ("leader", "primary"),
    ("leader", "replica"),
    ("leader", "follower"),
    ("follower", "second follower"),
    ("writer", "leader"),
]
IDLE_LINKS = [("writer", "replica"), ("follower", "primary"), ("writer", "follower")]
CELLS = [(*link, way) for link in LINKS_IN_USE + IDLE_LINKS for way in ("both", "to", "from")]
IN_CI = [
    ("primary", "other chunkservers", "both"),
    ("primary", "replica", "to"),
    ("reader", "primary", "both"),
    ("writer", "primary", "from"),
    ("leader", "primary", "both"),
    ("leader", "follower", "from"),
    ("writer", "leader", "both"),
]
# A server that has missed a chunk's creation during the cut gets no third replica of an open chunk
# for this many seconds (docs/design/recovery.md#loss-of-one-replica).
CREATE_PENALTY = 60
serial = itertools.count()


@pytest.fixture(scope="module")
def hosts() -> Iterator[Hosts]:
    with running_hosts(chunkservers=4, mounts=2, masters=3) as running:
        yield running


def roles_of(hosts: Hosts, members: list[str]) -> dict[str, list[str]]:
    primary, replica, second = members
    leader = hosts.name_of_server(hosts.leader())
    followers = [name for name in hosts.masters if name != leader]
    return {
        "primary": [primary], "replica": [replica], "second replica": [second],
        "other chunkservers": [name for name in hosts.servers if name != primary],
        "writer": hosts.mounts[:1], "reader": hosts.mounts[1:],
        "leader": [leader], "follower": followers[:1], "second follower": followers[1:],
    }


@contextlib.contextmanager
def cut(hosts: Hosts, one: str, others: list[str], way: str) -> Iterator[None]:
    blocked = [(one, other) for other in others if way != "from"]
    blocked += [(other, one) for other in others if way != "to"]
    for sender, receiver in blocked:
        hosts.network.block(sender, receiver)
    try:
        yield
    finally:
        for sender, receiver in blocked:
            hosts.network.unblock(sender, receiver)


def timed(what: str, step: Callable[[], object]) -> None:
    began = time.monotonic()
    step()
    print(f"{what}: {time.monotonic() - began:.1f} s")


def is_named(hosts: Hosts, one: str, other: str, leader: str) -> bool:
    """Returns whether a problem in the status names both ends of the link."""
    def mentions(text: str, name: str) -> bool:
        host = hosts.hosts[name]
        if host.role == "mount":
            return f"{hosts.network.addresses[name]} " in text
        return host.address in text or (name == leader and "the master " in text)

    status = hosts.admin_status()
    assert any(
        problem["kind"] in ("link-broken", "server-cut-off")
        and mentions(problem["text"], one) and mentions(problem["text"], other)
        for problem in status["problems"]
    ), status["reasons"]
    # Both ends are running, so advice to remove one of them would be wrong.
    assert not {"server-down", "master-down"} & {one["kind"] for one in status["problems"]}
    return True


@pytest.mark.slow
@pytest.mark.parametrize(("one", "other", "way"), sample(CELLS, IN_CI))
def test_service_continues_and_the_link_is_named(
    hosts: Hosts, one: str, other: str, way: str
) -> None:
    wait_ok(hosts)
    name = f"{next(serial)}.log"
    writer, reader = hosts.mount_points
    roles = roles_of(hosts, append_on_three(hosts, f"/{name}", numbered(0, 3)))
    (source,) = roles[one]

    def append_to_both_logs() -> None:
        append_records(writer / name, numbered(3, 4))
        append_records(writer / f"new-{name}", numbered(0, 1))

    def read_both_logs() -> None:
        assert (reader / name).read_bytes() == b"".join(numbered(0, 4))
        assert (reader / f"new-{name}").read_bytes() == b"".join(numbered(0, 1))

    def wait_named() -> None:
        wait_until(
            lambda: is_named(hosts, source, roles[other][0], roles["leader"][0]), 30,
            "the status names the link",
        )

    if (one, other) == ("writer", "leader"):
        # No follower relays for the host, so its requests wait until the link works again.
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            with cut(hosts, source, roles[other], way):
                appended = pool.submit(append_to_both_logs)
                timed("named", wait_named)
            appended.result()
        read_both_logs()
    else:
        with cut(hosts, source, roles[other], way):
            timed("appends", append_to_both_logs)
            timed("reads", read_both_logs)
            if (one, other) in LINKS_IN_USE:
                timed("named", wait_named)
    wait_ok(hosts, CREATE_PENALTY + PATIENCE)


def test_log_without_appends_is_readable_when_its_primary_loses_its_peers(hosts: Hosts) -> None:
    wait_ok(hosts)
    _, reader = hosts.mount_points
    roles = roles_of(hosts, append_on_three(hosts, "/quiet.log", numbered(0, 3)))
    with cut(hosts, roles["primary"][0], roles["other chunkservers"], "both"):
        assert (reader / "quiet.log").read_bytes() == b"".join(numbered(0, 3))


@pytest.mark.slow
def test_append_that_uses_up_a_quota_succeeds_although_its_reply_is_lost(hosts: Hosts) -> None:
    wait_ok(hosts)
    directory = hosts.mount_points[0] / "quota"
    directory.mkdir()
    hosts.cli("quota", "set", "/quota", "--bytes", "1M")
    with open(directory / "a.log", "ab", buffering=0) as log:
        for size in 1 << 19, (1 << 19) - 5:
            log.write(b"." * size)
            os.fsync(log.fileno())
        with cut(hosts, members_of(hosts, "/quota/a.log")[0], hosts.mounts[:1], "to"):
            log.write(b"last\n")
            os.fsync(log.fileno())
    assert (hosts.mount_points[1] / "quota" / "a.log").read_bytes().endswith(b".last\n")
    hosts.cli("quota", "rm", "/quota")  # the other tests need a healthy cluster

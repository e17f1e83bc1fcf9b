"""Three masters on hosts of their own, with a network that is broken in part."""

import os
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest

from chaos import network
from chaos.hosts import Hosts
from tools import wait_until

pytestmark = pytest.mark.several_masters


@pytest.fixture(name="hosts")
def fixture_hosts() -> Iterator[Hosts]:
    if missing := network.available():
        pytest.skip(missing)
    hosts = Hosts(chunkservers=3, mounts=1, chunk_bytes=64 << 20, masters=3)
    yield hosts
    hosts.close()


@pytest.mark.slow
def test_a_leader_that_only_the_other_masters_reach_hands_over(hosts: Hosts) -> None:
    log = Path(hosts.mount_points[0]) / "new.log"
    leader = hosts.leader_host()
    for other in (*hosts.servers, *hosts.mounts):
        hosts.network.block(other, leader)
        hosts.network.block(leader, other)
    with open(log, "ab", buffering=0) as file:
        file.write(b"a line\n")
        os.fsync(file.fileno())
    assert log.read_bytes() == b"a line\n"
    assert hosts.leader_host() != leader
    leader_log = (hosts.dir / "log" / f"{leader}.log").read_text()
    assert "0 chunkservers can reach this master" in leader_log


@pytest.mark.slow
@pytest.mark.parametrize("fault", [signal.SIGKILL, signal.SIGSTOP])
def test_a_leader_that_fails_and_returns_is_no_broken_link(
    hosts: Hosts, fault: signal.Signals
) -> None:
    def problems() -> set[str]:
        kinds = {one["kind"] for one in hosts.admin_status()["problems"]}
        if "link-broken" in kinds:
            pytest.fail(f"a broken link was reported: {hosts.admin_status()['reasons']}")
        return kinds

    leader = hosts.leader_host()
    hosts.signal(leader, fault)
    (Path(hosts.mount_points[0]) / "new.log").touch()
    wait_until(lambda: "master-down" in problems())
    hosts.signal(leader, signal.SIGCONT)
    hosts.start(leader)
    wait_until(lambda: not problems())
    assert "link between" not in hosts.cli("admin", "events").stdout

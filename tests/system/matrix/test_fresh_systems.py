"""The packages on minimal Debian 12 and 13 systems, alone and in one cluster."""

import json
from collections.abc import Callable

import pytest

from harness.checkout import CHECKOUT
from harness.packaged_servers import start_servers
from packages.machine import Machine
from packages.unit import Unit
from tools import wait_until

PACKAGES = {"bookworm": CHECKOUT / "build/deb", "trixie": CHECKOUT / "build-trixie/build/deb"}
MOUNT = "mount -t appendfs localhost:9400 /mnt"

pytestmark = pytest.mark.seconds(1200)


@pytest.mark.parametrize("suites", [("bookworm", "trixie"), ("trixie", "bookworm")], ids="-".join)
def test_cluster_serves_and_takes_hosts_of_the_other_release(
    boot: Callable[..., Machine], suites: tuple[str, str]
) -> None:
    first = boot(suites[0])
    first.apt_install("procps", *PACKAGES[suites[0]].glob("appendfs*.deb"))
    servers = start_servers(first)
    assert json.loads(first.run("appendfs", "admin", "status", "--json", check=False))["closed"]
    assert first.shell(f"{MOUNT}; echo alone >>/mnt/old; appendfs cat /old") == "alone\n"

    second = boot(suites[1], network_of=first.pid)
    second.apt_install(*PACKAGES[suites[1]].glob("appendfs*.deb"))
    second.run("appendfs", "join", input=first.shell("appendfs admin invite mount"))
    second.run("tee", "/etc/appendfs/chunkserver.join",
               input=first.shell("appendfs admin invite server"))
    Unit(second, "appendfs-chunkserver").start(
        APPENDFS_LISTEN="127.0.0.1:9440", APPENDFS_ADVERTISE="127.0.0.1:9440"
    )
    # With one chunkserver left on each system, every quorum needs both.
    wait_until(lambda: "4 of 4 alive" in first.run("appendfs", "admin", "status", check=False))
    servers.pop().stop()
    wait_until(lambda: "3 of 4 alive" in first.run("appendfs", "admin", "status", check=False))
    second.shell(f"{MOUNT}; cat /mnt/old >>/mnt/new")
    servers.pop().stop()
    first.shell("echo mixed >>/mnt/new")
    assert second.run("cat", "/mnt/new") == "alone\nmixed\n"

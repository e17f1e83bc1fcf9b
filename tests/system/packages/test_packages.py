"""The Debian packages: installed, used by what their units say, upgraded, removed and purged."""

import os
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import environment
from harness.checkout import CHECKOUT
from harness.packaged_servers import SERVERS, start_servers
from packages.machine import Machine
from tools import run

pytestmark = pytest.mark.skipif(
    not shutil.which("dh"), reason="debhelper is missing: run ./dev setup"
)


@pytest.fixture(scope="module")
def packages() -> Path:
    """Where they are; APPENDFS_PACKAGES names a directory where they are already."""
    if given := os.environ.get("APPENDFS_PACKAGES"):
        return Path(given)
    run(CHECKOUT / "dev", "deb", "--quick", timeout=240, env=environment())
    return CHECKOUT / "build" / "deb"


@pytest.fixture
def machine(packages: Path, tmp_path: Path) -> Iterator[Machine]:
    made = Machine(tmp_path)
    # Else its index of all manual pages is made anew at each step.
    made.run("rm", "-f", "/var/lib/man-db/auto-update")
    # Else nobody notices that the packages do not make it.
    made.run("rm", "-rf", "/etc/appendfs")
    made.run("mkdir", "-p", "/packages")
    for package in packages.glob("*.deb"):
        made.run("tee", f"/packages/{package.name}", input=package.read_bytes(), text=False)
    yield made
    made.close()


def raise_version(machine: Machine) -> str:
    """The same packages as of the next release."""
    machine.shell("""
        export DPKG_DEB_COMPRESSOR_TYPE=none
        cd /packages
        for package in *.deb; do
          dpkg-deb --raw-extract $package tree
          sed -i 's/^Version: .*/&+next/; s/(= [^)]*/&+next/' tree/DEBIAN/control
          dpkg-deb --root-owner-group --build tree $package >/dev/null
          rm -r tree
        done
    """)
    return machine.run("dpkg-deb", "--field", *machine.shell("ls /packages/appendfs_*").split(),
                       "Version").strip()


def test_packages_install_serve_upgrade_and_go(machine: Machine) -> None:
    machine.shell("dpkg --install /packages/*.deb")
    assert not machine.has("/var/lib/appendfs/master"), "a cluster was begun by installing"
    release = (CHECKOUT / "VERSION").read_text().strip()
    assert machine.run("appendfs", "--version") == f"appendfs {release}\n"
    assert machine.run("dpkg-query", "-W", "-f=${Version}", "appendfs").split("+")[0] == release

    running = start_servers(machine)
    refused = machine.run("appendfs", "--identity", "none", "ls", "/", check=False)
    assert refused == "", "a packaged cluster lets strangers in"
    machine.shell("echo before | appendfs append /log")
    machine.shell("mkdir -p /mnt/logs; mount -t appendfs localhost:9400 /mnt/logs")
    machine.shell("echo mounted >>/mnt/logs/log; umount /mnt/logs")
    machine.run("/usr/bin/python3", "-c", """
import appendfs
with appendfs.connect("localhost:9400").open("/log", "a") as log:
    log.write("python\\n")
""")

    # The servers that run go on until somebody restarts them.
    version = raise_version(machine)
    machine.shell("dpkg --install /packages/*.deb")
    assert machine.run("dpkg-query", "-W", "-f=${Version}", "appendfs-master") == version
    machine.shell("echo upgraded | appendfs append /log")
    for daemon in reversed(running):
        daemon.stop()
    running = start_servers(machine)
    assert machine.run("appendfs", "cat", "/log") == "before\nmounted\npython\nupgraded\n"
    for daemon in reversed(running):
        daemon.stop()

    quiet = {**os.environ, "DEBIAN_FRONTEND": "noninteractive"}
    machine.run("dpkg", "--remove", *SERVERS, env=quiet)
    assert machine.has("/var/lib/appendfs/master/cluster")
    assert machine.has("/var/lib/appendfs-cluster/master")
    # Nobody can be asked here, so nothing is deleted.
    machine.run("dpkg", "--purge", SERVERS[1], env=quiet)
    assert machine.has("/var/lib/appendfs/chunkserver")

    machine.shell("echo appendfs-master appendfs-master/delete_data boolean true |"
                  " debconf-set-selections")
    machine.run("dpkg", "--purge", SERVERS[0], env=quiet)
    assert not machine.has("/var/lib/appendfs/master")
    assert not machine.has("/var/lib/appendfs-cluster/master")


def test_systemd_is_told_of_units_and_of_what_is_removed(machine: Machine) -> None:
    """What stands in for it writes down what it is asked, and stops nothing."""
    machine.shell("""
        rm -f /usr/sbin/policy-rc.d
        mkdir -p /run/systemd/system
        printf '#!/bin/sh\\necho "$*" >>/told\\n' >/usr/bin/systemctl
    """)

    def told() -> list[str]:
        return machine.shell("touch /told; cat /told; rm /told").splitlines()

    machine.shell("dpkg --install /packages/appendfs_*.deb")
    assert "--system daemon-reload" in told(), "the unit of mounts"
    for server in SERVERS:
        machine.shell(f"dpkg --install /packages/{server}_*.deb")
        assert "--system daemon-reload" in told(), server
    running = start_servers(machine)
    raise_version(machine)
    machine.shell("dpkg --install /packages/appendfs-{master,chunkserver}_*.deb")
    assert not any("stop" in line for line in told()), "an upgrade stops servers"

    for server in SERVERS:
        machine.shell(f"echo {server} {server}/delete_data boolean true | debconf-set-selections")
    quiet = {**os.environ, "DEBIAN_FRONTEND": "noninteractive"}
    machine.run("dpkg", "--remove", *SERVERS, env=quiet)
    assert {f"stop {server}.service" for server in SERVERS} <= set(told())
    machine.run("dpkg", "--purge", *SERVERS, env=quiet)
    for name in ("master/master.lock", "chunkserver/lock"):
        assert machine.has(f"/var/lib/appendfs/{name}"), "deleted below a server that runs"
    for daemon in reversed(running):
        daemon.stop()

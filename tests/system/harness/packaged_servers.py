"""Starts a cluster from the installed Debian packages."""

from packages.machine import Daemon, Machine
from packages.unit import Unit
from tools import wait_until

SERVERS = ("appendfs-master", "appendfs-chunkserver")


def join(machine: Machine) -> None:
    """Gives identities to the chunkservers, the mounts and the operator of a new cluster."""
    machine.shell("""
        umask 077
        appendfs admin --local invite server --uses 3 >/etc/appendfs/chunkserver.join
        appendfs admin --local invite mount | appendfs join
        appendfs admin --local invite operator | appendfs join
    """)


def start_chunkserver(machine: Machine, port: int) -> Daemon:
    server = Unit(machine, SERVERS[1])
    if port == 9410:
        return server.start(APPENDFS_ADVERTISE="127.0.0.1:9410")
    machine.run("install", "-d", "-o", "appendfs", f"/srv/{port}")
    return server.start(APPENDFS_DATA_DIR=f"/srv/{port}/data", APPENDFS_LISTEN=f"127.0.0.1:{port}")


def start_servers(machine: Machine) -> list[Daemon]:
    """Starts a master and three chunkservers. The first of each has its unit's settings."""
    master = Unit(machine, SERVERS[0])
    running = [master.start()]
    # It listens before it serves, and systemd waits for the latter.
    status = ("appendfs", "admin", "--local", "status")
    wait_until(lambda: "alive" in machine.run(*status, check=False))
    master.started(running[0])
    if not machine.has("/etc/appendfs/chunkserver.join"):
        join(machine)
    running += [start_chunkserver(machine, port) for port in (9410, 9420, 9430)]

    def all_alive() -> bool:
        return "3 of 3 alive" in machine.run("appendfs", "admin", "status", check=False)

    wait_until(all_alive)
    return running

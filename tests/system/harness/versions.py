"""Runs processes of other releases."""

import errno
import json
import re
import shutil
import subprocess
from pathlib import Path
from typing import Any

from cluster import EMULATING_APPENDFS, PATIENCE, Cluster, environment
from harness.checkout import CHECKOUT
from tools import fails_with, run, wait_until

_PROTOCOLS = dict(re.findall(r"k(Lowest|Current)Protocol = (\d+)",
                             (CHECKOUT / "common/protocol.h").read_text()))
CURRENT_PROTOCOL = int(_PROTOCOLS["Current"])
# The lowest wire version that this release accepts is that of the previous release.
CURRENT_WIRE = "{Lowest}-{Current}".format_map(_PROTOCOLS)
PREVIOUS_WIRE = "{Lowest}-{Lowest}".format_map(_PROTOCOLS)
PREVIOUS_CLUSTER_VERSION, CURRENT_CLUSTER_VERSION = 11, 12


def restart_as(cluster: Cluster, name: str, versions: str) -> None:
    """Restarts a process as one of a release with these wire versions."""
    cluster.kill(name)
    run(
        EMULATING_APPENDFS, "cluster", "restart", name, "--dir", cluster.dir, timeout=150,
        env=environment(APPENDFS_PROTOCOL=versions),
    )


def elect(cluster: Cluster, name: str) -> None:
    """Asks through the leader's local socket, as an operator must while files are retained."""
    address = cluster.process(name)["address"]

    def leads() -> bool:
        leader = cluster.leader()
        if leader not in (None, address):
            directory = cluster.process(cluster.name_of_server(leader))["data_dir"]
            cluster.cli("--master", f"unix:{directory}/admin.sock", "admin", "masters", "lead",
                        address)
        return bool(leader == address)

    wait_until(leads, PATIENCE, f"{name} leads")


def await_cluster_version(cluster: Cluster, *held_back_by: str) -> None:
    """Waits until exactly these servers hold the version back, or without any, until it is raised.
    The leader must run this release."""
    servers = [cluster.process(name) for name in held_back_by]
    expected = {
        "current": PREVIOUS_CLUSTER_VERSION if servers else CURRENT_CLUSTER_VERSION,
        "available": CURRENT_CLUSTER_VERSION,
        "held_back_by": [f"{one['role']} {one['address']}" for one in servers],
    }

    def is_reported() -> bool:
        reported = cluster.admin_status().get("cluster_version")
        assert reported == expected, reported
        return True

    wait_until(is_reported, PATIENCE, f"the cluster version is {expected}")


def await_refusal(cluster: Cluster, name: str, message: str, appendfs: Path,
                  **settings: str) -> None:
    """Restarts a server with the programs beside `appendfs`, and waits for the message in its log.
    `cluster restart` fails for a server that never becomes ready."""
    cluster.kill(name, "TERM")
    wait_until(lambda: cluster.process(name)["state"] == "dead", PATIENCE)
    log = cluster.dir / "log" / f"{name}.log"
    before = log.read_bytes().count(message.encode())
    run(appendfs, "cluster", "restart", name, "--dir", cluster.dir, "--wait", "2s", check=False,
        env=environment(**settings))
    wait_until(lambda: log.read_bytes().count(message.encode()) > before, PATIENCE,
               f"{name} logs '{message}'")


def use_features(cluster: Cluster) -> str:
    """Stores rules, a retained file and an invitation, which masters of both releases must
    understand. Returns the invitation's token."""
    cluster.cli("mkdir", "/audit", "/pool")
    cluster.cli("retain", "/audit", "1h", "--yes")
    cluster.cli("append", "/audit/log", input="retained\n")
    cluster.cli("seal", "/audit/log")
    cluster.cli("compress", "/pool", "on")
    cluster.cli("rotate", "/pool", "--above", "1G")
    cluster.cli("expire", "/pool", "--above", "20G", "--each", "--yes")
    return str(cluster.cli("admin", "invite", "mount", "--directory", "/pool", "--per-host",
                           "--rights", "append", "--retire-after", "7d", "--uses", "9").stdout)


def check_features(cluster: Cluster, token: str, new_host: str) -> None:
    """Checks that the leader has and enforces what `use_features` has stored."""
    with fails_with(errno.EPERM):
        (cluster.m / "audit/log").unlink()
    assert cluster.cli("cat", "/audit/log").stdout == "retained\n"
    assert "/pool" in cluster.cli("rotate").stdout
    rules = cluster.json("expire", "/pool")["directories"]
    assert [one["each_bytes"] for one in rules if one["path"] == "/pool"] == [20 << 30]
    cluster.join(token, new_host)
    assert new_host in cluster.cli("ls", "/pool").stdout.split()


def install(stage: Path, program: Path) -> None:
    program.unlink(missing_ok=True)
    shutil.copy(stage / "sbin" / "mount.appendfs", program)


class MixedCluster(Cluster):
    """Starts each server from the tree that is `installed` at that time."""

    def __init__(self, installed: Path, masters: int = 3, closed: bool = True) -> None:
        self.installed = installed
        super().__init__(mounts=1, masters=masters, closed=closed)

    def _command(self, verb: str, *arguments: str, check: bool = True) -> Any:
        return json.loads(run(
            self.installed / "bin" / "appendfs", "cluster", verb, *arguments, "--dir", self.dir,
            "--json", check=check, timeout=150, env=environment()).stdout)

    def cli_of(self, stage: Path, *arguments: object,
               check: bool = True) -> subprocess.CompletedProcess[str]:
        return run(stage / "bin" / "appendfs", *arguments, check=check,
                   env=environment(APPENDFS_MASTER=self.master, **self.identity()))

    def names_of(self, role: str) -> list[str]:
        return [one["name"] for one in self.status()["processes"] if one["role"] == role]

    def restart_when_healthy(self, name: str) -> None:
        self.wait_healthy()
        wait_until(lambda: self.all_masters_vote(3), PATIENCE)
        self.kill(name, "TERM")
        wait_until(lambda: self.process(name)["state"] == "dead", PATIENCE)
        self.restart(name)
        assert self.installed in Path(f"/proc/{self.process(name)['pid']}/exe").readlink().parents
        wait_until(lambda: self.all_masters_vote(3), PATIENCE)

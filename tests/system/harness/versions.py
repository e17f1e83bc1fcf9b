"""Runs processes of other releases."""

import json
import re
import shutil
from pathlib import Path
from typing import Any

from cluster import EMULATING_APPENDFS, PATIENCE, Cluster, environment
from harness.checkout import CHECKOUT
from tools import run, wait_until

# A release raises the wire version once, so the previous release has the one below.
_WIRE = int(re.findall(r"kCurrentProtocol = (\d+)",
                       (CHECKOUT / "common/protocol.h").read_text())[0])
CURRENT_WIRE, PREVIOUS_WIRE = f"1-{_WIRE}", f"1-{_WIRE - 1}"


def restart_as(cluster: Cluster, name: str, versions: str) -> None:
    """Restarts a process as one of a release with these wire versions."""
    cluster.kill(name)
    run(
        EMULATING_APPENDFS, "cluster", "restart", name, "--dir", cluster.dir, timeout=150,
        env=environment(APPENDFS_PROTOCOL=versions),
    )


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

    def elect(self, name: str) -> None:
        address = self.process(name)["address"]
        wait_until(lambda: self.leader() == address
                   or not self.cli("admin", "masters", "lead", address, check=False), PATIENCE)

"""Reads the answers of `appendfs admin`."""

import json
from typing import Any

from cluster import Cluster, Questions
from tools import wait_until


def events(cluster: Questions, *arguments: str) -> list[dict[str, Any]]:
    said = cluster.cli("admin", "events", *arguments, "--json").stdout
    return [json.loads(line) for line in said.splitlines()]


def disks_of(cluster: Cluster, name: str) -> list[dict[str, Any]]:
    """The server's data directories, as the master knows them."""
    address = cluster.process(name)["address"]
    servers = cluster.json("admin", "servers")
    return next(server for server in servers if server["address"] == address)["disks"]


def wait_ok(cluster: Questions, timeout: float = 60) -> None:
    def is_ok() -> bool:
        status = cluster.admin_status()
        assert status["health"] == "ok", status["reasons"]
        return True

    wait_until(is_ok, timeout, "the health is ok")

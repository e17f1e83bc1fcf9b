"""Finds the servers of a log's open chunk, and prepares a chunk for a fault."""

import os
from pathlib import Path
from typing import Any

from chaos.hosts import Hosts
from cluster import Cluster
from harness.admin import wait_ok


def append_records(path: Path, records: list[bytes]) -> None:
    with open(path, "ab", buffering=0) as file:
        for record in records:
            # The kernel splits a large write, and returns a short count if only its end is refused.
            while record:
                record = record[file.write(record):]
            os.fsync(file.fileno())


def tail_of(cluster: Cluster | Hosts, path: str) -> dict[str, Any]:
    return dict(cluster.admin_file(path)["chunks"][-1])


def members_of(cluster: Cluster | Hosts, path: str) -> list[str]:
    """Returns the servers of a file's open chunk, starting with its primary."""
    tail = tail_of(cluster, path)
    assert tail["primary_id"], tail
    replicas = sorted(tail["replicas"], key=lambda one: one["server_id"] != tail["primary_id"])
    return [cluster.name_of_server(replica["address"]) for replica in replicas]


def append_on_three(cluster: Cluster | Hosts, path: str, records: list[bytes]) -> list[str]:
    """Appends through the first mount, and returns the three servers of the open chunk.

    The master leaves a server that answers late out of a chunk, and replaces the chunk a minute
    later.
    """
    log = cluster.mount_points[0] / path.lstrip("/")
    for count, record in enumerate(records, 1):
        append_records(log, [record])
        if len(members_of(cluster, path)) == 3:
            append_records(log, records[count:])
            return members_of(cluster, path)
        wait_ok(cluster, timeout=120)
    raise AssertionError(f"no chunk of {path} gets three replicas")

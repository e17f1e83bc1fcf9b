"""Hosts with rights in one directory of a closed cluster."""

import contextlib
from collections.abc import Iterator
from pathlib import Path

from cluster import Cluster

OWNER = 1001


def invite(cluster: Cluster, name: str, *options: str) -> None:
    """Creates the identity `name`."""
    line = cluster.cli("admin", "invite", "mount", "--name", name, *options).stdout
    cluster.join(line, name)


@contextlib.contextmanager
def guest(cluster: Cluster, name: str, rights: str, directory: str = "/web") -> Iterator[Path]:
    """Mounts the cluster as a host that has these rights in `directory`."""
    invite(
        cluster, name, "--directory", directory, "--rights", rights, "--owner", f"{OWNER}:{OWNER}"
    )
    identity = cluster.identity(name)["APPENDFS_IDENTITY"]
    with cluster.mounted(f"identity={identity}") as point:
        yield point

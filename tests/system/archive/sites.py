"""Clusters that archive their files, and clusters that are restored from a bucket."""

from collections.abc import Callable
from datetime import datetime
from pathlib import Path
from typing import Any

from cluster import STAGE, Cluster, Questions, environment
from tools import run, wait_until

MakeCluster = Callable[..., Cluster]


def start_site(
    make_cluster: MakeCluster, file: Path, park_after: str = "1s", **arguments: Any
) -> Cluster:
    """A cluster with the directory /web, which has no rule yet."""
    settings = {"APPENDFS_ARCHIVE": str(file), **arguments.pop("settings", {})}
    cluster = make_cluster(settings=settings, **{"mounts": 1, **arguments})
    cluster.cli("admin", "config", "set", "archive-period", "1s")
    cluster.cli("admin", "config", "set", "park-after", park_after)
    cluster.cli("mkdir", "/web")
    return cluster


def restore_site(
    make_cluster: MakeCluster, file: Path, *options: str, closed: bool = False
) -> tuple[Cluster, str]:
    """A cluster in empty directories, from the bucket alone, and the output of the restore."""
    output = []

    def restore(directory: Path) -> None:
        output.append(run(
            STAGE / "sbin" / "appendfs-master", "--data-dir", directory / "master", "--archive",
            file, "--restore-archive", "--servers-lost", *options, env=environment(), timeout=900,
        ).stdout)

    settings = {"APPENDFS_ARCHIVE": str(file)}
    return make_cluster(settings=settings, mounts=1, closed=closed, prepare=restore), output[0]


def archive_of(cluster: Questions) -> Any:
    return cluster.admin_status()["archive"]


def restorable_time(cluster: Questions) -> float:
    """The time up to which archived files can be restored, since the epoch; 0 if there is none."""
    shown = archive_of(cluster)["data_as_of"]
    return datetime.fromisoformat(shown).timestamp() if shown else 0


def await_tier(cluster: Questions, path: str, tier: str, seconds: float = 90) -> None:
    """Waits until all chunks of the file are in the tier, with the replicas that it needs."""
    def has_arrived() -> bool:
        found = {(one["tier"], len(one["replicas"])) for one in cluster.admin_file(path)["chunks"]}
        assert found == {(tier, 0 if tier == "cold" else 3)}, found
        return True

    wait_until(has_arrived, seconds, f"{path} is {tier}")


def await_no_replicas(cluster: Questions) -> None:
    # A server's count lacks a new replica until its next heartbeat.
    wait_until(lambda: cluster.admin_status()["open_chunks"] == 0
               and not any(server["chunks"] for server in cluster.json("admin", "servers")))


def sweep(cluster: Cluster) -> None:
    log = cluster.dir / "log" / "master.log"
    before = log.read_text().count("archive swept")
    cluster.cli("archive", "check")
    wait_until(lambda: log.read_text().count("archive swept") > before)

"""A host whose deduplication entry has left a log's chunks still delivers exactly once."""

import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from cluster import PATIENCE, Cluster
from harness.logs import contents, opened, rotate, write_synced
from harness.offline_host import OfflineHost
from tools import wait_until


@pytest.fixture
def cluster(make_cluster: Callable[..., Cluster]) -> Cluster:
    return make_cluster(mounts=1, settings={"APPENDFS_SESSION_TIMEOUT": "8"})


def continue_without_the_host(cluster: Cluster) -> None:
    wait_until(lambda: cluster.admin_status()["spools"]["silent"] == 1, PATIENCE)
    rotate(cluster, "/app.log")
    cluster.cli("append", "/app.log", input="other\n")


def was_woken(cluster: Cluster) -> bool:
    return "a silent host has returned" in (cluster.dir / "log" / "master.log").read_text()


@pytest.mark.slow
@pytest.mark.parametrize("is_sealed", [False, True])
def test_batches_whose_delivery_the_spool_has_forgotten(
    cluster: Cluster, tmp_path: Path, is_sealed: bool
) -> None:
    host, snapshot = OfflineHost(cluster, tmp_path / "host"), tmp_path / "snapshot"
    host.mount()
    with opened(host.point / "app.log") as log:
        write_synced(log, b"one\n")
        host.await_drained()
        with cluster.servers_paused():
            write_synced(log, b"two\n")
            with host.paused():
                shutil.copytree(host.spool, snapshot, ignore=shutil.ignore_patterns("*.tmp"))
    host.await_drained()
    host.crash()
    continue_without_the_host(cluster)
    if is_sealed:
        cluster.cli("seal", "/app.log")

    shutil.rmtree(host.spool)
    snapshot.rename(host.spool)
    host.mount()
    host.await_drained()
    assert contents(cluster.m / "app.log") == [b"one\ntwo\n", b"other\n"]
    assert host.spool_stats()["refused_bytes"] == 0
    assert was_woken(cluster) != is_sealed
    host.unmount()


@pytest.mark.slow
def test_open_does_not_offer_a_tail_that_lacks_the_entry(cluster: Cluster, tmp_path: Path) -> None:
    host = OfflineHost(cluster, tmp_path / "host")
    host.mount()
    with opened(host.point / "app.log") as log:
        write_synced(log, b"one\n")
    host.await_drained()
    host.crash()
    continue_without_the_host(cluster)

    host.mount()  # resumes the session, because the kernel is the same
    with opened(host.point / "app.log") as log:
        write_synced(log, b"two\n")
    host.await_drained()
    assert contents(cluster.m / "app.log") == [b"one\n", b"other\ntwo\n"]
    assert was_woken(cluster)
    host.unmount()

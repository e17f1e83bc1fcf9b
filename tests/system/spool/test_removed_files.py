"""Removed files leave nothing behind on a host that logs."""

import contextlib
import os
from collections.abc import Iterator

import pytest

from cluster import PATIENCE, Cluster, mounts_below
from harness.logger_mount import logger_mount
from harness.logs import opened, write_synced
from tools import run, wait_until


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    with contextlib.closing(Cluster(mounts=1)) as one:
        yield one


def test_own_removal_saves_undelivered_records(cluster: Cluster) -> None:
    """No read has returned them, so a program that archives and removes the files lacks them."""
    names = ("unlinked", "replaced", "linked", "foreign", "continued")
    for name in (*names, "new"):
        os.mknod(cluster.m / name)
    os.link(cluster.m / "linked", cluster.m / "link")
    with logger_mount(cluster, "host") as host:
        with opened(host.point / "continued") as continued, cluster.servers_paused("chunkserver"):
            for name in names:
                with opened(host.point / name) as log:
                    write_synced(log, b"before\n")
            for name in ("unlinked", "linked", "continued"):
                (host.point / name).unlink()
            (host.point / "new").rename(host.point / "replaced")
            for name in ("foreign", "link"):
                (cluster.m / name).unlink()
            write_synced(continued, b"after\n")
        host.await_drained()
    refused = {path.stem: path.read_text() for path in cluster.dir.glob("spool-host/refused/*")}
    assert refused == dict.fromkeys(names, "before\n") | {"continued": "before\nafter\n"}


def test_own_removal_deletes_delivered_records(cluster: Cluster) -> None:
    with logger_mount(cluster, "host") as host:
        for number in range(10):
            path = host.point / f"job-{number}"
            with opened(path) as log, path.open("rb", buffering=0) as reader:
                with cluster.servers_paused("chunkserver"):
                    write_synced(log, b"line\n")
                assert reader.read() == b"line\n"  # the end of file waits for the spool
                path.unlink()
        host.await_drained()
    assert not list(cluster.dir.glob("spool-host/refused/*"))


def test_kernel_forgets_the_files_that_another_host_has_removed(cluster: Cluster) -> None:
    never_evicted = 256  # kMinEntriesToEvict
    names = [f"job-{number}" for number in range(2 * never_evicted)]
    with logger_mount(cluster, "host") as host:
        # A mount on a file that was only renamed must survive.
        os.mknod(host.point / "covered")
        (cluster.dir / "cover").touch()
        run("mount", "--bind", cluster.dir / "cover", host.point / "covered")
        (cluster.m / "covered").rename(cluster.m / "renamed")
        for name in names:
            os.mknod(host.point / name)
            (cluster.m / name).unlink()
        wait_until(lambda: cluster.json("mount-stats", host.point)["inodes"] <= never_evicted,
                   PATIENCE, "the kernel has forgotten the files")
        assert str(host.point / "covered") in mounts_below(host.point)
        assert not (host.point / "covered").exists()  # this lookup detaches it

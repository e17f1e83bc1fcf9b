"""A line is both in its log and in the spool when the host loses its identity. The line is not
appended again, or the host reports that it may have been."""

import contextlib
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import PATIENCE, STAGE, Cluster, environment
from harness.offline_host import OfflineHost
from tools import run, wait_until

TEXT = "first\nin flight\n"
REFUSED = 4


def enrol(cluster: Cluster) -> None:
    (cluster.dir / "identities" / "web.pem").unlink(missing_ok=True)  # or `join` would keep it
    cluster.join(cluster.cli("admin", "invite", "mount").stdout, "web")


@pytest.fixture
def host(tmp_path: Path) -> Iterator[OfflineHost]:
    """Has crashed. An earlier copy of its spool stands for the lost acknowledgement."""
    with contextlib.closing(Cluster(mounts=0)) as cluster:
        enrol(cluster)
        host = OfflineHost(cluster, tmp_path / "web", identity="web")
        host.mount()
        with open(host.point / "log", "a", buffering=1) as log:
            log.write("first\n")
            wait_until(lambda: cluster.cli("cat", "/log").stdout, PATIENCE)
            host.await_drained()
            cluster.lose_power("cs1", "cs2", "cs3")
            log.write("in flight\n")
        host.crash()
        shutil.copytree(host.spool, tmp_path / "copy")
        cluster.start()
        host.mount()
        host.await_drained()
        host.crash()
        shutil.rmtree(host.spool)
        (tmp_path / "copy").rename(host.spool)
        yield host
        host.unmount()


def deliver(host: OfflineHost) -> int:
    host.mount()
    return int(host.cluster.cli("umount", "--wait", "1m", host.point, check=False).returncode)


@pytest.mark.slow
def test_restore_keeps_the_session(host: OfflineHost, tmp_path: Path) -> None:
    cluster, data = host.cluster, host.cluster.dir / "master"
    cluster.cli("admin", "backup", tmp_path / "backup")
    cluster.lose_power()
    shutil.rmtree(data)
    run(STAGE / "sbin" / "appendfs-master", "--data-dir", data, "--restore", tmp_path / "backup",
        env=environment())
    # The master is not ready before the chunkservers are back.
    cluster.cli("cluster", "restart", "master", "--dir", cluster.dir, "--wait=1s", check=False)
    invite = ("--master", f"unix:{data}/admin.sock", "admin", "invite", "operator")
    cluster.join(wait_until(lambda: cluster.cli(*invite).stdout, PATIENCE))
    for server in ("cs1", "cs2", "cs3"):
        (cluster.dir / server / "identity.pem").unlink()
    cluster.start()
    enrol(cluster)
    assert deliver(host) == 0
    assert cluster.cli("cat", "/log").stdout == TEXT


def test_second_join_without_a_revocation_is_reported(host: OfflineHost) -> None:
    enrol(host.cluster)
    assert deliver(host) == REFUSED
    assert "(log)" in (host.spool / "refused" / "duplicates").read_text()


def test_lost_identity_file_of_the_spool_is_reported(host: OfflineHost) -> None:
    (host.spool / "spool").unlink()
    assert deliver(host) == REFUSED


@pytest.mark.slow
def test_session_that_is_lost_after_a_boot_in_an_outage_is_reported(host: OfflineHost) -> None:
    cluster = host.cluster
    enrol(cluster)
    cluster.lose_power()
    host.mount(during_outage=True)
    cluster.start()
    assert cluster.cli("umount", "--wait", "1m", host.point, check=False).returncode == REFUSED
    assert "(log)" in (host.spool / "refused" / "duplicates").read_text()

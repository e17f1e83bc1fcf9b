"""A host's directory has one set of locks, which its mount keeps."""

import errno
from collections.abc import Iterator

import pytest

from cluster import STAGE, Cluster
from harness.joined_host import JoinedHost, invite_hosts
from harness.logs import APPEND, append_synced, rotate
from harness.programs import DONE, programs
from harness.python_package import appendfs
from tools import wait_until

TRY = "fcntl.flock(fd, EX | NB)"
REFUSED = errno.errorcode[errno.EOPNOTSUPP]


@pytest.fixture
def host(cluster: Cluster, request: pytest.FixtureRequest) -> Iterator[JoinedHost]:
    joined = JoinedHost(cluster, request.node.originalname.replace("_", "-")[5:40].strip("-"))
    yield joined.start(invite_hosts(cluster, "/hosts", 1))
    joined.run_hook()


def test_other_mounts_get_no_lock(cluster: Cluster, host: JoinedHost) -> None:
    (host.point / "jobs").mkdir()
    path = f"hosts/{host.name}/jobs/log"
    with programs() as start:
        holder = start(host.point / "jobs/log")
        assert holder.ask(TRY) == DONE
        holder.write(b"line\n", sync=True)
        wait_until(lambda: (cluster.m / path).stat().st_size > 0)
        rotate(cluster, f"/{path}", host.point / "jobs")
        assert start(host.point / "jobs/log").ask(TRY) == "EAGAIN"
        operator = start(cluster.m / path)
        for call in TRY, "fcntl.flock(fd, SH)", "setlk(W, wait=True)", "ofd(R)", "getlk(W)":
            assert operator.ask(call) == REFUSED, call
        assert start(cluster.m / "hosts/outside.lock").ask(TRY) == DONE


def test_libraries_get_no_lock(cluster: Cluster, host: JoinedHost) -> None:
    append_synced(host.point / "log", b"line\n")
    (identity,) = host.disk.rglob("*.pem")
    for path, file, remedy in (
        (f"/hosts/{host.name}/log", cluster.identity()["APPENDFS_IDENTITY"], "on that host"),
        ("/log", identity, "this host's mount"),
    ):
        with appendfs.connect(cluster.master, identity=str(file)) as client, \
                client.open(path, "ab", buffering=0) as log, \
                pytest.raises(OSError, match=remedy) as refusal:
            log.lock(wait=0)
        assert refusal.value.errno == errno.EOPNOTSUPP


def test_host_that_boots_in_an_outage_locks(cluster: Cluster, host: JoinedHost) -> None:
    host.run_hook()
    with cluster.servers_paused(), programs() as start:
        host.mount("connect_timeout=100ms")
        assert start(host.point / "log", APPEND).ask(TRY) == DONE
        assert start(host.point / "log", APPEND).ask(TRY) == "EAGAIN"


def test_mount_without_a_spool_keeps_its_locks(cluster: Cluster, host: JoinedHost) -> None:
    host.run_hook()
    host.run(STAGE / "sbin" / "mount.appendfs", cluster.master, host.point)
    with programs() as start:
        holder, rival = start(host.point / "log"), start(host.point / "log")
        assert holder.ask(TRY) == DONE
        host.cli("mount-restart", host.point)
        with cluster.servers_paused():
            assert rival.ask(TRY) == "EAGAIN"

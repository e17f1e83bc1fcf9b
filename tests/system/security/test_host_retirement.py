"""Hosts of a token with --retire-after leave by themselves, unless they may have lines."""

import contextlib
import itertools
from collections.abc import Iterator

import pytest

from cluster import PATIENCE, Cluster
from harness.fleet import Fleet
from harness.joined_host import JoinedHost, invite_hosts
from harness.logs import append_synced
from harness.processes import kill_mount
from tools import run, wait_until

DISKS = itertools.count()


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with contextlib.closing(Cluster(mounts=1, settings={"APPENDFS_SESSION_TIMEOUT": "5"})) as one:
        Fleet(one)
        yield one


@pytest.fixture(scope="module", name="token")
def fixture_token(cluster: Cluster) -> str:
    return invite_hosts(cluster, "/hosts", 100, "--retire-after", "3s")


def new_host(cluster: Cluster, name: str, token: str) -> JoinedHost:
    return JoinedHost(cluster, name, f"{name}.{next(DISKS)}").start(token)


def await_state(host: JoinedHost, state: str) -> None:
    wait_until(lambda: host.record()["host_state"] == state, PATIENCE, f"{host.name} is {state}")


def test_successor_of_a_stopped_host_gets_its_name(cluster: Cluster, token: str) -> None:
    for line in "first\n", "second\n":
        host = new_host(cluster, "reused", token)
        host.log(line)
        host.run_hook()
        await_state(host, "retired")
    assert cluster.cli("cat", "/hosts/reused/app.log").stdout == "first\nsecond\n"


def test_directory_passes_on_only_if_token_and_host_retire(cluster: Cluster, token: str) -> None:
    lasting = invite_hosts(cluster)
    retired = new_host(cluster, "left", token)
    retired.log("line\n")
    retired.run_hook()
    await_state(retired, "retired")
    assert JoinedHost(cluster, "left").join(lasting)["name"] == "left-2"

    revoked = new_host(cluster, "revoked", lasting)
    revoked.log("line\n")
    revoked.run_hook()
    cluster.cli("admin", "identities", "rm", "revoked")
    assert JoinedHost(cluster, "revoked").join(token)["name"] == "revoked-2"


@pytest.mark.slow
def test_silent_host_retires_only_after_its_dismissal(cluster: Cluster, token: str) -> None:
    lost = new_host(cluster, "lost", token)
    lost.log("line\n")
    kill_mount(cluster.json("mount-stats", lost.point))
    run("umount", "-l", lost.point)
    await_state(lost, "silent")
    later = new_host(cluster, "later", token)
    later.run_hook()
    await_state(later, "retired")
    assert lost.record()["host_state"] == "silent"
    cluster.cli("admin", "sessions", "dismiss", "--all")
    await_state(lost, "retired")


def test_retired_host_that_returns_delivers_after_a_join(cluster: Cluster, token: str) -> None:
    host = new_host(cluster, "returning", token)
    host.log("before\n")
    host.run_hook()
    await_state(host, "retired")
    host.mount("connect_timeout=2s")
    append_synced(host.point / "app.log", "while retired\n")
    wait_until(lambda: "join" in cluster.json("mount-stats", host.point)["spool"]["trouble"])
    host.join(token)
    host.run_hook()
    assert cluster.cli("cat", "/hosts/returning/app.log").stdout == "before\nwhile retired\n"


def test_empty_directory_of_a_retired_host_goes_under_its_own_rule(
    cluster: Cluster, token: str
) -> None:
    host = new_host(cluster, "empty", token)
    (host.point / "shop").mkdir()
    cluster.cli("expire", "/hosts/empty", "--after", "30d", "--above", "1G")
    host.run_hook()
    wait_until(lambda: not (cluster.m / "hosts/empty").exists(), 2 * PATIENCE)


def test_rm_takes_several_names(cluster: Cluster) -> None:
    token = invite_hosts(cluster)
    hosts = [JoinedHost(cluster, name) for name in ("one", "two")]
    for host in hosts:
        host.join(token)
    result = cluster.cli("admin", "identities", "rm", "one", "unknown", "two", check=False)
    assert result.returncode and "unknown" in result.stderr
    assert [host.record()["state"] for host in hosts] == ["ended"] * 2


@pytest.mark.parametrize("options", ["--per-host --retire-after 7", "--retire-after 7d"])
def test_bad_retirement_is_refused(cluster: Cluster, options: str) -> None:
    result = cluster.cli("admin", "invite", "mount", "--directory", "/hosts", *options.split(),
                         check=False)
    assert result.returncode and "--retire-after" in result.stderr

"""The fleet of README.md works at each step of a rolling upgrade from the previous release,
and of a downgrade before the cluster version is raised.

The older processes are today's code with that release's wire version (tests/emulation).
`./dev matrix mount` runs its real programs.
"""

import contextlib
from collections.abc import Iterator

import pytest

from cluster import APPENDFS, EMULATING_APPENDFS, PATIENCE, Cluster, environment
from harness.fleet import SERVICE, TOP, WWW_DATA, Fleet, acting_as, service_path
from harness.logger_mount import LoggerMount, logger_mount
from harness.logs import append_synced
from harness.versions import (
    CURRENT_WIRE, PREVIOUS_WIRE, await_cluster_version, await_refusal, check_features, elect,
    restart_as, use_features,
)
from tools import run, wait_until

pytestmark = pytest.mark.several_masters

HOSTS = {"old": PREVIOUS_WIRE, "new": ""}
CHUNKSERVERS = ("cs1", "cs2", "cs3")


def upgrade_servers(cluster: Cluster) -> Iterator[str]:
    """Yields at each mix of releases that docs/operations/upgrade.md leads through: up to the last
    master, back to the previous release, and then to the end."""
    def restart(versions: str, *names: str) -> None:
        for name in names:
            restart_as(cluster, name, versions)
            cluster.wait_healthy()
            wait_until(lambda: cluster.all_masters_vote(3), PATIENCE)

    restart(CURRENT_WIRE, "cs1")
    yield "mixed-chunkservers"
    restart(CURRENT_WIRE, "cs2", "cs3", "master1", "master2")
    elect(cluster, "master1")
    token = use_features(cluster)
    yield "new-leader"
    await_cluster_version(cluster, "master3")
    elect(cluster, "master3")
    yield "old-leader"

    restart(PREVIOUS_WIRE, *CHUNKSERVERS, "master1", "master2")
    check_features(cluster, token, "after-downgrade")
    yield "old-servers"

    restart(CURRENT_WIRE, *CHUNKSERVERS, "master1", "master2", "master3")
    await_cluster_version(cluster)
    await_refusal(cluster, "cs1", "cluster version", EMULATING_APPENDFS,
                  APPENDFS_PROTOCOL=PREVIOUS_WIRE)
    wait_until(lambda: cluster.admin_status()["servers_alive"] == 2, PATIENCE)
    run(APPENDFS, "cluster", "restart", "cs1", "--dir", cluster.dir, timeout=150, env=environment())
    cluster.wait_healthy()
    check_features(cluster, token, "after-upgrade")
    yield "new-servers"


def log_line(host: LoggerMount, line: str) -> None:
    with acting_as(WWW_DATA):
        append_synced(host.point / SERVICE / "app.log", line + "\n")
    host.await_drained()


def search(cluster: Cluster, versions: str, *arguments: str) -> list[str]:
    variables = environment(APPENDFS_MASTER=cluster.master, APPENDFS_PROTOCOL=versions,
                            **cluster.identity())
    program = APPENDFS if versions == CURRENT_WIRE else EMULATING_APPENDFS
    done = run(program, "grep", "-rh", "--since", "1h", *arguments, TOP, env=variables)
    return sorted(done.stdout.splitlines())


def test_hosts_and_readers_of_both_releases_work_throughout() -> None:
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(contextlib.closing(
            Cluster(mounts=1, masters=3, settings={"APPENDFS_PROTOCOL": PREVIOUS_WIRE})))
        wait_until(lambda: cluster.all_masters_vote(3), PATIENCE)
        fleet = Fleet(cluster)
        hosts = {}
        for name, versions in HOSTS.items():
            fleet.enrol(name)
            hosts[name] = stack.enter_context(
                logger_mount(cluster, name, identity=name, versions=versions))
            Fleet.prepare(hosts[name].point)

        written: list[str] = []
        for step in upgrade_servers(cluster):
            for name, host in hosts.items():
                log_line(host, f"{step} {name} before")
                # A new leader refuses this until the clients have reported their open files.
                wait_until(lambda: cluster.cli("rotate", service_path(name), "--now"), PATIENCE)
                log_line(host, f"{step} {name} after")
                written += [f"{step} {name} before", f"{step} {name} after"]
            for versions in PREVIOUS_WIRE, CURRENT_WIRE:
                assert search(cluster, versions, "e") == sorted(written), (step, versions)

        cluster.wait_healthy()
        assert cluster.json("admin", "fsck", "--read")["well"]

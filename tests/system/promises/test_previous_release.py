"""The fleet of README.md works at each step of a rolling upgrade from the previous release.

The older processes are today's code with that release's wire version (tests/emulation).
`./dev matrix mount` runs its real programs.
"""

import contextlib
from collections.abc import Iterator

import pytest

from cluster import APPENDFS, EMULATING_APPENDFS, PATIENCE, Cluster, environment
from harness.fleet import INVITE, RULES, SERVICE, TOP, WWW_DATA, Fleet, acting_as, service_path
from harness.logger_mount import LoggerMount, logger_mount
from harness.logs import append_synced
from harness.versions import CURRENT_WIRE, PREVIOUS_WIRE, restart_as
from tools import run, wait_until

pytestmark = pytest.mark.several_masters

ROTATE, EXPIRE = RULES
EXPIRE_EACH = [*EXPIRE, "--each"]  # which the older masters do not know
HOSTS = {"old": PREVIOUS_WIRE, "new": ""}


def upgrade_servers(cluster: Cluster) -> Iterator[str]:
    """Yields at each mix of releases that docs/operations/upgrade.md leads through."""
    def upgrade(*names: str) -> None:
        for name in names:
            restart_as(cluster, name, CURRENT_WIRE)
            cluster.wait_healthy()
            wait_until(lambda: cluster.all_masters_vote(3), PATIENCE)

    def elect(name: str) -> None:
        address = cluster.process(name)["address"]
        wait_until(lambda: cluster.leader() == address
                   or not cluster.cli("admin", "masters", "lead", address, check=False), PATIENCE)

    yield "old-servers"
    upgrade("cs1")
    yield "mixed-chunkservers"
    upgrade("cs2", "cs3", "master1")
    elect("master1")
    yield "new-leader"
    assert cluster.cli(*EXPIRE_EACH[1:], check=False).returncode != 0
    elect("master2")
    yield "old-leader"
    upgrade("master2", "master3")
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
        token = cluster.cli(*INVITE[1:]).stdout
        cluster.cli(*ROTATE[1:])
        hosts = {}
        for name, versions in HOSTS.items():
            cluster.join(token, name)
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
            # An older chunkserver ignores the second pattern.
            assert search(cluster, CURRENT_WIRE, step, "--and", "old after") == [
                f"{step} old after"]

        wait_until(lambda: cluster.cli(*EXPIRE_EACH[1:]), PATIENCE)
        log_line(hosts["old"], "under the new rule")
        assert search(cluster, PREVIOUS_WIRE, "rule") == ["under the new rule"]
        cluster.wait_healthy()
        assert cluster.json("admin", "fsck", "--read")["well"]

"""A fleet's cluster goes from the previous release to this one and back, as
docs/operations/upgrade.md describes, while two hosts log and readers of both releases follow.
The hosts share a log, or each has its own directory.

APPENDFS_RELEASED_STAGE names the release's installed tree.
"""

import contextlib
import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from cluster import PATIENCE, STAGE, environment
from harness.logger_mount import LoggerMount, logger_mount
from harness.processes import daemon_of
from harness.versions import MixedCluster, install
from tools import daemon, run, wait_until

SERVICE_USER = 1001
HOSTS = ("holding", "reopening")
# Logs until its input ends, and prints the number of each line once that is acknowledged.
SERVICE = """
import itertools, os, select, sys
path, host = sys.argv[1:]
for number in itertools.count():
    if number == 0 or host == "reopening":
        log = open(path, "ab", buffering=0)
    log.write(f"{host} {number}\\n".encode())
    os.fsync(log)
    print(number, flush=True)
    if select.select([0], [], [], 0.02)[0]:
        break
"""


class Load:
    """The writers and the readers of the logs."""

    def __init__(self, cluster: MixedCluster, directory: Path, stack: contextlib.ExitStack,
                 logs: list[str]) -> None:
        self.cluster, self.directory, self.stack, self.logs = cluster, directory, stack, logs
        self.pattern = logs[0].replace(HOSTS[0], "*")
        self.variables = environment(APPENDFS_MASTER=cluster.master, **cluster.identity())
        self.services: dict[str, subprocess.Popen[bytes]] = {}
        self.shipped = ""  # by the runs with a cursor

    def start(self, name: str, *command: object, **options: Any) -> Any:
        with open(self.directory / name, "wb") as output:
            return self.stack.enter_context(daemon(*command, stdout=output, **options))

    def start_service(self, host: LoggerMount) -> None:
        name = host.point.name
        self.services[name] = self.start(
            name, "setpriv", f"--reuid={SERVICE_USER}", f"--regid={SERVICE_USER}", "--clear-groups",
            sys.executable, "-Ic", SERVICE, host.point / "web/app.log", name, stdin=subprocess.PIPE)

    def start_follower(self, name: str, stage: Path) -> None:
        self.start(name, stage / "bin" / "appendfs", "tail", "-qFn+1", self.pattern,
                   env=self.variables)
        wait_until(lambda: self.output_of(name), PATIENCE)

    def output_of(self, name: str) -> str:
        return (self.directory / name).read_text()

    def await_lines(self) -> None:
        for name in self.services:
            before = self.output_of(name).count("\n")
            wait_until(lambda: self.output_of(name).count("\n") > before + 5, PATIENCE, name)

    def ship(self, stage: Path) -> None:
        self.shipped += run(stage / "bin" / "appendfs", "tail", "-qn+1", "--cursor",
                            self.directory / "cursor", self.pattern, env=self.variables).stdout

    def rotate_and_ship(self, stage: Path) -> None:
        self.await_lines()
        for log in self.logs:
            wait_until(lambda: self.cluster.cli("cat", log).stdout, PATIENCE)
            # A new leader refuses this until the clients have reported their open files.
            wait_until(lambda: self.cluster.cli("rotate", log, "--now"), PATIENCE)
        self.ship(stage)

    def by_log(self, output: str) -> list[str]:
        """Sorts the lines by their log, and keeps their order within each."""
        return sorted(output.splitlines(), key=lambda line: len(self.logs) > 1 and line.split()[0])

    def stop_services(self) -> None:
        for service in self.services.values():
            service.communicate(timeout=PATIENCE)
            assert service.returncode == 0


def replace_servers(cluster: MixedCluster, stage: Path) -> Iterator[None]:
    """Yields after each restart, and under a leader of each release while the masters are mixed."""
    cluster.installed = stage
    masters = cluster.names_of("master")
    for name in cluster.names_of("chunkserver") + masters:
        cluster.restart_when_healthy(name)
        yield
        for leader in (name, masters[-1]) if name in masters[:-1] else ():
            cluster.elect(leader)
            yield


def prepare_logs(cluster: MixedCluster, per_host: bool) -> list[str]:
    """Enrols the hosts as the previous release recommends, and returns the paths of their logs."""
    options = ["--directory", "/hosts", "--per-host", "--rights", "append",
               "--owner", f"{SERVICE_USER}:{SERVICE_USER}"] if per_host else []
    token = cluster.cli("admin", "invite", "mount", "--uses", "2", *options).stdout
    for name in HOSTS:
        cluster.join(token, name)
    directories = [f"hosts/{name}/web" for name in HOSTS] if per_host else ["web"]
    run("install", "-d", "-o", str(SERVICE_USER), *(cluster.m / one for one in directories))
    top = "/hosts" if per_host else "/web"
    cluster.cli("rotate", top, "--above", "1G")
    cluster.cli("expire", top, "--after", "30d", "--yes")
    return [f"/{one}/app.log" for one in directories]


@pytest.mark.seconds(900)
@pytest.mark.parametrize("per_host", [False, True], ids=["shared", "per-host"])
def test_upgrade_and_downgrade_keep_each_line(tmp_path: Path, per_host: bool) -> None:
    released = Path(os.environ["APPENDFS_RELEASED_STAGE"]).resolve()
    program = tmp_path / "mount.appendfs"
    install(released, program)
    with contextlib.closing(MixedCluster(released)) as cluster, contextlib.ExitStack() as stack:
        wait_until(lambda: cluster.all_masters_vote(3), PATIENCE)
        load = Load(cluster, tmp_path, stack, prepare_logs(cluster, per_host))
        hosts = [stack.enter_context(logger_mount(cluster, name, identity=name, program=program))
                 for name in HOSTS]
        for host in hosts:
            load.start_service(host)
        followers = {"released follower": released, "new follower": STAGE}
        for name, stage in followers.items():
            load.start_follower(name, stage)
        load.ship(released)

        for _ in replace_servers(cluster, STAGE):
            load.rotate_and_ship(released)
        install(STAGE, program)
        cluster.cli("mount-restart", hosts[0].point)
        with cluster.servers_paused():  # the second host changes its daemon with a filled spool
            load.await_lines()
            cluster.cli("mount-restart", hosts[1].point)
            load.await_lines()
        assert all(program.samefile(f"/proc/{daemon_of(host.keeper)}/exe") for host in hosts)
        load.rotate_and_ship(STAGE)
        for _ in replace_servers(cluster, released):
            load.rotate_and_ship(STAGE)

        load.stop_services()
        for host in hosts:
            host.await_drained()
        load.ship(released)
        whole = cluster.cli("cat", "--since", "1d", *load.logs).stdout
        for name in load.services:
            own = [line.split()[1] for line in whole.splitlines() if line.startswith(name)]
            assert own == load.output_of(name).split()
        assert load.by_log(load.shipped) == whole.splitlines()
        for name in followers:
            wait_until(lambda: len(load.output_of(name)) >= len(whole), PATIENCE, name)
            assert load.by_log(load.output_of(name)) == whole.splitlines()
        cluster.wait_healthy()
        assert cluster.json("admin", "fsck", "--read")["well"]

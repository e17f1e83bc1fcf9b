"""A fleet's cluster is upgraded from the previous release, as docs/operations/upgrade.md
describes: up to the last master, back again, and then until the cluster version is raised.
Meanwhile two hosts log, and readers of both releases follow. The hosts share a log, or each has its
own directory.

APPENDFS_RELEASED_STAGE names the release's installed tree.
"""

import contextlib
import os
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from cluster import PATIENCE, STAGE, environment
from harness.logger_mount import LoggerMount, logger_mount
from harness.logs import append_synced
from harness.processes import daemon_of
from harness.versions import (
    CURRENT_CLUSTER_VERSION, MixedCluster, await_cluster_version, await_refusal, check_features,
    elect, install, use_features,
)
from harness.whole_logs import next_time_argument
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
            wait_until(lambda: self.cluster.cli_of(stage, "cat", log).stdout, PATIENCE)
            # A new leader refuses this until the clients have reported their open files.
            wait_until(lambda: self.cluster.cli_of(stage, "rotate", log, "--now"), PATIENCE)
        self.ship(stage)

    def by_log(self, output: str) -> list[str]:
        """Sorts the lines by their log, and keeps their order within each."""
        return sorted(output.splitlines(), key=lambda line: len(self.logs) > 1 and line.split()[0])

    def stop_services(self) -> None:
        for service in self.services.values():
            service.communicate(timeout=PATIENCE)
            assert service.returncode == 0


def replace_servers(cluster: MixedCluster, stage: Path, masters: list[str]) -> Iterator[None]:
    """Restarts all chunkservers and these masters. Yields after each restart, and under a leader of
    each release while the masters are mixed. The last of all masters is always replaced last."""
    cluster.installed = stage
    last = cluster.names_of("master")[-1]
    for name in cluster.names_of("chunkserver") + masters:
        cluster.restart_when_healthy(name)
        yield
        for leader in (last, name) if name in masters and name != last else ():
            elect(cluster, leader)
            yield


def prepare_logs(cluster: MixedCluster, released: Path, per_host: bool) -> list[str]:
    """Enrols the hosts as the previous release recommends, and returns the paths of their logs."""
    options = ["--directory", "/hosts", "--per-host", "--rights", "append"] if per_host else []
    token = cluster.cli_of(released, "admin", "invite", "mount", "--uses", "2", *options).stdout
    for name in HOSTS:
        cluster.join(token, name)
    directories = [f"hosts/{name}/web" for name in HOSTS] if per_host else ["web"]
    run("install", "-d", "-o", str(SERVICE_USER), *(cluster.m / one for one in directories))
    top, limit = ("/hosts", ["--above", "20G", "--each"]) if per_host else ("/web", [])
    cluster.cli_of(released, "rotate", top, "--above", "1G")
    cluster.cli_of(released, "expire", top, "--after", "30d", *limit, "--yes")
    return [f"/{one}/app.log" for one in directories]


def upgrade_mount(host: LoggerMount, program: Path) -> None:
    install(STAGE, program)
    host.cluster.cli("mount-restart", host.point)
    assert program.samefile(f"/proc/{daemon_of(host.keeper)}/exe")


def check_released_servers_are_refused(cluster: MixedCluster, released: Path, load: Load) -> None:
    """Each of them works again with this release."""
    appendfs = released / "bin" / "appendfs"
    await_refusal(cluster, "cs1", "cluster version", appendfs)
    wait_until(lambda: cluster.admin_status()["servers_alive"] == 2, PATIENCE)
    load.await_lines()
    assert cluster.admin_status()["servers_alive"] == 2
    cluster.restart("cs1")
    cluster.wait_healthy()

    # A replicated master of 0.6.0 reads the format only when it leads, so the others refuse it.
    await_refusal(cluster, "master1", f"version has been raised to {CURRENT_CLUSTER_VERSION}",
                  appendfs)
    wait_until(cluster.leader, PATIENCE)
    load.rotate_and_ship(released)
    assert not cluster.master_states()[cluster.process("master1")["address"]]["reachable"]
    cluster.kill("master1")
    cluster.restart("master1")
    wait_until(lambda: cluster.all_masters_vote(3), PATIENCE)
    elect(cluster, "master1")
    await_cluster_version(cluster)


@pytest.mark.seconds(1200)
@pytest.mark.parametrize("per_host", [False, True], ids=["shared", "per-host"])
def test_upgrade_and_downgrade_keep_each_line(tmp_path: Path, per_host: bool) -> None:
    released = Path(os.environ["APPENDFS_RELEASED_STAGE"]).resolve()
    programs = [tmp_path / f"{name}-sbin" / "mount.appendfs" for name in HOSTS]
    for program in programs:
        program.parent.mkdir()
        install(released, program)
    with contextlib.closing(MixedCluster(released)) as cluster, contextlib.ExitStack() as stack:
        wait_until(lambda: cluster.all_masters_vote(3), PATIENCE)
        masters = cluster.names_of("master")
        load = Load(cluster, tmp_path, stack, prepare_logs(cluster, released, per_host))
        hosts = [stack.enter_context(logger_mount(cluster, name, identity=name, program=program))
                 for name, program in zip(HOSTS, programs)]
        for host in hosts:
            load.start_service(host)
        followers = {"released follower": released, "new follower": STAGE}
        for name, stage in followers.items():
            load.start_follower(name, stage)
        load.ship(released)

        # The last master holds the cluster version back, so the way back stays open.
        for _ in replace_servers(cluster, STAGE, masters[:-1]):
            load.rotate_and_ship(released)
        elect(cluster, masters[0])
        token = use_features(cluster)
        upgrade_mount(hosts[0], programs[0])
        load.rotate_and_ship(STAGE)
        await_cluster_version(cluster, masters[-1])

        for _ in replace_servers(cluster, released, masters):
            load.rotate_and_ship(STAGE)
        check_features(cluster, token, "after-downgrade")

        for _ in replace_servers(cluster, STAGE, masters):
            load.rotate_and_ship(released)
        await_cluster_version(cluster)
        check_released_servers_are_refused(cluster, released, load)
        check_features(cluster, token, "after-upgrade")

        # Clients of the previous release still work: running mounts, new mounts and commands.
        load.rotate_and_ship(released)
        with logger_mount(cluster, "late", program=programs[1]) as late:
            append_synced(late.point / "late.log", "a line\n")
            cluster.cli_of(released, "umount", "--wait", "1m", late.point)
        assert cluster.cli_of(released, "cat", "/late.log").stdout == "a line\n"
        cluster.cli_of(released, "admin", "fsck")
        with cluster.servers_paused():  # the second host changes its daemon with a filled spool
            load.await_lines()
            upgrade_mount(hosts[1], programs[1])
            load.await_lines()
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


def write_in_an_outage(host: LoggerMount, name: str) -> list[str]:
    """Writes one line that arrives late, and returns the options for the time of its write."""
    with open(host.point / name, "ab", buffering=0) as log:
        log.write(b"early\n")
        os.fsync(log)
        since = next_time_argument()
        with host.cluster.servers_paused():
            log.write(b"late\n")
            os.fsync(log)
            until = next_time_argument()
            wait_until(lambda: time.time() > int(until[1:]) + 7)  # a shorter delay is not late
    host.await_drained()
    return ["--since", since, "--until", until, f"/{name}"]


@pytest.mark.seconds(600)
def test_lines_of_outages_are_found_throughout_an_upgrade(tmp_path: Path) -> None:
    released = Path(os.environ["APPENDFS_RELEASED_STAGE"]).resolve()
    program = tmp_path / "mount.appendfs"
    install(released, program)
    with contextlib.closing(MixedCluster(released)) as cluster, logger_mount(
        cluster, "web1", program=program,
    ) as host:
        def check(times: list[str]) -> None:
            assert cluster.cli("grep", "-h", "late", *times).stdout == "late\n"
            assert "late" in cluster.cli("grep", "-rhw", "late", *times[:-1], "/").stdout

        def check_released_command_is_refused(times: list[str]) -> None:
            for reader in (["cat", *times], ["grep", "-r", "late", *times[:-1], "/"]):
                done = cluster.cli_of(released, *reader, check=False)
                assert done.returncode != 0 and "upgrade this client" in done.stderr, done
            assert "late" in cluster.cli_of(released, "cat", *times[:2], times[-1]).stdout

        outages = [write_in_an_outage(host, "before.log")]
        masters = cluster.names_of("master")
        for name in cluster.names_of("chunkserver") + masters:
            if name == masters[-1]:
                elect(cluster, masters[0])
                check(outages[0])
                check_released_command_is_refused(outages[0])
            cluster.installed = STAGE
            cluster.restart_when_healthy(name)
        await_cluster_version(cluster)
        outages.append(write_in_an_outage(host, "old-mount.log"))
        check_released_command_is_refused(outages[1])

        upgrade_mount(host, program)
        wait_until(lambda: has_stamps(host), PATIENCE)
        outages.append(write_in_an_outage(host, "new-mount.log"))
        for times in outages:
            check(times)
        exact = cluster.cli("cat", *outages[-1])
        assert (exact.stdout, exact.stderr) == ("late\n", "")


def has_stamps(host: LoggerMount) -> bool:
    """A mount learns from a session reply that the cluster takes stamps."""
    append_synced(host.point / "probe.log", "line\n")
    lines = host.cluster.cli("grep", "--timestamps", "line", "/probe.log").stdout.splitlines()
    return any(".000" not in line for line in lines)

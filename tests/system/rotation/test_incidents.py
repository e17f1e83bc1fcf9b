"""Runs the commands of docs/operations/incidents.md while the service keeps its descriptor."""

import errno
import os
import random
import re
import shlex
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from cluster import Cluster
from harness.fleet import SERVICE, Fleet, service_path
from harness.logger_mount import LoggerMount
from harness.logs import opened, write_synced
from tools import wait_until

PAGE = Path(__file__).parents[3] / "docs" / "operations" / "incidents.md"
LOG = service_path("web1")
ROTATED = re.compile(re.escape(LOG) + r"\.\d{8}T\d{6}Z")
BLOCK = (b"x" * 127 + b"\n") * 512


class Runbook:
    def __init__(self, title: str, mount: LoggerMount) -> None:
        section = PAGE.read_text().split(f"\n## {title}\n")[1].split("\n## ")[0]
        self.commands: list[str] = re.findall(r"^    appendfs (.*)", section, re.MULTILINE)
        self._mount = mount
        self._rotated = ""

    def run(self, command: str) -> str:
        """Sizes are scaled down, and the rotated file gets the name that was printed last."""
        command = ROTATED.sub(self._rotated, re.sub(r"\b(\d)0?G\b", r"\1M", command))
        words = shlex.split(command.replace("/mnt/logs", str(self._mount.point)))
        output = str(self._mount.cluster.cli(*words).stdout)
        if printed := ROTATED.search(output):
            self._rotated = printed[0]
        return output


@pytest.fixture
def mount(make_cluster: Callable[..., Cluster]) -> Iterator[LoggerMount]:
    cluster = make_cluster(mounts=1)
    cluster.cli("trash", "keep", "7d")
    with Fleet(cluster).host("web1", options="spool_size=16M,queue=2M") as mounted:
        yield mounted


@pytest.mark.slow
def test_a_service_floods_its_log(mount: LoggerMount) -> None:
    cluster, runbook = mount.cluster, Runbook("A service floods its log", mount)
    find, contain, *remove = runbook.commands
    with opened(mount.point / SERVICE / "app.log") as log, opened(mount.point / "q.log") as quiet:
        write_synced(log, BLOCK)
        wait_until(lambda: LOG in runbook.run(find))
        runbook.run(contain)
        with pytest.raises(OSError) as refusal:
            for _ in range(3000):
                os.write(log, BLOCK)
        assert refusal.value.errno == errno.EDQUOT
        write_synced(quiet, b"quiet\n")
        wait_until(lambda: cluster.cli("cat", "/hosts/web1/q.log").stdout == "quiet\n")

        for command in remove:
            runbook.run(command)
        write_synced(log, b"after\n")
        mount.await_drained()
        assert cluster.cli("cat", f"{LOG}*").stdout == "after\n"
        trash = cluster.json("trash", "ls")
        assert trash["files"] == trash["open_files"] == []
        cluster.wait_healthy()


@pytest.mark.slow
def test_a_secret_was_logged(mount: LoggerMount) -> None:
    def places() -> set[str]:
        """The directories with a copy, below those of the cluster's processes."""
        files = (path for top in cluster.dir.iterdir() if top.name != "mnt"
                 for path in top.rglob("*") if path.is_file())
        return {re.sub(r"\d", "", "/".join(path.relative_to(cluster.dir).parts[:2]))
                for path in files if secret in path.read_bytes()}

    cluster, runbook = mount.cluster, Runbook("A secret was logged", mount)
    secret = b"password=" + random.randbytes(8).hex().encode()
    with opened(mount.point / SERVICE / "app.log") as log:
        with cluster.servers_paused():
            write_synced(log, secret + b"\n")
            assert wait_until(places), "the spool has it"
        mount.await_drained()
        for command in runbook.commands:
            runbook.run(command)
        write_synced(log, b"after\n")
        mount.await_drained()
        assert cluster.cli("trash", "restore", "/hosts", check=False).returncode != 0
        assert cluster.cli("cat", f"{LOG}*").stdout == "after\n"
        wait_until(lambda: not places(), 60, "the journals are erased")
    cluster.stop()
    cluster.start()
    assert cluster.cli("cat", LOG).stdout == "after\n"

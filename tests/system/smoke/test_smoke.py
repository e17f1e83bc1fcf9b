"""The main promises, on the programs that `./dev up` builds: one master, and no other software."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import Cluster
from harness.logger_mount import LoggerMount, logger_mount
from harness.logs import append_synced, contents, opened, rotate, write_synced
from harness.outages import outage
from harness.writing import Writing
from tools import daemon, wait_until


@pytest.fixture
def host(cluster: Cluster, request: pytest.FixtureRequest) -> Iterator[LoggerMount]:
    with logger_mount(cluster, request.node.name) as mount:
        yield mount


def test_killed_chunkserver_loses_no_line(cluster: Cluster, tmp_path: Path) -> None:
    writing = Writing(cluster, tmp_path, "chunkserver.log", pace=0.005)
    primary = writing.primary()
    cluster.kill(primary)
    writing.wait_for_more()
    writing.finish()
    cluster.restart(primary)
    cluster.wait_healthy()


def test_killed_master_loses_no_line_or_name(cluster: Cluster, tmp_path: Path) -> None:
    writing = Writing(cluster, tmp_path, "master.log", pace=0.005)
    (cluster.m / "last change").mkdir()
    cluster.kill("master")
    writing.wait_for_more()
    cluster.restart("master")
    writing.wait_for_more()
    writing.finish()
    assert "last change" in cluster.cli("ls", "/").stdout


def test_logger_logs_through_an_outage(cluster: Cluster, host: LoggerMount) -> None:
    with opened(host.point / "open.log") as log:
        write_synced(log, b"before\n")
        host.await_drained()
        with outage(cluster, host.point, kill=True):
            write_synced(log, b"during\n")
            append_synced(host.point / "new.log", b"created\n")
        write_synced(log, b"after\n")
    host.await_drained()
    assert cluster.cli("cat", "/open.log").stdout == "before\nduring\nafter\n"
    assert cluster.cli("cat", "/new.log").stdout == "created\n"


def test_tail_follows_a_rotation(cluster: Cluster, host: LoggerMount, tmp_path: Path) -> None:
    printed = tmp_path / "printed"
    with opened(host.point / "app.log") as log, open(printed, "wb") as output, daemon(
        "tail", "-F", "-s", "0.1", "-n", "+1", cluster.m / "app.log", stdout=output
    ):
        write_synced(log, b"old\n")
        wait_until(lambda: printed.read_text() == "old\n")
        rotate(cluster, "/app.log", host.point)
        write_synced(log, b"new\n")
        wait_until(lambda: printed.read_text() == "old\nnew\n")
    assert contents(cluster.m / "app.log") == [b"old\n", b"new\n"]

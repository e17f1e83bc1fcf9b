"""A copy of `put` has no name until it is complete, also on a host that may only append."""

import contextlib
import os
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import APPENDFS, PATIENCE, Cluster, environment
from harness.fleet import Fleet
from tools import daemon, run, wait_until

CHUNK_BYTES = 256 << 10


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with contextlib.closing(Cluster(mounts=1, chunk_bytes=CHUNK_BYTES,
                                    settings={"APPENDFS_SESSION_TIMEOUT": "5"})) as one:
        Fleet(one).enrol("web1")
        yield one


def on_host(cluster: Cluster) -> dict[str, str]:
    return dict(environment(APPENDFS_MASTER=cluster.master, **cluster.identity("web1")))


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL], ids=["TERM", "KILL"])
def test_interrupted_copy_leaves_nothing(cluster: Cluster, number: int) -> None:
    chunks = cluster.admin_status()["chunks"]
    with daemon(APPENDFS, "put", "-", "/old.log", env=on_host(cluster),
                stdin=subprocess.PIPE) as put:
        put.stdin.write(b"needle\n" * CHUNK_BYTES)
        put.stdin.flush()
        wait_until(lambda: cluster.admin_status()["chunks"] > chunks + 1)
        assert not os.listdir(cluster.m / "hosts/web1")
        put.send_signal(number)
        assert put.wait(PATIENCE)
    wait_until(lambda: cluster.admin_status()["chunks"] == chunks, PATIENCE)
    assert not os.listdir(cluster.m / "hosts/web1")
    assert not cluster.json("trash", "ls")["files"]


def test_append_warns_that_it_cannot_keep_the_date(cluster: Cluster, tmp_path: Path) -> None:
    log = tmp_path / "grown.log"
    for lines in 1, 2:
        log.write_text("line\n" * lines)
        os.utime(log, (1e9, 1e9))
        said = run(APPENDFS, "put", "-r", "--append", log, "/", env=on_host(cluster)).stderr
        assert ("counts as written now" in said) == (lines == 2)
    assert cluster.cli("cat", "/hosts/web1/grown.log").stdout == "line\n" * 2
    cluster.cli("rm", "/hosts/web1/grown.log")


def test_copy_survives_a_new_retention_rule(cluster: Cluster) -> None:
    cluster.cli("mkdir", "/kept")
    chunks, variables = cluster.admin_status()["chunks"], on_host(cluster) | cluster.identity()
    with daemon(APPENDFS, "put", "-", "/kept/log", env=variables, stdin=subprocess.PIPE) as put:
        put.stdin.write(b"line\n" * CHUNK_BYTES)
        put.stdin.flush()
        wait_until(lambda: cluster.admin_status()["chunks"] > chunks + 1)
        cluster.cli("retain", "/kept", "1h", "--yes")
        put.stdin.close()
        assert put.wait(PATIENCE) == 0
    assert cluster.cli("rm", "/kept/log", check=False).returncode

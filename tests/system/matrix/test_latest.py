"""The programs built with the newest libraries work with Debian's, and share their data.

APPENDFS_LATEST_STAGE names the installed tree of the former.
"""

import contextlib
import os
from pathlib import Path

import pytest

from cluster import PATIENCE, STAGE, environment
from harness.logger_mount import logger_mount
from harness.logs import append_synced
from harness.versions import MixedCluster
from tools import run, wait_until

LATEST = Path(os.environ["APPENDFS_LATEST_STAGE"]).resolve()


@pytest.mark.parametrize("closed", [False, True], ids=["plaintext", "tls"])
@pytest.mark.parametrize("servers, client", [(LATEST, STAGE), (STAGE, LATEST)],
                         ids=["new servers", "new client"])
def test_client_works_with_servers_of_the_other_build(
    servers: Path, client: Path, closed: bool
) -> None:
    with contextlib.closing(MixedCluster(servers, masters=1, closed=closed)) as cluster:
        def appendfs(*arguments: str) -> str:
            said = run(client / "bin" / "appendfs", *arguments,
                       env=environment(APPENDFS_MASTER=cluster.master, **cluster.identity()))
            assert said.stderr == ""
            return str(said.stdout)

        with logger_mount(cluster, "host", program=client / "sbin" / "mount.appendfs") as host:
            append_synced(host.point / "app.log", b"first\nerror 1\n")
            host.await_drained()
            appendfs("rotate", "/app.log", "--now")
            append_synced(host.point / "app.log", b"error 2\n")
            host.await_drained()
            run("flock", host.point / "app.log", "true")
        assert (cluster.m / "app.log").read_text() == "error 2\n"
        assert appendfs("grep", "-h", "--since", "1h", "error", "/app.log") == "error 1\nerror 2\n"
        appendfs("admin", "fsck", "--read")


@pytest.mark.parametrize("masters", [1, 3])
def test_data_directories_move_between_the_builds(masters: int) -> None:
    expected = {}
    with contextlib.closing(MixedCluster(LATEST, masters=masters)) as cluster:
        # At each start, RocksDB turns its write-ahead log into table files.
        for turn, stage in enumerate((LATEST, STAGE, LATEST, STAGE)):
            for number in range(50):
                name = f"{turn}-{number}.log"
                expected[name] = f"line of {name}\n".encode()
                append_synced(cluster.m / name, expected[name])
            cluster.stop() if turn == 0 else cluster.lose_power()
            cluster.installed = stage
            cluster.start()
            cluster.wait_healthy()
            assert {file.name: file.read_bytes() for file in cluster.m.iterdir()} == expected
            assert list(cluster.dir.glob("master*/**/*.sst"))
        assert wait_until(lambda: cluster.json("admin", "fsck", "--read")["well"], PATIENCE)

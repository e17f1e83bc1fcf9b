"""A time range finds the lines that a spool has delivered later, also in a later file."""

import os
from pathlib import Path
from typing import Any

import pytest

from harness.offline_host import OfflineHost
from harness.whole_logs import READERS, next_time_argument

SERVERS = ("cs1", "cs2", "cs3")


@pytest.mark.slow
def test_late_lines_come_once_and_with_a_warning(make_cluster: Any, tmp_path: Path) -> None:
    cluster = make_cluster(mounts=1)
    cluster.cli("append", "/app.log", input="early\n")
    host = OfflineHost(cluster, tmp_path / "host")
    host.mount()
    with open(host.point / "app.log", "ab", buffering=0) as log:
        host.await_remembered("app.log")
        # The master stays up, because a new leader would postpone the rotation.
        cluster.lose_power(*SERVERS)
        log.write(b"late\n")
        os.fsync(log.fileno())
    host.crash()
    until = ("--until", next_time_argument())
    for name in SERVERS:
        cluster.restart(name)
    cluster.cli("append", "/app.log", input="other 1\n")
    cluster.cli("rotate", "/app.log", "--now")
    cluster.cli("append", "/app.log", input="other 2\n")
    host.mount()
    host.await_drained()
    host.unmount()

    for reader in READERS:
        done = cluster.cli(*reader, *until, "/app.log")
        assert done.stdout == "early\nlate\n" and "delivered from a spool" in done.stderr
        done = cluster.cli(*reader, "--until", "+1h", "/app.log")
        assert done.stdout == "early\nother 1\nother 2\nlate\n" and "spool" not in done.stderr
    assert cluster.cli("grep", "-nb", *until, "late", "/app.log").stdout == "/app.log:2:8:late\n"
    assert "spool" not in cluster.cli("grep", *until, "early", "/app.log").stderr

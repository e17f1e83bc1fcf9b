"""A time range finds the lines that a spool has delivered later, also in a later file."""

import os
import time
from pathlib import Path
from typing import Any

import pytest

from harness.offline_host import OfflineHost
from harness.whole_logs import READERS, next_time_argument
from tools import wait_until

SERVERS = ("cs1", "cs2", "cs3")


@pytest.mark.slow
def test_late_lines_belong_to_the_range_of_their_write(make_cluster: Any, tmp_path: Path) -> None:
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
    end = next_time_argument()
    until = ("--until", end)
    for name in SERVERS:
        cluster.restart(name)
    cluster.cli("append", "/app.log", input="other 1\n")
    cluster.cli("rotate", "/app.log", "--now")
    cluster.cli("append", "/app.log", input="other 2\n")
    wait_until(lambda: time.time() > int(end[1:]) + 6)  # a shorter delay gives no warning
    host.mount()
    host.await_drained()
    host.unmount()

    for reader in READERS:
        def read(*times: str) -> tuple[list[str], str]:
            done = cluster.cli(*reader, *times, "/app.log")
            return done.stdout.splitlines(), done.stderr

        later = ["other 1", "other 2"]
        with_late = ["late", *later] if "--merge" in reader else [*later, "late"]
        assert read(*until) == (["early", "late"], "")
        assert read("--until", "+1h") == (["early", *with_late], "")
        assert read("--since", end) == (with_late, "")  # as a periodic alert needs it
        lines, warning = read("--since", end, "--until", "+1h")
        assert lines == later and "were written before it" in warning
    assert cluster.cli("grep", "-nb", *until, "late", "/app.log").stdout == "/app.log:2:8:late\n"

"""Lines that waited in a spool are found under the millisecond in which they were written."""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import Cluster
from harness.offline_host import OfflineHost
from harness.timeline import at, now_ms
from tools import wait_until


@pytest.fixture
def host(tmp_path: Path) -> Iterator[OfflineHost]:
    cluster = Cluster(mounts=1)
    one = OfflineHost(cluster, tmp_path / "host")
    try:
        one.mount()
        yield one
        one.unmount()
    finally:
        cluster.close()


@pytest.mark.slow
def test_write_times_survive_a_daemon_kill_and_a_reboot(host: OfflineHost) -> None:
    cluster = host.cluster
    written: list[tuple[str, str, int, int]] = []

    def write(descriptor: int, path: str, line: str) -> None:
        since = now_ms() - 1
        os.write(descriptor, f"{line}\n".encode())
        written.append((path, line, since, now_ms() + 2))

    with open(host.point / "app.log", "ab") as log:
        os.write(log.fileno(), b"started\n")
        wait_until(lambda: cluster.cli("cat", "/app.log").stdout == "started\n")
        # From here on, offsets in the log differ from those in the file.
        wait_until(lambda: cluster.cli("rotate", "/app.log", "--now"))
        host.await_remembered("app.log")
        cluster.stop()
        write(log.fileno(), "/app.log", "in memory when the daemon was killed")
        host.kill_daemon()
        write(log.fileno(), "/app.log", "before the reboot")
        os.fsync(log.fileno())
    host.crash()
    host.mount(during_outage=True)
    for name in ("app.log", "new.log"):
        with open(host.point / name, "ab") as log:
            write(log.fileno(), f"/{name}", "after the reboot")
            os.fsync(log.fileno())
    wait_until(lambda: now_ms() >= written[-1][3] + 1000)
    cluster.start()
    host.await_drained()

    for path, line, since, until in written:
        assert line in cluster.cli("cat", "--since", at(since), "--until", at(until), path).stdout

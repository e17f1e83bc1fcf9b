"""The rotated logs, the cursors and the `logger` spool that a release left behind continue with
today's programs (make_stored_rotated.py)."""

import contextlib
from pathlib import Path

import pytest

from cluster import PATIENCE, Cluster
from harness.joined_host import problems
from harness.logs import contents
from promises.make_stored_rotated import (
    CURSORS, NEW_LINES, READ, ROTATED_AT, SERVICE_USER, WRITTEN, lines, log_as_service,
)
from promises.stored_cluster import MADE_AT, RELEASES, StoredCluster, private_network
from tools import wait_until

pytestmark = pytest.mark.several_masters


def await_line(cluster: Cluster, name: str, end: int) -> None:
    last = lines(name, end - 1, end)
    wait_until(lambda: last in cluster.cli("cat", f"/web/{name}", check=False).stdout, PATIENCE)
    wait_until(lambda: cluster.json("mount-stats", cluster.m)["spool"]["bytes"] == 0, PATIENCE)


def resume(cluster: Cluster) -> list[str]:
    return [cluster.cli("tail", "-q", "--cursor", cluster.dir / name, path).stdout
            for name, path in CURSORS.items()]


@pytest.mark.parametrize(
    "stored", [path for release in RELEASES for path in release.glob("rotated.tar.xz")],
    ids=lambda path: path.parent.name,
)
def test_logs_cursors_and_the_spool_continue(stored: Path) -> None:
    with private_network(), contextlib.closing(StoredCluster(stored, MADE_AT)) as cluster:
        log, created = cluster.m / "web" / "app.log", cluster.m / "web" / "new.log"
        await_line(cluster, log.name, WRITTEN)
        await_line(cluster, created.name, NEW_LINES)
        bounds = zip((0, *ROTATED_AT), (*ROTATED_AT, WRITTEN))
        assert contents(log) == [lines(log.name, *pair).encode() for pair in bounds]
        assert log.stat().st_uid == created.stat().st_uid == SERVICE_USER
        assert not list(cluster.dir.glob("spool/refused/*"))
        unread = lines(log.name, READ, WRITTEN)
        assert resume(cluster) == [unread, unread + lines(created.name, 0, NEW_LINES)]
        assert all("/web" in cluster.cli(rules).stdout for rules in ("rotate", "expire"))

        cluster.wait_healthy()
        for parent in (cluster.dir, cluster.m.parent):
            parent.chmod(0o755)
        log_as_service(log, WRITTEN, WRITTEN + 1)
        await_line(cluster, log.name, WRITTEN + 1)
        assert resume(cluster) == [lines(log.name, WRITTEN, WRITTEN + 1)] * 2
        # A search names the host until it has reported that its old spool is delivered.
        wait_until(lambda: not problems(cluster, "spools-stuck"))
        whole = cluster.cli("cat", "--since", "2020-01-01", "/web/app.log")
        assert whole.stdout == lines(log.name, 0, WRITTEN + 1) and "missing" not in whole.stderr
        assert cluster.json("admin", "fsck", "--read")["well"]

"""A closed cluster that a release left behind opens with today's programs: three masters, their
identities, compressed and retained files, and a mount's spool (make_stored_closed.py).

Nothing in it expires: its certificates are valid until the year 9999, and retention counts only
the time for which a master leads."""

import contextlib
import errno
import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from cluster import APPENDFS, Cluster, environment
from promises.state import state
from promises.stored_cluster import MADE_AT, RELEASES, StoredCluster, private_network, spooled_lines
from tools import fails_with, run, wait_until

pytestmark = pytest.mark.several_masters


@pytest.fixture(
    params=[release for release in RELEASES if (release / "closed.tar.xz").exists()],
    ids=lambda release: release.name,
)
def release(request: pytest.FixtureRequest) -> Path:
    return request.param


@pytest.fixture
def stored(release: Path) -> Iterator[StoredCluster]:
    # The masters' addresses are in their tables, so the cluster needs its original ports.
    with private_network():
        with contextlib.closing(StoredCluster(release / "closed.tar.xz", MADE_AT)) as cluster:
            yield cluster


def check_contents(cluster: Cluster, expected: dict[str, Any], added: bytes = b"") -> None:
    wait_until(lambda: cluster.json("mount-stats", cluster.m)["spool"]["bytes"] == 0)
    shown = state(str(cluster.m))
    for name in expected["spooled_bytes_in_cluster"]:
        lines = spooled_lines(name, expected["spooled_lines"])
        assert (cluster.m / name).read_bytes() == b"".join(lines) + added
        del shown[name]
    assert shown == expected["files"]
    assert not list(cluster.dir.glob("spool/refused/*"))


def check_rules(cluster: Cluster, expected: dict[str, Any]) -> None:
    assert sorted(cluster.master_states()) == expected["masters"]
    stranger = environment(APPENDFS_MASTER=cluster.master, APPENDFS_IDENTITY="none")
    refused = run(APPENDFS, "ls", "/", env=stranger, check=False)
    assert refused.returncode != 0 and "closed" in refused.stderr, refused.stderr

    *full_chunks, _ = cluster.admin_file("/packed/big.log")["chunks"]
    replicas = [replica for chunk in full_chunks for replica in chunk["replicas"]]
    assert len(replicas) == 6 and all(r["stored_bytes"] < r["length"] / 2 for r in replicas)

    (rule,) = cluster.json("retain", "/audit")["directories"]
    assert (rule["path"], rule["keep_seconds"]) == ("/audit", 365 * 86400)
    assert cluster.admin_file("/audit/sealed.log")["chunks"][0]["sha256"] == expected["sha256"]
    for name in ("sealed.log", "open.log"):
        with fails_with(errno.EPERM):
            (cluster.m / "audit" / name).unlink()


def test_all_is_there_and_the_spool_drains_once(stored: StoredCluster, release: Path) -> None:
    expected = json.loads((release / "closed.json").read_text(encoding="utf-8"))
    check_contents(stored, expected)
    stored.wait_healthy()
    wait_until(lambda: stored.all_masters_vote(3))
    check_rules(stored, expected)
    assert stored.json("admin", "fsck", "--read")["well"]

    # After a restart the spool sends nothing again, and new lines are not taken for duplicates.
    stored.stop()
    stored.start()
    added = b"a line of today\n"
    for name in expected["spooled_bytes_in_cluster"]:
        with open(stored.m / name, "ab") as file:
            file.write(added)
    check_contents(stored, expected, added)

"""What a release stored opens with today's programs, and is all there: `stored/RELEASE` holds
the directories of a cluster that was stopped, and of one that was killed in the middle of its
work. make_stored.sh has made them."""

import json
import shutil
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from cluster import STAGE, Cluster, environment
from promises.state import state
from promises.stored_cluster import RELEASES, StoredCluster
from tools import run, wait_until


@pytest.fixture
def open_stored() -> Iterator[Callable[[Path], StoredCluster]]:
    opened: list[StoredCluster] = []

    def open_one(archive: Path) -> StoredCluster:
        opened.append(StoredCluster(archive))
        return opened[-1]

    yield open_one
    for one in opened:
        one.close()


def check_all_is_there(cluster: Cluster, release: Path) -> None:
    cluster.wait_healthy()
    expected: dict[str, dict[str, Any]] = json.loads((release / "expected.json").read_text())
    shown = state(str(cluster.m))
    # This was written after expected.json.
    del shown["web/crash.log"]
    shown["web"]["mtime"] = expected["web"]["mtime"]
    assert shown == expected
    written = (cluster.m / "web" / "crash.log").read_text(encoding="ascii").splitlines()
    acknowledged = int((release / "acknowledged").read_text(encoding="ascii"))
    # One line may have been on its way when all was killed.
    assert written == [f"acknowledged {n + 1}" for n in range(len(written))]
    assert acknowledged <= len(written) <= acknowledged + 1
    quotas = json.loads((release / "quotas.json").read_text(encoding="utf-8"))
    at_rest = {"growing_bytes": 0, "is_lower_bound": False}  # keys that came with 0.7.0
    assert cluster.json("quota", "ls") == [at_rest | quota for quota in quotas]
    settings = {one["name"]: one for one in cluster.json("admin", "config", "get")}
    assert settings["repair-rate"]["value"] == 50 << 20 and settings["repair-rate"]["kept"]
    keep_days = 30
    assert settings["trash-keep"]["value"] == keep_days * 86400 * 1000
    # As long as it was to be kept: it was removed a moment after its directory was made.
    removed_ns = expected["trashy"]["mtime"]
    if time.time_ns() < removed_ns + (keep_days - 1) * 86400 * 10**9:
        cluster.cli("trash", "restore", "/trashy/gone.log")
        assert (cluster.m / "trashy" / "gone.log").read_text(encoding="ascii") == "gone\n"
    assert cluster.json("admin", "fsck")["well"]


def check_it_goes_on(cluster: Cluster) -> None:
    """Old files take new lines, beside old bytes."""
    before = (cluster.m / "web" / "small.log").read_bytes()
    with open(cluster.m / "web" / "small.log", "ab") as file:
        file.write(b"a line of today\n")
    assert (cluster.m / "web" / "small.log").read_bytes() == before + b"a line of today\n"


@pytest.mark.parametrize("name", ["stopped", "crashed"])
@pytest.mark.parametrize("release", RELEASES, ids=lambda release: release.name)
def test_all_is_there_and_goes_on(
    open_stored: Callable[[Path], StoredCluster], release: Path, name: str
) -> None:
    cluster = open_stored(release / f"{name}.tar.xz")
    check_all_is_there(cluster, release)
    check_it_goes_on(cluster)
    # Once more: what today's programs have written beside it opens as well.
    cluster.stop()
    cluster.start()
    wait_until(lambda: (cluster.m / "web" / "small.log").read_bytes().endswith(b"of today\n"))


@pytest.mark.parametrize("release", RELEASES, ids=lambda release: release.name)
def test_its_master_becomes_the_first_of_three(
    open_stored: Callable[[Path], StoredCluster], release: Path
) -> None:
    cluster = open_stored(release / "crashed.tar.xz")
    cluster.grow_masters(3)
    check_all_is_there(cluster, release)
    check_it_goes_on(cluster)


# Later releases have compressed chunks of their own (test_stored_closed.py).
@pytest.mark.parametrize("release", RELEASES[:1], ids=lambda release: release.name)
def test_its_chunks_are_compressed_in_place(
    open_stored: Callable[[Path], StoredCluster], release: Path
) -> None:
    cluster = open_stored(release / "stopped.tar.xz")
    cluster.wait_healthy()
    before = (cluster.m / "web" / "big.log").read_bytes()
    cluster.cli("compress", "/", "on")

    def full_chunks_are_small() -> bool:
        chunks = cluster.json("admin", "file", "/web/big.log")["chunks"]
        return all(
            replica["stored_bytes"] < replica["length"] / 2
            for chunk in chunks[:-1] for replica in chunk["replicas"]
        )

    wait_until(full_chunks_are_small, 120)
    assert (cluster.m / "web" / "big.log").read_bytes() == before
    check_it_goes_on(cluster)


@pytest.mark.parametrize("release", RELEASES, ids=lambda release: release.name)
def test_its_directories_pass_the_checks(release: Path, tmp_path: Path) -> None:
    run("tar", "-C", tmp_path, "--strip-components=2", "-xJf", release / "stopped.tar.xz")
    sbin = STAGE / "sbin"
    told = run(
        sbin / "appendfs-master", "--data-dir", tmp_path / "master", "--check", env=environment()
    )
    assert "all is well" in told.stdout, told.stdout
    for server in ("cs1", "cs2", "cs3"):
        run(sbin / "appendfs-chunkserver", "--check", tmp_path / server, env=environment())
    shutil.rmtree(tmp_path)

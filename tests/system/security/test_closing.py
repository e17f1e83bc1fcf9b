"""An open cluster is closed while programs write and read, and none of them notices."""

from pathlib import Path

import pytest

from cluster import APPENDFS, Cluster, environment
from harness.writing import in_use
from promises.stored_cluster import RELEASES, StoredCluster
from tools import run, wait_until

REFUSED = 4


def check_closed(cluster: Cluster) -> None:
    assert cluster.json("admin", "identities")["refuses_open"]
    # A master that leads since a moment ago does not know yet who is gone.
    wait_until(lambda: cluster.json("admin", "identities")["open"] == [], what="nobody is open")
    check_strangers_are_refused(cluster)


def check_strangers_are_refused(cluster: Cluster) -> None:
    stranger = environment(APPENDFS_MASTER=cluster.master, APPENDFS_IDENTITY="none")
    for verb in (("ls", "/"), ("admin", "status")):
        refused = run(APPENDFS, *verb, env=stranger, check=False)
        assert refused.returncode == REFUSED and "appendfs join" in refused.stderr, refused.stderr


@pytest.mark.slow
def test_closing_an_open_cluster_disturbs_nobody(tmp_path: Path) -> None:
    cluster = Cluster(mounts=2, closed=False)
    try:
        assert not cluster.json("admin", "identities")["refuses_open"]
        with in_use(cluster, tmp_path):
            said = cluster.cli("admin", "close", timeout=120).stdout
        assert "operator" in said and "The cluster is closed" in said
        check_closed(cluster)
        for name in ("cs2", "mount2", "master"):
            cluster.restart(name)
        assert (cluster.m2 / "busy.log").stat().st_size > 0
        check_closed(cluster)
    finally:
        cluster.close()


@pytest.mark.several_masters
@pytest.mark.slow
def test_closing_three_masters_disturbs_nobody(tmp_path: Path) -> None:
    cluster = Cluster(mounts=1, masters=3, closed=False)
    try:
        with in_use(cluster, tmp_path):
            cluster.cli("admin", "close", timeout=120)
        check_closed(cluster)
        cluster.kill(cluster.name_of_server(cluster.leader()))
        (cluster.m / "after.log").write_text("another one leads\n", encoding="ascii")
        check_closed(cluster)
    finally:
        cluster.close()


# One release only: the test waits for the session of the stored mount to expire.
@pytest.mark.parametrize("release", RELEASES[:1], ids=lambda release: release.name)
@pytest.mark.slow
def test_a_cluster_of_a_release_is_upgraded_and_closed(release: Path, tmp_path: Path) -> None:
    cluster = StoredCluster(release / "stopped.tar.xz")
    try:
        before = (cluster.m / "web" / "small.log").read_bytes()
        with in_use(cluster, tmp_path):
            cluster.cli("admin", "close", timeout=120)
        check_closed(cluster)
        cluster.stop()
        cluster.start()
        assert (cluster.m / "web" / "small.log").read_bytes() == before
        check_closed(cluster)
    finally:
        cluster.close()


@pytest.mark.slow
def test_who_cannot_join_by_himself_keeps_it_open(tmp_path: Path) -> None:
    """A mount that was told to have no identity is named, and refused only if that is wanted."""
    cluster = Cluster(mounts=1, closed=False)
    try:
        with cluster.mounted("identity=none,timeout=3s") as point:
            (point / "a").write_text("x\n", encoding="ascii")
            said = cluster.cli("admin", "close", check=False, timeout=120)
            assert said.returncode == 7 and "--yes" in said.stdout, said.stdout
            assert len(cluster.json("admin", "identities", "--open")["open"]) == 1
            assert (point / "a").read_text(encoding="ascii") == "x\n"
            cluster.cli("admin", "close", "--yes", timeout=120)
            check_strangers_are_refused(cluster)
            assert run("ls", point, check=False).returncode != 0
            (cluster.m / "b").write_text("others go on\n", encoding="ascii")
    finally:
        cluster.close()

"""The one of several masters that is left when the others are lost for good."""

import contextlib

import pytest

from cluster import STAGE, Cluster, environment
from tools import run, wait_until

pytestmark = pytest.mark.several_masters


def offline(data_dir, *arguments, check=True):
    return run(
        STAGE / "sbin" / "appendfs-master", "--data-dir", data_dir, *arguments, check=check,
        timeout=120, env=environment(),
    )


@pytest.mark.slow
def test_in_a_closed_cluster_all_others_come_back_by_themselves():
    with contextlib.closing(Cluster(mounts=1, masters=3)) as cluster:
        (cluster.m / "a.log").write_text("before\n", encoding="ascii")
        wait_until(lambda: cluster.all_masters_vote(3))
        for lost in ("master1", "master3", "master2"):
            cluster.kill(lost)
        offline(cluster.dir / "master2", "--alone", "--yes-lose-names")
        cluster.restart("master2")
        with open(cluster.m / "a.log", "a", encoding="ascii") as log:
            log.write("after\n")
        (cluster.m / "b.log").write_text("new\n", encoding="ascii")
        assert (cluster.m / "a.log").read_text(encoding="ascii") == "before\nafter\n"
        cluster.stop()
        # The others are refused, and belong to it no more.
        cluster.start()
        names = [process["name"] for process in cluster.status()["processes"]]
        assert "master2" in names and "master1" not in names and "master3" not in names


@pytest.mark.slow
def test_two_of_three_lost_the_last_goes_on_alone():
    with contextlib.closing(Cluster(mounts=1, masters=3)) as cluster:
        log = cluster.m / "a.log"
        log.write_text("before\n", encoding="ascii")
        wait_until(
            lambda: all(
                one["votes"] and one["entries_behind"] == 0
                for one in cluster.master_states().values()
            ),
        )
        cluster.stop()
        survivor = cluster.dir / "master2"
        assert "(replicated)" in offline(survivor, "--check").stdout
        refused = offline(survivor, "--forget-unknown", check=False)
        assert refused.returncode == 1 and "belongs to a replicated master" in refused.stderr
        told = offline(survivor, "--alone", check=False)
        assert told.returncode == 1 and "--yes-lose-names" in told.stdout
        assert "is now standalone" in offline(survivor, "--alone", "--yes-lose-names").stdout
        checked = offline(survivor, "--check").stdout
        assert "all is well" in checked and "(replicated)" not in checked
        again = offline(survivor, "--alone", check=False)
        assert again.returncode == 1 and "is already standalone" in again.stderr

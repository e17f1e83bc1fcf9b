"""A figure that an operator sees counts the growing logs, and an unknown one is not shown as 0."""

from collections.abc import Callable

import pytest

from cluster import Cluster
from harness.console import console_of
from harness.here import Here
from harness.logs import opened, write_synced
from tools import wait_until

LINE = b"x" * 776 + b"\n"


def first_cell(cluster: Cluster, *command: str) -> str:
    return str(cluster.cli(*command).stdout.splitlines()[1].split()[0])


def test_usage_of_a_quota_has_the_growing_logs(here: Here) -> None:
    cluster = here.cluster
    cluster.cli("quota", "set", here.name, "--bytes", "1G")
    (here.m / "shop").mkdir()  # an existing one would join the quota only in the background
    cluster.cli("quota", "set", f"{here.name}/shop", "--bytes", "1G")
    with opened(here.m / "shop/app.log") as inner, opened(here.m / "app.log") as outer:
        write_synced(inner, LINE)
        write_synced(outer, b"x" * 99 + b"\n")
        quotas = cluster.json("quota", "get", f"{here.name}/shop")
        assert [one["used_bytes"] + one["growing_bytes"] for one in quotas] == [777, 877]
        assert first_cell(cluster, "quota", "get", here.name) == "877"
        assert cluster.cli("df", here.name).stdout.splitlines()[2].split()[1] == "877"
        with console_of(cluster.master, cluster.identity()) as console:
            assert " 877 B of 1 GiB<" in console.get("quotas")[1]


@pytest.mark.slow
def test_length_that_no_chunkserver_tells_is_not_zero(make_cluster: Callable[..., Cluster]) -> None:
    cluster = make_cluster(mounts=1)
    (cluster.m / "web").mkdir()
    cluster.cli("trash", "keep", "1d")
    cluster.cli("quota", "set", "/web", "--bytes", "1G")
    cluster.cli("append", "/web/closed.log", input=LINE.decode() * 10)
    preview = ("expire", "/web", "--above", "1K", "--dry-run")
    assert "/web/closed.log" in cluster.cli(*preview).stdout
    with opened(cluster.m / "web/app.log") as log, opened(cluster.m / "gone.log") as gone:
        write_synced(log, LINE)
        write_synced(gone, LINE)
        cluster.cli("rm", "/gone.log")
        cluster.cli("expire", "/web", "--after", "30d")
        wait_until(lambda: cluster.json("expire")["directories"][0]["files"] == 2)

        def listed() -> list[dict]:
            return [*cluster.json("expire")["directories"], *cluster.json("quota", "ls"),
                    *cluster.json("trash", "ls")["open_files"]]

        assert [one["is_lower_bound"] for one in listed()] == [False] * 3
        with cluster.servers_paused("chunkserver"):
            assert [one["is_lower_bound"] for one in listed()] == [True] * 3
            assert first_cell(cluster, "quota", "ls").startswith(">")
            refused = cluster.cli(*preview, check=False)
            assert refused.returncode != 0 and "do not respond" in refused.stderr, refused
            wait_until(lambda: first_cell(cluster, "df") == "-")


@pytest.mark.several_masters
def test_new_leader_reports_no_running_chunkserver_as_down(
    make_cluster: Callable[..., Cluster],
) -> None:
    cluster = make_cluster(mounts=0, masters=3)
    wait_until(lambda: cluster.all_masters_vote(3))
    cluster.cli("append", "/app.log", input="a line\n")
    cluster.wait_healthy()
    leader = cluster.name_of_server(wait_until(cluster.leader))
    cluster.kill(leader)
    status = cluster.json("admin", "status", check=False)
    cluster.restart(leader)
    kinds = {problem["kind"] for problem in status["problems"]}
    assert not kinds & {"server-down", "no-new-chunks", "chunks-unavailable"}, status["problems"]

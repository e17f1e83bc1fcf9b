"""`admin top` and the console show the busiest logs and the hosts that write them."""

import os
import socket
from collections.abc import Callable
from typing import Any

import pytest

from cluster import APPENDFS, Cluster, environment
from harness.guests import guest
from operations.scrape import get
from tools import run, wait_until

LINE = "x" * 99 + "\n"


def top(cluster: Cluster) -> Any:
    return cluster.json("admin", "top", "--logs", "--once")


def logs(cluster: Cluster) -> dict[str, Any]:
    return {log["path"]: log for log in top(cluster)["logs"]}


def hosts(entry: Any) -> set[str]:
    return {host["host"] for host in entry["hosts"]}


def append_from(cluster: Cluster, host: str, path: str, lines: int, check: bool = True) -> None:
    script = 'printf %s "$0" >/proc/sys/kernel/hostname && exec "$@"'
    run(
        "unshare", "--uts", "sh", "-c", script, host, APPENDFS, "append", path, check=check,
        input=LINE * lines, env=environment(APPENDFS_MASTER=cluster.master, **cluster.identity()),
    )


def write_until_listed(cluster: Cluster, host: str, path: str) -> None:
    """Repeats the append, because a heartbeat that times out loses its numbers."""

    def is_listed() -> bool:
        append_from(cluster, host, path, 10)
        return host in hosts(logs(cluster).get(path, {"hosts": []}))

    wait_until(is_listed)


def test_log_is_found_when_rotated_refused_or_removed(make_cluster: Callable[..., Cluster]) -> None:
    cluster = make_cluster(mounts=1, closed=False)
    write_until_listed(cluster, "web1", "/a.log")
    cluster.cli("rotate", "--now", "/a.log")
    write_until_listed(cluster, "web2", "/a.log")
    (log,) = top(cluster)["logs"]
    assert hosts(log) == hosts(top(cluster)) == {"web1", "web2"}
    assert 0 < log["bytes"] <= sum(path.stat().st_size for path in cluster.m.glob("a.log*"))

    cluster.cli("mkdir", "/db")
    cluster.cli("quota", "set", "/db", "--bytes", "1M")

    def is_refused() -> bool:
        append_from(cluster, "db1", "/db/storm.log", 30_000, check=False)
        return bool(logs(cluster).get("/db/storm.log", {}).get("refused") == "quota")

    wait_until(is_refused)
    assert "over quota  /db/storm.log  db1" in cluster.cli("admin", "top", "--once").stdout

    # These are removed before `admin top` has seen their names.
    for keep in ("1h", "0"):
        cluster.cli("admin", "config", "set", "trash-keep", keep)
        path = f"/kept-{keep}.log"

        def is_removed() -> bool:
            append_from(cluster, "web1", path, 100)
            cluster.cli("rm", path)
            return bool(logs(cluster).get(path, {}).get("removed"))

        wait_until(is_removed)


def test_names_stay_text(make_cluster: Callable[..., Cluster]) -> None:
    cluster = make_cluster(mounts=0, closed=False)
    write_until_listed(cluster, "<u>\x1b[1m", "/<s>\n.log")
    text = cluster.cli("admin", "top", "--logs", "--once").stdout
    assert "/<s>\\n.log" in text and "\x1b" not in text
    page = get(cluster.master, "/top")[1]
    assert "&lt;s&gt;" in page and "&lt;u&gt;" in page
    assert "<s>" not in page and "<u>" not in page


@pytest.mark.slow
@pytest.mark.several_masters
def test_new_leader_finds_the_removed_log_of_a_guest(make_cluster: Callable[..., Cluster]) -> None:
    cluster = make_cluster(mounts=1, masters=3)
    wait_until(cluster.all_masters_vote)
    with guest(cluster, "app", "append") as point, open(point / "a.log", "ab", 0) as file:

        def write() -> Any:
            file.write(LINE.encode())
            os.fsync(file.fileno())
            return logs(cluster).get("/web/a.log")

        assert not wait_until(write)["removed"]
        cluster.cli("rm", "/web/a.log")
        cluster.cli("admin", "masters", "lead")
        log = wait_until(write)
        assert log["removed"] and hosts(log) == {socket.gethostname()}
    as_guest = environment(APPENDFS_MASTER=cluster.master, **cluster.identity("app"))
    refused = run(APPENDFS, "admin", "top", "--once", env=as_guest, check=False)
    assert "may not" in refused.stderr and not refused.stdout
    assert "a.log" not in get(wait_until(cluster.leader), "/top")[1]

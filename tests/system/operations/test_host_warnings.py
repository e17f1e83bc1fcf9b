"""What `admin status` and the events say about hosts."""

import errno
import os
from collections.abc import Callable

import pytest

from cluster import PATIENCE, Cluster
from harness.admin import events, wait_ok
from harness.joined_host import JoinedHost, invite, invite_by_name, invite_hosts, problems
from harness.logs import APPEND
from harness.processes import kill_mount
from operations.scrape import metrics
from ports import free_port
from tools import fails_with, run, wait_until


def test_refused_join_is_a_problem_until_a_host_joins(cluster: Cluster) -> None:
    token, host = invite_hosts(cluster, uses=1), JoinedHost(cluster, "second")
    JoinedHost(cluster, "first").join(token)
    assert host.cli("join", input=token, check=False).returncode
    assert "refused a join request from second at" in problems(cluster, "credentials")
    wait_until(lambda: events(cluster, "--kind", "join-refused"))
    host.join(invite_hosts(cluster))
    assert not problems(cluster, "credentials")


@pytest.mark.slow
@pytest.mark.parametrize("options", [("--yes",), ("--leaked",)])
def test_host_that_a_ca_rotation_locks_out_is_named(
    make_cluster: Callable[..., Cluster], options: tuple[str]
) -> None:
    cluster = make_cluster(mounts=0)
    host = JoinedHost(cluster, "asleep")
    host.join(invite_hosts(cluster))
    if options == ("--yes",):
        cluster.cli("admin", "authority", "replace")
    cluster.cli("admin", "authority", "replace", *options)
    # --leaked may lock the operator out too.
    local = ("--master", f"unix:{cluster.dir}/master/admin.sock", "admin")
    if options == ("--leaked",):
        wait_until(lambda: "in progress" not in cluster.cli(*local, "authority").stdout, PATIENCE)
        cluster.join(cluster.cli(*local, "invite", "operator").stdout)
    wait_until(lambda: "in progress" not in cluster.cli("admin", "authority").stdout, 2 * PATIENCE)
    assert "1 host (asleep)" in problems(cluster, "credentials")
    wait_until(lambda: events(cluster, "--kind", "host-locked-out"))
    if options == ("--yes",):
        cluster.cli("admin", "sessions", "dismiss", "--all")
        wait_ok(cluster)
    host.join(invite_by_name(cluster, "asleep"))
    assert host.record()["directory"] == "/hosts/asleep"
    wait_ok(cluster)


@pytest.mark.slow
def test_silent_hosts_of_one_name_are_dismissed_by_number(
    make_cluster: Callable[..., Cluster]
) -> None:
    cluster = make_cluster(mounts=0, settings={"APPENDFS_SESSION_TIMEOUT": "5"})
    token = invite_hosts(cluster)
    for disk in "one", "two":
        host = JoinedHost(cluster, "web1", disk).start(token)
        kill_mount(cluster.json("mount-stats", host.point))
        run("umount", "--lazy", host.point)
    wait_until(lambda: "2 spools" in problems(cluster, "spools-silent"))
    assert host.record()["host_state"] == "silent"
    refused = cluster.cli("admin", "sessions", "dismiss", "web1", check=False)
    assert refused.returncode and "several silent hosts" in refused.stderr
    for spool in cluster.json("admin", "sessions", "--spools"):
        assert cluster.json("admin", "sessions", "dismiss", spool["client_id"])["dismissed"] == 1
    wait_ok(cluster)
    wait_until(lambda: host.record()["host_state"] == "stopped")


@pytest.mark.slow
def test_spool_of_small_synced_lines_is_reported_as_full(
    make_cluster: Callable[..., Cluster]
) -> None:
    cluster, port = make_cluster(mounts=0), free_port()
    cluster.cli("mkdir", "/web")
    cluster.cli("put", "-", "/web/old", input="line\n" * 1000)
    cluster.cli("seal", "/web/old")
    cluster.cli("quota", "set", "/web", "--bytes", "1k")
    wait_until(lambda: cluster.json("quota", "ls")[0]["used_bytes"] == 5000)
    host = JoinedHost(cluster, "web1")
    host.join(invite(cluster))
    host.mount(f"spool_size=1M,metrics=127.0.0.1:{port + 1}")
    log = os.open(host.point / "web" / "app.log", APPEND | os.O_DSYNC)
    with os.fdopen(log, "ab", buffering=0) as file, fails_with(errno.EDQUOT):
        for _ in range(100_000):
            file.write(b"x" * 99 + b"\n")
    samples = metrics(f"127.0.0.1:{port}")
    assert samples["appendfs_mount_spooled_bytes", ()] > 0.8 * samples[
        "appendfs_mount_spool_limit_bytes", ()]
    wait_until(lambda: events(cluster, "--kind", "spool-full"))
    host.cli("umount", host.point, check=False)

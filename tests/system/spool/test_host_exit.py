"""The termination hook of a host, and the spool that it judges."""

import json
import os
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import pytest

from cluster import Cluster, mounts_below
from harness.joined_host import JoinedHost, invite_hosts
from harness.outages import outage
from tools import run, wait_until


def spools_of(host: JoinedHost) -> list[str]:
    return [one["state"] for one in host.cluster.json("admin", "sessions", "--spools")
            if one["host"] == host.name]


def test_hook_can_be_repeated_until_the_next_mount(cluster: Cluster) -> None:
    host = JoinedHost(cluster, "repeats").start(invite_hosts(cluster))
    host.log("line\n")
    host.run_hook()
    again = json.loads(host.cli("umount", "--wait", "1s", "--json", host.point).stdout)
    assert again["delivered"] and not again["unmounted"] and not spools_of(host)

    host.mount()
    host.cli("umount", host.point)
    host.run_hook("1s")

    host.mount("nokeeper")
    os.kill(cluster.json("mount-stats", host.point)["pid"], 9)
    wait_until(lambda: "killed" in host.run_hook("1s", check=False).stderr)
    assert host.run_hook("1s", check=False).returncode


def test_hook_fails_where_nothing_was_mounted(cluster: Cluster) -> None:
    assert JoinedHost(cluster, "never").run_hook("1s", check=False).returncode


@pytest.mark.slow
def test_hook_waits_for_the_leader(make_cluster: Callable[..., Cluster]) -> None:
    cluster = make_cluster(mounts=1)
    host = JoinedHost(cluster, "web1").start(invite_hosts(cluster))
    host.log("line\n")
    wait_until(lambda: (cluster.m / "hosts" / "web1" / "app.log").read_text() == "line\n")
    cluster.kill("master")
    with ThreadPoolExecutor(1) as pool:
        patient = pool.submit(host.run_hook)
        hasty = host.run_hook("1s", check=False)
        assert hasty.returncode == 5 and "no master has acknowledged" in hasty.stderr
        assert mounts_below(host.point) and not patient.done()
        cluster.restart("master")
        patient.result()
    assert not spools_of(host)


@pytest.mark.slow
@pytest.mark.parametrize("has_old_lines", [False, True])
def test_next_daemon_keeps_a_covered_spool(
    make_cluster: Callable[..., Cluster], has_old_lines: bool
) -> None:
    cluster = make_cluster(mounts=1)
    host = JoinedHost(cluster, "web1").start(invite_hosts(cluster))
    host.log("0\n")
    lines = "".join(f"{number}\n" for number in range(100))
    late_disk = host.disk / "late"
    (late_disk / "spool" / "refused").mkdir(0o700, parents=True)
    (late_disk / "spool" / "lock").touch()
    if has_old_lines:
        (late_disk / "spool" / "refused" / "app.log.inode-7").write_text("of an earlier boot\n")
    run("mount", "--bind", late_disk, host.spool.parent)
    try:
        with outage(cluster, host.point):
            host.log(lines[2:])
            host.cli("mount-restart", host.point)
        assert cluster.json("mount-stats", host.point)["spool"]["hidden"]
        assert host.run_hook(check=False).returncode == (4 if has_old_lines else 0)
    finally:
        run("umount", "--lazy", host.spool.parent)
    assert (cluster.m / "hosts" / "web1" / "app.log").read_text() == lines
    assert not spools_of(host)


def test_first_mount_on_a_full_disk_names_the_cause(cluster: Cluster) -> None:
    host = JoinedHost(cluster, "full")
    host.join(invite_hosts(cluster))
    run("mount", "-t", "tmpfs", "-o", "size=20m,mode=755", "full", host.spool.parent)
    try:
        run("cp", "/dev/zero", host.spool.parent / "flood", check=False)
        with pytest.raises(AssertionError, match="No space left on device"):
            host.mount()
    finally:
        run("umount", "--lazy", host.spool.parent)

"""Provisioning may run `appendfs join` again."""

import os
from collections.abc import Callable
from pathlib import Path

import pytest

from cluster import PATIENCE, Cluster
from harness.joined_host import JoinedHost, invite, invite_by_name, invite_hosts
from harness.logs import opened
from tools import wait_until


def test_same_terms_change_nothing(cluster: Cluster) -> None:
    host, token = JoinedHost(cluster, "same"), invite_hosts(cluster, uses=1)
    first = host.join(token)
    saved = Path(first["file"]).read_bytes()
    successor = invite_hosts(cluster, uses=1)
    for given in token, successor:  # the first one is used up
        assert host.join(given) == {**first, "changed": False}
    assert Path(first["file"]).read_bytes() == saved
    assert host.join(successor, "--replace")["name"] == "same-2"


def test_revoked_host_joins_anew(cluster: Cluster) -> None:
    host, token = JoinedHost(cluster, "revoked"), invite_hosts(cluster)
    host.join(token)
    cluster.cli("admin", "identities", "rm", "revoked")
    refused = host.cli("join", input=token, check=False)
    assert refused.returncode and "--name revoked" in refused.stderr, refused
    again = host.join(invite_by_name(cluster, "revoked"))
    assert (again["changed"], again["name"]) == (True, "revoked")
    cluster.cli("admin", "identities", "rm", str(host.record()["number"]))
    assert host.join(token, "--replace")["name"] == "revoked-2"


def test_token_with_a_name_can_be_repeated(cluster: Cluster) -> None:
    host, token = JoinedHost(cluster, "unnamed"), invite(cluster, "--name", "named")
    assert [host.join(token)["changed"] for _ in range(2)] == [True, False]


def test_revoked_hosts_of_one_name_keep_their_directories(cluster: Cluster) -> None:
    token, hosts = invite_hosts(cluster), [JoinedHost(cluster, "twin", f"twin{n}") for n in (1, 2)]
    for host, name in [(host, host.join(token)["name"]) for host in hosts]:
        cluster.cli("admin", "identities", "rm", host.record(name)["number"])
    for host, name in zip(hosts, ("twin", "twin-2")):
        assert f"'--name {name}'" in host.cli("join", input=token, check=False).stderr
        assert host.join(invite_by_name(cluster, name))["name"] == name
    assert not any(host.join(token)["changed"] for host in hosts)


@pytest.mark.slow
def test_mount_whose_directory_changes_keeps_every_line(
    make_cluster: Callable[..., Cluster]
) -> None:
    cluster = make_cluster(mounts=1, settings={"APPENDFS_SESSION_TIMEOUT": "5"})
    token = invite_hosts(cluster)
    host, lines = JoinedHost(cluster, "web1").start(token), []

    def is_spooling() -> bool:
        lines.append(f"{len(lines)}\n".encode())
        os.write(log, lines[-1])
        os.fsync(log)
        return bool(cluster.json("mount-stats", host.point)["spool"]["oldest_ms"] > 5000)

    with opened(host.point / "app.log") as log:
        os.write(log, b"first\n")
        os.fsync(log)
        assert "mounted again" in host.cli("join", "--replace", input=token).stderr
        cluster.cli("admin", "identities", "rm", host.record()["number"])
        wait_until(is_spooling, PATIENCE)
    assert host.run_hook("1s", check=False).returncode
    host.cli("umount", host.point, check=False)
    host.mount()
    assert host.run_hook(check=False).returncode == 4
    kept = (cluster.m / "hosts" / "web1" / "app.log").read_bytes() + b"".join(
        file.read_bytes() for file in (host.spool / "refused").glob("*.inode-*"))
    assert set(kept.splitlines(keepends=True)) == {b"first\n", *lines}


def test_clone_under_another_name_gets_its_own_identity(cluster: Cluster) -> None:
    host, token = JoinedHost(cluster, "image"), invite_hosts(cluster)
    host.join(token)
    host.name = "clone"
    assert host.join(token)["name"] == "clone"


def test_running_mount_keeps_its_access(cluster: Cluster) -> None:
    host = JoinedHost(cluster, "running").start(invite(cluster, "--rights", "append"))
    for options in ("--rights", "read"), ("--directory", "/web"):
        weaker = invite(cluster, *options)
        refused = host.cli("join", input=weaker, check=False)
        assert refused.returncode and str(host.point) in refused.stderr, refused
        host.cli("join", "--identity", host.disk / f"{options[0]}.pem", "--name", "reader",
                 input=weaker)
    host.log("line\n", "running.log")
    wait_until(lambda: (cluster.m / "running.log").read_text() == "line\n")
    host.run_hook()
    assert host.join(invite(cluster, "--rights", "read"))["changed"]

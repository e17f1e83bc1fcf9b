"""Provisioning may run `appendfs join` again."""

from pathlib import Path

from cluster import Cluster
from harness.joined_host import JoinedHost, invite, invite_hosts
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
    again = host.join(token)
    assert (again["changed"], again["name"]) == (True, "revoked")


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
        assert "--replace" in refused.stderr
        host.cli("join", "--identity", host.disk / f"{options[0]}.pem", "--name", "reader",
                 input=weaker)
    host.log("line\n", "running.log")
    wait_until(lambda: (cluster.m / "running.log").read_text() == "line\n")
    host.run_hook()
    assert host.join(invite(cluster, "--rights", "read"))["changed"]

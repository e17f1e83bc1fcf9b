"""One join token gives each host its own directory."""

import os
import subprocess
from collections.abc import Callable

import pytest

from cluster import APPENDFS, PATIENCE, Cluster, environment
from harness.fleet import WWW_DATA
from harness.joined_host import JoinedHost, invite, invite_by_name, invite_hosts
from harness.logs import assert_removal_keeps
from tools import daemon, wait_until


def test_path_names_the_writer(cluster: Cluster) -> None:
    token = invite_hosts(cluster, uses=2)
    (listed,) = cluster.json("admin", "invites")
    assert (listed["directory"], listed["per_host"]) == ("/hosts", True)
    assert not os.listdir(cluster.m / "hosts")  # which that mount now has in its cache
    hosts = [JoinedHost(cluster, name).start(token) for name in ("web1", "web2")]
    for host in hosts:
        host.log("error\n")
        assert os.listdir(host.point) == ["app.log"]
        assert_removal_keeps(host.point / "app.log")
        host.run_hook()
    owners = {path.name: path.stat().st_uid for path in (cluster.m / "hosts").iterdir()}
    assert owners == {"web1": 0, "web2": 0}
    assert (cluster.m / "hosts").stat().st_uid == 0
    lines = ["/hosts/web1/app.log:error", "/hosts/web2/app.log:error"]
    for command in (("grep", "-r", "error", "/hosts"), ("grep", "error", "/hosts/*/app.log"),
                    ("cat", "--merge", "/hosts/*/app.log")):
        assert sorted(cluster.cli(*command).stdout.split()) == lines


def test_tail_follows_hosts_that_join_later(cluster: Cluster) -> None:
    token, output = invite_hosts(cluster, "/tailed"), cluster.dir / "tail.out"
    early, late = JoinedHost(cluster, "early"), JoinedHost(cluster, "late")
    early.start(token).log("one\n")
    early.run_hook()
    with open(output, "wb") as file, daemon(
        APPENDFS, "tail", "-F", "/tailed/*/app.log", stdout=file, stderr=subprocess.DEVNULL,
        env=environment(APPENDFS_MASTER=cluster.master, **cluster.identity()),
    ):
        wait_until(lambda: "one" in output.read_text())
        late.start(token).log("two\n")
        late.run_hook()
        wait_until(lambda: "==> /tailed/late/app.log <==\ntwo\n" in output.read_text())


def test_directory_of_a_revoked_host_passes_only_by_name(cluster: Cluster) -> None:
    token = invite_hosts(cluster, "/twins")
    first, second, third = (JoinedHost(cluster, "twin", f"twin{n}") for n in range(3))
    for host in first, second:
        host.start(token).log(f"{host.disk.name}\n")
        host.run_hook()
    assert first.record("twin-2")["directory"] == "/twins/twin-2"
    for command in ("rm", "twin"), ("change", "twin", "--rights", "read"):
        refused = cluster.cli("admin", "identities", *command, check=False)
        assert refused.returncode and "2 hosts have the name twin" in refused.stderr
    assert first.record()["host_state"] == "stopped"
    cluster.cli("admin", "identities", "rm", str(first.record()["number"]))
    assert first.record()["host_state"] == "retired"
    stranger = JoinedHost(cluster, "twin", "stranger")
    assert stranger.join(token)["name"] == "twin-3"
    assert stranger.cli("ls", "/").stdout == ""
    third.start(invite_by_name(cluster, "twin", "/twins")).log("again\n")
    assert third.record()["host_state"] == "running"
    assert (third.point / "app.log").read_text() == "host-twin0\nagain\n"
    third.run_hook()


def test_directory_of_another_guest_is_refused(cluster: Cluster) -> None:
    token, host = invite_hosts(cluster, "/taken", uses=1), JoinedHost(cluster, "db1")
    invite(cluster, "--directory", "/taken/db1")
    refused = host.cli("join", input=token, check=False)
    assert refused.returncode and "belongs to another guest" in refused.stderr
    assert host.join(token, "--name", "db2")["name"] == "db2"


def test_directory_that_the_owner_cannot_write_is_refused(cluster: Cluster) -> None:
    token = invite_hosts(cluster, "/imported", 1, "--owner", f"{WWW_DATA}:{WWW_DATA}")
    host = JoinedHost(cluster, "old")
    cluster.cli("mkdir", "/imported/old")
    assert "chown" in host.cli("join", input=token, check=False).stderr
    os.chown(cluster.m / "imported" / "old", WWW_DATA, WWW_DATA)
    assert host.join(token)["name"] == "old"


def test_name_that_a_numbered_identity_has_is_ambiguous(cluster: Cluster) -> None:
    token = invite_hosts(cluster)
    for number, name in enumerate(("db", "db", "db-2")):
        JoinedHost(cluster, name, f"db-disk{number}").join(token)
    refused = cluster.cli("admin", "identities", "rm", "db-2", check=False)
    assert refused.returncode and "db-2-2" in refused.stderr


def test_per_host_means_append(cluster: Cluster) -> None:
    hosts = ("admin", "invite", "mount", "--directory", "/default", "--per-host")
    assert cluster.json(*hosts)["rights"] == "append"
    assert cluster.json(*hosts, "--rights", "write")["rights"] == "write"


def test_host_may_have_a_million_files(make_cluster: Callable[..., Cluster]) -> None:
    def limits() -> dict[str, tuple[int, int]]:
        return {one["path"]: (one["max_files"], one["max_bytes"])
                for one in cluster.json("quota", "ls")}

    cluster = make_cluster(mounts=0)
    token = invite_hosts(cluster)
    cluster.cli("mkdir", "/hosts/prepared")
    cluster.cli("quota", "set", "/hosts/prepared", "--files", "5")
    for name in "default", "prepared", "sized", "unlimited", "reset":
        JoinedHost(cluster, name).join(token)
    cluster.cli("quota", "set", "/hosts/sized", "--bytes", "1G")
    cluster.cli("quota", "set", "/hosts/unlimited", "--files", "none")
    cluster.cli("quota", "set", "/hosts/reset", "--files", "7", "--bytes", "1G")
    cluster.cli("quota", "rm", "/hosts/reset")
    assert limits() == {
        "/hosts/default": (10**6, 0), "/hosts/prepared": (5, 0), "/hosts/sized": (10**6, 1 << 30),
        "/hosts/unlimited": (0, 0), "/hosts/reset": (10**6, 0),
    }


def test_per_host_needs_a_directory(cluster: Cluster) -> None:
    refused = cluster.cli("admin", "invite", "mount", "--per-host", check=False)
    assert refused.returncode == 2 and "--directory" in refused.stderr


@pytest.mark.slow
def test_expiry_removes_only_the_emptied_directories_of_retired_hosts(
    make_cluster: Callable[..., Cluster]
) -> None:
    cluster = make_cluster(mounts=1)
    token, top = invite_hosts(cluster), cluster.m / "hosts"
    cluster.cli("rotate", "/hosts", "--every", "1d")
    (top / "made-by-hand").mkdir()
    for name in "retired", "stopped", "linked":
        host = JoinedHost(cluster, name).start(token)
        (host.point / "nginx" / "old").mkdir(parents=True)
        host.log("line\n", "nginx/app.log")
        host.run_hook()
        cluster.cli("rotate", f"/hosts/{name}/nginx/app.log", "--now")
    (top / "linked" / "link").symlink_to("nginx")  # which expiry does not remove
    for name in "retired", "linked":
        cluster.cli("admin", "identities", "rm", name)
    cluster.cli("expire", "/hosts", "--after", "1s", "--yes")
    left = ["linked", "linked/link", "linked/nginx", "linked/nginx/old", "made-by-hand", "stopped",
            "stopped/nginx", "stopped/nginx/app.log", "stopped/nginx/old"]
    wait_until(lambda: sorted(str(path.relative_to(top)) for path in top.rglob("*")) == left,
               PATIENCE)
    host = JoinedHost(cluster, "retired", "reinstalled").start(token)
    host.log("line\n")
    host.run_hook()
    wait_until(lambda: (top / "retired" / "app.log").read_text() == "line\n")
    cluster.cli("admin", "fsck")

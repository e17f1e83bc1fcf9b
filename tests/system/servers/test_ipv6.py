"""Clusters on a host without IPv4."""

import contextlib
import fcntl
import socket
from collections.abc import Iterator
from pathlib import Path

import pytest

from archive.buckets import FakeBucket, write_archive_file
from archive.sites import await_no_replicas, await_tier, start_site
from cluster import APPENDFS, STAGE, Cluster, environment
from harness.console import Console, console_of
from promises.stored_cluster import private_network
from tools import daemon, run, wait_until

HOST = "2001:db8::1"


class Ipv6Bucket(FakeBucket):
    address_family = socket.AF_INET6


@pytest.fixture(autouse=True)
def ipv6_host() -> Iterator[None]:
    with private_network():
        run("ip", "address", "add", HOST, "dev", "lo", "nodad")
        yield


def remove_ipv4_loopback() -> None:
    run("ip", "-4", "address", "flush", "dev", "lo")


def http_port(address: str) -> Console:
    host, _, port = address.rpartition(":")
    return Console(f"http://{host}:{int(port) + 1}/")


@pytest.fixture
def site(tmp_path: Path) -> Iterator[Cluster]:
    remove_ipv4_loopback()
    bucket, file = Ipv6Bucket((HOST, 9000)), tmp_path / "archive.conf"
    write_archive_file(file, bucket.settings() | {"endpoint": f"http://[{HOST}]:9000"})
    with bucket.running(), contextlib.closing(start_site(Cluster, file, masters=3)) as cluster:
        yield cluster


@pytest.mark.slow
@pytest.mark.several_masters
def test_closed_cluster_works_on_ipv6_alone(site: Cluster, tmp_path: Path) -> None:
    with open(site.m / "web" / "log", "a", encoding="ascii") as log:
        fcntl.flock(log, fcntl.LOCK_EX)
        log.write("first\n")
    wait_until(lambda: site.all_masters_vote(3))
    for master in site.master.split(","):
        wait_until(lambda: http_port(master).get("readyz/member")[0] == 200)
        wait_until(lambda: " root@::1' " in http_port(master).get("")[1])

    site.cli("archive", "/web", "--cold-after", "1s")
    await_tier(site, "/web/log", "cold")
    await_no_replicas(site)
    site.join(site.cli("admin", "invite", "operator").stdout, "second")
    with console_of(site.master, site.identity("second")) as console:
        assert "[::1]:" in console.get("")[1]
        assert console.lines(q="first", path="/web") == ["first"]

    site.kill(site.name_of_server(wait_until(site.leader)))
    (site.m / "web" / "next").write_text("second\n")
    assert site.cli("cat", "/web/log", "/web/next").stdout == "first\nsecond\n"

    config = tmp_path / "chunkserver.conf"
    config.write_text(
        f"data-dir = {tmp_path}/data\nlisten = :9410\nadvertise = {HOST}\n"
        f"master = {site.master}\njoin = {site.admission()['APPENDFS_JOIN']}\n"
    )
    with daemon(STAGE / "sbin" / "appendfs-chunkserver", "--config", config, env=environment()):
        wait_until(lambda: http_port(f"[{HOST}]:9410").get("readyz")[0] == 200)
        site.cli("admin", "drain", f"[{HOST}]")


@pytest.mark.parametrize("loopback", ["127.0.0.1", "[::1]"])
def test_servers_find_each_other_at_their_default_addresses(tmp_path: Path, loopback: str) -> None:
    if loopback == "[::1]":
        remove_ipv4_loopback()
    with contextlib.ExitStack() as servers:
        for name in ("appendfs-master", "appendfs-chunkserver"):
            servers.enter_context(
                daemon(STAGE / "sbin" / name, "--data-dir", tmp_path / name,
                       env=environment(APPENDFS_CLOSED="false"))
            )
        wait_until(lambda: http_port(f"{loopback}:9410").get("readyz")[0] == 200)
        # Not every /etc/hosts lists ::1 as localhost.
        master = "::1" if loopback == "[::1]" else "localhost"
        run(APPENDFS, "mkdir", "/web", "--master", master, "--identity", "none", env=environment())

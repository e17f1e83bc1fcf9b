"""Processes of neighbouring protocol versions work together; others are refused."""

import os
from pathlib import Path

import pytest

from cluster import APPENDFS, EMULATING_APPENDFS, STAGE, environment
from harness.versions import restart_as
from ports import free_port
from tools import run, wait_until

CHECKOUT = Path(__file__).resolve().parents[3]
RELEASE = (CHECKOUT / "VERSION").read_text().strip()


# Who speaks 5 can take part in a closed cluster.
@pytest.mark.slow
@pytest.mark.parametrize("versions, closed", [("1-1", False), ("1-5", True)])
def test_a_cluster_in_the_middle_of_an_upgrade(make_cluster, versions, closed):
    cluster = make_cluster(mounts=2, closed=closed)
    written = b""
    with open(cluster.m / "log", "ab", buffering=0) as log:

        def write():
            nonlocal written
            for i in range(20):
                line = f"{len(written)} {i}\n".encode()
                log.write(line)
                written += line
            os.fsync(log.fileno())
            assert (cluster.m2 / "log").read_bytes() == written

        write()
        for name in ("cs1", "cs2", "master"):
            restart_as(cluster, name, versions)
            write()
    with cluster.mounted() as mount:
        assert (mount / "log").read_bytes() == written
    listed = run(
        EMULATING_APPENDFS, "cat", "/log",
        env=environment(APPENDFS_MASTER=cluster.master, APPENDFS_PROTOCOL=versions),
    )
    assert listed.stdout.encode() == written
    cluster.wait_healthy()


def test_a_far_version_is_refused_with_both_named(make_cluster, tmp_path):
    cluster = make_cluster(mounts=0, chunkservers=1, closed=False)
    far = environment(APPENDFS_MASTER=cluster.master, APPENDFS_PROTOCOL="15-16")
    server = run(
        EMULATING_APPENDFS.with_name("appendfs-chunkserver"), "--data-dir", tmp_path / "d",
        "--listen", f"127.0.0.1:{free_port()}", "--http", "none", check=False, env=far,
    )
    command = run(EMULATING_APPENDFS, "ls", "/", check=False, env=far)
    for said in (server, command):
        assert said.returncode != 0
        assert "protocol 15-16" in said.stderr and "1-14" in said.stderr, said.stderr


def test_installed_programs_ignore_the_variable_of_the_emulation(make_cluster) -> None:
    cluster = make_cluster(mounts=0, chunkservers=1, closed=False)
    far = environment(APPENDFS_MASTER=cluster.master, APPENDFS_PROTOCOL="15-16")
    assert run(APPENDFS, "ls", "/", env=far, check=False).returncode == 0


def test_release_is_the_same_everywhere() -> None:
    for program in (APPENDFS, *(STAGE / "sbin").iterdir()):
        assert run(program, "--version").stdout.split()[-1] == RELEASE
    for page in (CHECKOUT / "man").glob("*.[0-9]"):
        installed = STAGE / "share" / "man" / f"man{page.name[-1]}" / page.name
        assert f'"AppendFS {RELEASE}"' in installed.read_text()
    assert f"Version: {RELEASE}\n" in (STAGE / "lib/pkgconfig/appendfs.pc").read_text()
    assert f"\n## {RELEASE}\n" in (CHECKOUT / "CHANGELOG.md").read_text()
    assert (CHECKOUT / "debian/changelog").read_text().startswith(f"appendfs ({RELEASE})")
    assert f'"{RELEASE}"' in (CHECKOUT / "packaging/kubernetes/kustomization.yaml").read_text()


@pytest.mark.slow
def test_admin_commands_show_mixed_releases_also_after_a_master_restart(make_cluster) -> None:
    cluster = make_cluster(mounts=1)
    assert f" version: {RELEASE}\n" in cluster.cli("admin", "status", check=False).stdout

    restart_as(cluster, "cs1", "1-10")
    cluster.kill("master")
    cluster.restart("master")
    wait_until(lambda: cluster.admin_status()["versions"] == [
        {"version": "0.1.0", "masters": 0, "chunkservers": 1, "clients": 0},
        {"version": RELEASE, "masters": 1, "chunkservers": 2, "clients": 1},
    ])
    cluster.wait_healthy()
    status = cluster.cli("admin", "status").stdout
    assert "version: mixed" in status and "0.1.0: 0 masters, 1 chunkserver, 0 clients" in status
    for listing, expected in (("servers", ["0.1.0", RELEASE, RELEASE]), ("sessions", [RELEASE])):
        assert sorted(row["version"] for row in cluster.json("admin", listing)) == expected
        assert RELEASE in cluster.cli("admin", listing).stdout

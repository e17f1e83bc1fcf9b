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


@pytest.mark.slow
@pytest.mark.parametrize("closed", [False, True])
def test_a_cluster_in_the_middle_of_an_upgrade_to_the_next_release(make_cluster, closed):
    versions = "15-16"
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


@pytest.mark.parametrize("versions, release", [("1-13", "0.5.0"), ("16-17", "protocol 17")])
def test_a_far_version_is_refused_with_both_named(make_cluster, tmp_path, versions, release):
    cluster = make_cluster(mounts=0, chunkservers=1, closed=False)
    far = environment(APPENDFS_MASTER=cluster.master, APPENDFS_PROTOCOL=versions)
    server = run(
        EMULATING_APPENDFS.with_name("appendfs-chunkserver"), "--data-dir", tmp_path / "d",
        "--listen", f"127.0.0.1:{free_port()}", "--http", "none", check=False, env=far,
    )
    command = run(EMULATING_APPENDFS, "ls", "/", check=False, env=far)
    for said in (server, command):
        assert said.returncode != 0
        for part in (release, f"AppendFS {RELEASE}", "upgrade the older one"):
            assert part in said.stderr, said.stderr


def test_installed_programs_ignore_the_variable_of_the_emulation(make_cluster) -> None:
    cluster = make_cluster(mounts=0, chunkservers=1, closed=False)
    far = environment(APPENDFS_MASTER=cluster.master, APPENDFS_PROTOCOL="16-17")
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


def test_cluster_version_waits_for_the_last_server_and_then_refuses_older_ones(
        make_cluster) -> None:
    cluster = make_cluster(mounts=1, closed=False, settings={"APPENDFS_PROTOCOL": "14-14"})
    assert cluster.admin_status()["cluster_version"]["current"] == 11
    for name in ("cs2", "cs3", "master"):
        restart_as(cluster, name, "14-15")
    last = f"chunkserver {cluster.process('cs1')['address']}"
    held = {"current": 11, "available": 12, "held_back_by": [last]}
    wait_until(lambda: cluster.admin_status()["cluster_version"] == held)
    assert last in cluster.cli("admin", "status", check=False).stdout

    # A server that is down may still run the previous release.
    cluster.kill("cs1")
    restart_as(cluster, "master", "14-15")
    wait_until(lambda: cluster.admin_status()["cluster_version"] == held)

    run(EMULATING_APPENDFS, "cluster", "restart", "cs1", "--dir", cluster.dir,
        env=environment(APPENDFS_PROTOCOL="14-15"))
    raised = {"current": 12, "available": 12, "held_back_by": []}
    wait_until(lambda: cluster.admin_status()["cluster_version"] == raised)
    cluster.wait_healthy()
    assert "upgrade:" not in cluster.cli("admin", "status").stdout
    # A restarted master learns a client's release from its next keep-alive.
    wait_until(lambda: cluster.admin_status()["versions"] == [
        {"version": RELEASE, "masters": 1, "chunkservers": 3, "clients": 1}])

    older = run(
        EMULATING_APPENDFS.with_name("appendfs-chunkserver"), "--data-dir", cluster.dir / "older",
        "--listen", f"127.0.0.1:{free_port()}", "--http", "none", check=False,
        env=environment(APPENDFS_MASTER=cluster.master, APPENDFS_PROTOCOL="14-14"),
    )
    assert older.returncode != 0 and "cluster version has been raised" in older.stderr
    events = cluster.cli("admin", "events").stdout
    assert "cluster-version-raised" in events and "server-refused" in events

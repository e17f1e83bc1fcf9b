"""Servers with several disks: one that fails takes only its own chunks with it."""

import os
import shutil

import pytest

from cluster import STAGE, environment
from harness.admin import disks_of
from harness.disks import break_disk
from harness.processes import paused
from harness.writing import Writing
from ports import free_port
from tools import daemon, run, wait_until

pytestmark = pytest.mark.real_disk


def wait_for_failure(cluster, name, directory):
    def failed():
        disks = {disk["directory"]: disk for disk in disks_of(cluster, name)}
        return str(directory) in disks and disks[str(directory)]["failure"]

    return wait_until(failed, what=f"{directory} is retired")


def place_of(cluster, name, handle):
    """The directory of this server that the chunk lies in, once it has a file there."""
    file = f"chunks/{handle % 256:02x}/{handle:016x}.data"
    places = [cluster.dir / name, cluster.dir / f"{name}.disk2"]
    return wait_until(
        lambda: next((place for place in places if (place / file).exists()), None),
        what=f"a file of chunk {handle} at {name}",
    )


def is_running(cluster, name):
    return cluster.process(name)["state"] == "running"


@pytest.mark.parametrize("role", ["primary", "replica"])
@pytest.mark.slow
def test_directory_deleted_below_the_server(make_cluster, tmp_path, role):
    cluster = make_cluster(disks=2, chunk_bytes="1M")
    for i in range(6):  # so that sealed chunks lie on every disk
        (cluster.m / f"sealed{i}").write_bytes(bytes([i]) * 2_000_000)
    writing = Writing(cluster, tmp_path, pace=0.01)
    name = getattr(writing, role)()
    lost = place_of(cluster, name, writing.tail_chunk()["handle"])
    with paused(cluster.process(name)["pid"]):  # or a new file could make the removal fail
        shutil.rmtree(lost)
    failure = wait_for_failure(cluster, name, lost)
    assert "vanished" in failure or "deleted while it was open" in failure
    writing.wait_for_more()
    assert is_running(cluster, name)
    assert [
        disk["failure"] for disk in disks_of(cluster, name) if disk["directory"] != str(lost)
    ] == [""]
    cluster.wait_healthy(90)  # what it held is copied elsewhere
    status = cluster.admin_status()
    assert status["health"] == "degraded"
    assert [reason for reason in status["reasons"] if str(lost) in reason], status
    if role == "replica":
        put_in_a_new_disk(cluster, name, lost)
    writing.wait_for_more()
    writing.finish()
    for i in range(6):
        assert (cluster.m2 / f"sealed{i}").read_bytes() == bytes([i]) * 2_000_000


def put_in_a_new_disk(cluster, name, lost):
    cluster.restart(name)  # with one directory missing
    wait_for_failure(cluster, name, lost)
    assert not lost.exists()
    cluster.wait_healthy()
    lost.mkdir()
    cluster.restart(name)
    wait_until(lambda: all(disk["failure"] == "" for disk in disks_of(cluster, name)))
    cluster.wait_healthy()


def make_loop_disk(directory, image):
    with open(image, "wb") as file:
        file.truncate(1 << 30)
    run("mkfs.ext4", "-q", image)
    directory.mkdir()
    run("mount", "-o", "loop", image, directory)


@pytest.mark.slow
def test_disk_answers_with_errors(make_cluster, tmp_path):
    def prepare(directory):
        for name in ("cs1", "cs1.disk2"):
            make_loop_disk(directory / name, tmp_path / name)

    cluster = make_cluster(disks=2, chunk_bytes="1M", prepare=prepare)
    for i in range(6):
        (cluster.m / f"sealed{i}").write_bytes(bytes([i]) * 2_000_000)
    writing = Writing(cluster, tmp_path, pace=0.01)
    handle = writing.tail_chunk()["handle"]
    lost = place_of(cluster, "cs1", handle)
    break_disk(lost)
    wait_for_failure(cluster, "cs1", lost)
    writing.wait_for_more()
    assert is_running(cluster, "cs1")
    cluster.wait_healthy(90)
    writing.finish()
    for i in range(6):
        assert (cluster.m2 / f"sealed{i}").read_bytes() == bytes([i]) * 2_000_000


def make_unreadable(file):
    """Reads answer EIO, as for a bad spot: what lies at 0 in the memory of a process is nothing."""
    file.unlink()
    file.symlink_to("/proc/self/mem")


@pytest.mark.slow
def test_bad_spots_cost_replicas_and_the_third_the_disk(make_cluster):
    # A pass of the scrub that nobody asked for would count whole replicas meanwhile.
    cluster = make_cluster(
        mounts=1, disks=2, chunk_bytes="1M", settings={"APPENDFS_SCRUB_PERIOD": "0"}
    )
    cluster.cli("admin", "config", "set", "compress", "off")  # so that files keep their names
    # Files by the disk of cs1 that has their first chunk, and not the second: a whole replica that
    # is read would make the next bad spot the first again.
    places = {}
    for i in range(32):
        (cluster.m / f"f{i}").write_bytes(bytes([i]) * 1_500_000)
        first, second = (chunk["handle"] for chunk in cluster.admin_file(f"/f{i}")["chunks"])
        disk = place_of(cluster, "cs1", first)
        if place_of(cluster, "cs1", second) != disk:
            places.setdefault(disk, []).append((f"/f{i}", first))
    cluster.wait_healthy()
    disk, files = max(places.items(), key=lambda place: len(place[1]))

    def meet_a_bad_spot():
        path, handle = files.pop()
        make_unreadable(disk / f"chunks/{handle % 256:02x}/{handle:016x}.data")
        assert ", 1 damaged," in cluster.cli("admin", "fsck", "--read", path, check=False).stdout
        return path

    def failures():
        return [one["failure"] for one in disks_of(cluster, "cs1") if one["failure"]]

    def is_replaced(path):
        replicas = cluster.admin_file(path)["chunks"][0]["replicas"]
        return len(replicas) == 3 and all(replica["state"] == "sealed" for replica in replicas)

    for _ in range(2):
        path = meet_a_bad_spot()
        wait_until(lambda: is_replaced(path), what="a new replica")
    # A whole replica that the scrub has read since makes them two of another count.
    cluster.cli("admin", "scrub", "--now", "--wait")
    for _ in range(2):
        path = meet_a_bad_spot()
        wait_until(lambda: is_replaced(path), what="a new replica")
    assert not failures()
    meet_a_bad_spot()
    assert "Input/output error" in wait_for_failure(cluster, "cs1", disk)
    assert is_running(cluster, "cs1")
    cluster.wait_healthy(90)
    for i in range(32):
        assert (cluster.m / f"f{i}").read_bytes() == bytes([i]) * 1_500_000


@pytest.mark.slow
def test_last_disk_fails(make_cluster, tmp_path):
    cluster = make_cluster(disks=2)
    writing = Writing(cluster, tmp_path, pace=0.01)
    for place in (cluster.dir / "cs1", cluster.dir / "cs1.disk2"):
        shutil.rmtree(place)
    for place in (cluster.dir / "cs1", cluster.dir / "cs1.disk2"):
        wait_for_failure(cluster, "cs1", place)
    writing.wait_for_more()
    (cluster.m / "new").write_bytes(b"on the two that are left\n")
    assert is_running(cluster, "cs1")
    log = (cluster.dir / "log" / "cs1.log").read_text(encoding="utf-8")
    assert "no data directory is left" in log
    writing.finish()


@pytest.mark.slow
def test_check_of_several_directories(make_cluster):
    cluster = make_cluster(disks=2, mounts=1)
    (cluster.m / "f").write_bytes(b"x" * 100_000)
    places = [cluster.dir / "cs1", cluster.dir / "cs1.disk2"]
    chunkserver = STAGE / "sbin" / "appendfs-chunkserver"

    def check(*directories):
        return run(chunkserver, "--check", *directories, check=False, env=environment())

    assert check(*places).returncode == 3  # in use
    cluster.stop()
    together = check(*places)
    assert together.returncode == 0, together.stdout + together.stderr
    assert [line for line in together.stdout.splitlines() if line.endswith(": ok")]
    mixed = check(places[0], cluster.dir / "cs2")
    assert mixed.returncode == 1
    assert "a different server" in mixed.stdout
    listen = ["--listen", "127.0.0.1:0", "--master", cluster.master]
    started = run(
        chunkserver, "--data-dir", places[0], "--data-dir", cluster.dir / "cs2", *listen,
        check=False, env=environment(),
    )
    assert started.returncode == 1
    assert "start each server on its own" in started.stderr


@pytest.mark.slow
def test_directory_whose_name_is_not_utf8(make_cluster):
    cluster = make_cluster(mounts=1)
    directory = os.fsencode(cluster.dir) + b"/\xff"
    port = free_port()
    command = [
        STAGE / "sbin" / "appendfs-chunkserver", "--listen", f"127.0.0.1:{port}", "--master",
        cluster.master,
    ]
    with daemon(
        *command, "--http", "none",
        env=environment(APPENDFS_DATA_DIR=os.fsdecode(directory), **cluster.admission()),
    ):

        def directories():
            servers = cluster.json("admin", "servers")
            return [
                disk["directory"]
                for server in servers
                if server["alive"] and server["address"].endswith(f":{port}")
                for disk in server["disks"]
            ]

        assert wait_until(directories) == [f"{cluster.dir}/\\xff"]

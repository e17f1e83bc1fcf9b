"""Processes die and come back while a writer runs with fsync per line."""

import os
import random
import re
import time

import pytest

from harness.writing import Writing
from lines import check
from tools import AT_ONCE_SECONDS, Acks, start_writer, wait_until


def lose(cluster, writing, name, signal_name="KILL"):
    """Loses a process for a while. Appends must continue without it."""
    cluster.kill(name, signal_name)
    writing.wait_for_more()
    writing.wait_for_more()
    if signal_name == "STOP":
        cluster.kill(name, "CONT")
    else:
        cluster.restart(name)
    writing.wait_for_more()
    cluster.wait_healthy(90)


@pytest.mark.slow
def test_kill_replica_then_primary_then_the_third_then_master(make_cluster, tmp_path):
    cluster = make_cluster()
    writing = Writing(cluster, tmp_path)
    lost = set()

    def third():
        return ({"cs1", "cs2", "cs3"} - lost).pop()

    for find in (writing.replica, writing.primary, third):
        name = find()
        lose(cluster, writing, name)
        lost.add(name)
    lose(cluster, writing, "master")
    writing.finish()


@pytest.mark.parametrize("role", ["replica", "primary"])
@pytest.mark.slow
def test_paused_server_does_not_stop_appends(make_cluster, tmp_path, role):
    cluster = make_cluster()
    writing = Writing(cluster, tmp_path)
    lose(cluster, writing, getattr(writing, role)(), "STOP")
    writing.finish()


@pytest.mark.slow
def test_logs_of_one_mount_share_a_primary_and_outlive_it(make_cluster, tmp_path):
    cluster = make_cluster()
    logs = [Writing(cluster, tmp_path, path=f"log{i}", name=f"w{i}") for i in range(6)]
    [primary] = {log.primary() for log in logs}
    cluster.kill(primary)
    for log in logs:
        log.wait_for_more()
    for log in logs:  # those that are left go on without those that have ended
        log.wait_for_more()
        log.finish()


def test_appends_go_on_without_a_master(make_cluster, tmp_path):
    cluster = make_cluster()
    writing = Writing(cluster, tmp_path)
    cluster.kill("master")
    writing.wait_for_more(100)
    cluster.restart("master")
    writing.wait_for_more()
    writing.finish()


def test_namespace_survives_the_master(make_cluster):
    cluster = make_cluster()
    for i in range(50):
        (cluster.m / f"d{i % 5}").mkdir(exist_ok=True)
        (cluster.m / f"d{i % 5}/f{i}").write_text(f"{i}\n")
    cluster.kill("master")
    cluster.restart("master")
    for i in range(50):
        assert (cluster.m2 / f"d{i % 5}/f{i}").read_text() == f"{i}\n"
    (cluster.m / "d0/after").write_text("new\n")
    assert (cluster.m2 / "d0/after").read_text() == "new\n"


@pytest.mark.slow
def test_two_servers_lost_names_and_what_is_certain_can_be_read(make_cluster):
    cluster = make_cluster()
    (cluster.m / "d").mkdir()
    with open(cluster.m / "d/a.log", "ab", buffering=0) as log:
        # A replica that has the second record has also been told that the first is committed.
        for record in (b"a line\n", b"more\n"):
            log.write(record)
            os.fsync(log.fileno())

        def replica_lengths():
            (chunk,) = cluster.json("admin", "file", "/d/a.log")["chunks"]
            return [replica["length"] for replica in chunk["replicas"]]

        wait_until(lambda: replica_lengths() == [12] * 3)
        for name in ("cs1", "cs2"):
            cluster.kill(name)
        (cluster.m / "d/b").symlink_to("a.log")

        def cli(*arguments):
            return cluster.cli("--timeout", "3s", *arguments, check=False)

        assert cli("ls", "/d").stdout == "a.log\nb\n"
        details = cli("ls", "-l", "/d")
        assert details.returncode == 5 and "/d/a.log: " in details.stderr
        assert len(details.stdout.splitlines()) == 2
        for arguments in (["/d/a.log"], ["-r", "/d"]):
            found = cli("grep", "-h", "line", *arguments)
            assert found.stdout == "a line\n", found
            assert re.search("its first (7|12) bytes", found.stderr), found
        for name in ("cs1", "cs2"):
            cluster.restart(name)


@pytest.mark.slow
def test_two_servers_lost_appends_wait_and_then_go_on(make_cluster, tmp_path):
    cluster = make_cluster()
    writing = Writing(cluster, tmp_path)
    primary, replica = writing.primary(), writing.replica()
    cluster.kill(primary)
    cluster.kill(replica)
    cluster.restart(replica)
    writing.wait_for_more(timeout=30)
    cluster.restart(primary)
    writing.wait_for_more()
    cluster.wait_healthy(90)
    writing.finish()


@pytest.mark.slow
def test_names_work_while_a_file_has_no_quorum(make_cluster):
    cluster = make_cluster()
    log, rotated, spare = (cluster.m / name for name in ("a.log", "a.log.1", "b.log"))
    for path in (log, spare):
        with open(path, "ab", buffering=0) as file:
            file.write(b"line\n")
            os.fsync(file.fileno())
    for name in ("cs1", "cs2"):
        cluster.kill(name)
    began = time.monotonic()
    os.rename(log, rotated)
    os.unlink(spare)
    assert "a.log.1" in os.listdir(cluster.m2)
    assert time.monotonic() - began < AT_ONCE_SECONDS
    for name in ("cs1", "cs2"):
        cluster.restart(name)
    wait_until(lambda: (cluster.m2 / "a.log.1").read_bytes() == b"line\n")


@pytest.mark.slow
def test_everything_killed_at_once(make_cluster, tmp_path):
    cluster = make_cluster()
    writing = Writing(cluster, tmp_path)
    cluster.lose_power()
    cluster.start()
    writing.wait_for_more(timeout=60)
    cluster.wait_healthy(90)
    writing.finish()


@pytest.mark.slow
def test_whole_cluster_stopped_and_started(make_cluster):
    cluster = make_cluster()
    (cluster.m / "f").write_text("before\n")
    cluster.stop()
    assert not (cluster.m / "f").exists()
    cluster.start()
    assert (cluster.m / "f").read_text() == "before\n"
    with open(cluster.m2 / "f", "a", encoding="ascii") as file:
        file.write("after\n")
    assert (cluster.m / "f").read_text() == "before\nafter\n"


def test_killed_mount_loses_nothing_acknowledged(make_cluster, tmp_path):
    cluster = make_cluster()
    acks_path = tmp_path / "acks"
    process = start_writer(
        cluster.m / "f", "w", 0, acks_path, "--fsync", "--stop", tmp_path / "stop"
    )
    wait_until(lambda: acks_path.exists() and len(Acks(acks_path).sequences) > 50)
    cluster.kill("mount1")
    (tmp_path / "stop").touch()
    process.communicate(timeout=30)
    acks = Acks(acks_path)
    data = (cluster.m2 / "f").read_bytes()
    check(data, {"w": acks.sequences}, {"w": acks.attempted() + [len(acks.attempted())]})
    cluster.restart("mount1")
    with open(cluster.m / "f", "ab", buffering=0) as file:
        file.write(b"x" * 10 + b"\n")
    assert (cluster.m2 / "f").read_bytes() == data + b"x" * 10 + b"\n"


@pytest.mark.slow
def test_stop_flushes_what_was_written(make_cluster):
    cluster = make_cluster()
    with open(cluster.m / "f", "ab", buffering=0) as file:
        for i in range(1000):
            file.write(f"line {i}\n".encode())
    cluster.stop()
    cluster.start()
    assert (cluster.m / "f").read_text() == "".join(f"line {i}\n" for i in range(1000))


@pytest.mark.slow
def test_reader_survives_the_loss_of_a_server(make_cluster):
    cluster = make_cluster(chunk_bytes=1 << 20)
    content = random.randbytes(6 << 20)
    (cluster.m / "f").write_bytes(content)
    for name in ("cs1", "cs2", "cs3"):
        cluster.kill(name)
        start = time.monotonic()
        assert (cluster.m2 / "f").read_bytes() == content
        assert time.monotonic() - start < AT_ONCE_SECONDS
        cluster.restart(name)
        cluster.wait_healthy(90)

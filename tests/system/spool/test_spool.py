"""Mounts with a spool: what is written while the cluster is away waits on the local disk, and is in
the files later, once and in order."""

import contextlib
import errno
import os
import time

import pytest

from cluster import STAGE, Cluster, environment, mounts_below
from harness.processes import kill_mount
from lines import check, make_line
from tools import Acks, finish_writer, run, start_writer, wait_until

WRITERS = 4
AWAY_SECONDS = 5
# Only shows that writers do not wait for the cluster. The promise of 100 ms is tested on a fake
# clock, in tests/client/spool/spool_pause_test.cc.
LONGEST_PAUSE = 2


@pytest.fixture(scope="module")
def cluster():
    one = Cluster(mounts=1)
    yield one
    one.close()


@pytest.fixture
def spool(tmp_path):
    return tmp_path / "spool"


@pytest.fixture
def log(request):
    """A name for the test's file."""
    return request.node.name


def spool_of(cluster, point):
    return cluster.json("mount-stats", point)["spool"]


def await_spooled(cluster, point, least=1):
    wait_until(lambda: spool_of(cluster, point)["bytes"] >= least, what="something is spooled")


def await_shipped(cluster, point):
    wait_until(lambda: spool_of(cluster, point)["bytes"] == 0, 90, "the spool is empty")


def crash_mount(cluster, point):
    """As a crash does. What hangs in the kernel is taken away."""
    kill_mount(cluster.json("mount-stats", point))
    run("umount", "-l", point)
    wait_until(lambda: not mounts_below(point))


def refused_mount(cluster, options):
    """What mount.appendfs says when it does not mount."""
    point = cluster.dir / "refused"
    point.mkdir(exist_ok=True)
    said = run(
        STAGE / "sbin" / "mount.appendfs", cluster.master, point, "-o", options, check=False,
        env=environment(**cluster.identity("mount1")),
    )
    assert said.returncode != 0, "it was mounted"
    return said.stderr


def write_lines(path, writer, count, sync=False):
    """Through one open file; the errno of the last call."""
    fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND)
    try:
        for sequence in range(count):
            os.write(fd, make_line(writer, sequence))
        if sync:
            os.fsync(fd)
    except OSError as error:
        return error.errno
    finally:
        with contextlib.suppress(OSError):
            os.close(fd)
    return 0


@pytest.mark.slow
def test_writers_go_on_while_the_cluster_is_away(cluster, spool, log, tmp_path):
    with cluster.mounted(f"spool={spool},spool_size=256M") as point:
        stop = tmp_path / "stop"
        acks = [tmp_path / f"w{i}" for i in range(WRITERS)]
        # Two of them share a file.
        files = [f"{log}-{min(i, WRITERS - 2)}" for i in range(WRITERS)]
        writers = [
            start_writer(point / file, f"w{i}", 0, acks[i], "--pace", "0.002", "--stop", stop)
            for i, file in enumerate(files)
        ]
        wait_until(lambda: all(path.exists() and len(Acks(path).times) > 100 for path in acks))
        away = time.monotonic()
        cluster.lose_power()
        await_spooled(cluster, point)
        time.sleep(AWAY_SECONDS)  # an outage is a time, and nothing happens in it
        back = time.monotonic()
        cluster.start()
        await_shipped(cluster, point)
        stop.touch()
        for writer in writers:
            finish_writer(writer)

    pauses = []
    for path in acks:
        told = Acks(path)
        assert not told.errors
        pauses.append(told.longest_stall(away, back))
    assert max(pauses) < LONGEST_PAUSE, pauses
    for file in set(files):
        wrote = {
            f"w{i}": Acks(acks[i]).sequences for i in range(WRITERS) if files[i] == file
        }
        check((cluster.m / file).read_bytes(), wrote)


def test_next_daemon_sends_what_a_killed_one_left(cluster, spool, log, tmp_path):
    options = f"spool={spool},ack=spool"
    with cluster.mounted(options) as point:
        acks = tmp_path / "acks"
        writer = start_writer(point / log, "w", 0, acks, "--fsync", "--pace", "0.002")
        wait_until(lambda: acks.exists() and len(Acks(acks).times) > 50)
        cluster.lose_power()
        await_spooled(cluster, point)
        before = len(Acks(acks).times)
        wait_until(lambda: len(Acks(acks).times) > before + 50, what="fsync needs the disk only")
        number = spool_of(cluster, point)["client_id"]
        crash_mount(cluster, point)
        writer.kill()
        writer.communicate()
    cluster.start()
    with cluster.mounted(options) as point:
        await_shipped(cluster, point)
        assert spool_of(cluster, point)["client_id"] == number
        assert write_lines(point / log, "next", 10, sync=True) == 0
    told = Acks(acks)
    data = (cluster.m / log).read_bytes()
    # The last one may have been written, and not synced.
    check(
        data, {"w": told.sequences, "next": list(range(10))},
        {"w": range(len(told.times) + 1 + len(told.errors)), "next": range(10)},
    )


@pytest.mark.slow
def test_full_spool_holds_writers_up_and_lets_them_go_on(cluster, spool, log, tmp_path):
    with cluster.mounted(f"spool={spool},spool_size=8M,queue=1M,timeout=60s") as point:
        acks, count = tmp_path / "acks", 8000
        writer = start_writer(point / log, "w", count, acks, "--size", "4000", "--pace", "0.0001")
        wait_until(lambda: acks.exists() and Acks(acks).times)
        cluster.lose_power()

        def is_held_up():
            there = len(Acks(acks).times)
            time.sleep(1.5)
            return len(Acks(acks).times) == there

        wait_until(is_held_up, what="the writer waits")
        assert writer.poll() is None
        assert spool_of(cluster, point)["bytes"] > 4 << 20
        cluster.start()
        finish_writer(writer)
        await_shipped(cluster, point)
    assert not Acks(acks).errors
    check((cluster.m / log).read_bytes(), {"w": range(count)})


@pytest.mark.slow
def test_fsync_without_the_cluster_fails_and_nothing_is_lost(cluster, spool, log):
    with cluster.mounted(f"spool={spool},timeout=3s") as point:
        fd = os.open(point / log, os.O_WRONLY | os.O_CREAT | os.O_APPEND)
        os.write(fd, make_line("w", 0))
        os.fsync(fd)
        cluster.lose_power()
        os.write(fd, make_line("w", 1))
        with pytest.raises(OSError) as late:
            os.fsync(fd)
        assert late.value.errno == errno.EIO
        os.write(fd, make_line("w", 2))
        cluster.start()
        await_shipped(cluster, point)
        os.fsync(fd)
        os.close(fd)
    check((cluster.m / log).read_bytes(), {"w": range(3)})


def test_records_that_no_file_takes_are_kept_beside_the_spool(cluster, spool, log):
    options = f"spool={spool},ack=spool"
    lines = b"".join(make_line("w", sequence) for sequence in range(1, 20))
    with cluster.mounted(options) as point:
        fd = os.open(point / log, os.O_WRONLY | os.O_CREAT | os.O_APPEND)
        os.write(fd, make_line("w", 0))
        os.fsync(fd)
        await_shipped(cluster, point)
        cluster.lose_power()
        os.write(fd, lines)
        os.fsync(fd)
        crash_mount(cluster, point)
        with contextlib.suppress(OSError):
            os.close(fd)
    cluster.start()
    cluster.cli("seal", f"/{log}")
    with cluster.mounted(options) as point:
        wait_until(lambda: spool_of(cluster, point)["refused_records"])
        await_shipped(cluster, point)
    kept = b"".join(path.read_bytes() for path in (spool / "refused").iterdir())
    assert lines in kept


@pytest.mark.slow
def test_one_directory_is_for_one_mount_of_one_cluster(cluster, spool, log, make_cluster):
    options = f"spool={spool},ack=spool"
    with cluster.mounted(options) as point:
        assert str(spool) in refused_mount(cluster, options)
        assert write_lines(point / log, "w", 1) == 0
        fd = os.open(point / log, os.O_WRONLY | os.O_APPEND)
        cluster.lose_power()
        os.write(fd, make_line("w", 1))
        os.fsync(fd)
        crash_mount(cluster, point)
        with contextlib.suppress(OSError):
            os.close(fd)
    cluster.start()
    said = refused_mount(make_cluster(mounts=0, closed=False), options)
    assert str(spool) in said and "cluster" in said


@pytest.mark.parametrize(
    "options, why",
    [
        ("spool=here", "absolute path"),
        ("ack=spool", "spool=DIR"),
        ("spool_size=1G", "spool=DIR"),
        ("spool={file}", "not a directory"),
        ("spool={mount}/spool", "AppendFS mount"),
        ("spool={free},spool_size=1023G", "choose another disk"),
    ],
)
def test_directory_that_cannot_hold_a_spool_is_refused(cluster, tmp_path, options, why):
    (tmp_path / "file").touch()
    names = {"file": tmp_path / "file", "free": tmp_path / "free", "mount": cluster.m}
    assert why in refused_mount(cluster, options.format(**names))


def test_operator_ends_a_spool_and_is_told_what_that_means(cluster, spool, log):
    options = f"spool={spool},ack=spool"
    with cluster.mounted(options) as point:
        fd = os.open(point / log, os.O_WRONLY | os.O_CREAT | os.O_APPEND)
        os.write(fd, make_line("w", 0))
        cluster.lose_power()
        os.write(fd, make_line("w", 1))
        os.fsync(fd)
        number = spool_of(cluster, point)["client_id"]
        crash_mount(cluster, point)
        with contextlib.suppress(OSError):
            os.close(fd)
    cluster.start()

    def is_known():
        spools = cluster.json("admin", "sessions", "--spools")
        return number in [one["client_id"] for one in spools]

    warned = cluster.cli("admin", "sessions", "end-spool", number, check=False)
    assert warned.returncode != 0 and "twice" in warned.stdout
    assert is_known()
    cluster.cli("admin", "sessions", "end-spool", number, "--yes")
    assert not is_known()
    with cluster.mounted(options) as point:
        await_shipped(cluster, point)
        assert spool_of(cluster, point)["client_id"] != number
        stored = (point / log).read_bytes().splitlines(keepends=True)
    assert set(stored) == {make_line("w", 0), make_line("w", 1)}

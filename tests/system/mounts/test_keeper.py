"""The keeper of a mount: programs do not notice when the daemon is killed or upgraded.

KEEPER_KILLS=1000 makes the random kills a long run.
"""

import concurrent.futures
import contextlib
import errno
import fcntl
import mmap
import os
import random
import resource
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from cluster import APPENDFS, STAGE, Cluster, environment, mounts_below
from harness.logs import APPEND, is_locked, opened
from harness.outages import outage
from harness.processes import children_of, daemon_of, kill_daemon, kill_mount, pause, paused
from lines import check, make_line
from mounts.keeper_load import KeeperLoad
from tools import DIES_WITH_US, daemon, fails_with, run, wait_until

KILLS = int(os.environ.get("KEEPER_KILLS", "25"))
PROGRAM = STAGE / "sbin" / "mount.appendfs"


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    one = Cluster(mounts=1, chunk_bytes=4 << 20)
    yield one
    one.close()


@contextlib.contextmanager
def kept(
    cluster: Cluster, point: Path, options: str = "rw", program: Path = PROGRAM, **settings: str
) -> Iterator["subprocess.Popen[bytes]"]:
    """Runs a keeper in the foreground. Unlike a mount in the background, it dies with the test."""
    point.mkdir(exist_ok=True)
    command = (*DIES_WITH_US, program, "-F", "-o", options, cluster.master, point)
    try:
        with daemon(
            *command, env=environment(**cluster.identity("mount1"), **settings),
            start_new_session=True,
        ) as keeper:
            wait_until(lambda: cluster.json("mount-stats", point))
            point.stat()  # the keeper holds the mount once a request has been served
            yield keeper
    finally:
        if mounts_below(point):
            run("umount", "-l", point)


@pytest.fixture
def point(tmp_path: Path) -> Path:
    return tmp_path / "mnt"


def stats_of(cluster: Cluster, point: Path) -> dict[str, Any]:
    stats: dict[str, Any] = wait_until(lambda: cluster.json("mount-stats", point))
    return stats


def pids_to_pause(cluster: Cluster, *roles: str) -> list[int]:
    cluster.disturbed = True
    return [one["pid"] for one in cluster.status()["processes"] if one["role"] in roles]


@pytest.mark.slow
@pytest.mark.seconds(240 + KILLS)
@pytest.mark.parametrize("spool", [False, True])
@pytest.mark.seeded
def test_random_kills_lose_and_repeat_nothing(
    cluster: Cluster, point: Path, tmp_path: Path, spool: bool
) -> None:
    seed, name = random.randrange(1 << 32), tmp_path.name
    print(f"seed {seed}")
    options = f"spool={tmp_path}/spool,spool_size=64M" if spool else "rw"
    with kept(cluster, point, options) as keeper, opened(point / f"{name}.lock", APPEND) as held:
        before = stats_of(cluster, point)
        fcntl.flock(held, fcntl.LOCK_EX)
        (point / name).mkdir()
        load = KeeperLoad(point / name, cluster.m / name)
        try:
            pauses = sorted(load.kill_daemons(keeper.pid, KILLS, seed))
        finally:
            load.stop()
        print(f"rounds {load.rounds}; pauses in ms: median {pauses[len(pauses) // 2] * 1e3:.0f}, "
              f"p99 {pauses[len(pauses) * 99 // 100] * 1e3:.0f}, longest {pauses[-1] * 1e3:.0f}")
        load.verify()
        assert is_locked(cluster.m / f"{name}.lock", fcntl.flock)
        for lock in (fcntl.flock, fcntl.lockf):
            path = cluster.m / name / f"{lock.__name__}.lock"
            wait_until(lambda: not is_locked(path, lock), what="no lock has leaked")
        after = stats_of(cluster, point)
        assert (after["pid"], after["client_id"]) == (keeper.pid, before["client_id"])
        assert after["restarts"] > 0
        wait_until(lambda: stats_of(cluster, point)["file_handles"] == 1, what="no handle leaked")


@pytest.mark.slow
def test_kills_during_an_outage_lose_nothing_that_a_spool_mount_accepted(
    cluster: Cluster, point: Path, tmp_path: Path
) -> None:
    lines = iter(range(10**6))
    with kept(cluster, point, f"spool={tmp_path}/spool,spool_size=64M") as keeper:
        with opened(point / "outage", APPEND) as fd:
            def write_some() -> None:
                for _ in range(20):
                    os.write(fd, make_line("w", next(lines)))

            write_some()
            with outage(cluster):
                for number in range(8):
                    write_some()
                    if number == 2:
                        wait_until(lambda: stats_of(cluster, point)["spool"]["bytes"] > 0)
                    kill_daemon(keeper.pid)
                write_some()
            os.fsync(fd)
        check((cluster.m / "outage").read_bytes(), {"w": list(range(next(lines)))})


def test_locks_and_removed_files_survive_a_kill_and_then_a_master_restart(
    cluster: Cluster, point: Path
) -> None:
    locks = {"whole": fcntl.flock, "range": fcntl.lockf}
    with kept(cluster, point) as keeper, contextlib.ExitStack() as files:
        for name, lock in locks.items():
            lock(files.enter_context(opened(point / name, APPEND)), fcntl.LOCK_EX)
        removed = files.enter_context(opened(point / "removed", os.O_RDWR | os.O_CREAT))
        os.write(removed, b"before\n")
        os.unlink(point / "removed")
        kill_daemon(keeper.pid)
        cluster.restart("master")
        os.write(removed, b"after\n")
        assert os.pread(removed, 100, 0) == b"before\nafter\n"
        assert all(is_locked(cluster.m / name, lock) for name, lock in locks.items())
        kill_daemon(keeper.pid)
        files.close()
        wait_until(lambda: not any(is_locked(cluster.m / n, lock) for n, lock in locks.items()))


def test_a_wait_for_a_lock_survives_kills_and_can_be_interrupted(
    cluster: Cluster, point: Path
) -> None:
    def waiters() -> int:
        return sum(one["call"] == "flock" for one in stats_of(cluster, point)["waiting"])

    waiter = (*DIES_WITH_US, "flock", point / "awaited", "true")
    with kept(cluster, point) as keeper, opened(cluster.m / "awaited", APPEND) as holder:
        fcntl.flock(holder, fcntl.LOCK_EX)
        with daemon(*waiter) as patient, daemon(*waiter) as killed:
            wait_until(lambda: waiters() == 2)
            pause(daemon_of(keeper.pid))
            killed.kill()
            for _ in range(3):
                kill_daemon(keeper.pid)
            assert killed.wait(60) == -signal.SIGKILL
            assert patient.poll() is None
            fcntl.flock(holder, fcntl.LOCK_UN)
            assert patient.wait(60) == 0
        wait_until(lambda: not is_locked(cluster.m / "awaited", fcntl.flock))


def test_a_late_error_is_reported_once_after_a_kill(cluster: Cluster, point: Path) -> None:
    (cluster.m / "late").touch()
    with kept(cluster, point, "timeout=3s") as keeper, opened(point / "late", APPEND) as fd:
        servers = pids_to_pause(cluster, "chunkserver")

        def lose_a_record() -> bool:
            """A write returns early only shortly after a response, so this may take retries."""
            os.write(fd, b"stored\n")
            os.fsync(fd)
            with paused(*servers):
                os.write(fd, b"aborted\n")
                cluster.cli("abort", point)
                with fails_with(errno.EIO):
                    os.close(os.dup(fd))  # reports the error without clearing it
            return True

        wait_until(lose_a_record)
        kill_daemon(keeper.pid)
        with fails_with(errno.EIO):
            os.fsync(fd)
        wait_until(lambda: not stats_of(cluster, point)["waiting"])
        kill_daemon(keeper.pid)
        os.fsync(fd)


def test_a_listing_and_a_cached_file_continue(cluster: Cluster, point: Path) -> None:
    names = [f"{number:03}{'x' * 200}" for number in range(200)]  # more than one getdents
    (cluster.m / "listed").mkdir()
    for name in names:
        os.symlink("target", cluster.m / "listed" / name)
    data = random.randbytes(1 << 20)
    (cluster.m / "final").write_bytes(data)
    cluster.cli("seal", "/final")
    with kept(cluster, point) as keeper, os.scandir(point / "listed") as listing:
        def map_final() -> mmap.mmap:  # a shared mapping needs the page cache
            with opened(point / "final", os.O_RDONLY) as fd:
                return mmap.mmap(fd, 0, prot=mmap.PROT_READ)

        with wait_until(map_final) as mapping:
            first = next(listing).name
            kill_daemon(keeper.pid)
            assert [first, *(entry.name for entry in listing)] == names
            point.stat()
            assert mapping[:] == data


def test_mount_restart_switches_to_the_installed_program_or_keeps_the_old_one(
    cluster: Cluster, point: Path, tmp_path: Path
) -> None:
    installed = tmp_path / "mount.appendfs"

    def install(source: Path | str) -> None:
        installed.unlink(missing_ok=True)
        shutil.copy(source, installed)

    def runs_installed() -> bool:
        return installed.samefile(f"/proc/{stats_of(cluster, point)['daemon_pid']}/exe")

    install(PROGRAM)
    with kept(cluster, point, program=installed) as keeper, opened(point / "up", APPEND) as fd:
        os.write(fd, b"1\n")
        install(PROGRAM)
        assert not runs_installed()
        (restarted,) = cluster.json("mount-restart", point)
        assert restarted["daemon_pid"] == daemon_of(keeper.pid) and runs_installed()
        os.write(fd, b"2\n")
        install("/bin/false")
        refused = cluster.cli("mount-restart", point, check=False)
        assert refused.returncode != 0 and "could not take over" in refused.stderr
        kill_daemon(keeper.pid)
        os.write(fd, b"3\n")
    assert (cluster.m / "up").read_bytes() == b"1\n2\n3\n"


def test_a_mount_without_a_keeper_is_not_restarted(cluster: Cluster) -> None:
    with cluster.mounted("nokeeper") as mount:
        stats = stats_of(cluster, mount)
        assert stats["daemon_pid"] == stats["pid"]
        refused = cluster.cli("mount-restart", mount, check=False)
        assert refused.returncode != 0 and "without a keeper" in refused.stderr
        assert stats_of(cluster, mount)["pid"] == stats["pid"]


def test_a_limit_that_prevents_a_keeper_fails_only_a_mount_that_asks_for_one(
    cluster: Cluster, point: Path
) -> None:
    point.mkdir()
    limited = ("prlimit", f"--fsize={1 << 30}", PROGRAM, cluster.master, point)
    host = environment(**cluster.identity("mount1"))
    refused = run(*limited, "-o", "keeper", check=False, env=host)
    assert refused.returncode == 32 and "ulimit -f" in refused.stderr
    assert "mounting without a keeper" in run(*limited, env=host).stderr
    try:
        stats = stats_of(cluster, point)
        assert stats["daemon_pid"] == stats["pid"]
    finally:
        run("umount", point)


def invalidator_of(keeper: int) -> int:
    return int(wait_until(
        lambda: run("pgrep", "--parent", daemon_of(keeper), "--exact", "appendfs-inval").stdout))


def test_listed_entries_are_cached_and_invalidated(cluster: Cluster, point: Path) -> None:
    there, here = cluster.m / "entries", point / "entries"
    there.mkdir()
    for number in range(50):
        (there / str(number)).touch()

    def lookups() -> int:
        return int(stats_of(cluster, point)["calls"].get("lookup", {"count": 0})["count"])

    def is_served_from_the_listing() -> bool:
        before = lookups()
        run("ls", "-l", here)
        return lookups() - before < 25

    def sees_a_rename_at_once(name: str) -> bool:
        run("ls", "-l", here)
        (there / name).rename(there / f"{name}.old")
        return not (here / name).exists()

    with kept(cluster, point) as keeper:
        kill_daemon(keeper.pid)
        wait_until(is_served_from_the_listing)
        assert sees_a_rename_at_once("0")
        os.kill(invalidator_of(keeper.pid), signal.SIGKILL)
        assert sees_a_rename_at_once("1") and sees_a_rename_at_once("2")


@pytest.mark.parametrize("victim", ["daemon", "keeper"])
def test_a_blocked_entry_invalidation_does_not_outlast_a_kill(
    cluster: Cluster, point: Path, victim: str
) -> None:
    """The invalidation waits for a directory that a rename has locked. The rename in turn waits
    for the lock of its file, which an unanswered write holds."""
    there, here = cluster.m / victim, point / victim
    there.mkdir()
    (there / "log").touch()

    def is_blocked(pid: int) -> bool:
        return Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[0] == "D"

    with kept(cluster, point, "ack=commit") as keeper, contextlib.ExitStack() as stack:
        invalidator = invalidator_of(keeper.pid)
        with paused(invalidator, *pids_to_pause(cluster, "chunkserver")):
            os.listdir(here)
            (there / "other").mkdir()  # returns when the mount's lease has expired
            write = stack.enter_context(daemon("sh", "-c", 'echo line >> "$0"', here / "log"))
            wait_until(lambda: "write" in [w["call"] for w in stats_of(cluster, point)["waiting"]])
            rename = stack.enter_context(daemon(
                sys.executable, "-uc", "import os, sys; print(); os.rename(*sys.argv[1:])",
                here / "log", here / "log.1", stdout=subprocess.PIPE,
            ))
            with rename.stdout as output:
                output.readline()  # Python also blocks while it is loaded from the disk
            wait_until(lambda: is_blocked(rename.pid))
            os.kill(invalidator, signal.SIGCONT)
            wait_until(lambda: is_blocked(invalidator))
            if victim == "daemon":
                kill_daemon(keeper.pid)
            else:
                kill_mount(stats_of(cluster, point))
                assert write.wait(60) != 0 and rename.wait(60) != 0
        if victim == "daemon":
            assert write.wait(60) == 0 and rename.wait(60) == 0
            assert (there / "log.1").read_text() == "line\n"


UNPRIVILEGED = """
mount -t tmpfs none "$1" && cd "$1" && mkdir -m 700 home && chown 65534 home
mknod -m 666 fuse c 10 229 && mount --bind fuse /dev/fuse
cp "$2" "$3" .
exec setpriv --reuid=65534 --regid=65534 --clear-groups bash -ec '
    mkdir home/m
    export XDG_RUNTIME_DIR=$PWD/home
    ./mount.appendfs "$APPENDFS_MASTER/unprivileged" home/m
    trap "fusermount3 -uqz home/m || true" EXIT
    exec 3>> home/m/log
    echo 1 >&3
    kill -9 $(./appendfs mount-stats --json home/m | sed -nE "s/.*daemon_pid.: *([0-9]+).*/\\1/p")
    echo 2 >&3
    ./appendfs mount-restart home/m
    echo 3 >&3
    exec 3>&-
    kill $(./appendfs mount-stats --json home/m | sed -nE "s/.*[^_]pid.: *([0-9]+).*/\\1/p")
    while grep -q " $PWD/home/m " /proc/mounts; do sleep 0.05; done'
"""


@pytest.mark.slow
def test_an_unprivileged_mount_survives_a_kill_and_unmounts(cluster: Cluster) -> None:
    """A private mount namespace gives /dev/fuse the mode that it has on most hosts."""
    (cluster.m / "unprivileged").mkdir()
    os.chown(cluster.m / "unprivileged", 65534, 65534)
    with tempfile.TemporaryDirectory() as scratch:
        run(
            "unshare", "--mount", "bash", "-ec", UNPRIVILEGED, "-", scratch, PROGRAM, APPENDFS,
            env=cluster.environment_of(65534),
        )
    assert (cluster.m / "unprivileged" / "log").read_text() == "1\n2\n3\n"


def test_sigterm_to_the_process_group_flushes_and_unmounts(
    cluster: Cluster, point: Path, tmp_path: Path
) -> None:
    """systemd signals both processes, which must not count as a second signal."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(str(tmp_path / "notify"))
        systemd.settimeout(60)
        with kept(cluster, point, NOTIFY_SOCKET=str(tmp_path / "notify")) as keeper:
            while systemd.recv(100) != b"READY=1":
                pass
            kill_daemon(keeper.pid)
            fd = os.open(point / "stopped", APPEND)
            for number in range(100):
                os.write(fd, make_line("w", number))
            os.killpg(keeper.pid, signal.SIGTERM)
            assert keeper.wait(60) == 0
            assert systemd.recv(100).startswith(b"STOPPING=1")
            assert not mounts_below(point)
            with contextlib.suppress(OSError):
                os.close(fd)
    check((cluster.m / "stopped").read_bytes(), {"w": list(range(100))})


def test_sigkill_to_the_keeper_leaves_a_dead_mount_and_no_daemon(
    cluster: Cluster, point: Path
) -> None:
    with kept(cluster, point) as keeper:
        with opened(Path(f"/proc/{daemon_of(keeper.pid)}/stat"), os.O_RDONLY) as stat:
            keeper.kill()

            def has_ended() -> bool:
                try:
                    return os.pread(stat, 1000, 0).rsplit(b")", 1)[1].split()[0] == b"Z"
                except ProcessLookupError:
                    return True

            wait_until(has_ended)
        wait_until(lambda: cluster.json("umount", "--dead", point)["was_dead"])
        cluster.cli("umount", point, check=False)  # lifts the write protection


def test_the_keeper_gives_up_if_no_daemon_can_start(
    cluster: Cluster, point: Path, tmp_path: Path
) -> None:
    spool = tmp_path / "spool"
    with kept(cluster, point, f"timeout=2s,spool={spool},spool_size=64M") as keeper:
        (spool / "spool").write_text("damaged")
        kill_daemon(keeper.pid)
        assert keeper.wait(60) == 32
        with fails_with(errno.ENOTCONN):
            os.statvfs(point)


@pytest.mark.slow
def test_two_crashes_in_a_row_fail_the_pending_calls_but_not_the_mount(
    cluster: Cluster, point: Path
) -> None:
    with kept(cluster, point) as keeper, concurrent.futures.ThreadPoolExecutor(1) as pool:
        resource.prlimit(keeper.pid, resource.RLIMIT_CORE, (0, 0))
        kill_daemon(keeper.pid)  # the next daemons inherit the limit
        with cluster.servers_paused("master"):
            call = pool.submit(os.mkdir, point / "crashed")
            while True:
                wait_until(lambda: call.done() or stats_of(cluster, point)["waiting"])
                if call.done():
                    break
                kill_daemon(keeper.pid, signal.SIGABRT)
            with fails_with(errno.EIO):
                call.result()
        (point / "after-crashes").mkdir()


def test_a_background_mount_is_unmounted_after_a_kill(cluster: Cluster) -> None:
    with cluster.mounted() as mount:
        (listed,) = [one for one in cluster.json("mounts", check=False)
                     if one["mountpoint"] == str(mount)]
        assert children_of(listed["pid"]) == [listed["daemon_pid"]]
        kill_daemon(listed["pid"])
        (mount / "background").write_bytes(b"line\n")
        cluster.cli("umount", mount)
        assert not mounts_below(mount) and not children_of(listed["pid"])


def test_failures_before_the_mount_keep_their_exit_codes(cluster: Cluster, point: Path) -> None:
    point.mkdir()
    host = environment(**cluster.identity("mount1"))
    missing = run(PROGRAM, f"{cluster.master}/none", point, check=False, env=host)
    assert missing.returncode == 32 and "cannot mount" in missing.stderr


@pytest.mark.alone
@pytest.mark.slow
def test_kernel_timeout_without_a_daemon_ends_the_mount_but_loses_nothing(
    cluster: Cluster, point: Path, tmp_path: Path
) -> None:
    setting = Path("/proc/sys/fs/fuse/max_request_timeout")
    if not setting.exists():
        pytest.skip("the kernel has no request timeout")
    before, options = setting.read_text(), f"logger,spool={tmp_path}/spool"
    with contextlib.ExitStack() as stack:
        setting.write_text("15\n")
        try:
            keeper = stack.enter_context(kept(cluster, point, options))
        finally:
            setting.write_text(before)
        (cluster.m / "timed-out").write_bytes(b"synced\n")
        log = os.open(point / "timed-out", APPEND)
        with paused(*pids_to_pause(cluster, "chunkserver")), paused(keeper.pid):
            os.write(log, b"queued\n")
            os.fsync(log)
            kill_daemon(keeper.pid)
            with pytest.raises(ConnectionAbortedError):
                os.statvfs(point)
        with contextlib.suppress(OSError):
            os.close(log)
        keeper.wait(90)
    with kept(cluster, point, options):
        wait_until(lambda: (cluster.m / "timed-out").read_bytes() == b"synced\nqueued\n")

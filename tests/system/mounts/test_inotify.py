"""The mount option inotify: changes on other mounts produce events, and nothing else."""

import contextlib
import errno
import os
import signal
import subprocess
import threading
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import STAGE, Cluster, mounts_below
from harness.here import Here
from harness.logger_mount import logger_mount
from harness.logs import append, opened, rotate, write_synced
from harness.processes import has_exited, kill_daemon, paused
from mounts.inotify_watcher import Watcher, find_daemon, find_notifiers
from tools import fails_with, run, wait_until


@pytest.fixture(scope="module")
def inotify_mount(cluster: Cluster) -> Iterator[Path]:
    with cluster.mounted("inotify") as point:
        yield point


@pytest.fixture
def local(here: Here, inotify_mount: Path) -> Path:
    """The test's directory on the mount with the option. `here.m` plays the other host."""
    return inotify_mount / here.m.name


@contextlib.contextmanager
def delayed_events(point: Path) -> Iterator[None]:
    """Stops the notifiers. The daemon adds more while they are stuck, up to its limit."""
    with contextlib.ExitStack() as pauses:
        for notifier in find_notifiers(point):
            pauses.enter_context(paused(notifier))
        yield


@contextlib.contextmanager
def rotating(directory: Path) -> Iterator[list[str]]:
    """Appends to `log` and rotates it for as long as the block runs. Yields the lines written."""
    stop = threading.Event()
    lines: list[str] = []

    def rotate() -> None:
        while not stop.wait(0.02):
            lines.append(f"{len(lines)}\n")
            append(directory / "log", lines[-1])
            if len(lines) % 8 == 0:
                os.rename(directory / "log", directory / f"log.{len(lines):06}")

    thread = threading.Thread(target=rotate)
    thread.start()
    try:
        yield lines
    finally:
        stop.set()
        thread.join()


def rotated_lines(directory: Path) -> list[str]:
    files = sorted(directory.glob("log.*")) + list(directory.glob("log"))
    return "".join(file.read_text() for file in files).splitlines(keepends=True)


def test_removal_before_the_watch_is_found_is_reported_once(here: Here) -> None:
    for name in ("own", "remote"):
        append(here.m / name)
    with here.cluster.mounted("inotify") as point, Watcher(point / here.m.name) as watcher:
        (point / here.m.name / "own").unlink()
        (here.m / "remote").unlink()
        assert watcher.until("DELETE remote").count("DELETE own") == 1


def test_rename_before_the_watch_is_found_is_reported(here: Here) -> None:
    append(here.m / "old")
    with here.cluster.mounted("inotify") as point, Watcher(point / here.m.name) as watcher:
        (here.m / "old").rename(here.m / "new")
        assert watcher.until("MOVED_TO new")[-2:] == ["MOVED_FROM old", "MOVED_TO new"]


def test_directory_watch_reports_each_kind_of_change(here: Here, local: Path) -> None:
    (here.m / "sub").mkdir()
    with Watcher(local, local / "sub") as watcher:
        watcher.await_discovery(here.m / "sub")
        watcher.await_discovery(here.m)
        append(here.m / "a")
        assert watcher.until("MODIFY a") == ["CREATE a", "MODIFY a"]
        append(here.m / "a")
        assert watcher.until("MODIFY a") == ["MODIFY a"]
        os.rename(here.m / "a", here.m / "b")
        assert watcher.until("MOVED_TO b") == ["MOVED_FROM a", "MOVED_TO b"]
        os.unlink(here.m / "b")
        assert watcher.until("DELETE b") == ["DELETE b"]
        (here.m / "directory").mkdir()
        (here.m / "link").symlink_to("target")
        os.mkfifo(here.m / "pipe")
        watcher.until_all({"CREATE directory", "CREATE link", "CREATE pipe"})
        assert os.readlink(local / "link") == "target"

        os.rename(here.m / "sub", here.m / "renamed")  # the watch follows the directory
        append(here.m / "renamed" / "c")
        watcher.until("MODIFY c")
    assert sorted(os.listdir(local)) == ["directory", "link", "pipe", "renamed"]


def test_file_watch_follows_the_file(here: Here, local: Path) -> None:
    (here.m / "elsewhere").mkdir()
    append(here.m / "a")
    with Watcher(local / "a") as watcher, open(local / "a", encoding="ascii") as reader:
        watcher.until("MODIFY")  # for what was appended before the watch was found
        os.rename(here.m / "a", here.m / "b")
        assert watcher.until("MOVE_SELF") == ["MOVE_SELF"]
        assert os.readlink(f"/proc/self/fd/{reader.fileno()}") == str(local / "b")
        os.link(here.m / "b", here.m / "c")
        os.rename(here.m / "c", here.m / "elsewhere" / "c")
        os.unlink(here.m / "b")
        for _ in range(2):  # by now the file has no name in a directory that the mount lists
            append(here.m / "elsewhere" / "c")
            assert watcher.until("MODIFY") == ["MODIFY"]
        assert reader.read() == "line\n" * 3

    with Watcher(local / "elsewhere" / "c") as watcher:
        os.unlink(here.m / "elsewhere" / "c")
        watcher.until("DELETE_SELF")


def test_own_changes_are_not_repeated_and_events_change_nothing(here: Here, local: Path) -> None:
    with Watcher(local) as watcher:
        watcher.await_discovery(here.m)
        (local / "mine").touch()
        os.rename(local / "mine", local / "still mine")
        os.unlink(local / "still mine")
        (local / "kept").touch()
        append(here.m / "theirs")
        before = [os.stat(path) for path in (here.m, here.m / "theirs")]
        assert watcher.until("MODIFY theirs") == [
            "CREATE mine", "MOVED_FROM mine", "MOVED_TO still mine", "DELETE still mine",
            "CREATE kept", "CREATE theirs", "MODIFY theirs",
        ]
    for old, path in zip(before, (here.m, here.m / "theirs")):
        new = os.stat(path)
        assert (new, new.st_mtime_ns, new.st_ctime_ns) == (old, old.st_mtime_ns, old.st_ctime_ns)


def test_late_events_spare_newer_files(here: Here, local: Path, inotify_mount: Path) -> None:
    """The notifier removes and renames names that belong to other files by then."""
    for name in ("log", "removed"):
        append(here.m / name, "old\n")
    with Watcher(local) as watcher, contextlib.ExitStack() as files:
        watcher.await_discovery(here.m)
        with delayed_events(inotify_mount):
            os.rename(here.m / "log", here.m / "log.1")
            os.unlink(here.m / "removed")
            for name in ("log", "removed"):
                append(here.m / name, "new\n")
            reader = files.enter_context(open(local / "log", encoding="ascii"))
            os.listdir(local)  # the kernel caches the entries of a listing
        watcher.until("MOVED_TO log.1")
        watcher.await_discovery(here.m)
        assert reader.read() == "new\n"
    for directory in (local, here.m2):
        contents = {path.name: path.read_text() for path in directory.iterdir()}
        assert contents == {"log": "new\n", "log.1": "old\n", "removed": "new\n"}


def test_events_come_although_programs_have_opened_the_new_names(
    here: Here, local: Path, inotify_mount: Path
) -> None:
    append(here.m / "log")
    with Watcher(local, local / "log") as watcher, contextlib.ExitStack() as files:
        watcher.await_discovery(here.m)
        with delayed_events(inotify_mount):
            rotated = os.path.basename(rotate(here.cluster, f"{here.name}/log"))
            writer = files.enter_context(opened(local / "log"))
            reader = files.enter_context(opened(local / rotated, os.O_RDONLY))
        watcher.until_all({f"MOVED_TO {rotated}", "MOVE_SELF", "CREATE log"})
        write_synced(writer, b"new\n")
        append(Path(f"/dev/fd/{writer}"))
        assert os.read(reader, 100) == b"line\n"
    assert (here.m / "log").read_text() == "new\nline\n"


def test_early_reader_keeps_the_name_of_its_file(here: Here, local: Path) -> None:
    with Watcher(local) as watcher:
        watcher.await_discovery(here.m)
        for name in "abc":
            (here.m / name).touch()
            with opened(local / name, os.O_RDONLY) as reader:
                watcher.until(f"CREATE {name}")
                assert os.readlink(f"/proc/self/fd/{reader}") == str(local / name)


def test_new_directory_that_is_in_use_is_reported_and_keeps_its_mounts(
    here: Here, local: Path, inotify_mount: Path, tmp_path: Path
) -> None:
    with Watcher(local) as watcher, contextlib.ExitStack() as stack:
        watcher.await_discovery(here.m)
        with delayed_events(inotify_mount):
            (here.m / "job" / "scratch").mkdir(parents=True)
            held = stack.enter_context(opened(local / "job", os.O_RDONLY))
            run("mount", "--bind", tmp_path, local / "job" / "scratch")
            stack.callback(run, "umount", local / "job" / "scratch")
        assert watcher.until("CREATE job") == ["CREATE job"]
        assert os.readlink(f"/proc/self/fd/{held}") == str(local / "job")
        assert (local / "job" / "scratch").samefile(tmp_path)


def test_new_watches_get_the_changes_that_a_lookup_has_seen_first(here: Here, local: Path) -> None:
    append(here.m / "log")
    with Watcher(local, local / "log") as watcher:
        os.rename(here.m / "log", here.m / "log.1")
        (here.m / "log").touch()
        (local / "log").stat()
        watcher.until_all({"MOVE_SELF", "CREATE log"})


@pytest.mark.parametrize("options", ["rw", "ro"])
def test_logger_includes_inotify(here: Here, options: str) -> None:
    with logger_mount(here.cluster, f"logger-{options}", here.name, options=options) as mount:
        with Watcher(mount.point) as watcher:
            watcher.await_discovery(here.m)


@pytest.mark.slow
def test_logger_without_the_privileges_mounts_and_warns_of_a_watcher(
    here: Here, tmp_path: Path
) -> None:
    cluster, program = here.cluster, tmp_path / "confined"
    # The warning has a rate limit, which must not mute a host that has just booted.
    program.write_text(
        f"#!/bin/sh\nexec unshare --time --monotonic=-{int(time.monotonic())} "
        f'setpriv --bounding-set -setgid {STAGE}/sbin/mount.appendfs "$@"\n'
    )
    program.chmod(0o755)
    with logger_mount(cluster, "confined", here.name, program=program) as mount:
        assert not find_notifiers(mount.point)
        with Watcher(mount.point):
            wait_until(lambda: f"warning: pid {os.getpid()} watches"
                       in cluster.cli("mount-stats", mount.point).stdout)
            assert cluster.json("mount-stats", mount.point)["unserved_watcher_pid"] == os.getpid()
            log = cluster.dir / "log" / "confined.log"
            wait_until(lambda: f"(pid {os.getpid()}) watches {mount.point}" in log.read_text())


def test_mount_without_ptrace_says_that_it_misses_watches(here: Here, tmp_path: Path) -> None:
    program = tmp_path / "confined"
    program.write_text("#!/bin/sh\nexec setpriv --bounding-set -sys_ptrace --inh-caps -sys_ptrace "
                       f'{STAGE}/sbin/mount.appendfs "$@"\n')
    program.chmod(0o755)
    with logger_mount(here.cluster, "blind", here.name, program=program) as mount:
        wait_until(lambda: "warning: the mount lacks CAP_SYS_PTRACE"
                   in here.cluster.cli("mount-stats", mount.point).stdout)


@pytest.mark.slow
def test_rotated_files_do_not_count_towards_the_limit_of_names(here: Here, local: Path) -> None:
    def problems() -> list[str]:
        return list(here.cluster.json("mount-stats", local.parent)["event_problems"])

    append(here.m / "app.log")
    rotate(here.cluster, f"{here.name}/app.log", here.m)
    (old,) = here.m.glob("app.log.*")
    for number in range(10_001):
        os.link(old, here.m / f"{number}.log.20250101T000000Z")
    with Watcher(local) as watcher:
        watcher.await_discovery(here.m)
        assert not problems()
    for number in range(10_000):
        os.link(here.m / "app.log", here.m / f"{number}.log")
    with Watcher(local):
        assert "more than 10000 names" in wait_until(problems)[0]
    wait_until(lambda: not problems())


def test_many_growing_files(here: Here, local: Path) -> None:
    names = [f"{number:02}" for number in range(20)]
    with Watcher(local) as watcher:
        for _ in range(2):
            for name in names:
                append(here.m / name)
            watcher.until_all({f"MODIFY {name}" for name in names})
            watcher.await_discovery(here.m)


def test_stuck_local_write_delays_only_its_file(
    cluster: Cluster, here: Here, local: Path
) -> None:
    servers = [one["pid"] for one in cluster.status()["processes"] if one["role"] == "chunkserver"]
    with Watcher(local) as watcher:
        fd = os.open(local / "log", os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_DSYNC)
        try:
            os.write(fd, b"first\n")
            watcher.await_discovery(here.m)
            writer = threading.Thread(target=os.write, args=(fd, b"second\n"))
            with contextlib.ExitStack() as pauses:
                for server in servers:
                    pauses.enter_context(paused(server))
                writer.start()
                for _ in range(2):  # takes two polls, after which the write counts as slow
                    watcher.await_discovery(here.m)
                os.rename(here.m / "log", here.m / "log.1")
                watcher.await_discovery(here.m)
                assert writer.is_alive()
            writer.join()
            watcher.until("MOVED_TO log.1")
        finally:
            os.close(fd)


@pytest.mark.slow
def test_events_continue_and_change_nothing_when_daemons_are_killed(
    cluster: Cluster, here: Here
) -> None:
    """The watches are older than the new daemons, which also inherit the notifiers' calls."""
    logs = here.m / "logs"
    logs.mkdir()
    append(here.m / "single")
    with cluster.mounted("inotify", here.name) as point:
        keeper = cluster.json("mount-stats", point)["pid"]
        with Watcher(point / "logs") as directory, Watcher(point / "single") as file:
            with rotating(logs) as lines:
                for _ in range(4):
                    directory.pending.clear()
                    directory.until("MODIFY log")
                    kill_daemon(keeper)
            directory.await_discovery(logs)
            (here.m / "single").rename(here.m / "renamed")
            file.until("MOVE_SELF")
    assert rotated_lines(here.m2 / "logs") == lines


def test_killed_notifier_is_replaced(here: Here, local: Path, inotify_mount: Path) -> None:
    with Watcher(local) as watcher:
        with rotating(here.m) as lines:
            for _ in range(4):
                watcher.pending.clear()
                watcher.until("MODIFY log")
                for notifier in find_notifiers(inotify_mount):
                    os.kill(notifier, signal.SIGKILL)
                    wait_until(lambda pid=notifier: has_exited(pid))
        watcher.await_discovery(here.m)
    assert rotated_lines(here.m2) == lines


@pytest.mark.parametrize("how", ["umount", "SIGTERM", "SIGKILL"])
def test_mount_ends_while_events_flow(cluster: Cluster, here: Here, how: str) -> None:
    with rotating(here.m) as lines, cluster.mounted("inotify", here.name) as point:
        daemon = find_daemon(point)
        with Watcher(point) as watcher:
            watcher.until("MODIFY log")
            notifiers = find_notifiers(point)
            for notifier in notifiers:
                held = Path(f"/proc/{notifier}/fd").iterdir()
                assert "/dev/fuse" not in [os.path.realpath(link) for link in held]
            if how == "umount":
                run("umount", point)
            else:
                os.kill(cluster.json("mount-stats", point)["pid"], signal.Signals[how])
            wait_until(lambda: all(map(has_exited, [daemon, *notifiers])), 20)
    assert rotated_lines(here.m2) == lines


def test_file_system_on_top_of_the_mount_is_not_touched(
    cluster: Cluster, here: Here, tmp_path: Path
) -> None:
    """Through the mount point, the notifier's unlink would remove a real file."""
    for directory in (here.m, tmp_path):
        append(directory / "log")
    point = cluster.dir / "mnt" / "covered"
    point.mkdir()
    log = cluster.dir / "log" / "covered.log"
    with open(log, "wb") as output:
        daemon = subprocess.Popen(
            [STAGE / "sbin/mount.appendfs", "-F", "--inotify", "--identity",
             cluster.identity("mount1")["APPENDFS_IDENTITY"], cluster.master + here.name, point],
            stderr=output,
        )
    try:
        wait_until(lambda: mounts_below(point))
        with Watcher(point) as watcher:
            watcher.await_discovery(here.m)
            run("mount", "--bind", tmp_path, point)
            try:
                os.unlink(here.m / "log")
                wait_until(lambda: "no longer the topmost" in log.read_text())
            finally:
                run("umount", point)
            watcher.await_discovery(here.m)
    finally:
        daemon.terminate()
        daemon.wait(30)
    assert os.listdir(tmp_path) == ["log"]


def test_read_only_mount(cluster: Cluster, here: Here, tmp_path: Path) -> None:
    with cluster.mounted("ro,inotify", here.name) as point:
        with Watcher(point) as watcher:
            append(here.m / "log")
            watcher.until("MODIFY log")
        # A writable copy of the mount, as mount propagation creates in other namespaces.
        run("mount", "--bind", point, tmp_path)
        try:
            run("mount", "-i", "-o", "remount,bind,rw", tmp_path)
            for directory in (point, tmp_path):
                for change in (append, os.unlink, os.utime, lambda path: append(path.parent / "b")):
                    with fails_with(errno.EROFS):
                        change(directory / "log")
        finally:
            run("umount", tmp_path)
        run(STAGE / "sbin/mount.appendfs", cluster.master, point, "-o", "remount,rw")
        append(point / "log")
    assert (here.m / "log").read_text() == "line\n" * 2


def test_no_notifier_with_noinotify(cluster: Cluster) -> None:
    assert find_notifiers(cluster.m)
    with cluster.mounted("noinotify") as point:
        assert not find_notifiers(point)


def test_directory_that_is_made_again_is_reported(here: Here, local: Path) -> None:
    (here.m / "job").mkdir()
    with Watcher(local, local / "job") as watcher:
        watcher.await_discovery(here.m / "job")
        (here.m / "job").rmdir()
        watcher.await_discovery(here.m)
        (here.m / "job").mkdir()
        watcher.until("CREATE job")


@pytest.mark.slow
def test_watch_wakes_a_mount_that_has_stopped_scanning(here: Here) -> None:
    def is_asleep() -> bool:
        before = (scanner / "schedstat").read_text()
        time.sleep(3)  # several scan intervals
        return (scanner / "schedstat").read_text() == before

    with here.cluster.mounted("inotify", here.name) as point:
        scanner = wait_until(lambda: next(
            (thread for thread in Path(f"/proc/{find_daemon(point)}/task").iterdir()
             if (thread / "comm").read_text() == "inotify-scan\n"), None))
        append(here.m / "old")
        wait_until(is_asleep, 120, "the scans stop")
        with Watcher(point) as watcher:
            append(here.m / "new")
            assert "CREATE old" not in watcher.until("CREATE new")

"""A rotated file has a sealed node and a log node (docs/design/rotation.md#in-a-mount)."""

import contextlib
import ctypes
import errno
import fcntl
import mmap
import os
import re
import stat
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import Cluster
from harness.here import Here
from harness.logs import (
    APPEND, append_synced, contents, is_locked, opened, rotate, rotated_files, write_synced,
)
from harness.offline_host import OfflineHost
from harness.outages import outage
from harness.pid_namespace import mounted_in_pid_namespace
from harness.processes import daemon_of, paused
from mounts.inotify_watcher import Watcher
from tools import fails_with, run, wait_until

SERVICE = 33
AT_FDCWD, RENAME_EXCHANGE = -100, 2
UPDATE = os.O_RDWR | os.O_APPEND | os.O_CREAT


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    one = Cluster()
    yield one
    one.close()


@pytest.fixture
def host(here: Here, tmp_path: Path) -> Iterator[OfflineHost]:
    """A call that waits for the cluster during an outage does not return."""
    one = OfflineHost(here.cluster, tmp_path / "host", ",logger,timeout=1h", here.name)
    one.mount()
    yield one
    one.unmount()


@pytest.fixture(params=["plain", "logger"])
def log(here: Here, request: pytest.FixtureRequest) -> Path:
    """The log on the writer's host. `here.m2` is another host."""
    if request.param == "plain":
        return here.m / "app.log"
    return Path(request.getfixturevalue("host").point) / "app.log"


def exchange(one: Path, other: Path) -> None:
    renameat2 = ctypes.CDLL(None, use_errno=True).renameat2
    result = renameat2(AT_FDCWD, bytes(one), AT_FDCWD, bytes(other), RENAME_EXCHANGE)
    assert result == 0, os.strerror(ctypes.get_errno())


def cut(here: Here, data: bytes) -> str:
    """Rotates the log once its current file holds `data`, and returns that file's new name."""
    wait_until(lambda: (here.m2 / "app.log").read_bytes() == data)
    return os.path.basename(rotate(here.cluster, f"{here.name}/app.log"))


def expire(here: Here) -> None:
    with opened(here.m2 / "app.log"):
        here.cluster.cli("expire", here.name, "--after", "1s", "--yes")
        wait_until(lambda: not rotated_files(here.m2 / "app.log"))
        here.cluster.cli("expire", here.name, "--lift")


def await_contents(here: Here, *expected: bytes) -> None:
    def has_arrived() -> bool:
        assert contents(here.m2 / "app.log") == list(expected)
        return True

    wait_until(has_arrived)


def service_may(script: str, *descriptors: int) -> bool:
    return subprocess.run(
        ["sh", "-c", script], user=SERVICE, group=SERVICE, extra_groups=[], pass_fds=descriptors,
        capture_output=True, check=False,
    ).returncode == 0


def restart_daemon(here: Here, log: Path) -> None:
    here.cluster.cli("mount-restart", next(filter(os.path.ismount, log.parents)))


@contextlib.contextmanager
def bound(file: Path, point: Path) -> Iterator[Path]:
    point.touch()
    run("mount", "--bind", file, point)
    try:
        yield point
    finally:
        run("umount", point)


@contextlib.contextmanager
def survived_outage(host: OfflineHost) -> Iterator[None]:
    with outage(host.cluster, host.point):
        yield
    host.await_drained()


def test_writes_through_a_descriptor_add_no_zeros_to_copies(here: Here, log: Path) -> None:
    def send(source: int) -> bytes:
        with open(os.memfd_create("copy"), "rb") as copy:
            os.sendfile(copy.fileno(), source, 0, 4096)
            return os.pread(copy.fileno(), 4096, 0)

    with opened(log) as writer, opened(log, os.O_RDONLY) as earlier:
        write_synced(writer, b"old\n")
        with opened(log.with_name(cut(here, b"old\n")), os.O_RDONLY) as later:
            for _ in range(3):
                assert send(later) == b"old\n"
                write_synced(writer, b"new\n")
            assert os.fstat(later).st_ino == os.fstat(earlier).st_ino
            restart_daemon(here, log)
            assert send(later) == b"old\n"
        with fails_with(errno.EINVAL):
            send(earlier)
        assert os.read(earlier, 100) == b"old\n"


def test_rotated_name_takes_no_writes_while_the_log_is_open(here: Here, log: Path) -> None:
    with opened(log) as writer:
        write_synced(writer, b"old\n")
        rotated = log.with_name(cut(here, b"old\n"))
        os.link(rotated, log.with_name("link"))
        for name in (rotated, log.with_name("link")):
            for flags in (APPEND, os.O_RDWR, os.O_RDONLY | os.O_TRUNC):
                with fails_with(errno.EPERM):
                    os.open(name, flags)
            with fails_with(errno.EPERM):
                os.truncate(name, 100)


def test_descriptor_has_the_permissions_of_the_current_file(here: Here, log: Path) -> None:
    with opened(log) as writer:
        again = f"/dev/fd/{writer}"
        os.fchown(writer, SERVICE, SERVICE)
        write_synced(writer, b"old\n")
        rotated = here.m2 / cut(here, b"old\n")
        os.fchmod(writer, 0o640)
        os.setxattr(writer, "user.team", b"web")
        assert stat.S_IMODE(log.stat().st_mode) == stat.S_IMODE(os.fstat(writer).st_mode) == 0o640
        assert stat.S_IMODE(rotated.stat().st_mode) == 0o644
        assert (os.listxattr(log), os.listxattr(rotated)) == (["user.team"], [])
        assert service_may(f"echo new >> {again} && cat {again}", writer)

        os.chown(rotated, 0, 0)
        os.chmod(rotated, 0o600)
        assert not service_may(f"cat {again}", writer)
        assert log.with_name(rotated.name).stat().st_uid == 0
        rotated.unlink()
        assert not service_may(f"cat {again}", writer)
        os.chown(here.m2 / "app.log", 0, 0)
        assert not service_may(f"/usr/bin/python3 -c 'import os; os.fchmod({writer}, 0)'", writer)
        assert not service_may(f"echo refused >> {again}", writer)
    await_contents(here, b"new\n")


def test_reader_of_a_rotated_file_leaves_the_log_alone(here: Here, log: Path) -> None:
    append_synced(log, b"old\n")
    with opened(log, os.O_RDONLY) as reader:
        rotated = log.with_name(cut(here, b"old\n"))
        os.fchmod(reader, 0o400)
        earlier = os.dup(reader)
    assert [stat.S_IMODE(file.stat().st_mode) for file in (rotated, log)] == [0o400, 0o644]
    with opened(log) as writer:
        fcntl.lockf(writer, fcntl.LOCK_EX)
        os.close(earlier)
        assert rotated.read_bytes() == b"old\n"
        assert is_locked(here.m2 / "app.log", fcntl.lockf)


@pytest.mark.parametrize("earlier_files", [0, 1])
def test_idle_bind_mount_outlives_its_file_and_the_daemon(
    here: Here, log: Path, tmp_path: Path, earlier_files: int
) -> None:
    for _ in range(earlier_files):
        append_synced(log, b"earlier\n")
        cut(here, b"earlier\n")
    append_synced(log, b"one\n")
    with bound(log, tmp_path / "bound") as point:
        restart_daemon(here, log)
        cut(here, b"one\n")
        expire(here)
        append_synced(point, b"two\n")
        cut(here, b"two\n")
        with opened(point, UPDATE) as held:
            restart_daemon(here, log)
            write_synced(held, b"three\n")
    await_contents(here, b"two\n", b"three\n")


def test_bind_mount_reads_only_the_rotated_file(here: Here, log: Path, tmp_path: Path) -> None:
    append_synced(log, b"old\n")
    with bound(log, tmp_path / "bound") as point:
        cut(here, b"old\n")
        with opened(point, UPDATE) as both:
            write_synced(both, b"new and longer\n")
            assert os.pread(both, 100, 0) == point.read_bytes() == b"old\n"
            assert os.lseek(both, 0, os.SEEK_HOLE) == os.fstat(both).st_size == 4
        with fails_with(errno.EPERM):
            point.write_bytes(b"truncated\n")
        with fails_with(errno.EPERM):
            os.truncate(point, 4)
    await_contents(here, b"old\n", b"new and longer\n")


@pytest.mark.slow
@pytest.mark.parametrize("restarts", [False, True])
def test_descriptor_and_name_keep_their_order_in_an_outage(
    here: Here, host: OfflineHost, restarts: bool
) -> None:
    log = host.point / "app.log"
    with contextlib.ExitStack() as stack:
        held = stack.enter_context(opened(log))
        write_synced(held, b"old\n")
        before = os.fstat(held)
        rotated = cut(here, b"old\n")
        run("ls", "-l", host.point)
        saved = f" =app.log {log.stat().st_ino} "
        wait_until(lambda: saved in (host.spool / "names").read_text())
        assert rotated not in (host.spool / "names").read_text()
        with survived_outage(host):
            if restarts:
                host.kill_daemon()
            for _ in range(2):
                append_synced(log, b"name\n")
                assert os.fstat(held).st_ino == before.st_ino
                os.lseek(held, 0, os.SEEK_END)
                write_synced(held, b"held\n")
                append_synced(Path(f"/dev/fd/{held}"), b"again\n")
            by_name = stack.enter_context(opened(log, UPDATE))
        await_contents(here, b"old\n", b"name\nheld\nagain\n" * 2)
        assert os.pread(by_name, 5, 0) == b"name\n"


@pytest.mark.parametrize("sees_successor", [False, True])
def test_bind_mount_logs_through_an_outage(
    here: Here, host: OfflineHost, tmp_path: Path, sees_successor: bool
) -> None:
    log = host.point / "app.log"
    append_synced(log, b"old\n")
    with bound(log, tmp_path / "bound") as point, contextlib.ExitStack() as stack:
        cut(here, b"old\n")
        if sees_successor:
            log.stat()
        with survived_outage(host):
            append_synced(point, b"1\n")
            append_synced(log, b"2\n")
            held = stack.enter_context(opened(point, UPDATE))
            write_synced(held, b"3\n")
        append_synced(point, b"4\n")
        # Without the successor, the host cannot tell that open from one by the log's name.
        assert os.pread(held, 4, 0) == (b"old\n" if sees_successor else b"1\n2\n")
        assert point.read_bytes() == b"old\n"
    await_contents(here, b"old\n", b"1\n2\n3\n4\n")


@pytest.mark.slow
def test_open_log_gives_other_users_no_rights_in_an_outage(here: Here, host: OfflineHost) -> None:
    log = host.point / "app.log"
    with contextlib.ExitStack() as files, contextlib.ExitStack() as pause:
        held = files.enter_context(opened(log))
        directory = files.enter_context(opened(host.point, os.O_PATH))
        log.chmod(0o666)
        write_synced(held, b"old\n")
        await_contents(here, b"old\n")
        with outage(host.cluster, host.point):
            host.kill_daemon()
            assert service_may(f"echo heir >>/dev/fd/{held}", held)
            assert service_may(f"echo denied >>/dev/fd/{directory}/app.log", directory)
            append_synced(log, b"name\n")
            write_synced(held, b"held\n")
            files.close()  # a child process would wait for the paused daemon when it closes them
            pause.enter_context(host.paused())
        (here.m2 / "app.log").chmod(0o644)
    host.await_drained()
    await_contents(here, b"old\nheir\nname\nheld\n")
    assert [path.read_bytes() for path in host.spool.glob("refused/*")] == [b"denied\n"]


def test_open_log_gives_no_rights_outside_the_pid_namespace(here: Here, tmp_path: Path) -> None:
    spool = tmp_path / "spool"
    with contextlib.ExitStack() as stack:
        point = stack.enter_context(
            mounted_in_pid_namespace(here, tmp_path, f"logger,spool={spool},timeout=1h"))
        directory = stack.enter_context(opened(point, os.O_PATH))
        held = stack.enter_context(opened(point / "app.log"))
        os.fchmod(held, 0o666)
        write_synced(held, b"old\n")
        await_contents(here, b"old\n")

        def is_offline() -> bool:
            os.statvfs(point)
            return "offline" in here.cluster.json("mount-stats", point)["spool"]["trouble"]

        with contextlib.ExitStack() as pauses:
            with here.cluster.servers_paused():
                wait_until(is_offline)
                assert service_may(f"echo denied >>/dev/fd/{directory}/app.log", directory)
                # The PID in the mount's statistics belongs to its own namespace.
                pid = daemon_of(int(run("pgrep", "-f", f"^[^ ]* -F .*spool={spool},").stdout))
                pauses.enter_context(paused(pid))
            (here.m2 / "app.log").chmod(0o644)
        wait_until(lambda: [path.read_bytes() for path in spool.glob("refused/*")] == [b"denied\n"])
    await_contents(here, b"old\n")


@pytest.mark.parametrize("flags", [os.O_WRONLY | os.O_CREAT, APPEND])
def test_rotated_size_is_no_place_to_overwrite_or_truncate(
    here: Here, log: Path, flags: int
) -> None:
    with opened(log, flags) as writer, opened(log, os.O_RDONLY) as follower:
        write_synced(writer, b"head\n")
        cut(here, b"head\n")
        end = os.fstat(writer).st_size
        write_synced(writer, b"body\n")
        subprocess.run(["stat", "-"], stdin=follower, capture_output=True, check=True)
        if flags != APPEND:
            with fails_with(errno.EPERM):
                os.pwrite(writer, b"BODY\n", end)
        with fails_with(errno.EPERM):
            os.ftruncate(writer, end)
        if flags == APPEND:  # the offsets of the other writer count the successor
            os.ftruncate(writer, os.fstat(writer).st_size)
        os.pwrite(writer, b"last\n", os.fstat(writer).st_size)
    await_contents(here, b"head\n", b"body\nlast\n")


@pytest.mark.parametrize("sees_rotation", [False, True])
@pytest.mark.parametrize("by_name", [False, True], ids=["descriptor", "name"])
def test_truncation_in_an_outage_finds_the_rotation(
    here: Here, host: OfflineHost, by_name: bool, sees_rotation: bool
) -> None:
    with opened(host.point / "app.log") as writer, contextlib.ExitStack() as stack:
        write_synced(writer, b"head\n")
        cut(here, b"head\n")
        if sees_rotation:
            assert (host.point / "app.log").stat().st_ino != os.fstat(writer).st_ino
        with survived_outage(host):
            write_synced(writer, b"body, more\n")
            file = "app.log" if by_name else writer
            program = f"import os; os.write(2, b'!'); os.truncate({file!r}, 5)"
            # Not as stdout, which Python stats: a writer may truncate to the size that it was told.
            child = stack.enter_context(subprocess.Popen(
                [sys.executable, "-Ic", program], pass_fds=[writer], stderr=subprocess.PIPE,
                cwd=host.point))
            assert child.stderr is not None and child.stderr.read(1) == b"!"
        # The call fails with EIO if it arrives while the record is still in the spool.
        assert re.search(rb"not permitted|Input/output error", child.stderr.read())
    await_contents(here, b"head\n", b"body, more\n")


@pytest.mark.parametrize("flags", [APPEND, os.O_RDWR | os.O_APPEND | os.O_CREAT])
def test_unfinished_line_of_a_log_from_an_outage_is_found(
    here: Here, host: OfflineHost, flags: int
) -> None:
    log = host.point / "app.log"
    with contextlib.ExitStack() as stack:
        with survived_outage(host):
            os.write(stack.enter_context(opened(log, flags)), b"one\nheld")
        await_contents(here, b"one\n")
        wait_until(lambda: log.stat().st_ino == (here.m2 / "app.log").stat().st_ino)
        assert "not permitted" in run("truncate", "-s4", log, check=False).stderr
        os.fsync(stack.enter_context(opened(log, os.O_RDONLY)))
        await_contents(here, b"one\nheld")


@pytest.mark.slow
@pytest.mark.parametrize("sees_vacant_name", [False, True])
def test_host_learns_that_its_open_log_was_replaced(
    here: Here, host: OfflineHost, sees_vacant_name: bool
) -> None:
    names = host.spool / "names"
    with opened(host.point / "app.log") as held:
        write_synced(held, b"old\n")
        cut(here, b"old\n")
        wait_until(lambda: " =app.log " in names.read_text())
        if sees_vacant_name:
            os.rename(here.m2 / "app.log", here.m2 / "moved")
            wait_until(lambda: " =app.log " not in names.read_text())
            append_synced(here.m2 / "app.log", b"1\n")
        else:
            # The host forgets a name that it finds vacant, so the replacement has to be atomic.
            append_synced(here.m2 / "moved", b"1\n")
            exchange(here.m2 / "moved", here.m2 / "app.log")
            saved = f" =app.log {(here.m2 / 'app.log').stat().st_ino} "
            wait_until(lambda: saved in names.read_text())
        with survived_outage(host):
            append_synced(host.point / "app.log", b"2\n")
    await_contents(here, b"old\n", b"1\n2\n")


@pytest.mark.slow
def test_new_daemon_knows_the_names_of_the_last_second(here: Here, host: OfflineHost) -> None:
    logs = [host.point / f"service{number}" / "app.log" for number in range(3)]
    for log in logs:
        log.parent.mkdir()
        os.close(os.open(log, APPEND))
        host.kill_daemon()
    with survived_outage(host):
        for log in logs:
            append_synced(log, b"line\n")
    assert [log.read_bytes() for log in logs] == [b"line\n"] * 3


def test_new_daemon_does_not_shrink_a_growing_file(here: Here, log: Path) -> None:
    line = b"x" * 4999 + b"\n"
    with opened(log, os.O_RDWR | os.O_CREAT) as writer:
        write_synced(writer, line)
        await_contents(here, line)
        with mmap.mmap(writer, 0, mmap.MAP_PRIVATE, mmap.PROT_READ) as mapped:
            os.pwritev(writer, [line], 0, os.RWF_APPEND)
            await_contents(here, line * 2)
            restart_daemon(here, log)
            os.close(os.open(log, APPEND))
            os.pwritev(writer, [line], 0, os.RWF_APPEND)
            assert mapped[:] == line
    await_contents(here, line * 3)


def test_size_in_an_outage_allows_appends_but_no_overwrite(
    here: Here, host: OfflineHost
) -> None:
    log = host.point / "app.log"
    with opened(log, os.O_WRONLY | os.O_CREAT) as writer, survived_outage(host):
        for end in (5, 10):
            os.write(writer, b"line\n")
            assert log.stat().st_size == os.lseek(writer, 0, os.SEEK_END) == end
        with fails_with(errno.EPERM):
            os.pwrite(writer, b"header\n", 0)
        for end in (10, 15):
            assert log.stat().st_size == end
            os.pwritev(writer, [b"line\n"], 0, os.RWF_APPEND)
    await_contents(here, b"line\n" * 4)


def test_shipper_finds_the_rotated_name_and_gets_its_events(here: Here) -> None:
    with here.cluster.mounted("inotify", here.name) as point:
        log = point / "app.log"
        append_synced(here.m2 / "app.log", b"old\n")
        with Watcher(log) as earlier, contextlib.ExitStack() as stack:
            with opened(log) as writer, opened(log, os.O_RDONLY) as shipper:
                earlier.until("MODIFY")
                rotated = point / cut(here, b"old\n")
                earlier.until("MOVE_SELF")
                write_synced(writer, b"new\n")
                run("ls", "-l", point)
                assert os.readlink(f"/proc/self/fd/{shipper}") == str(rotated)
                assert rotated.stat().st_ino == os.fstat(shipper).st_ino
                with fails_with(errno.EPERM):
                    os.open(rotated, APPEND)
                append_synced(Path(f"/dev/fd/{writer}"), b"again\n")
                later = stack.enter_context(Watcher(rotated))
            assert contents(log) == [b"old\n", b"new\nagain\n"]
            os.unlink(here.m2 / rotated.name)
            earlier.until("DELETE_SELF")
            later.until("DELETE_SELF")


def test_chmod_of_a_bind_mount_reaches_the_log_beside_a_shipper(here: Here, tmp_path: Path) -> None:
    append_synced(here.m2 / "app.log", b"old\n")
    with here.cluster.mounted("inotify", here.name) as point:
        log = point / "app.log"
        with bound(log, tmp_path / "bound") as file, Watcher(log) as watcher, open(log, "rb"):
            watcher.until("MODIFY")
            rotated = point / cut(here, b"old\n")
            watcher.until("MOVE_SELF")
            file.chmod(0o600)
            assert [stat.S_IMODE(one.stat().st_mode) for one in (rotated, log)] == [0o644, 0o600]

"""One small program for each way in which real software writes a log.

A program writes a few lines in each round, and then reports what its calls have returned. It does
not know whether its log is on a mount or on a local disk. This script forks one process for each
program, because a sequence needs more than a hundred of them.
"""

import contextlib
import ctypes
import errno
import fcntl
import json
import os
import signal
import socket
import stat
import sys
import traceback
from collections.abc import Callable, Iterator
from typing import NamedTuple

APPEND = os.O_WRONLY | os.O_APPEND | os.O_CREAT
REDIRECT = os.O_WRONLY | os.O_TRUNC | os.O_CREAT
APPEND_AND_READ = os.O_RDWR | os.O_APPEND | os.O_CREAT
REDIRECT_AND_READ = os.O_RDWR | os.O_TRUNC | os.O_CREAT
RWF_NOAPPEND = 0x20
MAX_ATOMIC_BYTES = (1 << 20) - 4096
LINES_PER_ROUND = 4
ROUND, END = b"round", b"end"


class Log:
    """A program's log, the lines for it, and the results of the program's calls."""

    def __init__(self, path: str, user: str, channel: socket.socket) -> None:
        self.path, self.round = path, 0
        self._user, self._channel = user, channel
        self._results: list[str] = []

    def rounds(self) -> Iterator[list[bytes]]:
        while self._channel.recv(16) == ROUND:
            self.round += 1
            yield [f"{self._user} round {self.round} line {number}\n".encode()
                   for number in range(LINES_PER_ROUND)]
            self.report()

    def lines(self) -> Iterator[bytes]:
        for lines in self.rounds():
            yield from lines

    def note(self, call: str, result: object) -> None:
        self._results.append(f"{call}: {result}")

    def report(self) -> None:
        self._channel.send(json.dumps(self._results).encode())
        self._results.clear()

    def open(self, flags: int) -> int:
        return os.open(self.path, flags, 0o644)

    def write(self, descriptor: int, data: bytes) -> None:
        self.note("write", os.write(descriptor, data))

    def append_to(self, path: str, data: bytes) -> None:
        descriptor = os.open(path, APPEND, 0o644)
        self.write(descriptor, data)
        os.close(descriptor)

    def note_status(self, status: os.stat_result) -> None:
        """Leaves out the size and the inode number, which a rotation changes."""
        # A guest's mount shows its owner's permissions as those of the group and of others.
        mode = status.st_mode & ~0o077 if self._user == "guest" else status.st_mode
        self.note("stat", f"{stat.filemode(mode)} of user {status.st_uid}")


class Habit(NamedTuple):
    run: Callable[[Log], None]
    needs_cluster: bool = False  # it may wait during an outage or at a quota
    is_shared: bool = False  # all users, and so two hosts, write one log
    closes_log: bool = False  # between its lines
    is_bound: bool = False  # its path is a bind mount of the log
    has_directory: bool = False  # its path is a directory, in which it creates logs
    renames: bool = False  # its logs, which a guest may not do
    is_alone_on_host: bool = False  # no other program on its mount writes the shared log
    has_local_locks: bool = False  # it runs on the mount with `local_lock`, which is not a guest
    needs_logger: bool = False  # mount.appendfs(8) promises its result only with that option


HABITS: dict[str, Habit] = {}


def habit(**traits: bool) -> Callable[[Callable[[Log], None]], None]:
    def register(function: Callable[[Log], None]) -> None:
        HABITS[function.__name__] = Habit(function, **traits)

    return register


def write_lines(log: Log, flags: int) -> None:
    descriptor = log.open(flags)
    for line in log.lines():
        log.write(descriptor, line)
    os.close(descriptor)


def write_blocks(log: Log, flags: int) -> None:
    """Like stdio, whose buffer fills up inside a line."""
    descriptor, buffered = log.open(flags), b""
    for line in log.lines():
        log.write(descriptor, buffered + line[:-5])
        buffered = line[-5:]
    log.write(descriptor, buffered)
    os.close(descriptor)


@habit()
def append(log: Log) -> None:
    write_lines(log, APPEND)


@habit()
def redirect(log: Log) -> None:
    write_lines(log, REDIRECT)


@habit()
def synchronous(log: Log) -> None:
    write_lines(log, APPEND | os.O_DSYNC)


@habit(is_shared=True)
def append_blocks(log: Log) -> None:
    write_blocks(log, APPEND)


@habit()
def redirect_blocks(log: Log) -> None:
    write_blocks(log, REDIRECT)


@habit()
def a_plus_blocks(log: Log) -> None:
    write_blocks(log, APPEND_AND_READ)


@habit(needs_cluster=True)
def a_plus_reads(log: Log) -> None:
    descriptor = log.open(APPEND_AND_READ)
    for lines in log.rounds():
        log.write(descriptor, b"".join(lines))
        try:
            log.note("read", os.pread(descriptor, 20, 0))
        except OSError as error:
            log.note("read", errno.errorcode[error.errno])
    os.close(descriptor)


@habit(closes_log=True)
def open_each_line(log: Log) -> None:
    for line in log.lines():
        log.append_to(log.path, line)


@habit(closes_log=True, is_bound=True)
def bind_mount(log: Log) -> None:
    for line in log.lines():
        log.append_to(log.path, line)


@habit()
def stat_each_line(log: Log) -> None:
    """Like Python's WatchedFileHandler."""
    descriptor = log.open(APPEND)
    for line in log.lines():
        log.note_status(named := os.stat(log.path))
        if named.st_ino != os.fstat(descriptor).st_ino:
            os.close(descriptor)
            descriptor = log.open(APPEND)
        log.write(descriptor, line)
    os.close(descriptor)


def seek_and_write(log: Log, flags: int) -> None:
    descriptor = log.open(flags)
    for line in log.lines():
        log.note("isfile", os.path.isfile(log.path))
        os.lseek(descriptor, 0, os.SEEK_END)
        log.write(descriptor, line)
    os.close(descriptor)


@habit()
def seek_each_line(log: Log) -> None:
    """Like Python's RotatingFileHandler."""
    seek_and_write(log, APPEND)


@habit()
def seek_without_append(log: Log) -> None:
    seek_and_write(log, os.O_WRONLY)


@habit()
def fstat_each_line(log: Log) -> None:
    descriptor, size = log.open(APPEND), 0
    for line in log.lines():
        log.note_status(status := os.fstat(descriptor))
        log.note("has shrunk", status.st_size < size)
        size = status.st_size
        log.write(descriptor, line)
    os.close(descriptor)


@habit(needs_cluster=True, is_shared=True)
def lock(log: Log) -> None:
    """The lock must also exclude a program that opens the log later."""
    descriptor = log.open(APPEND)
    for lines in log.rounds():
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        log.write(descriptor, b"".join(lines))
        with open(log.path, "ab") as later, contextlib.suppress(BlockingIOError):
            fcntl.flock(later, fcntl.LOCK_EX | fcntl.LOCK_NB)
            log.note("a second lock", "granted")
        fcntl.flock(descriptor, fcntl.LOCK_UN)
    os.close(descriptor)


@habit(closes_log=True, has_local_locks=True)
def lock_each_line(log: Log) -> None:
    """Like PHP's LOCK_EX."""
    for line in log.lines():
        descriptor = log.open(APPEND)
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        with open(log.path, "ab") as later, contextlib.suppress(BlockingIOError):
            fcntl.flock(later, fcntl.LOCK_EX | fcntl.LOCK_NB)
            log.note("a second lock", "granted")
        log.write(descriptor, line)
        os.close(descriptor)


@habit(has_directory=True, closes_log=True)
def w_plus_per_run(log: Log) -> None:
    """Like fopen with "w+"."""
    for lines in log.rounds():
        descriptor = os.open(f"{log.path}/run{log.round}.log", REDIRECT_AND_READ, 0o644)
        log.write(descriptor, b"".join(lines))
        os.close(descriptor)


@habit()
def dev_stdout(log: Log) -> None:
    os.dup2(log.open(APPEND), 1)
    for line in log.lines():
        log.append_to("/dev/stdout", line)


@habit()
def inherited(log: Log) -> None:
    """Like a script after `exec >> log`, whose command finishes a line that the shell has begun."""
    os.dup2(log.open(APPEND), 1)
    for first, second, *rest in log.rounds():
        log.write(1, first + second[:5])
        child = os.posix_spawn("/bin/echo", [b"echo", b"-n", second[5:]], os.environb)
        log.note("exit status", os.waitpid(child, 0)[1])
        log.write(1, b"".join(rest))


@habit()
def descriptor_and_name(log: Log) -> None:
    descriptor = log.open(APPEND)
    for number, line in enumerate(log.lines()):
        if number % 2:
            log.write(descriptor, line)
        else:
            log.append_to(log.path, line)
    os.close(descriptor)


@habit()
def rwf_append(log: Log) -> None:
    """Checks first that it can still open its log."""
    descriptor = log.open(os.O_RDWR)
    for lines in log.rounds():
        os.close(log.open(APPEND))
        for line in lines:
            log.note("write", os.pwritev(descriptor, [line], 0, os.RWF_APPEND))
    os.close(descriptor)


@habit(is_shared=True)
def large_writes(log: Log) -> None:
    descriptor = log.open(APPEND)
    for first, *rest in log.rounds():
        # Every other round is small, because these bytes are most of the test's load.
        log.write(descriptor, first[:-1].ljust(log.round % 2 * MAX_ATOMIC_BYTES - 1, b".") + b"\n")
        for line in rest:
            log.write(descriptor, line)
    os.close(descriptor)


@habit(needs_cluster=True)
def sparse(log: Log) -> None:
    """Like `cp --sparse`, which seeks over zeros."""
    descriptor = log.open(REDIRECT)
    for lines in log.rounds():
        log.write(descriptor, b"".join(lines))
        log.note("seek", os.lseek(descriptor, 4096, os.SEEK_CUR))
    os.close(descriptor)


@habit(has_directory=True)
def dated_logs(log: Log) -> None:
    """Like rsyslog's dynaFile. The logs stay open, because an expiry rule removes finished ones."""
    for lines in log.rounds():
        os.mkdir(directory := f"{log.path}/day{log.round}")
        descriptor = os.open(f"{directory}/app.log", APPEND, 0o644)
        log.note_status(os.fstat(descriptor))
        log.write(descriptor, b"".join(lines))


@habit()
def forked_worker(log: Log) -> None:
    """The worker must not find the log smaller than its parent did."""
    descriptor = log.open(APPEND)
    for lines in log.rounds():
        os.fstat(descriptor)
        log.write(descriptor, b"".join(lines))
        size = os.fstat(descriptor).st_size
        if (worker := os.fork()) == 0:
            os._exit(os.fstat(descriptor).st_size < size)
        log.note("has shrunk", os.waitpid(worker, 0)[1] != 0)
    os.close(descriptor)


@habit()
def seeking_reader(log: Log) -> None:
    """A reader comes and goes beside a writer that watches the size."""
    descriptor = log.open(APPEND)
    for line in log.lines():
        log.write(descriptor, line)
        size = os.fstat(descriptor).st_size
        with open(log.path, "rb", buffering=0) as reader:
            log.note("has shrunk", os.fstat(descriptor).st_size < size)
            reader.seek(0, os.SEEK_END)
    os.close(descriptor)


@habit()
def rewrite(log: Log) -> None:
    """Overwrites its lines with the same bytes. That may fail, but must not append them again."""
    descriptor = log.open(REDIRECT)
    for lines in log.rounds():
        os.fstat(descriptor)
        offset = os.lseek(descriptor, 0, os.SEEK_CUR)
        log.write(descriptor, b"".join(lines))
        with contextlib.suppress(PermissionError):
            os.pwrite(descriptor, lines[0], offset)
    os.close(descriptor)


@habit()
def rwf_noappend(log: Log) -> None:
    """Like `rewrite`, through a descriptor with O_APPEND."""
    descriptor, first = log.open(APPEND), b""
    for lines in log.rounds():
        first = first or lines[0]
        log.write(descriptor, b"".join(lines))
        try:
            os.pwritev(descriptor, [first], 0, RWF_NOAPPEND)
        except OSError as error:
            if error.errno not in (errno.EPERM, errno.EOPNOTSUPP):  # the flag needs Linux 6.9
                raise
    os.close(descriptor)


@habit(closes_log=True)
def remove_if_empty(log: Log) -> None:
    """Like a job's wrapper with `[ -s log ] || rm log`. It only reports what it would do."""
    def check_size() -> None:
        status = os.stat(log.path)
        # After a rotation the name has another file, which is really empty.
        log.note("removes its log", status.st_ino == written and status.st_size == 0)

    written = None
    for lines in log.rounds():
        check_size()
        descriptor = log.open(APPEND)
        written = os.fstat(descriptor).st_ino
        log.write(descriptor, b"".join(lines))
        os.close(descriptor)
        if log.round % 2 == 0:  # not always, because a stat refreshes the size that the mount knows
            check_size()


@habit(has_directory=True, closes_log=True)
def log_per_run(log: Log) -> None:
    """Like `job > run-DATE.log`."""
    for lines in log.rounds():
        descriptor = os.open(f"{log.path}/run{log.round}.log", REDIRECT, 0o644)
        log.write(descriptor, b"".join(lines))
        os.close(descriptor)


@habit(has_directory=True, needs_cluster=True, renames=True)
def own_rotation(log: Log) -> None:
    """Like supervisord. The files stay open, as those of `dated_logs` do."""
    current = f"{log.path}/app.log"
    for lines in log.rounds():
        if log.round > 1:
            os.rename(current, f"{log.path}/old{log.round}.log")
        log.write(os.open(current, APPEND, 0o644), b"".join(lines))


def write_under_lock(log: Log, take: Callable[[int, int], object], mode: int) -> None:
    descriptor = log.open(APPEND)
    take(descriptor, mode)
    for line in log.lines():
        log.write(descriptor, line)
    os.close(descriptor)


@habit()
def lifelong_record_lock(log: Log) -> None:
    """Like glog."""
    write_under_lock(log, fcntl.lockf, fcntl.LOCK_EX)


@habit()
def lifelong_shared_flock(log: Log) -> None:
    """Like a FileStream of .NET."""
    write_under_lock(log, fcntl.flock, fcntl.LOCK_SH)


@habit(is_shared=True, is_alone_on_host=True, needs_logger=True)
def sync_blocks(log: Log) -> None:
    """Like rsyslog with `sync`. It pauses only after a whole line."""
    descriptor = log.open(APPEND)
    for lines in log.rounds():
        burst, size = b"".join(lines), len(lines[0]) - 5
        for start in range(0, len(burst), size):
            log.write(descriptor, burst[start:start + size])
            os.fsync(descriptor)
    os.close(descriptor)


@habit(closes_log=True, needs_logger=True)
def timer_signal(log: Log) -> None:
    """Opens its log through the C library, because Python would retry after EINTR."""
    libc = ctypes.CDLL(None, use_errno=True)
    signal.signal(signal.SIGALRM, lambda *_: None)
    signal.siginterrupt(signal.SIGALRM, False)
    signal.setitimer(signal.ITIMER_REAL, 0.5, 0.5)
    for line in log.lines():
        if (descriptor := libc.open(log.path.encode(), APPEND, 0o644)) < 0:
            log.note("open", errno.errorcode[ctypes.get_errno()])
            continue
        log.write(descriptor, line)
        os.close(descriptor)


def run_program(name: str, log: Log, uid: int) -> None:
    os.setgroups([])
    os.setgid(uid)
    os.setuid(uid)
    os.umask(0o022)
    try:
        HABITS[name].run(log)
    except OSError as error:
        call = traceback.extract_tb(error.__traceback__)[-1].line
        log.note(f"`{call}` fails", errno.errorcode[error.errno])
    os.close(1)
    log.report()


def main() -> None:
    programs = json.loads(sys.argv[1])
    for index, (name, path, user, uid, channel) in enumerate(programs):
        if os.fork() == 0:
            for *_, other in programs[index + 1:]:
                os.close(other)
            run_program(name, Log(path, user, socket.socket(fileno=channel)), uid)
            os._exit(0)
        os.close(channel)
    for _ in programs:
        os.wait()


if __name__ == "__main__":
    main()

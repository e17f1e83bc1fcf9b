"""Runs each program on a mount and on a local disk, round by round, and compares their calls."""

import contextlib
import itertools
import json
import os
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

from explore.habits import programs
from explore.habits.fleet import SERVICE, Fleet
from explore.habits.programs import HABITS
from tools import run

# The user id of the process on the mount, and the one whose permissions it has.
# "plain" is the service's user on the mount without `logger`.
USERS = {"root": (0, 0), "service": (SERVICE, SERVICE), "guest": (1001, SERVICE),
         "plain": (SERVICE, SERVICE)}
LOG_GROUP, LOG_MODE = 1002, 0o660


@dataclass
class Writer:
    habit: str
    user: str
    is_quiet: bool  # it is idle from its first round until the last event
    log: Path  # on its own host
    local_log: Path
    channels: list[socket.socket] = field(default_factory=list)  # to the mount's, the local one
    difference: str = ""  # the first one, after which the writer gets no more rounds
    is_first_file_removed: bool = False
    is_at_quota: bool = False  # a quota may hold its lines back, which sizes then leave out

    @property
    def needs_cluster(self) -> bool:
        return self.user == "plain" or HABITS[self.habit].needs_cluster

    def may_fail(self, ends_sessions: bool) -> bool:
        """The guest's timeout is shorter than an outage. Without a spool, a write fails at a quota,
        and if its session ends before the reply."""
        return (self.user == "guest" and self.needs_cluster
                or self.user == "plain" and (self.is_at_quota or ends_sessions))

    def differs(self, difference: str) -> None:
        self.difference = self.difference or difference

    def send(self, command: bytes) -> None:
        for channel in self.channels:
            # A program that has failed to open its log has already reported that, and exited.
            with contextlib.suppress(ConnectionError):
                channel.send(command)

    def compare_calls(self, deadline: float, when: str) -> None:
        actual, expected = (receive(channel, deadline) for channel in self.channels)
        assert not any("fails" in result for result in expected), (self.habit, expected)
        for result, local in itertools.zip_longest(actual, expected):
            if result != local and not self._is_excused(result):
                self.differs(f"{when}: {result} (local disk: {local})")

    def _is_excused(self, result: str) -> bool:
        return (self.is_first_file_removed and result == "read: ESTALE"
                or self.is_at_quota and result == "has shrunk: True")


def receive(channel: socket.socket, deadline: float) -> list[str]:
    channel.settimeout(max(deadline - time.monotonic(), 0.01))
    try:
        return json.loads(channel.recv(1 << 16))
    except TimeoutError:
        return ["a call does not return"]
    except (ConnectionError, ValueError):
        return ["the program has ended"]


def create_log(path: Path, habit: str, owner: int) -> None:
    """As a package does it: the service cannot create its log again in root's directory."""
    if HABITS[habit].has_directory:
        path.mkdir()
    else:
        os.close(os.open(path, os.O_CREAT))
        path.chmod(LOG_MODE)
    os.chown(path, SERVICE if HABITS[habit].is_shared else owner, LOG_GROUP)


def create_writers(fleet: Fleet, local: Path, habits: list[str], variant: int) -> list[Writer]:
    """Their directory on the mounts has the name of `local`. At most one user is quiet."""
    writers, directory = [], fleet.host.point / local.name
    directory.mkdir()
    for place in (directory, local):
        place.chmod(0o755)
    for habit, (number, user) in itertools.product(habits, enumerate(USERS)):
        if (user == "guest" and (HABITS[habit].renames or HABITS[habit].has_local_locks)
                or user == "service" and HABITS[habit].is_alone_on_host
                or user == "plain" and HABITS[habit].needs_logger):
            continue
        name = f"{habit}.log" if HABITS[habit].is_shared else f"{habit}-{user}.log"
        for place in (directory, local):
            create_log(place / name, habit, USERS[user][1])
        mount = {"guest": fleet.guest, "plain": fleet.plain}.get(user, fleet.host)
        if HABITS[habit].has_local_locks and mount is fleet.host:
            mount = fleet.locker
        is_quiet = (list(HABITS).index(habit) + variant) % len(USERS) == number
        local_log = local / name
        if HABITS[habit].is_shared:  # in one local file, blocks would tear each other's lines
            create_log(local_log := local / f"{name}.{user}", habit, SERVICE)
        writers.append(Writer(habit, user, is_quiet, mount.point / local.name / name, local_log))
    return writers


@contextlib.contextmanager
def bound(file: Path, point: Path) -> Iterator[Path]:
    point.touch()
    run("mount", "--bind", file, point)
    try:
        yield point
    finally:
        run("umount", "--lazy", "--no-canonicalize", point, check=False)


@contextlib.contextmanager
def running(writers: list[Writer]) -> Iterator[subprocess.Popen[bytes]]:
    """Yields the parent of the programs, which exits after the last of them."""
    with contextlib.ExitStack() as stack:
        arguments, ends = [], []
        for writer in writers:
            for path, uid in zip((writer.log, writer.local_log), USERS[writer.user]):
                ours, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
                writer.channels.append(stack.enter_context(ours))
                ends.append(stack.enter_context(theirs))
                if HABITS[writer.habit].is_bound:
                    point = writer.local_log.with_name(f"bound{len(ends)}")
                    path = stack.enter_context(bound(path, point))
                arguments.append((writer.habit, str(path), writer.user, uid, theirs.fileno()))
        parent = subprocess.Popen(
            [sys.executable, "-S", programs.__file__, json.dumps(arguments)], cwd="/",
            pass_fds=[end.fileno() for end in ends], start_new_session=True,
        )
        for end in ends:
            end.close()
        try:
            yield parent
        finally:
            if parent.poll() is None:
                os.killpg(parent.pid, signal.SIGKILL)
                parent.wait()

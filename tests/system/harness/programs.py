"""Processes that hold a file open and make the calls that a test asks for.

A descriptor in the test's own process would be closed by each of its children, and would block
them while the mount is paused."""

import contextlib
import os
import select
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

from tools import DIES_WITH_US

PATIENCE = 60  # seconds until a test gives up
DONE = "None"
UPDATE = os.O_RDWR | os.O_APPEND | os.O_CREAT

PROGRAM = """
import errno, fcntl, os, signal, struct, sys
LAYOUT = "hhqqi4x"
def spec(kind, start=0, length=0):
    return struct.pack(LAYOUT, kind, os.SEEK_SET, start, length, 0)
def setlk(kind, start=0, length=0, wait=False):
    fcntl.fcntl(fd, fcntl.F_SETLKW if wait else fcntl.F_SETLK, spec(kind, start, length))
def ofd(kind, start=0, length=0, wait=False):
    fcntl.fcntl(fd, 38 if wait else 37, spec(kind, start, length))
def getlk(kind, start=0, length=0):
    return struct.unpack(LAYOUT, fcntl.fcntl(fd, fcntl.F_GETLK, spec(kind, start, length)))
class Caught(Exception):
    pass
def caught(*_):
    raise Caught
def catch(number):  # or Python would call again
    signal.signal(number, caught)
def lock_and_close_another():
    another = os.open(sys.argv[1], os.O_RDWR | os.O_APPEND)
    fcntl.fcntl(another, fcntl.F_SETLK, spec(fcntl.F_WRLCK))
    child = os.fork()
    if child == 0:
        signal.pause()  # and keeps it open
    os.close(another)
    return child
R, W, U = fcntl.F_RDLCK, fcntl.F_WRLCK, fcntl.F_UNLCK
SH, EX, UN, NB = fcntl.LOCK_SH, fcntl.LOCK_EX, fcntl.LOCK_UN, fcntl.LOCK_NB
fd = os.open(sys.argv[1], int(sys.argv[2]), 0o644)
for line in sys.stdin:
    try:
        said = eval(line)
    except OSError as error:
        said = errno.errorcode[error.errno]
    except Caught:
        said = "EINTR"
    print(said, flush=True)
"""


class Program:
    """A process with a file open as `fd`. It evaluates expressions, and answers with the value or
    the name of the errno."""

    def __init__(self, path: Path, flags: int = UPDATE) -> None:
        self.process = subprocess.Popen(
            [*DIES_WITH_US, sys.executable, "-c", PROGRAM, str(path), str(flags)],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            text=True,
            bufsize=1,
        )
        self.pid = self.process.pid

    def begin(self, what: str) -> None:
        assert self.process.stdin
        self.process.stdin.write(what + "\n")

    def answered(self, within: float = 0) -> bool:
        return bool(select.select([self.process.stdout], [], [], within)[0])

    def answer(self) -> str:
        assert self.process.stdout and self.answered(PATIENCE), "no answer"
        return self.process.stdout.readline().strip()

    def ask(self, what: str) -> str:
        self.begin(what)
        return self.answer()

    def write(self, data: bytes, sync: bool = False) -> None:
        assert (said := self.ask(f"os.write(fd, {data!r})")) == str(len(data)), f"write: {said}"
        if sync:
            assert (said := self.ask("os.fsync(fd)")) == DONE, f"fsync: {said}"

    def kill(self, number: int = signal.SIGKILL) -> None:
        self.process.send_signal(number)
        self.process.wait(PATIENCE)

    def waits(self) -> bool:
        """Whether it is in the kernel, with what it was told last not done."""
        return not self.answered(0.3)


Start = Callable[..., Program]


@contextlib.contextmanager
def programs() -> Iterator[Start]:
    """Programs that end with the block, before the mount can: start(path of the file)."""
    started: list[Program] = []

    def one(path: Path, flags: int = UPDATE) -> Program:
        started.append(Program(path, flags))
        return started[-1]

    try:
        yield one
    finally:
        for program in started:
            program.process.kill()
            program.process.communicate()

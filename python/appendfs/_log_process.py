"""Starts, wakes and restarts the writer process of a LogHandler."""

import _socket  # gevent and eventlet patch `socket` and `os`; nothing here may switch greenlets
import contextlib
import json
import os
import posix
import shutil
import socket
import struct
import sys
import time
from pathlib import Path

from appendfs._log_queue import LogQueue, above_stdio
from appendfs._log_writer import WriterConfig, warn

RESTART_SECONDS = 1.0  # between restarts of a writer that keeps failing

# Stopping a service signals all its processes before the program logs its last lines, so the
# writer ignores those signals and exits when the program has. It forks so that it is not a child
# of the program, which may wait for all its children.
BOOTSTRAP = """\
import _signal as signal, os, sys
for number in (signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGTERM, signal.SIGUSR1,
               signal.SIGUSR2):
    signal.signal(number, signal.SIG_IGN)
if os.fork():
    os._exit(0)
sys.path[:] = [sys.argv[1], *filter(None, sys.path)]
from appendfs._log_writer import main
main(sys.argv[2])
"""

# Queues whose descriptors the program has closed. Freeing one would close a descriptor number
# that belongs to another file by now.
_abandoned: list[LogQueue] = []


def interpreter() -> str:
    """Where Python is embedded in another program, such as uWSGI, that is `sys.executable`."""
    if Path(sys.executable or "").name.startswith(("python", "pypy")):
        return sys.executable
    version = f"python{sys.version_info.major}.{sys.version_info.minor}"
    installed = Path(sys.exec_prefix, "bin", version)
    if installed.exists():
        return str(installed)
    return shutil.which(version) or shutil.which("python3") or version


class WriterProcess:
    """The program's side of a writer process, and the owner of its queue. Thread-safe, and valid
    in forked children. The writer exits when all copies of this object are gone and the queue is
    empty."""

    def __init__(self, config: WriterConfig, queue: LogQueue) -> None:
        self.config = config
        self.queue = queue
        self._wakeup: _socket.socket | None = None
        self._stderr_sent_by = 0  # a process id
        self._restart_at = 0.0
        self._start()

    def __del__(self) -> None:
        if self.queue.is_open():
            os.close(self.queue.fd)
            os.close(self.queue.drop_counter)
            if self._wakeup is not None:
                self._wakeup.close()
        else:
            _abandoned.append(self.queue)
            if self._wakeup is not None:
                self._wakeup.detach()

    def wake(self) -> None:
        """Tells the writer that there are records, and replaces a writer that has died."""
        wakeup = self._wakeup
        if wakeup is not None:
            try:
                return self._send_wakeup(wakeup)
            except BlockingIOError:  # the writer has yet to read the earlier ones
                return
            except ConnectionError:
                pass
        if time.monotonic() >= self._restart_at:
            self._restart_at = time.monotonic() + RESTART_SECONDS
            if wakeup is not None:
                self._warn("the writer process has died; starting another, which may repeat lines")
            self._start()

    def _send_wakeup(self, wakeup: _socket.socket) -> None:
        pid = os.getpid()
        if pid != self._stderr_sent_by and sys.__stderr__:
            # A daemon redirects stderr after it forks. The writer must follow, and must not keep
            # the terminal or pipe open that the daemon has left.
            stderr = (socket.SOL_SOCKET, socket.SCM_RIGHTS, struct.pack("i", 2))
            try:
                wakeup.sendmsg([b"!"], [stderr], socket.MSG_NOSIGNAL)
            except (BlockingIOError, ConnectionError):
                raise
            except OSError:  # the program has closed its stderr
                pass
            self._stderr_sent_by = pid
        wakeup.send(b"!", socket.MSG_NOSIGNAL)

    def _start(self) -> None:
        """After a failure, records stay in the queue and wake() tries again."""
        try:
            with contextlib.ExitStack() as cleanup:
                pair = _socket.socketpair()
                theirs = above_stdio(pair[0].detach())
                cleanup.callback(os.close, theirs)
                ours = _socket.socket(fileno=above_stdio(pair[1].detach()))
                ours.setblocking(False)
                self._spawn([self.queue.fd, self.queue.drop_counter, theirs])
                self._wakeup, self._stderr_sent_by = ours, 0
        except OSError as error:
            self._warn(f"cannot write, retrying: cannot start the writer process: {error}")

    def _spawn(self, fds: list[int]) -> None:
        python = interpreter()
        packages = str(Path(__file__).resolve().parents[1])
        pid = posix.posix_spawn(
            # -S: a sitecustomize module that sets up logging would start writers without end.
            python, [python, "-S", "-c", BOOTSTRAP, packages, json.dumps([self.config, fds])],
            os.environ,
            file_actions=[
                *((os.POSIX_SPAWN_DUP2, fd, fd) for fd in fds),
                (os.POSIX_SPAWN_OPEN, 0, os.devnull, os.O_RDONLY, 0),
                (os.POSIX_SPAWN_OPEN, 1, os.devnull, os.O_WRONLY, 0),
            ],
            setsid=True,  # out of reach of a SIGKILL to the program's process group
        )
        with contextlib.suppress(ChildProcessError):  # the program's SIGCHLD handler was first
            posix.waitpid(pid, 0)

    def _warn(self, message: str) -> None:
        if not self.config.quiet:
            warn(self.config.path, message)

"""Finds, pauses and kills processes. Each function returns when its signal has taken effect."""

import contextlib
import os
import select
import signal
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from tools import wait_until


def children_of(parent: int) -> list[int]:
    found = []
    for stat in Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError, IndexError):
            state, parent_pid = stat.read_text(errors="replace").rsplit(")", 1)[1].split()[:2]
            if int(parent_pid) == parent and state != "Z":
                found.append(int(stat.parent.name))
    return found


def daemon_of(keeper: int) -> int:
    pid: int = wait_until(lambda: children_of(keeper), what="the keeper has a daemon")[0]
    return pid


def kill_daemon(keeper: int, number: int = signal.SIGKILL) -> float:
    """Returns the monotonic time of the signal, once the daemon has ended."""
    process = os.pidfd_open(daemon_of(keeper))
    try:
        sent_at = time.monotonic()
        signal.pidfd_send_signal(process, number)
        assert select.select([process], [], [], 60)[0], "the daemon does not end"
        return sent_at
    finally:
        os.close(process)


def kill_mount(stats: dict[str, Any]) -> None:
    """Kills the mount with these statistics, and waits until its keeper and its daemon have freed
    the spool and /dev/fuse. The kernel aborts an earlier call with ECONNABORTED, not ENOTCONN."""
    processes = [os.pidfd_open(stats[name]) for name in ("pid", "daemon_pid")]
    try:
        os.kill(stats["pid"], signal.SIGKILL)
        for process in processes:
            assert select.select([process], [], [], 60)[0], "the mount does not end"
    finally:
        for process in processes:
            os.close(process)


def has_exited(pid: int) -> bool:
    """True once all threads are gone, and with them the lock on the spool."""
    try:
        is_zombie = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[0] == "Z"
        return is_zombie and len(os.listdir(f"/proc/{pid}/task")) == 1
    except OSError:
        return True


def is_paused(pid: int) -> bool:
    """Returns whether SIGSTOP has reached all threads of the process, or it has exited.

    A thread in an uninterruptible wait (D) runs no more code once another thread has stopped.
    """
    threads = Path(f"/proc/{pid}/task").glob("*/stat")
    states = {stat.read_text(errors="replace").rsplit(")", 1)[1].split()[0] for stat in threads}
    return states <= ({"T", "D", "Z"} if "T" in states else {"Z"})


def pause(*pids: int) -> None:
    """kill(2) returns while the threads of a process still run, and they may answer a request."""
    for pid in pids:
        os.kill(pid, signal.SIGSTOP)
    wait_until(lambda: all(map(is_paused, pids)), what=f"the processes {pids} have stopped")


@contextlib.contextmanager
def paused(*pids: int) -> Iterator[None]:
    try:
        pause(*pids)
        yield
    finally:
        for pid in reversed(pids):
            with contextlib.suppress(ProcessLookupError):  # the block may have killed it
                os.kill(pid, signal.SIGCONT)

"""An inotify instance for tests and benchmarks."""

import ctypes
import os
import select
import struct
import time
from pathlib import Path

from tools import wait_until

MASKS = {
    "MODIFY": 0x2, "MOVED_FROM": 0x40, "MOVED_TO": 0x80, "CREATE": 0x100, "DELETE": 0x200,
    "DELETE_SELF": 0x400, "MOVE_SELF": 0x800,
}
HEADER = struct.Struct("iIII")

libc = ctypes.CDLL(None, use_errno=True)


class Watcher:
    """Reports events as text: "CREATE a.log" in a directory, and "MODIFY" on a watched file."""

    def __init__(self, *paths: Path) -> None:
        self.fd: int = libc.inotify_init1(os.O_CLOEXEC)
        assert self.fd >= 0, os.strerror(ctypes.get_errno())
        self.pending: list[str] = []
        for path in paths:
            self.add(path)

    def __enter__(self) -> "Watcher":
        return self

    def __exit__(self, *_: object) -> None:
        os.close(self.fd)

    def add(self, path: Path) -> None:
        added = libc.inotify_add_watch(self.fd, os.fsencode(path), sum(MASKS.values()))
        assert added >= 0, os.strerror(ctypes.get_errno())

    def read(self, timeout: float) -> None:
        if not select.select([self.fd], [], [], timeout)[0]:
            return
        data = os.read(self.fd, 1 << 16)
        while data:
            _, mask, _, length = HEADER.unpack_from(data)
            name = os.fsdecode(data[HEADER.size:HEADER.size + length].rstrip(b"\0"))
            self.pending += [f"{kind} {name}".strip() for kind, bit in MASKS.items() if mask & bit]
            data = data[HEADER.size + length:]

    def until(self, event: str, timeout: float = 30) -> list[str]:
        """Waits for this event, and takes all events up to and including it."""
        deadline = time.monotonic() + timeout
        while event not in self.pending:
            left = deadline - time.monotonic()
            assert left > 0, f"no {event!r} within {timeout} s, only {self.pending[-20:]}"
            self.read(left)
        end = self.pending.index(event) + 1
        taken, self.pending = self.pending[:end], self.pending[end:]
        return taken

    def until_all(self, events: set[str]) -> None:
        """Waits for these events in any order."""
        missing = set(events)
        while missing:
            missing -= set(self.until(min(missing)))

    def await_discovery(self, remote: Path) -> None:
        """Returns once the mount has found the watch on a directory, and has reported all earlier
        changes. `remote` is that directory on another mount."""
        marker = remote / f"marker-{time.monotonic_ns()}"
        marker.touch()
        self.until(f"CREATE {marker.name}")
        marker.unlink()
        self.until(f"DELETE {marker.name}")


def find_notifiers(mount_point: Path) -> list[int]:
    """Returns the process ids of a mount's notifiers."""
    command = b"appendfs-notify\0" + os.fsencode(mount_point) + b"\0"
    found = []
    for process in Path("/proc").glob("[0-9]*"):
        try:
            if (process / "cmdline").read_bytes() == command:
                found.append(int(process.name))
        except OSError:
            pass
    return found


def find_daemon(mount_point: Path) -> int:
    """Returns the process id of the daemon of a mount that has the option inotify."""
    notifier = wait_until(lambda: find_notifiers(mount_point))[0]
    return int(Path(f"/proc/{notifier}/stat").read_text().rsplit(")", 1)[1].split()[1])

"""Files: appending, reading, locking, following."""

import contextlib
import ctypes
import fcntl
import io
import os
import time
from collections.abc import Iterator
from datetime import datetime
from typing import TYPE_CHECKING, Any

from appendfs._library import FROM_END, Handle, InDoubtError, call

if TYPE_CHECKING:
    from _typeshed import ReadableBuffer, WriteableBuffer

# Python sees Ctrl-C between two calls of the library.
SLICE_SECONDS = 0.2
# The last second whose nanoseconds fit in a signed 64-bit integer.
LAST_SECOND = (2**63 - 1) // 1_000_000_000


def view(data: "ReadableBuffer") -> tuple[Any, int]:
    """A pointer to the bytes, without copying them if they are bytes, and how many there are."""
    if not isinstance(data, bytes):
        data = bytes(data)
    return ctypes.c_char_p(data), len(data)


class File(io.RawIOBase):
    """What Client.open returns with buffering=0, and the `raw` of what it returns else.

    write() appends, wherever the position is, and waits until that is durable on two servers. What
    one call gives is one record, whole and in one piece, unless it is longer than `record_limit`.
    """

    def __init__(self, handle: Handle, name: str, mode: str, flags: int) -> None:
        self._handle: Handle | None = handle
        self._position = None if "a" in mode else 0  # None: at the end, wherever that is
        self._queued = False  # something, since the last sync()
        self._flags = flags
        self.name = name
        self.mode = mode

    @property
    def _open(self) -> Handle:
        if self._handle is None:
            raise ValueError("I/O operation on closed file")
        return self._handle

    # --- as io has it -----------------------------------------------------------

    def readable(self) -> bool:
        return self._flags & os.O_ACCMODE != os.O_WRONLY

    def writable(self) -> bool:
        return self._flags & os.O_ACCMODE != os.O_RDONLY

    def seekable(self) -> bool:
        return self.readable()

    def readinto(self, buffer: "WriteableBuffer", /) -> int:
        position = self.tell()
        with memoryview(buffer).cast("B") as target:
            room = (ctypes.c_char * len(target)).from_buffer(target)
            size = int(call("read", self._open, room, len(target), position))
            del room  # it holds the buffer
        self._position = position + size
        return size

    def write(self, data: "ReadableBuffer", /) -> int:
        size = memoryview(data).nbytes
        if size == 0:
            return 0
        whole = memoryview(data).cast("B")[: self.record_limit]
        self._position = self.append(whole) + len(whole)
        return len(whole)

    def seek(self, offset: int, whence: int = os.SEEK_SET, /) -> int:
        if not self.seekable():
            raise io.UnsupportedOperation("seek")
        start = {os.SEEK_SET: 0, os.SEEK_CUR: self._position}.get(whence)
        if start is None:
            start = self.size
        if start + offset < 0:
            raise ValueError(f"negative seek position {start + offset}")
        self._position = start + offset
        return start + offset

    def tell(self) -> int:
        if self._position is None:
            self._position = self.size
        return self._position

    def close(self) -> None:
        """Waits for what was queued, and tells what failed."""
        if self.closed:
            return
        try:
            if self._queued:  # what was waited for has told its own failure
                self.sync()
        finally:
            self._handle = None
            super().close()

    # --- what AppendFS has besides ------------------------------------------------

    @property
    def size(self) -> int:
        """Bytes that are durable."""
        return int(call("size", self._open))

    def append_at(self, offset: int, data: "ReadableBuffer") -> None:
        """Appends one record if the file ends at `offset` at that moment, and waits until it is
        durable. Raises NotAtEndError otherwise. Not for a client with a spool."""
        if not 0 <= offset < 2**64:
            raise ValueError(f"offset {offset} is out of range")
        call("append_at", self._open, *view(data), offset)

    def offset_at_time(self, when: datetime | float) -> int:
        """Returns the offset of the first record that was written at `when` or later, or the size
        of the file if there is none. Older records that arrived late may follow it. A number is
        seconds since the Unix epoch. The resolution is one millisecond. Among bytes whose times are
        lost, the result may be too early.
        """
        seconds = when.timestamp() if isinstance(when, datetime) else when
        time_ns = round(min(max(seconds, 0), LAST_SECOND) * 1_000_000) * 1000
        return int(call("offset_at_time", self._open, time_ns, None))

    @property
    def record_limit(self) -> int:
        """The longest record, in bytes."""
        return int(call("record_limit", self._open))

    def append(self, record: "ReadableBuffer") -> int:
        """Appends one record and waits until it is durable on two servers. Where it begins."""
        offset = ctypes.c_uint64()
        call("append", self._open, *view(record), ctypes.byref(offset))
        return offset.value

    def append_soon(self, record: "ReadableBuffer") -> None:
        """Queues one record, which stays queued through an outage of any length. sync() and close()
        report its failure."""
        call("append_async", self._open, *view(record), None, None)
        self._queued = True

    def sync(self) -> None:
        """Waits until all that was queued is durable; raises the first failure since the last
        time. After the timeout it raises InDoubtError or SpooledError, and the records stay queued.
        """
        self._queued = False
        try:
            call("flush", self._open)
        except InDoubtError:
            self._queued = True  # close() must report the records if they are still not stored
            raise

    def lock(self, *, shared: bool = False, wait: float | None = None) -> None:
        """flock(2) across all clients and mounts. Waits for `wait` seconds, None: for as long as it
        takes; then raises BlockingIOError."""
        operation = fcntl.LOCK_SH if shared else fcntl.LOCK_EX
        end = None if wait is None else time.monotonic() + wait
        while True:
            left = SLICE_SECONDS if end is None else min(SLICE_SECONDS, end - time.monotonic())
            try:
                call("lock", self._open, operation, max(0, round(left * 1000)))
                return
            except BlockingIOError:
                if end is not None and time.monotonic() >= end:
                    raise

    def unlock(self) -> None:
        """Lets go of the lock, once what was queued is durable."""
        call("lock", self._open, fcntl.LOCK_UN, 0)

    @contextlib.contextmanager
    def locked(self, *, shared: bool = False, wait: float | None = None) -> Iterator[None]:
        """with log.locked(): ..."""
        self.lock(shared=shared, wait=wait)
        try:
            yield
        finally:
            self.unlock()


class Follower(Iterator[bytes]):
    """Yields a file's records, each with the delimiter that ends it, as `tail -f` does. Ends when
    none came for `wait` seconds; None: never. Of one thread."""

    def __init__(
        self, file: File, start: int | None, wait: float | None, delimiter: bytes = b"\n"
    ) -> None:
        self._handle = Handle(
            call("follow", file._open, FROM_END if start is None else start, delimiter), "unfollow"
        )
        self._wait = wait

    @property
    def position(self) -> int:
        """Where the next record begins: give it as `start` to go on there."""
        return int(call("position", self._handle))

    def close(self) -> None:
        """Releases the followed files now, instead of when this object is collected."""
        self._handle.__del__()

    def __next__(self) -> bytes:
        end = None if self._wait is None else time.monotonic() + self._wait
        record = ctypes.c_void_p()
        while True:
            left = SLICE_SECONDS if end is None else min(SLICE_SECONDS, end - time.monotonic())
            size = call("next", self._handle, ctypes.byref(record), max(0, round(left * 1000)))
            if size:
                return ctypes.string_at(record, size)
            if end is not None and time.monotonic() >= end:
                raise StopIteration


class NameFollower(Follower):
    """A Follower that follows a path across rotations, as `tail -F` does. `position` refers to
    the file that has the path at that time."""

    def __init__(
        self, client: Handle, path: bytes, start: int | None, wait: float | None, delimiter: bytes
    ) -> None:
        offset = FROM_END if start is None else start
        self._handle = Handle(call("follow_name", client, path, offset, delimiter), "unfollow")
        self._wait = wait

    @property
    def gaps(self) -> int:
        """How often records may have been skipped or repeated; see appendfs_gaps(3)."""
        return int(call("gaps", self._handle))

    def gap_message(self, number: int) -> str:
        """Names the log and the bytes of a gap. `number` counts from 0, and is below `gaps`."""
        return os.fsdecode(call("gap_message", self._handle, number))


class LogFollower(Follower):
    """A Follower of all logs that match a pattern. It can be resumed from its cursor."""

    def __init__(
        self, client: Handle, pattern: bytes, cursor: str | None, from_end: bool,
        wait: float | None, delimiter: bytes,
    ) -> None:
        saved, offset = cursor.encode() if cursor else None, FROM_END if from_end else 0
        handle = call("follow_logs", client, pattern, saved, offset, delimiter)
        self._handle = Handle(handle, "unfollow")
        self._wait = wait

    @property
    def path(self) -> str:
        """The log of the last record."""
        return os.fsdecode(call("record_path", self._handle))

    @property
    def cursor(self) -> str:
        """The position after the last record. Store it together with your results."""
        return str(call("cursor", self._handle).decode())

    @property
    def gaps(self) -> int:
        """How often records may have been skipped or repeated; see appendfs_gaps(3)."""
        return int(call("gaps", self._handle))

    def gap_message(self, number: int) -> str:
        """Names the log and the bytes of a gap. `number` counts from 0, and is below `gaps`."""
        return os.fsdecode(call("gap_message", self._handle, number))

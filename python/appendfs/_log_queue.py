"""The queue between LogHandler and its writer process.

The queue is an anonymous file in shared memory (memfd_create(2)), so a record outlives the process
that logged it. Forked processes inherit the file and append to it with O_APPEND. That keeps their
records whole and in order without a lock that a killed process could leave behind.

    first page   two 64-bit offsets, which only the writer process changes:
                 `durable`  everything before it is in the cluster
                 `taken`    the writer has read everything before it
    after it     records: START, the monotonic time in 16 hexadecimal digits, UTF-8 text, END

A process that is killed inside write(2) can leave a record without END. The reader skips it.
"""

import contextlib
import ctypes
import fcntl
import mmap
import os
import re
import time
from typing import Any, NamedTuple

_libc = ctypes.CDLL(None)
_os: Any = os  # the stubs of Debian 12's mypy lack eventfd

# These bytes never occur in UTF-8, so records need no escaping.
START, END = b"\xfe", b"\xff"
DROP_COUNT = b"\xfd"  # in a drop notice: the reader puts the number of dropped records here

RECORD = re.compile(b"%b([0-9a-f]{16})([^%b%b]+)%b" % (START, START, END, END))
HEADER_BYTES = mmap.PAGESIZE
DURABLE, TAKEN = 0, 1
PUNCH_HOLE_KEEP_SIZE = 0x03  # fallocate(2)


class Batch(NamedTuple):
    """The text of consecutive records, and the queue offset after the last of them."""

    text: bytes
    end: int
    parts: list[int]  # each record's offset in `text`, and its time


def above_stdio(fd: int) -> int:
    """Moves a descriptor off 0, 1 and 2, which a daemon that had closed them would overwrite."""
    try:
        return fcntl.fcntl(fd, fcntl.F_DUPFD_CLOEXEC, 3)
    finally:
        os.close(fd)


class LogQueue:
    """Any thread of any process that shares the descriptors may add records. One writer process at
    a time, the one that holds lock(), takes them."""

    def __init__(self, fd: int, drop_counter: int) -> None:
        self.fd = fd
        self.drop_counter = drop_counter  # an eventfd, as a counter that is atomic across processes
        status = os.fstat(fd)
        self._file_id = status.st_ino, status.st_dev
        self._header = mmap.mmap(fd, HEADER_BYTES)
        self._offsets = memoryview(self._header).cast("Q")

    @classmethod
    def create(cls) -> "LogQueue":
        with contextlib.ExitStack() as on_failure:
            fd = above_stdio(os.memfd_create("appendfs-log-queue"))
            on_failure.callback(os.close, fd)
            drop_counter = above_stdio(_os.eventfd(0, _os.EFD_CLOEXEC | _os.EFD_NONBLOCK))
            on_failure.callback(os.close, drop_counter)
            os.ftruncate(fd, HEADER_BYTES)
            fcntl.fcntl(fd, fcntl.F_SETFL, os.O_APPEND)
            queue = cls(fd, drop_counter)
            on_failure.pop_all()
        queue._offsets[DURABLE] = queue._offsets[TAKEN] = HEADER_BYTES
        return queue

    def is_open(self) -> bool:
        """False once the program has closed the descriptor, as a daemon closes all that it
        inherits. The number may belong to another file by now."""
        try:
            status = os.fstat(self.fd)
        except OSError:
            return False
        return (status.st_ino, status.st_dev) == self._file_id

    @property
    def end(self) -> int:
        return os.lseek(self.fd, 0, os.SEEK_END)

    @property
    def durable(self) -> int:
        return self._offsets[DURABLE]

    @property
    def taken(self) -> int:
        return self._offsets[TAKEN]

    # --- for the program ----------------------------------------------------------

    def put(self, text: bytes) -> None:
        record = b"%b%016x%b%b" % (START, time.monotonic_ns(), text, END)
        if os.write(self.fd, record) < len(record):
            raise OSError("the queue took only a part of the record: out of memory")

    def count_drop(self) -> None:
        _os.eventfd_write(self.drop_counter, 1)

    # --- for the writer process ---------------------------------------------------

    def lock(self) -> None:
        """Blocks until no other process takes records. The kernel unlocks when the holder exits."""
        fcntl.lockf(self.fd, fcntl.LOCK_EX)

    def take(self, max_bytes: int) -> Batch:
        """Reads the oldest records that are not durable: up to `max_bytes`, or one longer record.
        The queue must not be empty. The records stay in it until commit()."""
        data = self._read_whole_records(max_bytes)
        end = self.durable + len(data)
        # Before the drop counter is read: a later drop then sees that it needs a new notice.
        self._offsets[TAKEN] = end
        records = RECORD.findall(data)
        if DROP_COUNT in data:
            records = [(when, self._fill_in_drop_count(text)) for when, text in records]
        parts, offset = [], 0
        for when, text in records:
            if text:
                parts += [offset, int(when, 16)]
                offset += len(text)
        return Batch(b"".join([text for _, text in records]), end, parts)

    def commit(self, batch: Batch) -> None:
        """Marks a batch as durable and frees its memory."""
        first, last = (offset - offset % mmap.PAGESIZE for offset in (self.durable, batch.end))
        self._offsets[DURABLE] = batch.end
        if last > first:
            _libc.fallocate64(
                self.fd, PUNCH_HOLE_KEEP_SIZE, ctypes.c_int64(first), ctypes.c_int64(last - first)
            )

    def give_up(self) -> int:
        """Returns how many records are not durable, and how many drops no notice has reported."""
        records = RECORD.findall(os.pread(self.fd, self.end - self.durable, self.durable))
        return sum(DROP_COUNT not in text for _, text in records) + self._take_drop_count()

    def _read_whole_records(self, max_bytes: int) -> bytes:
        size = max_bytes
        while True:
            available = self.end - self.durable
            data = os.pread(self.fd, min(size, available), self.durable)
            last = data.rfind(END, 0, max_bytes)
            if last < 0:
                last = data.find(END)
            if last >= 0:
                return data[: last + 1]
            if available <= size:
                # The last record is torn or still being written. Appends are serialized, so after
                # this empty record it is either complete or known to be torn.
                self.put(b"")
            size *= 2

    def _fill_in_drop_count(self, record: bytes) -> bytes:
        if DROP_COUNT not in record:
            return record
        count = self._take_drop_count()  # 0: the notice of another process has covered them
        return record.replace(DROP_COUNT, b"%d" % count) if count else b""

    def _take_drop_count(self) -> int:
        try:
            return _os.eventfd_read(self.drop_counter)
        except BlockingIOError:
            return 0

"""The writer process of LogHandler, which moves records from the queue into the cluster."""

import contextlib
import errno
import json
import os
import select
import socket
import sys
import threading
import time
from typing import NamedTuple

from appendfs._at_path import FileAtPath
from appendfs._client import connect
from appendfs._library import InDoubtError
from appendfs._log_queue import LogQueue

POLL_SECONDS = 0.2
MIN_RETRY_SECONDS, MAX_RETRY_SECONDS = 0.2, 2.0

# The open file takes no more appends: it was sealed, or its directory was removed. The file that
# is at the path now may.
NEEDS_REOPEN = (errno.EPERM, errno.ENOENT)


class WriterConfig(NamedTuple):
    path: str
    master: str | None
    options: dict[str, str]
    rotation_check_seconds: float
    stall_seconds: float  # without progress, before a warning
    linger_seconds: float  # without progress after the program has exited, before giving up
    quiet: bool  # logging.raiseExceptions is off


def warn(path: str, message: str) -> None:
    if sys.stderr:
        with contextlib.suppress(OSError, ValueError, RuntimeError):  # closed, or re-entered
            sys.stderr.write(f"appendfs.LogHandler: {path}: {message}\n")
            sys.stderr.flush()


class LogWriter:
    """Appends the records of a queue in batches, and retries a batch while the cluster refuses
    it. run() has a thread of its own. Other threads may read the public attributes."""

    def __init__(self, config: WriterConfig, queue: LogQueue, wakeup: socket.socket) -> None:
        self.holds_lock = False
        self.error = ""  # of the last attempt, if that failed
        self._config = config
        self._queue = queue
        self._wakeup = wakeup
        self._file: FileAtPath | None = None

    def run(self) -> None:
        """Returns when the queue is empty and the program has closed the wakeup socket."""
        self._queue.lock()
        self.holds_lock = True
        poller = select.poll()
        poller.register(self._wakeup, select.POLLIN)
        while True:
            program_is_there = self._read_wakeups()
            if self._queue.durable < self._queue.end:
                self._append_batch()
            elif program_is_there:
                # With a timeout: after a writer was killed, forked processes share the queue but
                # not the socket.
                poller.poll(POLL_SECONDS * 1000)
            else:
                return

    def close(self) -> None:
        file, self._file = self._file, None
        if file is not None:
            with contextlib.suppress(OSError):  # each append has reported its own failure
                file.close()

    def _read_wakeups(self) -> bool:
        try:
            data, fds, _, _ = socket.recv_fds(self._wakeup, 1 << 16, 1)
        except BlockingIOError:
            return True
        for fd in fds:  # the current stderr of the program
            os.dup2(fd, 2)
            os.close(fd)
        return bool(data)

    def _append_batch(self) -> None:
        batch, unwritten = None, memoryview(b"")
        pause = MIN_RETRY_SECONDS
        while True:
            was_open = self._file is not None
            try:
                file = self._open()
                if batch is None:
                    batch = self._queue.take(file.record_limit)
                    unwritten = memoryview(batch.text)
                while unwritten:  # once, unless a line is longer than the record limit
                    self._append_at_most_once(file, unwritten[:file.record_limit], batch.parts)
                    unwritten = unwritten[file.record_limit:]
                self.error = ""
                return self._queue.commit(batch)
            except OSError as error:
                if error.errno in NEEDS_REOPEN:
                    self.close()
                    if was_open:
                        continue  # an ordinary rotation, unless the new file fails too
                self.error = error.strerror or str(error)
            time.sleep(pause)
            pause = min(2 * pause, MAX_RETRY_SECONDS)

    def _append_at_most_once(self, file: FileAtPath, record: memoryview, parts: list[int]) -> None:
        try:
            file.append(record, parts)
        except InDoubtError as error:
            if not self._config.quiet:
                lines = bytes(record).count(b"\n")
                warn(self._config.path, f"{lines} lines may be missing: {error.strerror}")

    def _open(self) -> FileAtPath:
        if self._file is None:
            config = self._config
            client = connect(config.master, **config.options)
            self._file = FileAtPath(client, config.path, config.rotation_check_seconds)
        return self._file


class ProgressMonitor:
    """Reports on stderr when the writer fails, stalls or recovers, and decides when to give up.
    It runs beside the writer, which may be blocked in the library for a whole outage."""

    def __init__(self, config: WriterConfig, queue: LogQueue, now: float) -> None:
        self._config = config
        self._queue = queue
        self._durable = queue.durable
        self._progress_at = now
        self._program_seen_at = now
        self._warned_of_stall = False
        self._warned_of_error = False

    def check(self, now: float, error: str, program_is_there: bool) -> bool:
        """Returns False when the writer should give up."""
        if program_is_there:
            self._program_seen_at = now
        durable = self._queue.durable
        if durable != self._durable or durable == self._queue.end:
            if self._warned_of_stall or self._warned_of_error:
                self._warn("writing again")
            self._warned_of_stall = self._warned_of_error = False
            self._durable, self._progress_at = durable, now
            return True
        if error and not self._warned_of_error:
            self._warn(f"cannot write, retrying: {error}")
            self._warned_of_error = self._warned_of_stall = True
        if now - self._progress_at >= self._config.stall_seconds and not self._warned_of_stall:
            self._warn(
                f"cannot write, retrying: no answer from the cluster for "
                f"{self._config.stall_seconds:g} s; check `appendfs admin status`"
            )
            self._warned_of_stall = True
        waited = now - max(self._progress_at, self._program_seen_at)
        return program_is_there or waited < self._config.linger_seconds

    def report_loss(self, error: str) -> None:
        reason = error or "the cluster did not answer"
        self._warn(f"{self._queue.give_up()} log records were dropped: {reason}")

    def _warn(self, message: str) -> None:
        if not self._config.quiet:
            warn(self._config.path, message)


def close_inherited_descriptors(keep: list[int]) -> None:
    """A listening socket or a lock of the program must not outlive the program here."""
    first = 3
    for fd in [*sorted(keep), 2**31 - 1]:
        if first < fd:
            os.closerange(first, fd)
        first = fd + 1
    os.open(os.devnull, os.O_WRONLY)  # becomes stderr if the program has none


def main(arguments: str) -> None:
    fields, fds = json.loads(arguments)
    close_inherited_descriptors(fds)
    config = WriterConfig(*fields)
    queue = LogQueue(fds[0], fds[1])
    wakeup = socket.socket(fileno=fds[2])
    wakeup.setblocking(False)
    hangup = select.poll()
    hangup.register(wakeup, select.POLLHUP)

    writer = LogWriter(config, queue, wakeup)
    monitor = ProgressMonitor(config, queue, time.monotonic())
    thread = threading.Thread(target=writer.run, daemon=True)
    thread.start()
    while thread.is_alive():
        thread.join(POLL_SECONDS)
        program_is_there = not hangup.poll(0)
        if not writer.holds_lock:  # a standby for another writer of the same queue
            if not program_is_there and queue.durable == queue.end:
                break
        elif not monitor.check(time.monotonic(), writer.error, program_is_there):
            monitor.report_loss(writer.error)
            os._exit(1)  # the writer's thread is still inside the library
    # Ending the session can block, and a reader of the program's stderr waits for this process.
    os.dup2(os.open(os.devnull, os.O_WRONLY), 2)
    writer.close()

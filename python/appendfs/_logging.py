"""For the standard library's logging."""

import atexit
import logging
import os
import time
import weakref
from collections.abc import Callable

from appendfs import _at_path
from appendfs._client import Client
from appendfs._log_process import WriterProcess
from appendfs._log_queue import DROP_COUNT, LogQueue
from appendfs._log_writer import WriterConfig, warn

# The writer warns when the cluster has not answered for `max_wait`, but within these limits.
MIN_STALL_SECONDS, MAX_STALL_SECONDS = 1.0, 5.0
# How long the writer outlives the program without progress: enough for a master failover.
LINGER_SECONDS = 10.0

CHECK_WRITER_SECONDS = 0.01
MIN_POLL_SECONDS, MAX_POLL_SECONDS = 0.0001, 0.02
# Stands for the count in a drop notice. It is a number so that any formatter leaves it as it is.
COUNT_PLACEHOLDER = 918273645546372819


class LogHandler(logging.Handler):
    """Appends log records to a file of the cluster. No call blocks for longer than `max_wait`
    seconds.

    A record is in a queue in shared memory when the logging call returns, and a separate writer
    process appends it. So, as with logging.FileHandler, the record survives os._exit and SIGKILL,
    forked processes can use the handler, and logging after close() reopens it.

    The end of a container kills the writer too. A call of level ERROR or above therefore waits
    until its record and all earlier ones are durable, as flush() and close() do. With `sync=True`
    every call waits.

    When the writer fails or the cluster does not answer, the handler says so on stderr and queues
    up to `queue_bytes`. A record that finds no room within `max_wait` is dropped, and later ones
    are dropped without waiting until the writer makes progress. `dropped` counts them for this
    process, and a line in the log says how many are missing. After the program has exited, the
    writer gives up when it has made no progress for 10 seconds, and reports the loss on stderr.
    An outage repeats no line. If the session at the master expires while lines are on their way,
    the writer reports on stderr that they may be missing.

    The writer checks once a minute whether the file was renamed or removed, and then continues in
    a new file at `path`. It does so at once if the file was sealed.

    `options` are those of appendfs.connect, except `spool`. With `client`, the writer connects
    with the arguments of that client, but without its spool."""

    terminator = "\n"

    def __init__(
        self, path: str, master: str | None = None, *, client: Client | None = None,
        level: int | str = logging.NOTSET, max_wait: float = 1.0, queue_bytes: int = 8 << 20,
        sync: bool = False, **options: str | float,
    ) -> None:
        if "spool" in options:
            raise ValueError("LogHandler takes no spool; it has its own queue (queue_bytes)")
        super().__init__(level)
        self.path = path
        self.max_wait = max_wait
        self.queue_bytes = queue_bytes
        self.sync = sync
        self.dropped = 0
        if client:
            master, options = client._arguments
        # A spool directory serves one process, and the writer is another one.
        self._arguments = master, {
            name: value for name, value in options.items() if name not in ("spool", "spool_size")
        }
        self._writer: WriterProcess | None = None
        self._was_closed = False
        self._check_writer_at = 0.0
        self._flush_timed_out_at = float("-inf")
        _handlers.add(self)
        # Now rather than at the first record, so that forked workers share one writer and their
        # records keep their order.
        self._open()

    def handle(self, record: logging.LogRecord) -> bool:
        # Without the handler's lock: a thread would wait for the timeouts of all threads before it.
        passed = self.filter(record)
        if isinstance(passed, logging.LogRecord):
            record = passed
        if passed:
            self.emit(record)
        return bool(passed)

    def emit(self, record: logging.LogRecord) -> None:
        try:
            line = self._line(record)
        except Exception:  # as in every handler, a bad format string must not fail the program
            self.handleError(record)
            return
        try:
            level = record.levelno or 0  # logging.makeLogRecord leaves it None
            self._enqueue(self._open(), line, self.sync or level >= logging.ERROR)
        except Exception:
            self.dropped += 1
            self.handleError(record)

    def flush(self) -> None:
        """Waits until all queued records are durable, for `max_wait` at most."""
        writer = self._writer
        if writer is not None and writer.queue.is_open():
            if not self._wait_durable(writer, time.monotonic() + self.max_wait):
                self._flush_timed_out_at = time.monotonic()

    def close(self) -> None:
        """Flushes and releases the writer process. A later record starts another one:
        logging.config.dictConfig closes all handlers but leaves them in use."""
        # logging.shutdown calls flush() and then close(). One timeout is enough.
        if time.monotonic() - self._flush_timed_out_at >= self.max_wait:
            self.flush()
        writer = self._writer
        # A writer with a backlog is kept, or a second one could overtake it with later records.
        if writer is None or not writer.queue.is_open() or writer.queue.durable == writer.queue.end:
            self._writer = None
        self._was_closed = True
        super().close()

    def _line(self, record: logging.LogRecord) -> bytes:
        return (self.format(record) + self.terminator).encode("utf-8", "backslashreplace")

    def _open(self) -> WriterProcess:
        writer = self._writer
        if writer is not None and self._writer_path == self.path and writer.queue.is_open():
            return writer
        self.acquire()
        try:
            if self._writer is writer or self._writer is None:  # else another thread was first
                self._stalled_at = 0  # the durable offset when a call last timed out
                self._notice_end = 0  # the queue offset after this process's last drop notice
                self._writer_path: str = self.path
                self._writer = WriterProcess(self._config(), LogQueue.create())
            return self._writer
        finally:
            self.release()

    def _config(self) -> WriterConfig:
        master, options = self._arguments
        return WriterConfig(
            path=os.fsdecode(self.path), master=master,
            options={name: str(value) for name, value in options.items()},
            rotation_check_seconds=_at_path.LOOK_SECONDS,
            stall_seconds=min(max(self.max_wait, MIN_STALL_SECONDS), MAX_STALL_SECONDS),
            linger_seconds=LINGER_SECONDS, quiet=not logging.raiseExceptions,
        )

    def _enqueue(self, writer: WriterProcess, line: bytes, waits: bool) -> None:
        queue = writer.queue
        now, end, durable = time.monotonic(), queue.end, queue.durable
        # One timeout per outage: after it, calls do not wait until the writer has made progress.
        deadline = now if durable == self._stalled_at else now + self.max_wait
        limit = max(self.queue_bytes, 1)
        if end - durable >= limit:
            if not _wait(writer, lambda: queue.end - queue.durable < limit, deadline):
                self._stalled_at = queue.durable
                return self._drop(writer)
            end = 0  # the writer may have gone idle meanwhile
        queue.put(line)
        # A writer with unread records finds this one without a wakeup, unless it has died.
        if queue.taken >= end or now >= self._check_writer_at:
            self._check_writer_at = now + CHECK_WRITER_SECONDS
            writer.wake()
        if waits and not self._wait_durable(writer, deadline):
            self._stalled_at = queue.durable

    @staticmethod
    def _wait_durable(writer: WriterProcess, deadline: float) -> bool:
        end = writer.queue.end
        return _wait(writer, lambda: writer.queue.durable >= end, deadline)

    def _drop(self, writer: WriterProcess) -> None:
        queue = writer.queue
        queue.count_drop()
        if queue.taken >= self._notice_end:  # else the notice in the queue will count this one
            queue.put(self._drop_notice())
            self._notice_end = queue.end
            if logging.raiseExceptions:
                warn(
                    writer.config.path,
                    f"dropping log records: the queue is full (queue_bytes={self.queue_bytes})",
                )
        writer.wake()
        self.dropped += 1

    def _drop_notice(self) -> bytes:
        record = logging.LogRecord(
            "appendfs", logging.WARNING, __file__, 0,
            "%d log records are missing here: the cluster did not take them in time",
            (COUNT_PLACEHOLDER,), None,
        )
        try:
            line = self._line(record)
        except Exception:  # the format may need what the program's filters add
            line = f"{record.getMessage()}{self.terminator}".encode()
        return line.replace(b"%d" % COUNT_PLACEHOLDER, DROP_COUNT)


def _wait(writer: WriterProcess, condition: Callable[[], bool], deadline: float) -> bool:
    """Polls with time.sleep, which under gevent lets the other greenlets run."""
    pause = MIN_POLL_SECONDS
    while not condition():
        left = deadline - time.monotonic()
        if left <= 0:
            return False
        writer.wake()
        time.sleep(min(pause, left))
        pause = min(1.25 * pause, MAX_POLL_SECONDS)
    return True


_handlers: "weakref.WeakSet[LogHandler]" = weakref.WeakSet()


@atexit.register
def _close_reopened_handlers() -> None:
    """logging.shutdown no longer knows a handler that dictConfig has closed."""
    for handler in list(_handlers):
        if handler._was_closed:
            handler.close()


def _reset_drop_counts() -> None:
    for handler in list(_handlers):
        handler.dropped = 0


os.register_at_fork(after_in_child=_reset_drop_counts)

"""The programs that write the logs of a sequence, and the reading of those logs."""

import contextlib
import itertools
import time
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from explore.program import Program
from explore.storms.fleet import Fleet
from explore.storms.oracle import LINE_BYTES, Ledger
from harness.logs import APPEND, rotated_files

STORMS, QUIET = "/storm", "/quiet"


@dataclass(frozen=True)
class Failure:
    call: str
    error: int


class Service:
    """Writes in bursts on a thread of its own, because a call may block during an outage."""

    def __init__(self, fleet: Fleet, mount: str, path: str) -> None:
        self.path, self.mount, self.ledger = path, fleet.mounts[mount], Ledger(path)
        self.is_storm, self.has_spool = path.startswith(STORMS), mount == "logger"
        self.observed: Path = fleet.cluster.m / path[1:]
        self.may_expire = self.began_in_outage = False
        self.last_progress = 0.0
        self.failure: Failure | None = None  # which has ended the last burst
        self.unjudged: list[Failure] = []
        self._program, self._thread = Program(self.mount, user=0), ThreadPoolExecutor(1)
        self._burst: Future[None] | None = None
        self._descriptor: int | None = None
        self._rotated: dict[int, list[int]] = {}  # by inode; also those that are gone by now

    def close(self) -> None:
        self._program.kill()
        self._thread.shutdown(wait=False)

    @property
    def is_busy(self) -> bool:
        if self._burst and self._burst.done():
            self._burst.result()
            self._burst = None
        return self._burst is not None

    @property
    def is_open(self) -> bool:
        return self._descriptor is not None

    def start(self, size: int, lines_per_write: int = 1) -> None:
        """Does nothing while the previous burst is blocked."""
        self.last_progress = time.monotonic()
        if not self.is_busy:
            self.failure = None
            self._burst = self._thread.submit(self._write_burst, size, lines_per_write)

    def reopen(self) -> None:
        """As on SIGHUP. The next burst opens the log by its name."""
        descriptor, self._descriptor = self._descriptor, None
        with contextlib.suppress(OSError):  # it repeats the errors of earlier writes
            self._program.call("close", descriptor)

    def _write_burst(self, size: int, lines_per_write: int) -> None:
        call = "open"
        try:
            if self._descriptor is None:
                self._descriptor = self._program.call(call, self.path[1:], APPEND, 0o644)
            call = "write"
            for _ in range(size // LINE_BYTES // lines_per_write):
                self._write(self.ledger.take(lines_per_write))
            if not self.is_storm:
                self._program.call(call := "fsync", self._descriptor)
        except OSError as error:
            self.failure = Failure(call, error.errno)
            self.unjudged.append(self.failure)

    def _write(self, numbers: range) -> None:
        try:
            written = self._program.call("write", self._descriptor, self.ledger.text(numbers))
        except OSError as error:
            self.ledger.on_error(numbers, error.errno)
            raise
        self.ledger.on_written(numbers, written)
        self.last_progress = time.monotonic()

    def stored(self) -> list[int]:
        """Returns the lines that the cluster has, and those of removed files that were read."""
        while True:
            files = rotated_files(self.observed)
            with contextlib.suppress(FileNotFoundError):  # a file has just expired
                kept = [self._read_rotated(file) for file in files]
                data = self.observed.read_bytes() if self.observed.exists() else b""
                if files == rotated_files(self.observed):
                    break
        current = self.ledger.parse(data)
        if self.may_expire:
            self.ledger.on_expiry(next(itertools.chain(*kept, current), self.ledger.attempted))
        return [*itertools.chain(*self._rotated.values()), *current]

    def _read_rotated(self, file: Path) -> list[int]:
        if (inode := file.stat().st_ino) not in self._rotated:
            self._rotated[inode] = self.ledger.parse(file.read_bytes())
        return self._rotated[inode]

    def is_delivered(self) -> bool:
        return not self.is_busy and not self.ledger.missing(self.stored())

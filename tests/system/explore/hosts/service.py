"""The program that writes a host's lines, also while an event is in progress."""

import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from explore.program import HANG_SECONDS, Program
from explore.storms.oracle import Ledger
from harness.logs import APPEND
from tools import wait_until

# A daemon keeps its log open, and a job opens it for each line. Each kind has one shared log.
WRITERS = ["daemon", "job"]
LINE_SECONDS = 0.2


class Service:
    """Writes and syncs lines on its own thread, until it is stopped or a call fails."""

    def __init__(self, directory: Path, ledgers: dict[str, Ledger]) -> None:
        self.error: OSError | None = None
        self._directory, self._ledgers = directory, ledgers
        self._rounds, self._stopping = 0, threading.Event()
        thread = ThreadPoolExecutor(1)
        self._run = thread.submit(self._write_lines)
        thread.shutdown(wait=False)

    def await_lines(self) -> None:
        """Waits for a line in each log that was begun after this call, or for a failure."""
        goal = self._rounds + 2
        wait_until(lambda: self._rounds >= goal or self._run.done(), HANG_SECONDS, "fsync returns")
        if self._run.done():
            self._run.result()

    def stop(self) -> None:
        self._stopping.set()
        self._run.result()

    def _write_lines(self) -> None:
        descriptors: dict[str, int] = {}
        with Program(self._directory, user=0) as program:
            try:
                while not self._stopping.is_set():
                    self._write_round(program, descriptors)
                    self._rounds += 1
                    self._stopping.wait(LINE_SECONDS)
            except OSError as error:
                self.error = error
            for descriptor in descriptors.values():
                try:
                    program.call("close", descriptor)
                except OSError as error:
                    self.error = self.error or error

    def _write_round(self, program: Program, descriptors: dict[str, int]) -> None:
        for writer, ledger in self._ledgers.items():
            if writer not in descriptors:
                descriptors[writer] = program.call("open", f"{writer}.log", APPEND, 0o644)
            numbers = ledger.take(1)
            written = program.call("write", descriptors[writer], ledger.text(numbers))
            program.call("fsync", descriptors[writer])
            ledger.on_written(numbers, written)
            if writer == "job":
                program.call("close", descriptors.pop(writer))

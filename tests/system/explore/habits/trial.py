"""The writers and files of one sequence, and the comparison with the local disk."""

import contextlib
import gzip
import itertools
import re
import time
from collections.abc import Iterator
from pathlib import Path

from cluster import PATIENCE
from explore.habits.fleet import TOP, Fleet
from explore.habits.programs import END, HABITS, ROUND
from explore.habits.writers import Writer

ROTATED = re.compile(r"(.*\.log)\.\d{8}T\d{6}Z")
# A program that has not finished its round by then waits for the cluster.
MAX_OUTAGE_SECONDS = 45


def abbreviate(line: bytes | None) -> str:
    if line is None:
        return "missing"
    return repr(line) if len(line) < 70 else f"{line[:12]!r}...{line[-24:]!r} ({len(line)} bytes)"


def compare_bytes(files: list[bytes], local: bytes, is_shared: bool) -> str:
    """Describes the first difference between the files of a log and the local file, if any."""
    actual, expected = b"".join(files).splitlines(True), local.splitlines(True)
    if is_shared:  # only the order of each user's lines is defined
        for lines in (actual, expected):
            lines.sort(key=lambda line: line.partition(b" ")[0])
    for number, (line, local_line) in enumerate(itertools.zip_longest(actual, expected), 1):
        if line != local_line:
            return f"line {number} is {abbreviate(line)} (local disk: {abbreviate(local_line)})"
    for number, data in enumerate(files, 1):
        if data.rstrip(b"\0")[-1:] not in (b"", b"\n"):  # a hole is not part of a line
            return f"file {number} of {len(files)} ends inside a line"
    return ""


class Trial:
    """A name is the path of a file relative to the sequence's directory."""

    def __init__(self, fleet: Fleet, local: Path, writers: list[Writer]) -> None:
        self.fleet, self.cluster, self.writers = fleet, fleet.cluster, writers
        self.local = local
        self.path = f"{TOP}/{local.name}"
        self.observed = fleet.observer / local.name
        self.on_host = fleet.host.point / local.name
        self.when = "at the start"
        self.includes_quiet = True
        self.neighbour_differences: list[str] = []  # on logs that belong to no habit
        self._saved: dict[str, bytes] = {}

    def _start_round(self, candidates: list[Writer]) -> list[Writer]:
        writers = [writer for writer in candidates
                   if not writer.difference and (self.includes_quiet or not writer.is_quiet)]
        for writer in writers:
            writer.send(ROUND)
        return writers

    def _compare_calls(self, writers: list[Writer], seconds: float = PATIENCE) -> None:
        deadline = time.monotonic() + seconds
        for writer in writers:
            writer.compare_calls(deadline, self.when)

    def write(self) -> None:
        self._compare_calls(self._start_round(self.writers))

    @contextlib.contextmanager
    def writing(self, only: Writer | None = None) -> Iterator[None]:
        """A round races with the block."""
        writers = self._start_round([only] if only else self.writers)
        try:
            yield
        finally:
            self._compare_calls(writers)

    def write_during(self, obstacle: contextlib.AbstractContextManager[None],
                     ends_sessions: bool = False) -> None:
        """The obstacle lasts until all programs that need no cluster have finished a round."""
        with obstacle:
            writers = self._start_round([one for one in self.writers
                                         if not one.may_fail(ends_sessions)])
            waiting = [writer for writer in writers if writer.needs_cluster]
            self._compare_calls([one for one in writers if one not in waiting], MAX_OUTAGE_SECONDS)
        self._compare_calls(waiting)

    def end_programs(self) -> None:
        for writer in self.writers:
            writer.send(END)
        self._compare_calls([writer for writer in self.writers if not writer.difference])

    def logs(self) -> list[str]:
        paths = filter(Path.is_file, self.local.rglob("*.log"))
        return sorted(str(path.relative_to(self.local)) for path in paths)

    def rotated(self) -> list[str]:
        names = (str(path.relative_to(self.observed)) for path in self.observed.rglob("*Z"))
        return sorted(filter(ROTATED.fullmatch, names))

    def writers_of(self, name: str) -> list[Writer]:
        return [writer for writer in self.writers if name.startswith(writer.log.name)]

    def on_own_host(self, name: str) -> Path:
        return self.writers_of(name)[0].log.parent / name

    def differs(self, name: str, difference: str) -> None:
        for writer in self.writers_of(name):
            writer.differs(f"{self.when}: {difference}")

    def neighbour_differs(self, difference: str) -> None:
        self.neighbour_differences.append(f"a neighbour, {self.when}: {difference}")

    def save_rotated(self) -> list[str]:
        """Keeps the bytes of the rotated files, which the caller may then remove."""
        for name in (names := self.rotated()):
            self._saved[name] = (self.observed / name).read_bytes()
            for writer in self.writers_of(name):
                writer.is_first_file_removed = True
        return names

    def compare_compressed(self, name: str) -> None:
        if gzip.decompress((self.observed / f"{name}.gz").read_bytes()) != self._saved[name]:
            self.differs(name, "gzip has stored other bytes than the rotated file had")

    def _compare_renamed(self, directory: str) -> None:
        """The cluster's rotation takes lines from the program's, so their files cannot match."""
        def sorted_lines(files: list[bytes]) -> bytes:
            return b"".join(sorted(line for data in files for line in data.splitlines(True)))

        actual, local = ([path.read_bytes() for path in (place / directory).glob("*.log")]
                         for place in (self.observed, self.local))
        actual += [data for name, data in self._saved.items() if name.startswith(directory)]
        if text := compare_bytes([sorted_lines(actual)], sorted_lines(local), is_shared=False):
            self.differs(directory, text)

    def compare_logs(self) -> None:
        self.save_rotated()
        for writer in self.writers:
            if HABITS[writer.habit].renames:
                self._compare_renamed(writer.log.name)
        for log in self.logs():
            writers = self.writers_of(log)
            if any(writer.difference or HABITS[writer.habit].renames for writer in writers):
                continue
            if not (self.observed / log).exists():
                self.differs(log, f"{log} is missing")
                continue
            files = [self._saved[name] for name in sorted(self._saved) if name.startswith(log)]
            files.append((self.observed / log).read_bytes())
            local = b"".join(path.read_bytes() for path in self.local.glob(f"{log}*"))
            if text := compare_bytes(files, local, len(writers) > 1):
                self.differs(log, text)

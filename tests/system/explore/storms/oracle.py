"""Decides which lines a log must have, and which errors its writer may get. It does no I/O."""

import errno
from collections import Counter
from collections.abc import Collection
from dataclasses import dataclass, field

LINE_BYTES = 1024


@dataclass
class Ledger:
    """The numbered lines of one service, and what `write` has answered."""

    name: str
    attempted: int = 0
    accepted: set[int] = field(default_factory=set)
    refused: set[int] = field(default_factory=set)  # a line in neither set is in doubt
    discarded: set[int] = field(default_factory=set)  # by the operator, or by an expiry rule

    def text(self, numbers: Collection[int]) -> bytes:
        return b"".join(f"{number} {self.name} ".encode().ljust(LINE_BYTES - 1, b"x") + b"\n"
                        for number in numbers)

    def take(self, count: int) -> range:
        self.attempted += count
        return range(self.attempted - count, self.attempted)

    def on_written(self, numbers: range, written_bytes: int) -> None:
        self.accepted.update(numbers[:written_bytes // LINE_BYTES])

    def on_error(self, numbers: range, error: int) -> None:
        if error != errno.EIO:  # after EIO, the record is in the file once or not at all
            self.refused.update(numbers)

    def parse(self, file: bytes) -> list[int]:
        numbers = []
        for line in file.splitlines(keepends=True):
            word = line.partition(b" ")[0]
            assert word.isdigit() and line == self.text([int(word)]), (
                f"{self.name}: a torn or foreign line of {len(line)} bytes: {line[:40]!r}")
            numbers.append(int(word))
        return numbers

    def on_expiry(self, oldest_kept: int) -> None:
        """A size limit removes the oldest files, so it explains no gap among the others."""
        self.discarded.update(range(oldest_kept))

    def missing(self, stored: list[int]) -> set[int]:
        return self.accepted.difference(stored, self.discarded)

    def differences(self, stored: list[int]) -> list[str]:
        counts = Counter(stored)
        accepted = [number for number in counts if number in self.accepted]
        findings: dict[str, Collection[int]] = {
            "lost": self.missing(stored),
            "doubled": [number for number, count in counts.items() if count > 1],
            "stored although write failed": self.refused.intersection(stored),
            "out of order": [late for early, late in zip(accepted, accepted[1:]) if late < early],
        }
        return [f"{kind}: {len(found)} lines of {self.name}, from {min(found)} to {max(found)}"
                for kind, found in findings.items() if found]


@dataclass(frozen=True)
class Limits:
    """What the sequence has done to the fleet."""

    quota: bool = False  # on the storms' directory
    servers: bool = False  # two or more chunkservers are nearly full
    master: bool = False
    host: bool = False  # the spool's disk is nearly full
    outage: bool = False
    removed: bool = False  # the storms write to removed files

    def allowed_errors(
        self, call: str, is_storm: bool, has_spool: bool, began_in_outage: bool = False
    ) -> set[int]:
        if call == "open" and self.master:
            return {errno.ENOSPC}
        errors = set()
        # Part of the spool remains for quiet logs, unless other data has taken its disk.
        if is_storm or not has_spool or self.host:
            if self.servers:
                errors.add(errno.ENOSPC)
            if self.outage and has_spool:
                errors |= {errno.ENOSPC, errno.EIO}
        # A master with a full disk cannot create the file, so only the host can take its records.
        if began_in_outage and has_spool and self.master and self.host:
            errors.add(errno.ENOSPC)
        if is_storm and self.quota:
            errors.add(errno.EDQUOT)
        if is_storm and has_spool and self.removed:  # refused/ has used up the log's share
            errors.add(errno.ENOSPC)
        # A record that neither the cluster nor the host's disk takes stays in memory. Its timeout
        # is reported as EIO, because ENOSPC would promise that it never reaches the file.
        if errors and has_spool and self.host:
            errors.add(errno.EIO)
        return errors

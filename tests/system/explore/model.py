"""What the documentation promises about files and records. It knows nothing of the implementation.

The model follows each name while the outcome of every call is known. After a call that is in doubt,
the episode checks the cluster at once, and the model adopts the names that it finds.
"""

import itertools
import math
import threading
import time
import zlib
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import PurePosixPath

NEVER = math.inf
# By kind ("expire", "archive" or "retain") and directory, the limits; () for an exemption.
Rules = dict[tuple[str, str], tuple[int, ...]]


def require(condition: object, promise: str, details: object) -> None:
    """`promise` starts in lower case. Failures with the same one count as one kind."""
    if not condition:
        raise AssertionError(f"{promise}: {details}")


@dataclass(eq=False)
class Log:
    """A file. A name that does not exist has an empty one, so the model need not know which do."""

    names: set[str]
    former_names: set[str] = field(default_factory=set)
    inode: int = 0  # this and the next three are from the last check
    owner: int | None = None
    mode: int = 0
    content: bytes = b""
    removed_at: float = NEVER  # by a user, or perhaps by one
    may_expire: bool = False
    is_in_trash: bool = False
    is_sealed: bool = False
    archived_since: float = NEVER
    successor: "Log | None" = None  # the cluster has rotated this file

    @property
    def chain(self) -> list["Log"]:
        """This file and its successors."""
        return [self, *self.successor.chain] if self.successor else [self]

    @property
    def may_be_gone(self) -> bool:
        return self.may_expire or self.removed_at != NEVER

    def allows(self, user: int, bit_for_others: int) -> bool:
        return self.owner in (None, user) or user == 0 or bool(self.mode & bit_for_others)


@dataclass(eq=False)
class Opening:
    """A file that was opened for appending."""

    host: int
    user: int
    path: str
    log: Log
    # Opened offline: its records go to the file that has the path when the cluster is back.
    is_unresolved: bool
    opened_at: float = field(default_factory=time.time)
    earlier_logs: list[Log] = field(default_factory=list)  # they were rotated since


@dataclass(eq=False)
class Record:
    line: bytes
    opening: Opening
    log: Log | None  # None until an unresolved record is found
    written_at: float
    is_acknowledged: bool = False
    stored_at: float = NEVER  # since when it is known to be on the chunkservers
    is_refused: bool = False  # with an error that means "not in the file"
    is_reported: bool = False  # the product has said where it is, or that it is lost
    is_under_lock: bool = False

    def __repr__(self) -> str:
        return f"record {self.line.split()[0].decode()} of {self.opening.path}"


@dataclass(frozen=True)
class File:
    """What a check has found under one name."""

    inode: int
    owner: int
    mode: int
    content: bytes


def lines_of(path: str, content: bytes) -> list[bytes]:
    if not path.endswith(".gz"):
        return content.splitlines(keepends=True)
    # A copy that was interrupted ends anywhere.
    plain = zlib.decompressobj(wbits=31).decompress(content)
    return plain[:plain.rfind(b"\n") + 1].splitlines(keepends=True)


class Model:
    def __init__(self) -> None:
        self.logs: list[Log] = []
        self.records: dict[bytes, Record] = {}
        self.rules: Rules = {}
        self.are_rules_known = True
        self._numbers = itertools.count(1)
        self._writing = threading.Lock()  # streams write during a cut

    # --- what users do ---------------------------------------------------------------------------

    def log(self, path: str) -> Log:
        found = next((log for log in self.logs if path in log.names), None)
        if found is None:
            self.logs.append(found := Log({path}, {path}))
        return found

    def write(self, opening: Opening, size: int) -> Record:
        number = next(self._numbers)
        line = f"{number:06d} {f'{number * 7919:x}' * size:.{size}}\n".encode()
        with self._writing:
            log = None if opening.is_unresolved else opening.log
            record = self.records[line] = Record(line, opening, log, time.time())
        return record

    def link(self, source: str, target: str) -> None:
        """Any file that loses the name `target` keeps its promises."""
        log = self.log(source)
        self.log(target).names.discard(target)
        log.names.add(target)
        log.former_names.add(target)

    def rename(self, source: str, target: str) -> None:
        if self.log(source) is not self.log(target):
            self.link(source, target)
            self.log(source).names.discard(source)

    def cut(self, path: str, rotated: str, began: float, openings: list[Opening]) -> list[Record]:
        """The cluster has rotated a file since `began`. Returns the records known to be in it."""
        log = self.log(path)
        self.rename(path, rotated)
        successor = log.successor = self.log(path)
        successor.former_names |= log.former_names
        log.is_sealed = True
        with self._writing:
            for opening in openings:
                if opening.log is log:
                    opening.log = successor
                    opening.earlier_logs.append(log)
            for record in self.records.values():
                if record.log is log and record.stored_at > began:
                    record.log = None
        return self.stored(log)

    def remove(self, path: str, has_trash: bool) -> None:
        log = self.log(path)
        log.names.discard(path)
        if not log.names or log.may_expire:
            log.removed_at = time.time()
            log.is_in_trash = has_trash and bool(log.content) and not log.may_expire

    def rule(self, kind: str, path: str) -> tuple[int, ...]:
        """The limits of the nearest rule above the file."""
        above = (self.rules.get((kind, str(parent))) for parent in PurePosixPath(path).parents)
        return next((limits for limits in above if limits is not None), ())

    def apply_rules(self, open_logs: Iterable[Log]) -> None:
        """Called after each step, with the files that are open for appending."""
        written = sum(len(line) for line in list(self.records))
        kept = set(open_logs)
        for log in self.logs:
            for name in log.names if log not in kept else ():
                # The listing of a rule includes the limits that it inherits.
                after, above = self.rule("expire", name) or (0, 0)
                # Compressed copies count too.
                is_due = after > 0 or 0 < above < 2 * written
                log.may_expire |= is_due and not (self.rule("retain", name) and log.content)
            if not any(self.rule("archive", name) for name in log.names):
                log.archived_since = NEVER
            elif log.archived_since == NEVER:
                log.archived_since = time.time()

    # --- what must hold --------------------------------------------------------------------------

    def stored(self, log: Log) -> list[Record]:
        return [one for one in self.due() if one.log is log and one.stored_at != NEVER]

    def archived(self, up_to: float) -> list[Record]:
        return [one for one in self.due()
                if one.log and max(one.stored_at, one.log.archived_since) < up_to]

    def due(self) -> Iterator[Record]:
        """The acknowledged records that no user or rule may have deleted."""
        for record in list(self.records.values()):
            opening = record.opening
            logs = [record.log] if record.log else [
                log for log in self.logs
                if opening.path in log.former_names and log.removed_at > opening.opened_at
            ]
            if record.is_acknowledged and not record.is_reported and not any(
                log.may_be_gone for log in logs
            ):
                yield record

    def parse(self, where: str, lines: list[bytes], is_one_file: bool = True) -> list[Record]:
        """Checks that the lines are whole records, each once and in order."""
        records, latest = [], 0.0
        previous: dict[Opening, Record] = {}
        for line in lines:
            require(line in self.records, "torn record", f"{where} has {line[:60]!r}")
            record = self.records[line]
            require(not record.is_refused, "refused record is there", f"{record} in {where}")
            before = previous.get(record.opening)
            require(before is not record, "record is doubled", f"{record} in {where}")
            is_late = before and before.line > line or is_one_file and record.stored_at < latest
            require(not is_late, "record is out of order", f"{record} in {where}")
            previous[record.opening], latest = record, max(latest, record.written_at)
            records.append(record)
        return records

    def report(self, content: bytes) -> None:
        """The product has handed these bytes to the operator."""
        for line in content.splitlines(keepends=True):
            if line in self.records:
                self.records[line].is_reported = True

    def account(self, files: dict[str, File]) -> None:
        """Checks a complete survey of the files, and adopts it."""
        found: dict[Record, Log] = {}
        previous = {log.inode: log for log in self.logs if log.inode}
        current: dict[int, Log] = {}
        # A record that is in a file and in a compressed copy belongs to the file.
        for path, file in sorted(files.items(), key=lambda item: item[0].endswith(".gz")):
            if file.inode not in current:
                log = current[file.inode] = previous.get(file.inode) or self._match(path, file)
                self._account_file(path, file, log, found)
        for log in current.values():
            there = [one.content for one in log.chain if one in current.values()]
            if len(there) > 1:
                self.parse(f"the log of {log.former_names}", lines_of("", b"".join(there)))
        lost = [record for record in self.due() if record not in found]
        require(not lost, "acknowledged record is lost", f"{lost[:1]}, {len(lost)} in all")

        now = time.time()
        for record in list(self.records.values()):
            if record in found:
                record.log, record.is_acknowledged, record.is_reported = found[record], True, False
                record.stored_at = min(record.stored_at, now)
            elif record.log is None:
                record.is_acknowledged = False
        for log in self.logs:
            names = {path for path, file in files.items() if current[file.inode] is log}
            if names != log.names:
                log.archived_since = NEVER
            log.names = names
            log.former_names |= names
            if names:
                log.removed_at, log.may_expire, log.is_in_trash = NEVER, False, False

    def _match(self, path: str, file: File) -> Log:
        """The model of a file that no check has seen yet."""
        log = self.log(path)
        # No other file takes the stamped name of one that the cluster has rotated.
        if log.inode or log.may_expire and not log.successor:
            self.logs.append(log := Log(set()))
        log.inode = file.inode
        return log

    def _account_file(self, path: str, file: File, log: Log, found: dict[Record, Log]) -> None:
        require(file.content.startswith(log.content), "file has shrunk or changed", path)
        log.owner, log.mode, log.content = file.owner, file.mode, file.content
        for record in self.parse(path, lines_of(path, file.content)):
            if not path.endswith(".gz"):
                require(record not in found, "record is doubled", f"{record} in {path}")
                require(log.allows(record.opening.user, 0o002), "append without permission",
                        f"{record} of user {record.opening.user} in {path}")
            found.setdefault(record, log)

    def go_back(self, promised: Iterable[Record]) -> None:
        """After a restore, files may be shorter or elsewhere, and only these records are due."""
        kept = set(promised)
        for record in self.records.values():
            record.is_acknowledged = record in kept
            record.is_under_lock = False
            if record not in kept:
                record.stored_at = NEVER
        for log in self.logs:
            log.names, log.inode, log.content, log.archived_since = set(), 0, b"", NEVER
            log.is_in_trash, log.successor = False, None
        self.are_rules_known = False

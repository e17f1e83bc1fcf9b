"""Decides whether a reader has printed the whole log, or has said exactly what is missing."""

import itertools
import math
import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from fnmatch import fnmatchcase

from explore.readers.model import File, Line, Model

GAP = re.compile(r"([^/\s]+): lines may be missing: (?:bytes (\d+) to (\d+)|any bytes from (\d+)) ")
VANISHED = re.compile(r"/([^/\s]+): .*(no such file|stale|was removed|has been removed)", re.I)
FOLLOWER_NOTICE = re.compile(r"has been replaced|has appeared|waiting for it to appear")
# A chunkserver closes the connection of a reader that is stopped for long.
RETRY_NOTICE = "read failed, trying elsewhere"
# A compressed copy has no offset, so a gap around it cannot be narrowed.
COPIES_NOTICE = "the selected copies have"
ROTATED_HINT = re.compile(r"([^/ ]+): has rotated files, which were left out")
RENAMED_HINT = re.compile(r"([^/ ]+): was left out, because it is not known")
OUTAGE_NOTICE = re.compile(r"were written before it|the cluster")
COMPRESSION_NOTICE = re.compile(r"\.gz: (?!lines may be missing).*(compressed|decoded)")


@dataclass(frozen=True)
class Query:
    """What a reader was asked for."""

    patterns: tuple[str, ...] = ()
    step: int = 0  # of its first start
    since: float = 0
    until: float = math.inf
    word: str = "line"
    follows: bool = False  # also across runs, with a cursor
    has_cursor: bool = False
    decodes: bool = False
    is_sorted: bool = True

    @property
    def has_range(self) -> bool:
        return self.since > 0 or self.until < math.inf

    @property
    def reads_logs(self) -> bool:
        """Whether the name of a current file also means the rotated files."""
        return self.has_range or self.has_cursor

    def matches(self, name: str) -> bool:
        return bool(name) and any(fnmatchcase(name, pattern) for pattern in self.patterns)

    def misses_renamed(self, file: File) -> bool:
        """Whether a reader of logs misses the file, because it has been renamed by hand."""
        name = file.name_at(self.step)
        return (self.reads_logs and bool(name) and not self.matches(name)
                and not name.startswith(file.log.names[0]))


@dataclass
class Answer:
    lines: list[tuple[str, str]] = field(default_factory=list)  # the name, if shown, and the text
    other_output: str = ""
    messages: list[str] = field(default_factory=list)
    has_failed: bool | None = None  # None if the reader has no such result
    count: int | None = None  # of grep -c, in place of the lines


def select_files(model: Model, query: Query, step: int) -> tuple[set[File], set[File]]:
    """Returns the files that the paths mean at a step, lost or not, and those that they may."""
    named = {file for file in model.files if query.matches(file.name_at(step))}
    if not query.reads_logs:
        return named, named
    current = [file for file in named if not file.is_rotated_at(step)]
    logs, names = {file.log for file in current}, {file.name_at(step) for file in current}
    own = {file for file in model.files if file.log in logs}
    earlier = {file for file in model.files if names.intersection(file.log.names)}
    rotated = {file for file in earlier
               if file.is_rotated_at(step) and file.name_at(step).rpartition(".")[0] in names}
    required = named | own | rotated
    if not query.has_range:  # a log then begins with the oldest file that it still has
        for log in logs:
            files = (file for file in model.files if file.log is log)
            gone = itertools.takewhile(lambda file: not file.name_at(step), files)
            required.difference_update(gone)
        return required, named | own | earlier
    # A range must also name the logs that were removed or renamed under a matching name.
    required |= {file for file in earlier
                 if file.rotated_step is None and query.misses_renamed(file)}
    removed = {file for file in model.files
               if file.lost_step is not None and file.lost_step <= step
               and file.rotated_step is None and not file.is_compressed
               and query.matches(file.name)}
    logs = {file.log for file in removed}
    required |= {file for file in removed if len(file.log.names) == 1}
    return required, named | own | earlier | {file for file in model.files if file.log in logs}


def describe(lines: Iterable[Line]) -> str:
    files = defaultdict(list)
    for line in sorted(lines, key=lambda line: line.number):
        files[line.file].append(line)
    parts = [f"bytes {own[0].begin} to {own[-1].end} in {file}" for file, own in files.items()]
    return "; ".join(parts[:2]) + f"; and in {len(parts) - 2} more files" * (len(parts) > 2)


class Verdict:
    """Compares one answer with the model, after the last event that the reader has seen."""

    def __init__(self, model: Model, query: Query, answer: Answer) -> None:
        self._model, self._query, self._answer = model, query, answer
        self._printed = Counter(model.lines[text] for _, text in answer.lines)
        self._required: set[Line] = set()
        self._allowed: set[Line] = set()
        self._copies: dict[Line, File] = {}  # the selected compressed file that has each line
        self._files: set[File] = set()
        self._reported: set[Line] = set()
        self._reported_files: set[File] = set()
        self._expect()
        self._false_messages = [text for text in answer.messages if not self._accept(text)]

    def missing(self) -> set[Line]:
        """Returns the lines that are neither printed nor reported."""
        return self._required - self._printed.keys() - self._reported

    def differences(self) -> Iterator[str]:
        answer = self._answer
        if answer.count is not None:
            if not (least := len(self.missing())) <= answer.count <= len(self._allowed):
                yield f"wrong count: {answer.count}, not {least} to {len(self._allowed)}"
        elif lines := self.missing():
            yield f"missing: {describe(lines)}"
        if lines := self._printed.keys() - self._allowed:
            yield f"not asked for: {describe(lines)}"
        if lines := {line for line, count in self._printed.items() if count > 1}:
            yield f"repeated: {describe(lines)}"
        yield from self._check_paths()
        yield from self._check_order()
        for text in self._false_messages[:2]:
            yield f"false or inexact message: {text}"
        must_fail = any(file.is_lost_after(self._query.step) for file in self._reported_files)
        if answer.has_failed not in (None, must_fail) and not self._false_messages:
            yield f"wrong exit status: it {'succeeds' if must_fail else 'fails'}: {answer.messages}"
        # A file that vanishes can end inside a line, and some readers print compressed bytes.
        if answer.other_output and not must_fail and (self._query.decodes or not self._copies):
            yield f"stray output: {answer.other_output[:80]!r}"

    def _expect(self) -> None:
        model, query = self._model, self._query
        required, possible = select_files(model, query, query.step)
        later = {file for file in model.files
                 if any(step > query.step and query.matches(name) for step, name in file.names)}
        if query.follows:
            required = required | {file for file in later if not file.is_compressed}
        self._files = possible | later
        for file in self._files:
            if file.is_compressed:
                self._copies.update(dict.fromkeys(file.lines, file))
                if not query.decodes:
                    continue
            # An imported file has an old modification time, and new append times.
            is_required = file in required and not (file.is_imported and query.has_range)
            for line in (line for line in file.lines if query.word in line.text):
                is_in_range = query.since <= line.time < query.until
                may_arrive_in_range = line.is_late and query.until == math.inf
                if is_in_range or file.is_compressed or file.is_imported or may_arrive_in_range:
                    self._allowed.add(line)
                if is_in_range and is_required and (query.follows or line.step <= query.step):
                    self._required.add(line)

    def _may_be_incomplete(self, file: File) -> bool:
        return file.lost_step is not None and (
            file.was_growing or file.is_compressed or not file.lines
            or not self._printed.keys() >= set(file.lines))

    def _accept(self, message: str) -> bool:
        """Returns whether the message is true, and records what it reports as missing."""
        # The model has no offsets for a compressed copy, which can only vanish as a whole.
        if (gap := GAP.search(message)) and not gap[1].endswith(".gz"):
            logs = {file.log for file in self._files if gap[1] in file.labels()}
            begin, end = int(gap[2] or gap[4]), int(gap[3]) if gap[3] else None
            return any([self._accept_gap([file for file in self._model.files if file.log is log],
                                         begin, end, COPIES_NOTICE in message) for log in logs])
        if RETRY_NOTICE in message or self._query.follows and FOLLOWER_NOTICE.search(message):
            return True
        if vanished := gap or VANISHED.search(message):
            files = [file for file in self._files if vanished[1] == file.name_at(self._query.step)
                     and self._may_be_incomplete(file)]
            self._reported_files.update(files)
            self._reported.update(line for file in files for line in file.lines)
            return bool(files)
        if hint := ROTATED_HINT.search(message):
            return not self._query.reads_logs and any(
                hint[1] in file.log.names and self._is_unread(file)
                for file in self._model.files if file.rotated_step is not None)
        if hint := RENAMED_HINT.search(message):
            return self._query.has_range and any(
                hint[1] in file.labels() and self._is_unread(file) for file in self._model.files)
        if COMPRESSION_NOTICE.search(message):
            return bool(self._copies)
        had_outage = any(line.is_late for line in self._model.lines.values())
        return had_outage and bool(OUTAGE_NOTICE.search(message))

    def _is_unread(self, file: File) -> bool:
        """Whether the file was there at the reader's start, and has unprinted lines."""
        return bool(file.name_at(self._query.step)) and not self._printed.keys() >= set(file.lines)

    def _accept_gap(self, files: list[File], begin: int, end: int | None, has_copies: bool) -> bool:
        log, query = files[0].log, self._query
        lines = [line for line in log.lines if line.end > begin and line.begin < (end or math.inf)]
        renamed = {file for file in files if all(map(query.misses_renamed, (file, files[-1])))}
        # The master does not list the files from before the range, so such a gap begins earlier.
        lost = {line.file for line in lines if not renamed or line.file.rotated_time >= query.since}
        if end is None:
            lost.add(files[-1])
            if not (files[-1].was_growing or renamed) or begin > log.size:
                return False
        elif not lines or lines[-1].end != end:
            return False
        if lines and lines[0].text[:begin - lines[0].begin] not in self._answer.other_output:
            return False
        if has_copies:
            lines = [line for line in lines if line not in self._copies]
            if not lines and end is not None:
                return False
        if any(file.lost_step is None for file in lost - renamed) or self._printed.keys() & lines:
            return False
        # The times of a lost file are known only from its rotation and from the lines before it.
        before = [line.time for line in log.lines if line.end <= begin]
        if max((file.rotated_time for file in lost), default=0) < query.since or (
                before and before[-1] >= query.until
                and not any(file.is_lost_after(query.step) for file in lost)):
            return False
        self._reported.update(lines)
        self._reported_files.update(lost - renamed)
        return True

    def _check_paths(self) -> Iterator[str]:
        for name, text in self._answer.lines:
            # A follower can find an imported file while it has the temporary name of `put`.
            line, name = self._model.lines[text], name.partition(".put-")[0]
            if name and name not in line.file.labels() | self._copies.get(line, line.file).labels():
                yield f"wrong path: {name} for {describe([line])}"
                return

    def _check_order(self) -> Iterator[str]:
        last: dict[object, Line] = {}
        for line in self._printed if self._query.is_sorted else ():
            for key in self._ordered_within(line):
                if key in last and last[key].number > line.number:
                    yield f"out of order: {describe([line])} after {describe([last[key]])}"
                    return
                last[key] = line

    def _ordered_within(self, line: Line) -> Iterator[object]:
        """Files that are read by their names come in the order of the arguments."""
        query, log = self._query, line.file.log
        is_followed = query.follows and line.step > query.step
        yield line.file
        if is_followed or query.reads_logs and not (query.decodes and line in self._copies):
            yield log
        if is_followed and log.names[-1].startswith(log.names[0]):  # also across logrotate
            yield log.names[0]

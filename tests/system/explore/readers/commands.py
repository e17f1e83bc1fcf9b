"""The readers, and the arguments and pauses that are drawn for them."""

import math
import random
import sys
from dataclasses import dataclass, replace
from pathlib import Path

from explore.readers.directory import LOGS, Directory
from explore.readers.oracle import Query
from explore.readers.processes import (
    ALL_RUNS, BROKEN_PIPE, CLI, PIPE, RUNNING, SIGSTOP, SOME_RUNS, ConsoleReader, CopyReader,
    CountReader, CursorReader, Reader,
)

PROGRAMS = {"appendfs": CLI,
            "collector": (sys.executable, "-S", str(Path(__file__).with_name("collector.py")))}

TREE = ("*",)
PATTERNS = ("*.log", "*.log*")
ONE_PATH = (*PATTERNS, "access.log", "worker.log")
DISTINCT = (*PATTERNS, "access.log worker.log")
# Without a time range, a command that does not follow reads a file for each argument.
OVERLAPPING = (*DISTINCT, "access.log *.log worker.log* worker.log")
ANY_PATHS = (*OVERLAPPING, "access.log {rotated}")

PRINT, SEARCH = Query(), Query(decodes=True)
FOLLOW, RESUME = Query(follows=True), Query(follows=True, has_cursor=True)
WATCH = Query(follows=True, decodes=True)
# The console shows only the newest 200 matches, in any order.
BROWSE = Query(decodes=True, word="ERROR", is_sorted=False)


@dataclass(frozen=True)
class Command:
    template: str
    query: Query
    paths: tuple[str, ...]
    reader: type[Reader] = Reader
    pauses: tuple[str, ...] = ()  # by default, all that apply to a command with one run


SINCE, UNTIL = "--gaps --since @{since}", "--gaps --until @{end}"
INCIDENT = "--gaps --since @{begin} --until @{end}"
CONSOLE = "q=ERROR path={directory} names={names}"
RUNS = (SOME_RUNS, ALL_RUNS)
READERS = {
    "cat": Command("appendfs cat PATHS", PRINT, DISTINCT),
    "cat_since": Command(f"appendfs cat {SINCE} PATHS", PRINT, ANY_PATHS),
    "cat_until": Command(f"appendfs cat {UNTIL} PATHS", PRINT, ANY_PATHS),
    "cat_merge": Command(f"appendfs cat --merge {INCIDENT} PATHS", SEARCH, ANY_PATHS),
    "grep": Command("appendfs grep -H line PATHS", SEARCH, DISTINCT),
    "grep_tree": Command("appendfs grep -r line {directory}", SEARCH, TREE),
    "grep_since": Command(f"appendfs grep -H {SINCE} line PATHS", SEARCH, ANY_PATHS),
    "grep_incident": Command(f"appendfs grep -r {INCIDENT} line {{directory}}", SEARCH, TREE),
    "grep_last": Command(
        f"appendfs grep -r --last 999999 --and i {SINCE} line {{directory}}", SEARCH, TREE),
    "grep_count": Command(
        f"appendfs grep -c {SINCE} line PATHS", SEARCH, ANY_PATHS, CountReader, (SIGSTOP,)),
    "grep_follow": Command(f"appendfs grep -H --follow {SINCE} line PATHS", WATCH, OVERLAPPING),
    "tail_since": Command(f"appendfs tail -v {SINCE} PATHS", PRINT, ANY_PATHS),
    "tail_follow": Command("appendfs tail -vF -n 9999 PATHS", FOLLOW, OVERLAPPING),
    "tail_follow_since": Command(f"appendfs tail -vF {SINCE} PATHS", FOLLOW, OVERLAPPING),
    "tail_follow_cursor": Command(
        "appendfs tail -vF -n +1 --cursor cursor PATHS", RESUME, OVERLAPPING),
    "tail_cursor": Command(
        "appendfs tail -v -n +1 --cursor cursor PATHS", RESUME, OVERLAPPING, CursorReader, RUNS),
    "tail_cursor_since": Command(f"appendfs tail -v {SINCE} --cursor cursor PATHS", RESUME,
                                 OVERLAPPING, CursorReader, (*RUNS, BROKEN_PIPE)),
    "get": Command("appendfs get -r {directory} copy", SEARCH, TREE, CopyReader, (SIGSTOP,)),
    "console": Command(CONSOLE + " since=@{since}", BROWSE, ONE_PATH, ConsoleReader, (SIGSTOP,)),
    "console_live": Command(CONSOLE + " since=@{since} live=on", replace(BROWSE, follows=True),
                            ONE_PATH, ConsoleReader, (SIGSTOP, RUNNING)),
    "follow_name": Command("collector follow_name PATHS", FOLLOW, LOGS),
    "follow_logs": Command("collector follow_logs PATHS", RESUME, ONE_PATH),
    "follow_logs_cursor": Command(
        "collector follow_logs PATHS cursor", RESUME, ONE_PATH, CursorReader, RUNS),
}


def draw_reader(name: str, logs: Directory, draw: random.Random) -> Reader:
    command, (begin, end) = READERS[name], logs.incident
    template = command.template
    rotated = "".join(file.name for file in logs.rotated("worker.log")[-1:])
    patterns = tuple(draw.choice(command.paths).format(rotated=rotated).split())
    query = replace(
        command.query, patterns=patterns, step=logs.model.step,
        since=logs.since if "{since}" in template else begin if "{begin}" in template else 0,
        until=end if "{end}" in template else math.inf)
    text = template.format(
        since=logs.since, begin=begin, end=end, directory=logs.path, names=patterns[0])
    pause = draw.choice(command.pauses or (PIPE, SIGSTOP, RUNNING if query.follows else PIPE))
    # SIGSTOP can stop a command between the lookup of a symlink and the reading of its target.
    directory = logs.path if pause == SIGSTOP else draw.choice((logs.path, logs.linked_path))
    lists = {**PROGRAMS, "PATHS": tuple(f"{directory}/{pattern}" for pattern in patterns)}
    words = [part for word in text.split() for part in lists.get(word, (word,))]
    scratch = logs.local / f"{name}@{query.step}"
    scratch.mkdir()
    return command.reader(logs, words, query, pause, scratch)

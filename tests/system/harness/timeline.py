"""Hosts that write numbered lines, and a model of what reading them by time must give."""

import json
import os
import random
import time
from collections import Counter
from contextlib import AbstractContextManager
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import Any

from cluster import Questions
from harness.logs import opened


def now_ms() -> int:
    return time.time_ns() // 1_000_000


def to_ms(rfc3339: str) -> int:
    return round(datetime.fromisoformat(rfc3339).timestamp() * 1000)


def at(ms: int) -> str:
    """Returns an argument of --since or --until."""
    return f"@{ms // 1000}.{ms % 1000:03}"


def warnings_of(stderr: str) -> list[str]:
    """Leaves out the one that every range from before a restore gets."""
    return [line for line in stderr.splitlines()
            if "appendfs:" in line and "record of renames and removals" not in line]


def read_times(cluster: Questions, *arguments: str) -> list[dict[str, Any]]:
    """Returns the lines of a search that must not warn."""
    done = cluster.cli("grep", "--merge", "--json", *arguments, check=False)
    assert done.returncode in (0, 1) and not warnings_of(done.stderr), done.stderr
    return [json.loads(line) for line in done.stdout.splitlines()]


@dataclass
class Line:
    text: str
    log: str
    earliest_ms: int
    latest_ms: int
    ms: int = 0  # what the first search has said. No later one may differ.
    arrival_ms: int = 0


@dataclass
class Writer:
    name: str
    point: Path
    error_ms: int = 1  # by which its times may be off


class Timeline:
    """The logs below `top`."""

    def __init__(self, top: str, seed: int) -> None:
        self.top, self.draw = top, random.Random(seed)
        self.lines: dict[str, Line] = {}

    def write(self, writer: Writer, descriptor: int, name: str) -> None:
        text = f"line {len(self.lines)} of {writer.name} {'x' * self.draw.randrange(80)};"
        before = now_ms()
        os.write(descriptor, f"{text}\n".encode())
        self.lines[text] = Line(text, f"{self.top}/{name}", before - writer.error_ms,
                                now_ms() + writer.error_ms)

    def opened(self, writer: Writer, name: str) -> AbstractContextManager[int]:
        return opened(writer.point / self.top[1:] / name)

    def check(self, cluster: Questions) -> None:
        """All lines must have been delivered."""
        found = read_times(cluster, "-r", "--since", "@1", "line", self.top)
        assert Counter(one["text"] for one in found) == Counter(self.lines.keys())
        for one in found:
            line = self.lines[one["text"]]
            if not line.ms:
                line.ms, line.arrival_ms = to_ms(one["time"]), to_ms(one["arrival"])
            assert line.earliest_ms <= to_ms(one["time"]) == line.ms <= line.latest_ms, line
        merged = [self.lines[one["text"]] for one in found]
        assert merged == sorted(merged, key=lambda line: (line.ms, line.log))
        last = cluster.cli("grep", "-rh", "--last", "50", "line", self.top).stdout
        assert last.splitlines() == [line.text for line in merged[-50:]]
        # Drawn from the distinct seconds, so that a burst of lines does not take all ranges.
        by_second = {line.ms // 1000: line.ms for line in self.draw.sample(merged, len(merged))}
        for _ in range(6):
            since, until = sorted(self.draw.choices(list(by_second.values()), k=2))
            self._check_range(cluster, merged, since, until + self.draw.randrange(1, 3))
            self._check_range(cluster, merged, since, None)

    def _check_range(
        self, cluster: Questions, merged: list[Line], since: int, until: int | None
    ) -> None:
        times = ["--since", at(since), *(["--until", at(until)] if until else [])]
        if until:
            due = [line for line in merged if since <= line.ms < until]
        else:
            due = [line for line in merged if line.ms >= since or line.arrival_ms > since - 1000]
        logs = sorted({line.log for line in merged})

        def printed(*command: str) -> list[str]:
            done = cluster.cli(*command, check=False)
            warnings = warnings_of(done.stderr)
            assert done.returncode in (0, 1), done.stderr
            assert all(until and "were written before it" in line for line in warnings), warnings
            return list(done.stdout.splitlines())

        texts = [line.text for line in due]
        assert printed("grep", "-rh", "--merge", *times, "line", self.top) == texts, times
        assert printed("cat", "--merge", *times, *logs) == [f"{one.log}:{one.text}" for one in due]
        in_file_order = printed("cat", *times, *logs)
        assert sorted(in_file_order) == sorted(texts), times
        assert printed("grep", "-h", *times, "line", *logs) == in_file_order, times
        counts = Counter(line.log for line in due)
        assert printed("grep", "-Hc", *times, "line", *logs) == [
            f"{log}:{counts[log]}" for log in logs], times

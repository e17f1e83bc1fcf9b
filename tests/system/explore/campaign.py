"""Runs programs through sequences of events, on several clusters at once."""

import itertools
import shutil
import subprocess
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ProcessPoolExecutor
from contextlib import AbstractContextManager
from dataclasses import dataclass
from pathlib import Path
from typing import Generic, Protocol, TypeVar

import own_mounts
from cluster import STAGE, Questions

Events = tuple[str, ...]


class HasCluster(Protocol):
    @property
    def cluster(self) -> Questions:
        """The cluster whose logs are saved after a failure."""


Fleet = TypeVar("Fleet", bound=HasCluster)


@dataclass
class Suite(Generic[Fleet]):
    """The habits, readers, storms or hosts. `run_sequence` returns the differences it has found."""

    name: str
    programs: list[str]
    events: list[str]
    draw_events: Callable[[int], Events]
    running_fleet: Callable[[], AbstractContextManager[Fleet]]
    run_sequence: Callable[[Fleet, Events, list[str]], list[str]]
    reuses_fleet: bool = True


@dataclass
class Campaign(Generic[Fleet]):
    """The given sequences, and then random ones for `seconds`. Each job has one cluster."""

    suite: Suite[Fleet]
    given: list[Events]
    first_seed: int
    seconds: float
    programs: list[str]
    jobs: int
    evidence: Path

    def run(self) -> bool:
        with ProcessPoolExecutor(self.jobs, initializer=own_mounts.enter) as pool:
            results = list(itertools.chain(*pool.map(self._run_job, range(self.jobs))))
        print(f"{len(results)} sequences of {len(self.programs)} {self.suite.name}; "
              f"{results.count(False)} failed")
        return all(results)

    def _sequences(self, job: int) -> Iterator[tuple[str, Events]]:
        for events in self.given[job::self.jobs]:
            yield "", events
        deadline = time.monotonic() + self.seconds
        for seed in itertools.count(self.first_seed + job, self.jobs):
            if time.monotonic() >= deadline:
                return
            yield f"seed {seed}: ", self.suite.draw_events(seed)

    def _run_job(self, job: int) -> list[bool]:
        results: list[bool] = []
        sequences = self._sequences(job)
        for first in sequences:
            with self.suite.running_fleet() as fleet:
                results += self._run_until_stopped(fleet, itertools.chain([first], sequences))
        return results

    def _run_until_stopped(
        self, fleet: Fleet, sequences: Iterable[tuple[str, Events]]
    ) -> Iterator[bool]:
        for label, events in sequences:
            began, names, has_stopped = time.monotonic(), ",".join(events), False
            try:
                lines = self.suite.run_sequence(fleet, events, self.programs)
            except (AssertionError, OSError, subprocess.SubprocessError) as error:
                lines, has_stopped = [str(error)], True
            if lines:
                chosen = f"{','.join(self.programs)} " * (self.programs != self.suite.programs)
                lines.append(f"replay: ./dev explore --stage {STAGE} --{self.suite.name} {chosen}"
                             f"--events {names}")
                saved = self.evidence / names[:200]
                shutil.copytree(fleet.cluster.dir / "log", saved, dirs_exist_ok=True)
                (saved / "transcript").write_text("\n".join(lines) + "\n")
            result = f"{time.monotonic() - began:.0f} s: {'FAILED' if lines else 'passed'}"
            print("\n    ".join([f"{label}{names}, {result}", *lines]), flush=True)
            yield not lines
            if has_stopped or not self.suite.reuses_fleet:
                return

"""Draws sequences of events, and runs all habits through them."""

import itertools
import random
import shutil
import subprocess
import tempfile
import time
import zlib
from collections import defaultdict
from collections.abc import Iterable, Iterator
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import own_mounts
from cluster import PATIENCE, STAGE
from explore.habits.events import EVENTS
from explore.habits.fleet import Fleet, running_fleet
from explore.habits.trial import Trial
from explore.habits.writers import Writer, create_writers, running

Events = tuple[str, ...]
PAIRS: list[Events] = list(itertools.product(EVENTS, repeat=2))


def draw_events(seed: int) -> Events:
    """A rotation comes early, because the pairs have only one event after it."""
    draw = random.Random(f"habits {seed}")
    events = draw.choices(["rotation", *EVENTS], k=draw.randint(3, 6))
    events.insert(draw.randrange(2), "rotation")
    return tuple(events)


def describe_differences(writers: list[Writer]) -> list[str]:
    users = defaultdict(list)
    for writer in writers:
        if writer.difference:
            users[writer.habit, writer.difference].append("quiet " * writer.is_quiet + writer.user)
    return [f"{habit} as {', '.join(names)}, {text}" for (habit, text), names in users.items()]


def run_events(trial: Trial, events: Events) -> None:
    with running(trial.writers) as programs:
        trial.write()
        for number, name in enumerate(events, 1):
            trial.includes_quiet = number == len(events)
            trial.when = f"during event {number} ({name})"
            EVENTS[name](trial)
            trial.when = f"after event {number} ({name})"
            trial.write()
            trial.fleet.await_drained()
        trial.when = "at the end"
        trial.end_programs()
        programs.wait(PATIENCE)
    trial.fleet.await_drained()
    trial.compare_logs()
    trial.cluster.cli("rm", "-r", trial.path)


def run_sequence(fleet: Fleet, events: Events, habits: list[str]) -> list[str]:
    """Returns the differences from a local disk. After an exception, the fleet is unusable."""
    with tempfile.TemporaryDirectory(dir=fleet.cluster.dir) as local:
        writers = create_writers(fleet, Path(local), habits, zlib.crc32(",".join(events).encode()))
        trial = Trial(fleet, Path(local), writers)
        try:
            run_events(trial, events)
        except (AssertionError, OSError, subprocess.SubprocessError) as error:
            lines = [f"stopped {trial.when}: {error}", *describe_differences(writers)]
            raise AssertionError("\n    ".join(lines)) from error
        return describe_differences(writers)


@dataclass
class Campaign:
    """The given sequences, and then random ones for `seconds`. Each job has one cluster."""

    given: list[Events]
    first_seed: int
    seconds: float
    habits: list[str]
    jobs: int
    evidence: Path

    def run(self) -> bool:
        with ProcessPoolExecutor(self.jobs, initializer=own_mounts.enter) as pool:
            results = list(itertools.chain(*pool.map(self._run_job, range(self.jobs))))
        print(f"{len(results)} sequences of {len(self.habits)} habits; "
              f"{results.count(False)} failed")
        return all(results)

    def _sequences(self, job: int) -> Iterator[tuple[str, Events]]:
        for events in self.given[job::self.jobs]:
            yield "", events
        deadline = time.monotonic() + self.seconds
        for seed in itertools.count(self.first_seed + job, self.jobs):
            if time.monotonic() >= deadline:
                return
            yield f"seed {seed}: ", draw_events(seed)

    def _run_job(self, job: int) -> list[bool]:
        results: list[bool] = []
        sequences = self._sequences(job)
        for first in sequences:
            with running_fleet() as fleet:
                results += self._run_until_stopped(fleet, itertools.chain([first], sequences))
        return results

    def _run_until_stopped(
        self, fleet: Fleet, sequences: Iterable[tuple[str, Events]]
    ) -> Iterator[bool]:
        for label, events in sequences:
            began, names, has_stopped = time.monotonic(), ",".join(events), False
            try:
                lines = run_sequence(fleet, events, self.habits)
            except (AssertionError, OSError) as error:
                lines, has_stopped = [str(error)], True
            if lines:
                lines.append(f"replay: ./dev explore --stage {STAGE} --events {names}")
                saved = self.evidence / names
                shutil.copytree(fleet.cluster.dir / "log", saved, dirs_exist_ok=True)
                (saved / "transcript").write_text("\n".join(lines) + "\n")
            result = f"{time.monotonic() - began:.0f} s: {'FAILED' if lines else 'passed'}"
            print("\n    ".join([f"{label}{names}, {result}", *lines]), flush=True)
            yield not lines
            if has_stopped:
                return

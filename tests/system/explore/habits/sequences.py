"""Draws sequences of events, and runs all habits through them."""

import random
import subprocess
import tempfile
import zlib
from collections import defaultdict
from pathlib import Path

from cluster import PATIENCE
from explore.campaign import Events, Suite
from explore.habits.events import EVENTS
from explore.habits.fleet import Fleet, running_fleet
from explore.habits.programs import HABITS
from explore.habits.trial import Trial
from explore.habits.writers import create_writers, running


def draw_events(seed: int) -> Events:
    """A rotation comes early, because the pairs have only one event after it."""
    draw = random.Random(f"habits {seed}")
    events = draw.choices(["rotation", *EVENTS], k=draw.randint(3, 6))
    events.insert(draw.randrange(2), "rotation")
    return tuple(events)


def describe_differences(trial: Trial) -> list[str]:
    users = defaultdict(list)
    for writer in trial.writers:
        if writer.difference:
            users[writer.habit, writer.difference].append("quiet " * writer.is_quiet + writer.user)
    lines = [f"{habit} as {', '.join(names)}, {text}" for (habit, text), names in users.items()]
    return lines + trial.neighbour_differences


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
            for writer in trial.writers:
                writer.is_at_quota = False
        trial.when = "at the end"
        trial.end_programs()
        programs.wait(PATIENCE)
    trial.fleet.await_drained()
    trial.fleet.link.set_round_trip(0)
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
            lines = [f"stopped {trial.when}: {error}", *describe_differences(trial)]
            raise AssertionError("\n    ".join(lines)) from error
        return describe_differences(trial)


SUITE = Suite("habits", list(HABITS), list(EVENTS), draw_events, running_fleet, run_sequence)

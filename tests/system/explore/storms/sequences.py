"""Draws sequences of events, and runs storms and quiet services through them."""

import contextlib
import random
import subprocess

from explore.campaign import Events, Suite
from explore.storms.events import EVENTS, rotate_now
from explore.storms.fleet import CHUNK_BYTES, Fleet, running_fleet
from explore.storms.remedies import recover
from explore.storms.services import QUIET, STORMS
from explore.storms.trial import SMALL_STORM, Trial

MOUNTS = ["logger", "plain"]


def draw_events(seed: int) -> Events:
    """A limit comes early, because most other events matter only beside one."""
    draw = random.Random(f"storms {seed}")
    events = draw.choices(list(EVENTS), k=draw.randint(2, 4))
    events.insert(draw.randrange(2), draw.choice(("quota", "quota", "server_bytes")))
    return tuple(events)


def start_logs(trial: Trial) -> None:
    for directory in (STORMS, QUIET):
        trial.cluster.cli("mkdir", directory)
        trial.cluster.cli("rotate", directory, "--every", "1d", "--above", f"{CHUNK_BYTES}B")
        trial.cluster.cli("expire", directory, "--after", "30d")
    trial.storm(SMALL_STORM)
    trial.await_service()
    trial.check_top()
    # Until its first rotation, the rule takes a fast log for a copy and spares it.
    for storm in trial.storms:
        rotate_now(trial, storm)


def run_events(trial: Trial, events: Events) -> None:
    start_logs(trial)
    for number, name in enumerate(events, 1):
        trial.when = f"during event {number} ({name})"
        EVENTS[name](trial)
        trial.when = f"after event {number} ({name})"
        trial.check_round()
    trial.when = "at the end"
    recover(trial)
    trial.storm(SMALL_STORM)
    trial.await_service()
    trial.compare_logs()


def run_sequence(fleet: Fleet, events: Events, storm_mounts: list[str]) -> list[str]:
    """Returns the broken promises. The fleet must be new, and the events decide all choices."""
    with contextlib.closing(Trial(fleet, storm_mounts, random.Random(",".join(events)))) as trial:
        try:
            run_events(trial, events)
        except (AssertionError, OSError, subprocess.SubprocessError) as error:
            trial.differs("stopped", f"stopped: {error}")
        return list(trial.differences.values())


SUITE = Suite("storms", MOUNTS, list(EVENTS), draw_events, running_fleet, run_sequence,
              reuses_fleet=False)

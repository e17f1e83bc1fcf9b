"""Draws sequences of events, and runs hosts that share logs through them."""

import contextlib
import random
import subprocess

from explore.campaign import Events, Suite
from explore.hosts.autoscaling import DAYS, prepare_group
from explore.hosts.events import EVENTS, ORDINARY, come_back
from explore.hosts.fleet import Fleet, running_fleet
from explore.hosts.remedies import follow_status, terminate_host
from explore.hosts.service import WRITERS
from explore.hosts.trial import Trial

HOSTS = 3
MONTH = 30
ONLY_IN_GROUP = {*DAYS, "restore"} - set(ORDINARY)


def draw_events(seed: int) -> Events:
    """Except on an ordinary day, a host is lost early: most events matter only while one is."""
    draw = random.Random(f"hosts {seed}")
    if seed % 3 == 0:
        return tuple(draw.choices(ORDINARY, k=draw.randint(5, 8)))
    if seed % 6 == 1:
        days = draw.choices(DAYS, k=MONTH - 1)
        days.insert(draw.randrange(MONTH), "restore")
        return tuple(days)
    names = [name for name in EVENTS if name not in ONLY_IN_GROUP]
    events = draw.choices([*names, "come_back", "rotate"], k=draw.randint(4, 7))
    events.insert(draw.randrange(3), draw.choice(("lose_acks", "lose_acks", "power_off")))
    return tuple(events)


def run_events(trial: Trial, events: Events) -> None:
    if ONLY_IN_GROUP.intersection(events):
        prepare_group(trial)
    for _ in range(HOSTS):
        trial.install()
    trial.check_round()
    for number, name in enumerate(events, 1):
        trial.when = f"during event {number} ({name})"
        EVENTS[name](trial)
        trial.when = f"after event {number} ({name})"
        trial.check_round()
    trial.when = "when the lost hosts return"
    come_back(trial)
    trial.check_round()
    if not trial.is_ordinary:
        follow_status(trial)
    trial.when = "when all hosts leave"
    for host in trial.connected:
        terminate_host(trial, host)
    trial.check_round()
    left = trial.spools("empty", "waiting", "stuck", "silent")
    assert not left, f"false alarm: the cluster still expects {left}"


def run_sequence(fleet: Fleet, events: Events, writers: list[str]) -> list[str]:
    """Returns the first broken promise. The fleet must be new; the events decide all choices."""
    draw = random.Random(",".join(events))
    is_ordinary = set(events) <= {*ORDINARY, *ONLY_IN_GROUP}
    with contextlib.closing(Trial(fleet.cluster, writers, draw, is_ordinary)) as trial:
        try:
            run_events(trial, events)
        except (AssertionError, OSError, subprocess.SubprocessError) as error:
            return [f"{trial.when}: {error}"]
    return []


SUITE = Suite("hosts", WRITERS, list(EVENTS), draw_events, running_fleet, run_sequence,
              reuses_fleet=False)

"""Draws sequences of events, and runs all readers through them."""

import contextlib
import random
import shutil
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from cluster import PATIENCE
from explore.campaign import Events, Suite
from explore.readers.commands import READERS, draw_reader
from explore.readers.directory import LOGS, Directory, Fleet, running_fleet
from explore.readers.events import EVENTS
from explore.readers.processes import Reader

# Short, so that SIGSTOP reaches a command that no pipe blocks before it has finished.
POLL_SECONDS = 0.01
# Readers start before the first event, after the last, and at this many steps in between.
MAX_MIDDLE_STARTS = 1


def draw_events(seed: int) -> Events:
    draw = random.Random(f"readers {seed}")
    return tuple(draw.choices(["rotation", *EVENTS], k=draw.randint(3, 6)))


def poll(readers: list[Reader], is_done: Callable[[Reader], bool]) -> list[Reader]:
    """Returns the readers that are not done in time."""
    began = time.monotonic()
    while readers := [reader for reader in readers if not is_done(reader)]:
        if (waited := time.monotonic() - began) > PATIENCE:
            break
        time.sleep(POLL_SECONDS * (1 + waited))
    return readers


def label(reader: Reader) -> str:
    return f"{reader.scratch.name} '{' '.join(reader.query.patterns)}', {reader.pause}"


def run_events(logs: Directory, events: Events, names: list[str]) -> list[str]:
    middle = range(1, len(events))
    starts = {0, len(events), *logs.draw.sample(middle, min(len(middle), MAX_MIDDLE_STARTS))}
    readers: list[Reader] = []
    stuck = []
    with contextlib.ExitStack() as stack:
        for step, event in enumerate((Directory.fill, *(EVENTS[name] for name in events))):
            logs.model.step = step
            event(logs)
            logs.write(LOGS[0], is_large=step in starts and step < len(events))
            logs.write_all()
            moving = [reader for reader in readers if reader.after_event()]
            for name in names if step in starts else ():
                # Each reader has its own generator, so that it can be replayed alone.
                reader = draw_reader(name, logs, random.Random(f"{events} {step} {name}"))
                stack.callback(reader.close)
                reader.start()
                readers.append(reader)
                moving = [one for one in (*moving, reader) if not one.try_pause()]
            stuck += poll(moving, lambda reader: reader.try_pause())
        for reader in readers:
            reader.resume()
        poll(readers, lambda reader: reader.try_finish())  # the verdict says what has not come
        for reader in readers:
            reader.interrupt()
        stuck += poll(readers, Reader.try_reap)
    differences = [f"{label(reader)}: makes no progress" for reader in stuck]
    for reader in readers:
        if found := [f"{label(reader)}: {text}" for text in reader.verdict().differences()]:
            differences += found
            (reader.scratch / "stdout").write_bytes(reader.output)
            shutil.copytree(reader.scratch, evidence_of(logs) / reader.scratch.name)
    return differences


def evidence_of(logs: Directory) -> Path:
    """It is among the servers' logs, which a campaign saves after a failure."""
    return logs.cluster.dir / "log" / "readers"


def run_sequence(fleet: Fleet, events: Events, names: list[str]) -> list[str]:
    """Returns the differences from the model. The events alone decide all random choices."""
    with tempfile.TemporaryDirectory(dir=fleet.cluster.dir) as local:
        logs = Directory(fleet, Path(local), random.Random(",".join(events)))
        shutil.rmtree(evidence_of(logs), ignore_errors=True)
        evidence_of(logs).mkdir()
        differences = run_events(logs, events, names)
        (evidence_of(logs) / "files").write_text("".join(f"{file}\n" for file in logs.model.files))
        fleet.cluster.cli("rm", "-r", Path(logs.path).parent)
        return differences


SUITE = Suite("readers", list(READERS), list(EVENTS), draw_events, running_fleet, run_sequence)

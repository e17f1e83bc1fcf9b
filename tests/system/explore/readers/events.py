"""What happens to logs while their readers are stopped. Each log gets new lines afterwards."""

import contextlib
import gzip
import os
import re
from collections.abc import Callable

from cluster import PATIENCE
from explore.readers.directory import LOGS, Directory
from harness.logs import opened, write_synced
from tools import next_second, wait_until

YEAR_2020 = 1_577_836_800
EVENTS: dict[str, Callable[[Directory], None]] = {}


def event(function: Callable[[Directory], None]) -> None:
    EVENTS[function.__name__] = function


def some_logs(logs: Directory) -> list[str]:
    return logs.draw.sample(LOGS, logs.draw.randint(2, len(LOGS)))


@event
def rotation(logs: Directory) -> None:
    """The second rotation leaves a file that a stopped reader has never seen as the current one."""
    logs.write_all()
    logs.rotate_all()
    logs.write_all()
    logs.rotate_all()


@event
def logrotate(logs: Directory) -> None:
    for name in some_logs(logs):
        logs.write(name)
        for number in range(logs.model.step, -1, -1):
            if file := logs.model.present().get(f"{name}.{number}" if number else name):
                logs.rename(file, f"{name}.{number + 1}")
        logs.write(f"{name}.1")  # the writer has not reopened its log yet


@event
def compression(logs: Directory) -> None:
    for log in some_logs(logs):
        for name, file in (present := logs.model.present()).items():
            if re.fullmatch(re.escape(log) + r"\.[\dTZ]+", name) and f"{name}.gz" not in present:
                original, target = logs.mounted / name, logs.mounted / f"{name}.gz"
                target.write_bytes(gzip.compress(original.read_bytes()))
                os.utime(target, ns=(original.stat().st_mtime_ns,) * 2)  # as gzip(1) does
                copy = logs.model.create(target.name)
                copy.lines, copy.is_compressed = file.lines, True
                copy.is_imported = file.is_imported
                logs.remove(file)


@event
def rename(logs: Directory) -> None:
    """A log gets another name that '*.log' matches, and a rotated file one that it does not."""
    first, second = logs.draw.sample(LOGS, 2)
    logs.write(first)
    logs.rename(logs.model.present()[first], f"renamed{logs.model.step}.log")
    for file in logs.rotated(second)[-1:]:
        logs.rename(file, f"kept{logs.model.step}")


@event
def removal(logs: Directory) -> None:
    """One rotated file of each log is removed, or moved to another directory."""
    for files in filter(None, map(logs.rotated, LOGS)):
        file = logs.draw.choice(files)
        if logs.draw.randrange(2):
            logs.remove(file)
        else:
            (logs.mounted / file.name).rename(logs.mounted.parent / file.name)
            file.lost_step = logs.model.step


@event
def recreation(logs: Directory) -> None:
    """Current files are removed, with or without unread lines, and growing or at rest."""
    for name in some_logs(logs):
        file = logs.model.present()[name]
        if logs.draw.randrange(2):
            logs.write(name)
        if logs.draw.randrange(2):
            wait_until(lambda: not logs.is_growing(file), PATIENCE, f"{name} is at rest")
        logs.remove(file)


@event
def importing(logs: Directory) -> None:
    """Old files are copied in with their times. Both only look like rotations of worker.log."""
    step = logs.model.step
    for name in (f"worker.{step + 1}.log", f"worker.log.20200101T0000{step:02}Z"):
        (logs.local / name).write_bytes(logs.new_lines(name))
        os.utime(logs.local / name, (YEAR_2020, YEAR_2020))
        logs.cluster.cli("put", "-p", logs.local / name, logs.path)
        logs.model.present()[name].is_imported = True


@event
def expiry(logs: Directory) -> None:
    """A rule removes all rotated files, and the finished logs that no reader keeps open."""
    rotated = {file.name for name in LOGS for file in logs.rotated(name)}
    with contextlib.ExitStack() as writers:
        for name in LOGS:
            write_synced(writers.enter_context(opened(logs.mounted / name)), logs.new_lines(name))
        logs.cluster.cli("expire", logs.path, "--after", "1s", "--yes")
        wait_until(lambda: rotated.isdisjoint(os.listdir(logs.mounted)), PATIENCE, "files expire")
        logs.cluster.cli("expire", logs.path, "--lift")
    left = logs.cluster.cli("ls", logs.path).stdout.split()
    for name, file in logs.model.present().items():
        if name not in left:
            file.lost_step = logs.model.step


@event
def spool(logs: Directory) -> None:
    """A host writes during an outage, and delivers the lines after the incident has ended."""
    with contextlib.ExitStack() as writers:
        on_host = logs.host.point / logs.path[1:]
        descriptors = {name: writers.enter_context(opened(on_host / name)) for name in LOGS}
        with logs.cluster.servers_paused():
            began, first = next_second(), len(logs.model.lines)
            for name, descriptor in descriptors.items():
                os.write(descriptor, logs.new_lines(name))
            logs.incident = (began, next_second())
            for descriptor in descriptors.values():
                os.fsync(descriptor)  # returns when the spool has the lines
    for line in list(logs.model.lines.values())[first:]:
        line.is_late = True
    logs.host.await_drained()


@event
def short_job(logs: Directory) -> None:
    """A log comes and goes without a rotation, so only its lost name shows that it has existed."""
    name = f"job{logs.model.step}.log"
    logs.write(name)
    logs.remove(logs.model.present()[name])


@event
def relinking(logs: Directory) -> None:
    """A deployment redirects the symlink on some readers' path. It leads to the same logs."""
    logs.write_all()
    logs.deploy()

"""The directory of one sequence. Each change goes to the cluster and to the model."""

import contextlib
import random
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from cluster import Cluster
from explore.readers.model import File, Model
from harness.logger_mount import LoggerMount, logger_mount
from harness.logs import opened, rotate, write_synced
from tools import next_second

# Readers reach the first log first, and it is large enough to block them on their output.
LOGS = ("access.log", "worker.1.log", "worker.log")
LARGE_LINES, LARGE_LINE_BYTES = 40, 4000
# More files than a search reads ahead, so that it opens the later logs after the events.
FILLERS = 80


@dataclass
class Fleet:
    cluster: Cluster
    host: LoggerMount


@contextlib.contextmanager
def running_fleet() -> Iterator[Fleet]:
    with contextlib.closing(Cluster(mounts=1, closed=False)) as cluster:
        # Only a file at rest expires, and by default that takes a minute.
        cluster.cli("admin", "config", "set", "park-after", "1s")
        with logger_mount(cluster, "host", options="timeout=2m") as host:
            yield Fleet(cluster, host)


class Directory:
    def __init__(self, fleet: Fleet, local: Path, draw: random.Random) -> None:
        self.cluster, self.host, self.local, self.draw = fleet.cluster, fleet.host, local, draw
        self.path = f"/{local.name}/logs"
        self.linked_path = f"/{local.name}/current/logs"  # leads to `path` through two symlinks
        self.mounted: Path = self.cluster.m / self.path[1:]
        self.model = Model()
        self.since = 0
        self.incident = (0, 0)  # a range with two ends: the last outage, if there was one

    def fill(self) -> None:
        """Gives each log a file before `since`, a file across it, and a current file."""
        self.mounted.mkdir(parents=True)
        self.deploy()
        for number in range(self.draw.choice((0, 0, FILLERS))):
            (self.mounted / self.model.create(f"empty{number}.log").name).touch()
        self.write_all()
        self.rotate_all()
        self.write_all()
        self.since = next_second()
        self.write(LOGS[0], is_large=True)
        self.write_all()
        self.rotate_all()
        self.write("job.log")
        self.write_all()
        self.incident = (self.since, next_second())
        self.write_all()

    def deploy(self) -> None:
        top = self.mounted.parent
        release = top / f"release{self.model.step}"
        release.mkdir()
        (release / "logs").symlink_to("../logs")
        (top / "next").symlink_to(release.name)
        (top / "next").replace(top / "current")

    def new_lines(self, name: str, is_large: bool = False) -> bytes:
        """Adds lines to the model. Their lengths vary, so that a range fits only one log."""
        file = self.model.present().get(name) or self.model.create(name)
        paddings = [self.draw.randrange(60) for _ in range(3)]
        paddings += [LARGE_LINE_BYTES] * LARGE_LINES * is_large
        lines = [self.model.append(file, "INFO" if index else "ERROR", padding, time.time())
                 for index, padding in enumerate(paddings)]
        return "".join(f"{line.text}\n" for line in lines).encode()

    def write(self, name: str, is_large: bool = False) -> None:
        with opened(self.mounted / name) as log:
            write_synced(log, self.new_lines(name, is_large))

    def write_all(self) -> None:
        for name in LOGS:
            self.write(name)

    def rotate_all(self) -> None:
        for name in LOGS:
            rotated = Path(rotate(self.cluster, f"{self.path}/{name}")).name
            self.model.rotate(self.model.present()[name], rotated, time.time())

    def rotated(self, name: str) -> list[File]:
        """Returns what the cluster has rotated out of this name, oldest first."""
        return [file for file in self.model.present().values()
                if file.rotated_step is not None and file.log.names[0] == name]

    def rename(self, file: File, name: str) -> None:
        (self.mounted / file.name).rename(self.mounted / name)
        self.model.rename(file, name)

    def is_growing(self, file: File) -> bool:
        return file.rotated_step is None and any(
            chunk["state"].lower() not in ("parked", "sealed")
            for chunk in self.cluster.admin_file(f"{self.path}/{file.name}")["chunks"])

    def remove(self, file: File) -> None:
        file.was_growing, file.lost_step = self.is_growing(file), self.model.step
        (self.mounted / file.name).unlink()

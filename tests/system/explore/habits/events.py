"""What happens around a program that writes a log, and what README.md says goes unnoticed."""

import contextlib
import os
from collections.abc import Callable, Iterator

from cluster import PATIENCE
from explore.habits.fleet import EXPIRY_RULE, ROTATION_RULE, TOP
from explore.habits.programs import HABITS
from explore.habits.trial import Trial
from explore.habits.writers import LOG_GROUP, LOG_MODE, Writer
from harness.logs import opened
from harness.processes import kill_daemon
from tools import run, wait_until

COPIES = 5
MAX_BUSY_ROUNDS = 8
EVENTS: dict[str, Callable[[Trial], None]] = {}


def event(function: Callable[[Trial], None]) -> None:
    EVENTS[function.__name__] = function


def rotate_now(trial: Trial, logs: list[str]) -> None:
    for name in logs:
        if (trial.observed / name).exists() and (trial.observed / name).stat().st_size:
            # A new leader refuses until all clients have reported their open files.
            wait_until(lambda: trial.cluster.cli("rotate", f"{trial.path}/{name}", "--now"))


@event
def rotation(trial: Trial) -> None:
    """A rule is much cheaper than a command for each log, but it spares some closed logs."""
    def due_paths() -> list[str]:
        return cluster.json("rotate", TOP, "--above", "1B", "--dry-run")["changes"][0]["due_paths"]

    cluster = trial.cluster
    trial.fleet.await_drained()
    cluster.cli("rotate", TOP, "--above", "1B")
    wait_until(lambda: not due_paths(), PATIENCE, "the rule has rotated the logs")
    cluster.cli(*ROTATION_RULE)
    rotate_now(trial, trial.logs())


@event
def busy_rotation(trial: Trial) -> None:
    """The rule rotates the logs between and during the programs' calls."""
    before = set(trial.rotated())
    with trial.writing():
        trial.cluster.cli("rotate", TOP, "--above", "1B")
    for _ in range(MAX_BUSY_ROUNDS):
        trial.write()
        if len(set(trial.rotated()) - before) > len(trial.logs()) / 2:
            break
    trial.cluster.cli(*ROTATION_RULE)


@event
def expiry(trial: Trial) -> None:
    """The lines of a closed log are due too. A rotation first lets the oracle keep them."""
    trial.fleet.await_drained()
    rotate_now(trial, [one.log.name for one in trial.writers if HABITS[one.habit].closes_log])
    trial.save_rotated()
    youngest = trial.observed / "youngest"  # when it is gone, every other file has been due
    youngest.touch()
    # Only a file at rest expires, and by default that takes a minute.
    trial.cluster.cli("admin", "config", "set", "park-after", "1s")
    trial.cluster.cli("expire", TOP, "--after", "1s", "--yes")
    wait_until(lambda: not youngest.exists() and not trial.rotated(), PATIENCE, "the files expire")
    trial.cluster.cli(*EXPIRY_RULE)
    trial.cluster.cli("admin", "config", "reset", "park-after")


def kill_daemons(trial: Trial) -> None:
    for mount in trial.fleet.mounts:
        kill_daemon(mount.keeper)


@event
def outage(trial: Trial) -> None:
    trial.write_during(trial.cluster.servers_paused())


@event
def kill(trial: Trial) -> None:
    with trial.writing():
        kill_daemons(trial)


@event
def kill_in_outage(trial: Trial) -> None:
    @contextlib.contextmanager
    def obstacle() -> Iterator[None]:
        with trial.cluster.servers_paused():
            kill_daemons(trial)
            yield

    trial.write_during(obstacle())


@event
def upgrade(trial: Trial) -> None:
    for mount in trial.fleet.mounts:
        trial.cluster.cli("mount-restart", mount.point)


@event
def failover(trial: Trial) -> None:
    """The machine with the leader and a chunkserver fails, and returns."""
    cluster = trial.cluster
    names = (cluster.name_of_server(wait_until(cluster.leader)), "cs1")
    cluster.lose_power(*names)
    trial.write()
    for name in names:
        cluster.restart(name)
    cluster.settle()


@event
def quota(trial: Trial) -> None:
    """It stops the logs that need a chunk: new ones, large ones, and quiet rotated ones."""
    @contextlib.contextmanager
    def used_up() -> Iterator[None]:
        cluster, ballast = trial.cluster, f"{trial.path}/ballast"
        cluster.cli("append", ballast, input="ballast\n")
        cluster.cli("seal", ballast)  # the master counts only chunks that are at rest
        cluster.cli("quota", "set", trial.path, "--bytes", "1")
        wait_until(lambda: cluster.json("quota", "ls")[0]["used_bytes"])
        yield
        cluster.cli("quota", "rm", trial.path)
        cluster.cli("rm", ballast)

    trial.write_during(used_up())


@event
def listing(trial: Trial) -> None:
    run("ls", "-lR", *(mount.point / trial.local.name for mount in trial.fleet.mounts))


def copy_with_sendfile(source: int) -> bytes:
    with open(os.memfd_create("copy"), "r+b", buffering=0) as target:
        while os.sendfile(target.fileno(), source, target.tell(), 1 << 24):
            pass
        target.seek(0)
        return target.read()


@contextlib.contextmanager
def as_neighbour(trial: Trial, name: str) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        trial.differs(name, f"a neighbour that uses {name} gets: {error.strerror}")


@event
def backup(trial: Trial) -> None:
    """A job on the writer's host reads the logs, and copies the rotated files as `cp` does."""
    def copy_rotated(writer: Writer, name: str) -> None:
        original = (trial.observed / name).read_bytes()
        with as_neighbour(trial, name), opened(writer.log.parent / name, os.O_RDONLY) as source, \
                trial.writing(only=writer):
            for copy in {copy_with_sendfile(source) for _ in range(COPIES)} - {original}:
                trial.differs(name, f"the copy of a rotated file of {len(original)} bytes has "
                                    f"{len(copy)}, of which {copy.count(0)} are NUL")

    rotated = trial.rotated()
    for writer in trial.writers:
        # The oldest file is the one that the writer has opened.
        if name := next((one for one in rotated if one.startswith(writer.log.name)), ""):
            copy_rotated(writer, name)
    for name in trial.logs():
        with as_neighbour(trial, name):
            data = trial.on_own_host(name).read_bytes()
            if not (trial.observed / name).read_bytes().startswith(data):
                trial.differs(name, "a reader on the writer's host gets bytes that others do not")


@event
def compression(trial: Trial) -> None:
    """gzip removes the originals. The guest may not do that, so the other host does it all."""
    names = trial.save_rotated()
    with trial.writing():
        if names:
            run("gzip", "-1", *names, cwd=trial.on_host, timeout=2 * PATIENCE)
    trial.fleet.await_drained()
    for name in names:
        trial.compare_compressed(name)


@event
def chmod(trial: Trial) -> None:
    """The group loses its right to write for a while. The owners keep theirs."""
    def change_mode(mode: int) -> None:
        for name in logs:
            (trial.local / name).chmod(mode)
            with as_neighbour(trial, name):
                (trial.on_host / name).chmod(mode)

    logs = [name for name in trial.logs() if "/" not in name]
    change_mode(0o600)
    trial.write()
    writable = run("sh", "-c", 'for name; do if true >> "$name"; then echo "$name"; fi; done', "sh",
                   *logs, *trial.rotated(), cwd=trial.on_host,
                   user=LOG_GROUP, group=LOG_GROUP, extra_groups=[])
    for name in writable.stdout.split():
        trial.differs(name, "a member of the group can open a file of the log for appending")
    change_mode(LOG_MODE)

"""What happens around a program that writes a log, and what README.md says goes unnoticed."""

import contextlib
import os
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from cluster import PATIENCE
from explore.habits.copiers import copied_and_rotated
from explore.habits.fleet import EXPIRY_RULE, GUEST_TIMEOUT_SECONDS, ROTATION_RULE, TOP
from explore.habits.neighbours import copy_with_sendfile, copy_with_splice, steady_writer
from explore.habits.programs import HABITS
from explore.habits.trial import Trial
from explore.habits.writers import LOG_GROUP, LOG_MODE, Writer
from harness.held_readers import WAYS, held_reader
from harness.logs import opened
from harness.processes import kill_daemon
from tools import daemon, run, wait_until

COPIES = 5
MAX_BUSY_ROUNDS = 8
MAX_GREP_SECONDS = 15
MAX_KILL_SECONDS = 20
READ_HABITS = ("append", "open_each_line", "redirect_blocks")
ROUND_TRIP_SECONDS = 0.02
SPLICE_SECONDS = 5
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
    rotate_now(trial, [name for name in trial.logs()
                       if HABITS[trial.writers_of(name)[0].habit].closes_log])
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


@contextlib.contextmanager
def followed(trial: Trial) -> Iterator[None]:
    """GNU tail must print each line of a log once, whatever happens in the block."""
    log, output = trial.observed / "followed", trial.local / "followed"
    log.write_text("before\n")
    with output.open("wb") as file, daemon(
        "tail", "-n", "+1", "-F", trial.fleet.follower.point / trial.local.name / log.name,
        stdout=file, stderr=file,
    ) as tail:
        wait_until(output.read_text, what="tail has started")
        yield
        with log.open("a") as appended:
            appended.write("after\n")
        wait_until(lambda: "after\n" in output.read_text() or tail.poll() is not None, PATIENCE,
                   "tail prints the new line")
    if (text := output.read_text()) != "before\nafter\n":
        trial.neighbour_differs(f"tail -F prints {text!r}")
    log.unlink()


@event
def long_outage(trial: Trial) -> None:
    """The hosts are cut off until their sessions have ended and the guest's timeout has passed."""
    def has_sessions() -> bool:
        return any(f"{mount.point} " in one["description"] and not one["spool"]
                   for one in trial.cluster.json("admin", "sessions")
                   for mount in trial.fleet.mounts)

    @contextlib.contextmanager
    def obstacle() -> Iterator[None]:
        wait_until(has_sessions, PATIENCE)
        with trial.fleet.link.cut():
            end = time.monotonic() + GUEST_TIMEOUT_SECONDS + 5
            begin_copies()
            yield
            wait_until(lambda: time.monotonic() > end and not has_sessions(), PATIENCE,
                       "the sessions have ended")

    with followed(trial), copied_and_rotated(trial) as begin_copies:
        trial.write_during(obstacle(), ends_sessions=True)
        trial.fleet.await_drained()


@event
def distance(trial: Trial) -> None:
    """The cluster stays far away for the rest of the sequence."""
    trial.fleet.link.set_round_trip(ROUND_TRIP_SECONDS)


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
        wait_until(lambda: cluster.json("quota", "get", trial.path)[0]["used_bytes"])
        yield
        cluster.cli("quota", "rm", trial.path)
        cluster.cli("rm", ballast)

    for writer in trial.writers:
        writer.is_at_quota = True
    trial.write_during(used_up())


@event
def listing(trial: Trial) -> None:
    run("ls", "-lR", *(mount.point / trial.local.name for mount in trial.fleet.mounts))


@event
def listing_in_outage(trial: Trial) -> None:
    """A listing that waits holds its directory's lock, which a program needs to create a log."""
    def is_waiting(process: subprocess.Popen[bytes]) -> bool:
        return Path(f"/proc/{process.pid}/stat").read_text().split()[2] != "R"

    @contextlib.contextmanager
    def obstacle() -> Iterator[None]:
        directories = {one.log if HABITS[one.habit].has_directory else one.log.parent
                       for one in trial.writers}
        with contextlib.ExitStack() as stack, trial.cluster.servers_paused():
            listings = [stack.enter_context(daemon(
                "ls", "-l", directory, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
            )) for directory in directories]
            wait_until(lambda: all(map(is_waiting, listings)), what="the listings wait or end")
            yield

    trial.write_during(obstacle())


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
def grep(trial: Trial) -> None:
    """It reads until a read returns nothing, so it must catch up with the writer."""
    with steady_writer(log := trial.on_host / "steady"), trial.writing():
        try:
            run("grep", "-c", "0", log, timeout=MAX_GREP_SECONDS)
        except subprocess.TimeoutExpired:
            trial.neighbour_differs(f"grep of a busy log has not ended after {MAX_GREP_SECONDS} s")
    trial.fleet.await_drained()
    log.unlink()


@event
def splice(trial: Trial) -> None:
    """The kernel pads a spliced page with zeros, and a write can raise the size over them."""
    logs = [name for name in trial.logs() if "/" not in name]
    copies = {}
    with trial.writing():
        for name in logs:
            with as_neighbour(trial, name):
                copies[name] = copy_with_splice(trial.on_own_host(name))
    trial.fleet.await_drained()
    for name, copy in copies.items():
        if not (trial.observed / name).read_bytes().startswith(copy):
            trial.differs(name, "splice returns bytes that are not in the log")
    with steady_writer(log := trial.on_host / "steady"):
        end, zeros = time.monotonic() + SPLICE_SECONDS, 0
        remote = trial.fleet.plain.point / trial.local.name / log.name
        while not zeros and time.monotonic() < end:
            zeros = copy_with_splice(log).count(0) + copy_with_splice(remote).count(0)
    if zeros:
        trial.neighbour_differs(f"splice of a busy log returns {zeros} NUL bytes")
    trial.fleet.await_drained()
    log.unlink()


def live_logs(trial: Trial) -> list[Path]:
    """Returns some logs with lines, on each kind of mount, by the path that their writers use."""
    def is_suitable(writer: Writer) -> bool:
        return writer.habit in READ_HABITS and writer.log.stat().st_size > 0

    return [writer.log for writer in trial.writers if is_suitable(writer)]


@event
def mapping(trial: Trial) -> None:
    """Programs map logs on their writers' hosts, as ag does, during a round."""
    logs = live_logs(trial)
    copies = [trial.local / f"mapped{number}" for number in range(len(logs))]
    with contextlib.ExitStack() as stack:
        readers = [stack.enter_context(held_reader("map", log, output=copy))
                   for log, copy in zip(logs, copies)]
        with trial.writing():
            for reader in readers:
                reader.start()
            results = [reader.process.wait(PATIENCE) for reader in readers]
    for log, copy, result in zip(logs, copies, results):
        if result or not (trial.observed / log.name).read_bytes().startswith(copy.read_bytes()):
            trial.differs(log.name, f"a mapping has other bytes than the log, or fails: {result}")


@event
def killed_readers(trial: Trial) -> None:
    """Readers of live and rotated logs wait in an outage. The writers go on, and SIGKILL works."""
    @contextlib.contextmanager
    def obstacle() -> Iterator[None]:
        with trial.cluster.servers_paused():
            for reader in readers:
                reader.start()
            yield
            for reader in readers:
                reader.process.kill()
            wait_until(lambda: all(reader.process.poll() is not None for reader in readers),
                       MAX_KILL_SECONDS, "SIGKILL has ended the readers")

    paths = live_logs(trial)
    paths += [old for log in paths for old in sorted(log.parent.glob(f"{log.name}.2*"))[:1]]
    with contextlib.ExitStack() as stack:
        readers = [stack.enter_context(held_reader(way, path)) for path in paths for way in WAYS]
        trial.write_during(obstacle())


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

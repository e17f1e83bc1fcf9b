"""What is measured. An operation returns the seconds that each of its repetitions took; the
round trips in them come out when it is done at several distances."""

import mmap
import os
import signal
import statistics
import threading
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from distance.place import CHUNK_BYTES, LINE, Place, timed

REPEATED = 11
LISTED_FILES = 1000
PARALLEL = 16
FORGOTTEN_SECONDS = 1.5  # a mount believes what it keeps of names and lengths for a second at most
BLOCK = mmap.mmap(-1, 1 << 20)  # begins with a page: of others the kernel makes two writes
BLOCK.write(bytes(range(256)) * 4096)
LOST_FROM_SECONDS, LOST_SECONDS = 0.5, 2.5  # a server is killed, and how long is looked at


@dataclass(frozen=True)
class Operation:
    name: str
    what: str
    least: int  # round trips that it cannot do without
    measure: Callable[[Place], list[float]]


def _append(path: Path, data: bytes | mmap.mmap = LINE) -> Callable[[], None]:
    """Appends and waits until it is durable, each time on the same open file."""
    # The descriptor ends with the process, after the last measurement: closing costs nothing here.
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o644)

    def append() -> None:
        os.write(descriptor, data)
        os.fsync(descriptor)

    append()  # the first one opens the chunk
    return append


def _create(path: Path) -> None:
    os.close(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o644))


def _each(action: Callable[[Path], object], paths: Iterable[Path]) -> list[float]:
    return [timed(partial(action, path)) for path in paths]


def append(place: Place) -> list[float]:
    line = _append(place.here / place.directory() / "log")
    return [timed(line) for _ in range(REPEATED)]


def create(place: Place) -> list[float]:
    """In a directory that another host has made, as an operator does for a fleet."""
    directory = place.there / place.directory()
    return _each(_create, (directory / f"new{number}" for number in range(REPEATED)))


def create_in_parallel(place: Place) -> list[float]:
    directory = place.here / place.directory()

    def together(group: int) -> None:
        list(threads.map(lambda number: _create(directory / f"{group}-{number}"), range(PARALLEL)))

    with ThreadPoolExecutor(PARALLEL) as threads:
        return [timed(partial(together, group)) for group in range(REPEATED)]


def _created(place: Place) -> Iterable[Path]:
    """Files that this mount has just made, one when the one before is done with."""
    directory = place.there / place.directory()
    for number in range(REPEATED):
        path = directory / f"made{number}"
        _create(path)
        yield path


def rename(place: Place) -> list[float]:
    return _each(lambda path: path.rename(f"{path}.1"), _created(place))


def unlink(place: Place) -> list[float]:
    return _each(os.unlink, _created(place))


def _shell(place: Place, command: str, names: Iterable[str]) -> list[float]:
    """On the other mount, which knows nothing of these files yet."""
    return _each(
        lambda path: place.shell.run(command.format(path)), (place.there / name for name in names)
    )


def echo(place: Place) -> list[float]:
    return _shell(place, "echo hello >> {}", place.growing(REPEATED))


def echo_new(place: Place) -> list[float]:
    directory = place.directory()
    return _shell(
        place, "echo hello >> {}", (f"{directory}/new{number}" for number in range(REPEATED))
    )


def cat_growing(place: Place) -> list[float]:
    return _shell(place, "cat {} > /dev/null", place.growing(REPEATED))


def cat_at_rest(place: Place) -> list[float]:
    return _shell(place, "cat {} > /dev/null", place.at_rest(REPEATED))


def list_growing(place: Place, files: int = LISTED_FILES, repeated: int = 3) -> list[float]:
    directory = os.path.dirname(place.growing_once(files)[0])
    seconds = []
    for _ in range(repeated):
        time.sleep(FORGOTTEN_SECONDS)
        seconds += _shell(place, "ls -l {} > /dev/null", [directory])
    return seconds


def _pause(seconds: list[float]) -> float:
    """How much longer than usual the longest one takes."""
    return max(seconds) - statistics.median(seconds)


def end_of_chunk(place: Place) -> list[float]:
    place.forget_ways()
    before, behind = 48, 16  # blocks, of a chunk's 64 and the next one's
    last = CHUNK_BYTES // len(BLOCK) - before - 2  # that fits, of those that are timed
    pauses = []
    for _ in range(5):
        path = place.here / place.directory() / "log"
        with open(path, "wb", buffering=0) as file:
            for _ in range(before):
                file.write(BLOCK)
        block = _append(path, BLOCK)
        seconds = [timed(block) for _ in range(last + 1 + behind)]
        pauses.append(max(seconds[last : last + 2]) - statistics.median(seconds))
    return pauses


def lose_replica(place: Place) -> list[float]:
    path = place.here / place.directory() / "log"
    line = _append(path)
    lost = place.replica_of(path)
    end = time.monotonic() + LOST_SECONDS
    killer = threading.Timer(LOST_FROM_SECONDS, place.hosts.signal, (lost, signal.SIGKILL))
    killer.start()
    seconds = []
    while time.monotonic() < end:
        seconds.append(timed(line))
    killer.join()
    with place.near():
        place.hosts.wait_ended(lost)
        place.hosts.start(lost)
        place.hosts.wait_healthy()
    return [_pause(seconds)]


OPERATIONS = [
    Operation("append", "append a line and fsync", 2, append),
    Operation("create", "create a file", 1, create),
    # Of one mount they come one after the other: the kernel holds the directory's lock meanwhile.
    Operation(
        "creates", f"create {PARALLEL} files of a directory at once", PARALLEL, create_in_parallel
    ),
    Operation("rename", "rename a file", 1, rename),
    Operation("unlink", "remove a file", 1, unlink),
    Operation("echo", "echo >> file, written on another host", 3, echo),
    Operation("echo-new", "echo >> file, its first line", 4, echo_new),
    Operation("cat", "cat a small file that grows", 4, cat_growing),
    Operation("cat-rest", "cat a small file at rest", 2, cat_at_rest),
    Operation("ls", f"ls -l of {LISTED_FILES:,} files that grow", 5, list_growing),
    Operation("chunk-end", "pause of a writer where a chunk ends", 1, end_of_chunk),
    Operation("lost", "pause of a writer when a replica is killed", 0, lose_replica),
]

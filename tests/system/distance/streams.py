"""How often the bytes of a long file cross the link of whoever writes or reads it, and how fast."""

import os
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from distance.place import Place, timed

STREAM_BYTES = 256 << 20
BLOCK = os.urandom(1 << 20)


@dataclass(frozen=True)
class Flow:
    """`moved`: bytes over the link in the direction of the stream, per byte of the file."""

    moved: float
    megabytes_per_second: float


@dataclass(frozen=True)
class Stream:
    name: str
    what: str
    measure: Callable[[Place], Flow]


def write(path: Path, total: int) -> None:
    with open(path, "wb", buffering=0) as file:
        for _ in range(total // len(BLOCK)):
            file.write(BLOCK)
        os.fsync(file.fileno())


def read(path: Path, total: int) -> None:
    space = bytearray(len(BLOCK))
    with open(path, "rb", buffering=0) as file:
        while got := file.readinto(space):
            total -= got
    assert total == 0, f"{-total} bytes too many"


def write_stream(place: Place, total: int = STREAM_BYTES) -> Flow:
    path = place.here / place.directory() / "long"
    host = place.hosts.mounts[0]
    place.forget_ways()
    before = place.network.moved(host)[1]
    seconds = timed(lambda: write(path, total))
    moved = place.network.moved(host)[1] - before
    return Flow(moved / total, total / seconds / 1e6)


def read_stream(place: Place, total: int = STREAM_BYTES) -> Flow:
    directory = place.directory()
    with place.near():
        write(place.here / directory / "long", total)
    host = place.hosts.mounts[1]
    place.network.forget_ways(host)
    before = place.network.moved(host)[0]
    seconds = timed(lambda: read(place.there / directory / "long", total))
    moved = place.network.moved(host)[0] - before
    return Flow(moved / total, total / seconds / 1e6)


STREAMS = [
    Stream("write", f"write {STREAM_BYTES >> 20} MiB", write_stream),
    Stream("read", f"read {STREAM_BYTES >> 20} MiB, written on another host", read_stream),
]

"""./dev bench reads: first and repeated reads of a sealed file, an unsealed file, and a file on
another FUSE filesystem."""

import argparse
import contextlib
import os
import random
import statistics
import tempfile
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import ContextManager

from cluster import Cluster
from scenarios.inotify import cpu_seconds

# The name of each pass, the size of its reads, and whether the client's caches are emptied first.
PASSES = [
    ("first read, 128 KiB", 128 << 10, True),
    ("again, 128 KiB", 128 << 10, False),
    ("again, 8 KiB", 8 << 10, False),
    ("first read, 8 KiB", 8 << 10, True),
]


@dataclass
class Target:
    """A file to read, with the results of each pass, one per round."""

    name: str
    # Provides the mount point of a client that has not cached the file.
    cold_mount: Callable[[], ContextManager[Path]]
    file: str
    megabytes_per_second: dict[str, list[float]] = field(default_factory=dict)
    cpu_per_gigabyte: dict[str, list[float]] = field(default_factory=dict)


def daemons_of(point: Path) -> list[int]:
    """Returns the other processes that have the mount point as an argument."""
    pids = []
    for command_line in Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(OSError):
            if bytes(point) in command_line.read_bytes().split(b"\0"):
                pids.append(int(command_line.parent.name))
    return [pid for pid in pids if pid != os.getpid()]


def write_file(path: Path, mib: int) -> None:
    with open(path, "wb") as file:
        for _ in range(mib):
            file.write(os.urandom(1 << 20))
        file.flush()
        os.fsync(file.fileno())


def read_file(point: Path, name: str, read_bytes: int) -> tuple[float, float]:
    """Returns MB/s, and the CPU seconds per GB of this process and the mount's daemon."""
    buffer, total, daemons = bytearray(read_bytes), 0, daemons_of(point)
    cpu, start = cpu_seconds(daemons) + time.process_time(), time.monotonic()
    with open(point / name, "rb", buffering=0) as file:
        while count := file.readinto(buffer):
            total += count
    seconds = time.monotonic() - start
    cpu = time.process_time() + cpu_seconds(daemons) - cpu
    assert total == (point / name).stat().st_size
    return total / 1e6 / seconds, cpu / (total / 1e9)


def run_round(target: Target) -> None:
    with contextlib.ExitStack() as mounts:
        for name, read_bytes, is_cold in PASSES:
            if is_cold:
                mounts.close()
                point = mounts.enter_context(target.cold_mount())
            speed, cpu = read_file(point, target.file, read_bytes)
            target.megabytes_per_second.setdefault(name, []).append(speed)
            target.cpu_per_gigabyte.setdefault(name, []).append(cpu)


def peer_target(point: Path, file: Path) -> Target:
    def cold_mount() -> ContextManager[Path]:
        with open(file, "rb") as opened:
            os.posix_fadvise(opened.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        return contextlib.nullcontext(point)

    return Target("peer", cold_mount, file.name)


def print_table(title: str, results: dict[str, dict[str, list[float]]], digits: int) -> None:
    """Prints medians, and the medians of the ratios within each round."""
    pairs = [
        (one, other)
        for one, other in (("sealed", "unsealed"), ("sealed", "peer"), ("unsealed", "peer"))
        if other in results
    ]
    print(f"{title:22}" + "".join(f"{name:>17}" for name in [*results, *map("/".join, pairs)]))
    for name, _, _ in PASSES:
        medians = [statistics.median(result[name]) for result in results.values()]
        ratios = [
            statistics.median(a / b for a, b in zip(results[one][name], results[other][name]))
            for one, other in pairs
        ]
        cells = [f"{value:17.{digits}f}" for value in medians] + [f"{x:17.2f}" for x in ratios]
        print(f"  {name:20}" + "".join(cells))


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench reads", description=__doc__)
    parser.add_argument("--mib", type=int, default=128, help="size of each file")
    parser.add_argument("--rounds", type=int, default=9, help="rounds, after one for warming up")
    parser.add_argument("--peer", type=Path, help="mount point of the filesystem to compare with")
    arguments = parser.parse_args()
    if arguments.mib < 1 or arguments.rounds < 1:
        parser.error("--mib and --rounds must be at least 1")
    if arguments.peer and not arguments.peer.is_mount():
        parser.error(f"--peer: {arguments.peer} is not a mount point")
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(contextlib.closing(Cluster(mounts=1, closed=False)))
        cluster.cli("compress", "/", "off")
        targets = [Target(name, cluster.mounted, name) for name in ("unsealed", "sealed")]
        for target in targets:
            write_file(cluster.m / target.file, arguments.mib)
        cluster.cli("seal", "/sealed")
        if arguments.peer:
            point = arguments.peer.resolve()
            file = Path(stack.enter_context(tempfile.NamedTemporaryFile(dir=point)).name)
            write_file(file, arguments.mib)
            targets.append(peer_target(point, file))
        for target in targets:  # loads the servers' page cache
            run_round(Target(target.name, target.cold_mount, target.file))
        for _ in range(arguments.rounds):
            for target in random.sample(targets, len(targets)):
                run_round(target)
    print_table("MB/s", {one.name: one.megabytes_per_second for one in targets}, 0)
    print_table("client CPU, s per GB", {one.name: one.cpu_per_gigabyte for one in targets}, 2)


if __name__ == "__main__":
    main()

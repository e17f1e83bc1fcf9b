"""./dev bench masters [--files N] [--mounts N] [--rounds N] [--only NAME,...]

What three masters cost, and what is noticed when the one that leads is lost: for how long nobody's
change of names is acknowledged, and what appends to open files and reads wait at most, beside what
they wait when nothing happens. Each server has a host of its own on this machine (network
namespaces).

  creates   one file after the other, and by 256 clients, with three masters and with one
  joining   a master with an empty disk takes the place of another one while names are made
  losses    the leader is killed, stopped, unplugged, relieved

With a million files, 100 mounts and ten rounds it all takes about 15 minutes.
"""

import argparse
import os
import shutil
import signal
import statistics
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from chaos import hosts, network
from chaos.hosts import Hosts
from cluster import STAGE
from tools import run, wait_until

BENCHES = STAGE.parent / "tests" / "bench"  # built with all programs
CHUNK_BYTES = 64 << 20
JOIN_SECONDS = 600
SETTLED_SECONDS = 60
QUIET_SECONDS = 20
CHANGING_MOUNTS = 16  # of all: more would measure this machine's processors
LOOK_SECONDS = 3.0  # from the moment the leader is lost
SYNCED_BYTES = 512


@dataclass
class Acknowledged:
    """When each step of a thread was answered. Steps go on until the block ends."""

    step: Callable[[int], None]
    times: list[float] = field(default_factory=list)
    errors: list[OSError] = field(default_factory=list)

    def run(self, over: threading.Event) -> None:
        number = 0
        while not over.is_set():
            number += 1
            try:
                self.step(number)
                self.times.append(time.monotonic())
            except OSError as error:
                self.errors.append(error)


@contextmanager
def going_on(*steps: Callable[[int], None]) -> Iterator[list[Acknowledged]]:
    over = threading.Event()
    all_of_them = [Acknowledged(step) for step in steps]
    threads = [threading.Thread(target=one.run, args=(over,)) for one in all_of_them]
    for thread in threads:
        thread.start()
    try:
        yield all_of_them
    finally:
        over.set()
        for thread in threads:
            thread.join()
    for one in all_of_them:
        if one.errors:
            raise one.errors[0]


def longest_gap(times: list[float], begin: float, end: float) -> float:
    inside = [begin, *(at for at in times if begin < at < end), end]
    return max(later - earlier for earlier, later in zip(inside, inside[1:]))


def changes(directory: Path) -> Callable[[int], None]:
    directory.mkdir()

    def step(number: int) -> None:
        name = directory / f"{number}"
        name.mkdir()
        name.rename(directory / f"{number}-moved")

    return step


def appends(path: Path) -> Callable[[int], None]:
    log = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND)

    def step(_: int) -> None:
        os.write(log, b"x" * 200 + b"\n")
        os.fsync(log)

    return step


def reads(path: Path) -> Callable[[int], None]:
    log = os.open(path, os.O_RDONLY)

    def step(_: int) -> None:
        os.pread(log, 4096, 0)
        time.sleep(0.001)

    return step


# How the leader is lost, and comes back.
def killed(cluster: Hosts, name: str) -> Callable[[], None]:
    cluster.signal(name, signal.SIGKILL)

    def undo() -> None:
        cluster.wait_ended(name)
        cluster.start(name)

    return undo


def stopped(cluster: Hosts, name: str) -> Callable[[], None]:
    cluster.signal(name, signal.SIGSTOP)
    return lambda: cluster.signal(name, signal.SIGCONT)


def unplugged(cluster: Hosts, name: str) -> Callable[[], None]:
    cluster.network.unplug(name)
    return lambda: cluster.network.plug(name)


def handed_over(cluster: Hosts, _: str) -> Callable[[], None]:
    cluster.cli("admin", "masters", "lead")
    return lambda: None


WAYS = {"killed": killed, "stopped": stopped, "unplugged": unplugged, "handed over": handed_over}


def settled(cluster: Hosts) -> bool:
    masters = cluster.master_states().values()
    return any(one["leads"] for one in masters) and all(
        one["votes"] and one["reachable"] and one["entries_behind"] < 100 for one in masters
    )


def row(what: str, *cells: str) -> None:
    print(f"{what:48}" + "".join(f"{cell:>16}" for cell in cells), flush=True)


def percentile(values: list[float], share: float) -> float:
    return sorted(values)[min(len(values) - 1, int(share * len(values)))]


def tell_losses(cluster: Hosts, rounds: int) -> None:
    row("the leader is", "p50", "p99", "appends wait", "reads wait")
    points = [Path(point) for point in cluster.mount_points]
    (points[0] / "read").write_bytes(b"r" * 4096)
    steps = [changes(point / f"changes-{i}") for i, point in enumerate(points[:CHANGING_MOUNTS])]
    steps += [appends(points[0] / "appended"), reads(points[-1] / "read")]
    for name, lose in WAYS.items():
        gaps, appended, read = [], [], []
        for _ in range(rounds):
            wait_until(lambda: settled(cluster), SETTLED_SECONDS, "all masters have caught up")
            leader = cluster.leader_host()
            with going_on(*steps) as done:
                wait_until(lambda: all(one.times for one in done), SETTLED_SECONDS)
                begin = time.monotonic()
                undo = lose(cluster, leader)
                time.sleep(max(0.0, begin + LOOK_SECONDS - time.monotonic()))
                end = time.monotonic()
                undo()
            names = sorted(at for one in done[:-2] for at in one.times)
            gaps.append(longest_gap(names, begin, end))
            appended.append(longest_gap(done[-2].times, begin, end))
            read.append(longest_gap(done[-1].times, begin, end))
        row(
            f"  {name} ({rounds} times)", f"{statistics.median(gaps):.2f} s",
            f"{percentile(gaps, 0.99):.2f} s", f"{statistics.median(appended) * 1e3:.0f} ms",
            f"{statistics.median(read) * 1e3:.0f} ms",
        )


def synced_write(directory: Path) -> float:
    """The median of writing few bytes in place, and having them on the disk."""
    path = directory / "synced"
    path.write_bytes(bytes(1 << 20))
    file = os.open(path, os.O_WRONLY)
    os.fsync(file)
    took = []
    for number in range(2000):
        began = time.perf_counter()
        os.pwrite(file, b"x" * SYNCED_BYTES, number % 2048 * SYNCED_BYTES)
        os.fdatasync(file)
        took.append(time.perf_counter() - began)
    os.close(file)
    path.unlink()
    return statistics.median(took)


def create(directory: Path, count: int) -> list[float]:
    directory.mkdir()
    took = []
    for number in range(count):
        began = time.perf_counter()
        (directory / f"{number}").mkdir()
        took.append(time.perf_counter() - began)
    return took


def tell_creates(three: Hosts, one: Hosts) -> None:
    alone = synced_write(three.dir)
    row("one directory made after the other, p50", "three masters", "one master", "synced write")
    # In turn, as the disk has its moods.
    took: dict[Hosts, list[float]] = {three: [], one: []}
    for turn in range(4):
        for cluster, times in took.items():
            times += create(Path(cluster.mount_points[0]) / f"made-{turn}", 500)
    medians = [statistics.median(times) * 1e6 for times in took.values()]
    row("", *(f"{each:.0f} us" for each in (*medians, alone * 1e6)))
    row("  of the synced write", *(f"{each / alone / 1e6:.1f} x" for each in medians))


def tell_joining(cluster: Hosts) -> None:
    """One that follows loses its disk, and another one joins in its place."""
    row("a master joins", "within", "creates: p99", "p99 before")
    wait_until(lambda: settled(cluster), SETTLED_SECONDS, "all masters have caught up")
    lost = next(name for name in cluster.masters if name != cluster.leader_host())
    host = cluster.hosts[lost]
    with going_on(timed_creates(Path(cluster.mount_points[0]) / "joining")) as (creates,):
        cluster.signal(lost, signal.SIGKILL)
        cluster.wait_ended(lost)
        cluster.cli("admin", "masters", "remove", host.address)
        shutil.rmtree(host.place)
        # Two are slower than three, which do not wait for their slowest.
        alone = time.monotonic()
        time.sleep(QUIET_SECONDS)
        others = [cluster.hosts[name].address for name in cluster.masters if name != lost]
        if "--join" in host.command:
            at = host.command.index("--join")
            del host.command[at : at + 2]
        host.command += ["--join", ",".join(others)]
        began = time.monotonic()
        cluster.start(lost)
        wait_until(lambda: cluster.all_masters_vote(3), JOIN_SECONDS, "it has a vote")
        joined = time.monotonic()
    steps = list(zip(creates.times, creates.times[1:]))
    before = [end - start for start, end in steps if alone < end < began]
    meanwhile = [end - start for start, end in steps if began < end < joined]
    row(
        "", f"{joined - began:.1f} s", f"{percentile(meanwhile, 0.99) * 1e3:.1f} ms",
        f"{percentile(before, 0.99) * 1e3:.1f} ms",
    )


def timed_creates(directory: Path) -> Callable[[int], None]:
    directory.mkdir()
    return lambda number: (directory / f"{number}").mkdir()


def tell_consensus() -> None:
    """Without mounts, and what 256 clients do at once."""
    print(run(BENCHES / "consensus" / "appendfs-consensus-bench", timeout=120).stdout, end="")


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="./dev bench masters", description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("--files", type=int, default=20_000, help="that there are; default: 20000")
    parser.add_argument("--mounts", type=int, default=4, help="default: 4")
    parser.add_argument("--rounds", type=int, default=10, help="losses of each kind; default: 10")
    parser.add_argument(
        "--only", default="creates,joining,losses", help="default: creates,joining,losses"
    )
    arguments = parser.parse_args()
    if missing := network.available():
        sys.exit(f"bench masters: {missing}")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("bench masters: stopped"))
    wanted = arguments.only.split(",")
    hosts.START_SECONDS = JOIN_SECONDS  # two masters copy all these files first
    if "creates" in wanted:
        tell_consensus()
    three = Hosts(
        3, arguments.mounts, CHUNK_BYTES, masters=3,
        prepare=lambda directory: make_files(directory / "master1", arguments.files),
    )
    try:
        if "creates" in wanted:
            one = Hosts(3, 1, CHUNK_BYTES)
            try:
                tell_creates(three, one)
            finally:
                one.close()
        if "joining" in wanted:
            tell_joining(three)
        if "losses" in wanted:
            tell_losses(three, arguments.rounds)
    finally:
        three.close()


def make_files(data_dir: Path, count: int) -> None:
    """Empty ones, before the first master starts."""
    filler = BENCHES / "master" / "appendfs-fill-master"
    print(run(filler, "--files", str(count), data_dir, timeout=JOIN_SECONDS).stdout, end="")


if __name__ == "__main__":
    main()

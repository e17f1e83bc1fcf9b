"""Measures how long a writer that syncs each line waits when a chunkserver or a disk fails.

    ./dev bench stalls

Each fault gets a new cluster. The ratio is to the longest wait in as long a time before the fault.
It fails if a wait exceeds three seconds, so run it on an idle machine.
"""

import contextlib
import shutil
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

import own_mounts
from chaos import disks
from cluster import Cluster
from harness.admin import disks_of
from harness.disks import break_disk
from harness.writing import Writing

SECONDS = 5
MAX_STALL_SECONDS = 3
SERVERS = ("cs1", "cs2", "cs3")


def delete_directory(cluster: Cluster, name: str) -> None:
    for disk in disks_of(cluster, name):
        shutil.rmtree(disk["directory"], ignore_errors=True)  # its mount point stays


FAULTS: dict[str, Callable[[Cluster, str], object]] = {
    "is killed": lambda cluster, name: cluster.kill(name),
    "hangs": lambda cluster, name: cluster.kill(name, "STOP"),
    "loses its directory": delete_directory,
    "gets disk errors": lambda cluster, name: break_disk(cluster.dir / name),
}


def measure(role: str, fault: str) -> float:
    with contextlib.closing(
        Cluster(mounts=1, prepare=disks.prepare(SERVERS))
    ) as cluster, tempfile.TemporaryDirectory() as scratch:
        writing = Writing(cluster, Path(scratch), pace=0.01)
        name = getattr(writing, role)()
        time.sleep(SECONDS)
        began = time.monotonic()
        FAULTS[fault](cluster, name)
        time.sleep(SECONDS)
        writing.wait_for_more()
        ended = time.monotonic()
        acks = writing.finish()
    usual, stall = acks.longest_stall(began - SECONDS, began), acks.longest_stall(began, ended)
    print(f"the {role} {fault}: {1000 * stall:.0f} ms, {stall / usual:.1f} x the usual", flush=True)
    return stall


def main() -> None:
    own_mounts.enter()
    longest = max(measure(role, fault) for fault in FAULTS for role in ("replica", "primary"))
    if longest > MAX_STALL_SECONDS:
        sys.exit(f"stalls: a writer waited {longest:.1f} s; the limit is {MAX_STALL_SECONDS} s")


if __name__ == "__main__":
    main()

"""Lengths of files that grow: a mount that looks at many of them is told in bulk, and still
shows every append that was acknowledged before it looked."""

import os
import random
import time

import pytest

from tools import AT_ONCE_SECONDS

FILES = 60


def open_logs(directory):
    """Files that are being appended to: none is at rest while it is open here."""
    logs = [open(directory / f"{i:03}.log", "ab", buffering=0) for i in range(FILES)]
    for log in logs:
        append(log)
    return logs


def append(log):
    log.write(b"line\n")
    os.fsync(log.fileno())


def sizes(directory):
    """As `ls -l` asks."""
    names = [entry.name for entry in os.scandir(directory)]
    return {name: os.stat(directory / name).st_size for name in sorted(names)}


@pytest.mark.seeded
def test_appends_between_and_within_listings_are_seen(here):
    seed = random.randrange(1 << 32)
    print(f"seed {seed}")
    rng = random.Random(seed)
    logs = open_logs(here.m)
    lines = [1] * FILES
    for _ in range(10):
        assert list(sizes(here.m2).values()) == [5 * n for n in lines]
        # The lengths of all are known there now. In order, as they are looked at, and at random.
        for i in [*range(FILES), *rng.choices(range(FILES), k=FILES)]:
            if rng.randrange(3) == 0:
                append(logs[i])
                lines[i] += 1
            assert os.stat(here.m2 / f"{i:03}.log").st_size == 5 * lines[i], f"{i:03}.log"
    for log in logs:
        log.close()


def test_mount_that_stands_still_holds_appends_up_for_a_moment_only(here):
    logs = open_logs(here.m)
    sizes(here.m2)
    here.cluster.kill("mount2", "STOP")
    try:
        begun = time.monotonic()
        for log in logs:
            append(log)
        assert time.monotonic() - begun < AT_ONCE_SECONDS
    finally:
        here.cluster.kill("mount2", "CONT")
    assert set(sizes(here.m2).values()) == {10}
    for log in logs:
        log.close()

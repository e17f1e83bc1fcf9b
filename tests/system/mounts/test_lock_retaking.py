"""A mount that was away for too long takes its locks again, unless they have passed on."""

import contextlib
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from cluster import Cluster
from harness.here import Here
from harness.offline_host import logger_host
from harness.processes import paused
from harness.programs import DONE, Program, Start, programs
from tools import wait_until

pytestmark = pytest.mark.slow

EXCLUSIVE, SHARED = "fcntl.flock(fd, EX | NB)", "fcntl.flock(fd, SH | NB)"
UNLOCK = "(fcntl.flock(fd, UN), setlk(U), ofd(U))[0]"
# Each lock, and one that conflicts with it.
CONFLICTS = {EXCLUSIVE: SHARED, SHARED: EXCLUSIVE, "setlk(W)": "setlk(R)", "ofd(R)": "ofd(W)"}


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with contextlib.closing(Cluster(settings={"APPENDFS_SESSION_TIMEOUT": "5"})) as one:
        yield one


def holding(start: Start, path: Path, lock: str) -> Program:
    program = start(path)
    assert program.ask(lock) == DONE
    return program


def await_loss(holder: Program) -> None:
    wait_until(lambda: holder.ask("os.pread(fd, 1, 0)") == "EIO")
    assert holder.ask("os.write(fd, b'lost\\n')") == "EIO"


@contextlib.contextmanager
def away(
    here: Here, start: Start, *points: Path, first: Callable[[], object] = lambda: None
) -> Iterator[None]:
    """Pauses mounts, calls `first`, and runs the block once the master has freed their locks.

    A spare lock of each mount passes on. Its loss shows that the mount has caught up."""
    names = [f"spare{number}" for number in range(len(points))]
    spares = [holding(start, point / name, EXCLUSIVE) for point, name in zip(points, names)]
    with paused(*(here.cluster.json("mount-stats", point)["daemon_pid"] for point in points)):
        first()
        for name in names:
            holding(start, here.m / name, "fcntl.flock(fd, EX)")
        yield
    for spare in spares:
        await_loss(spare)


@pytest.mark.parametrize("kind", ["plain", "logger"])
def test_lock_that_no_other_host_took_is_taken_again(here: Here, tmp_path: Path, kind: str) -> None:
    with contextlib.ExitStack() as stack:
        if kind == "logger":
            point = stack.enter_context(logger_host(here, tmp_path / "host")).point
        else:
            point = stack.enter_context(here.cluster.mounted(subdirectory=here.name))
        start = stack.enter_context(programs())
        holders = [holding(start, point / f"{n}.log", lock) for n, lock in enumerate(CONFLICTS)]
        for holder in holders:
            holder.write(b"before\n", sync=True)
        with away(here, start, point):
            pass
        for number, (holder, conflict) in enumerate(zip(holders, CONFLICTS.values())):
            holder.write(b"after\n", sync=True)
            rival = start(here.m / f"{number}.log")
            assert rival.ask(conflict) == "EAGAIN"
            assert holder.ask(UNLOCK) == DONE
            wait_until(lambda: rival.ask(conflict) == DONE)
            assert rival.ask("os.pread(fd, 100, 0)") == repr(b"before\nafter\n")


def test_lock_that_passed_on_stays_lost_although_it_is_free_again(here: Here) -> None:
    with here.cluster.mounted(subdirectory=here.name) as point, programs() as start:
        holders = [holding(start, point / f"{n}.log", lock) for n, lock in enumerate(CONFLICTS)]
        with away(here, start, point):
            for number, conflict in enumerate(CONFLICTS.values()):
                assert holding(start, here.m / f"{number}.log", conflict).ask(UNLOCK) == DONE
        for number, holder in enumerate(holders):
            await_loss(holder)
            assert holding(start, here.m / f"{number}.log", EXCLUSIVE).ask("setlk(W)") == DONE
            assert (here.m / f"{number}.log").read_bytes() == b""


def test_shared_locks_of_several_hosts_all_survive(here: Here) -> None:
    with here.cluster.mounted(subdirectory=here.name) as first, \
            here.cluster.mounted(subdirectory=here.name) as second, programs() as start:
        holders = [holding(start, point / "log", SHARED) for point in (first, second)]
        with away(here, start, first, second):
            assert holding(start, here.m / "log", SHARED).ask(UNLOCK) == DONE
        for holder in holders:
            holder.write(b"line\n", sync=True)
        rival = start(here.m / "log")
        for holder in holders:
            assert rival.ask(EXCLUSIVE) == "EAGAIN"
            assert holder.ask(UNLOCK) == DONE
        assert rival.ask(EXCLUSIVE) == DONE


def test_lock_is_lost_if_the_master_restarts_after_the_session_has_ended(here: Here) -> None:
    """The new master cannot know whether its predecessor has granted the lock."""
    with here.cluster.mounted(subdirectory=here.name) as point, programs() as start:
        holder = holding(start, point / "log", EXCLUSIVE)
        with away(here, start, point):
            here.cluster.restart("master")
        await_loss(holder)


def test_late_reclaim_gets_only_the_locks_that_did_not_pass_on(
    make_cluster: Callable[..., Cluster]
) -> None:
    """The session outlasts the time for which a new master waits for reclaims. A mount is that
    late when the master has moved to another address."""
    here = Here(make_cluster(), "late")
    with here.cluster.mounted(subdirectory=here.name) as point, programs() as start:
        kept, taken = (holding(start, point / name, EXCLUSIVE) for name in ("kept", "taken"))
        with away(here, start, point, first=lambda: here.cluster.restart("master")):
            assert holding(start, here.m / "taken", EXCLUSIVE).ask(UNLOCK) == DONE
        await_loss(taken)
        kept.write(b"line\n", sync=True)
        assert start(here.m / "kept").ask(EXCLUSIVE) == "EAGAIN"


def test_lock_that_passed_on_in_a_missed_term_stays_lost(
    make_cluster: Callable[..., Cluster]
) -> None:
    """The third master does not know what the second has granted."""
    here = Here(make_cluster(), "missed")
    with here.cluster.mounted(subdirectory=here.name) as point, programs() as start:
        holder = holding(start, point / "log", EXCLUSIVE)
        with paused(here.cluster.json("mount-stats", point)["daemon_pid"]):
            here.cluster.restart("master")
            assert holding(start, here.m / "log", "fcntl.flock(fd, EX)").ask(UNLOCK) == DONE
            here.cluster.restart("master")
        assert start(here.m / "other").ask("fcntl.flock(fd, EX)") == DONE  # after the reclaims
        assert start(here.m / "log").ask(EXCLUSIVE) == DONE
        await_loss(holder)


def test_lock_survives_a_missed_term_that_was_too_short_to_grant_it(
    make_cluster: Callable[..., Cluster]
) -> None:
    here = Here(make_cluster(), "short")
    with here.cluster.mounted(subdirectory=here.name) as point, programs() as start:
        holder = holding(start, point / "log", EXCLUSIVE)
        with paused(here.cluster.json("mount-stats", point)["daemon_pid"]):
            here.cluster.restart("master")
            here.cluster.restart("master")
        assert start(here.m / "other").ask("fcntl.flock(fd, EX)") == DONE  # after the reclaims
        assert start(here.m / "log").ask(EXCLUSIVE) == "EAGAIN"
        holder.write(b"line\n", sync=True)

"""Programs on a mount, and commands, while the masters of the cluster take over from each other."""

import fcntl
import os
import threading
import time

import pytest

from cluster import Cluster
from tools import wait_until

pytestmark = pytest.mark.several_masters

LONGEST_GAP = 10  # seconds; a takeover takes less than one where the machine is not busy


@pytest.fixture(scope="module")
def cluster():
    shared = Cluster(masters=3)
    wait_until(lambda: shared.all_masters_vote(3))
    yield shared
    shared.close()


class GoingOn(threading.Thread):
    """Takes a step again and again, and knows how long one took at most."""

    def __init__(self, name, step):
        super().__init__(name=name)
        self.step = step
        self.over = threading.Event()
        self.steps = 0
        self.longest = 0.0
        self.error = None

    def run(self):
        try:
            while not self.over.is_set():
                began = time.monotonic()
                self.step(self.steps)
                self.longest = max(self.longest, time.monotonic() - began)
                self.steps += 1
                time.sleep(0.002)
        except OSError as error:
            self.error = error


def steps(directory):
    """What people do: one function for each kind."""
    directory.mkdir(exist_ok=True)
    lock = directory / "lock"
    lock.touch()
    listed = directory / "listed"
    listed.mkdir()
    for i in range(5):
        (listed / f"{i}").mkdir()

    def make(number):
        (directory / f"made{number}").mkdir()

    def move(number):
        if number == 0:
            (directory / "moved0").mkdir()
        (directory / f"moved{number}").rename(directory / f"moved{number + 1}")

    def append(number):
        with open(directory / "log", "a") as log:
            log.write(f"{number}\n")

    def take(_):
        with open(lock) as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            fcntl.flock(file, fcntl.LOCK_UN)

    def list_all(_):
        assert sorted(entry.name for entry in os.scandir(listed) if entry.stat().st_mode) == [
            f"{i}" for i in range(5)
        ]

    return {"mkdir": make, "mv": move, "echo >>": append, "flock": take, "ls -l": list_all}


def go_on(work):
    """Everybody takes some more steps, begun and ended from now on."""
    before = [one.steps for one in work]
    wait_until(
        lambda: all(
            one.error or one.steps > so_far + 20 for one, so_far in zip(work, before)
        ),
        what="all go on",
    )


@pytest.mark.slow
@pytest.mark.parametrize("how", ["KILL", "STOP"])
def test_leader_lost_programs_go_on(cluster, how):
    directory = cluster.m / how
    work = [GoingOn(name, step) for name, step in steps(directory).items()]
    for one in work:
        one.start()
    go_on(work)
    lost = cluster.leader()
    name = cluster.name_of_server(lost)
    cluster.kill(name, how)
    wait_until(lambda: cluster.leader() not in (None, lost), what="another one leads")
    go_on(work)
    for one in work:
        one.over.set()
    for one in work:
        one.join()
    if how == "STOP":
        cluster.kill(name, "CONT")
    else:
        cluster.restart(name)
    print({one.name: (one.steps, round(one.longest, 3)) for one in work})
    for one in work:
        assert one.error is None, f"{one.name}: {one.error}"
        assert one.longest < LONGEST_GAP, one.name
    made = {one.name: one.steps for one in work}
    names = os.listdir(directory)
    assert sum(name.startswith("made") for name in names) == made["mkdir"]
    assert [name for name in names if name.startswith("moved")] == [f"moved{made['mv']}"]
    assert (directory / "log").read_text().split() == [str(i) for i in range(made["echo >>"])]


def test_lock_outlives_its_master(cluster):
    with open(cluster.m / "held", "w") as mine, open(cluster.m2 / "held") as theirs:
        fcntl.flock(mine, fcntl.LOCK_EX)
        name = cluster.name_of_server(cluster.leader())
        cluster.kill(name)
        with pytest.raises(BlockingIOError):
            fcntl.flock(theirs, fcntl.LOCK_EX | fcntl.LOCK_NB)
        fcntl.flock(mine, fcntl.LOCK_UN)
        fcntl.flock(theirs, fcntl.LOCK_EX)
    cluster.restart(name)


@pytest.mark.slow
def test_change_is_seen_on_the_other_mount_at_once(cluster):
    """Names are kept with several masters, too, and dropped when one says so."""
    here, there = cluster.m / "seen", cluster.m2 / "seen"
    here.mkdir()
    for i in range(200):
        assert (there / f"{i}").exists() is False
        (here / f"{i}").mkdir()
        assert (there / f"{i}").exists()
        (here / f"{i}").rmdir()
        assert (there / f"{i}").exists() is False


@pytest.mark.slow
def test_any_master_named_the_leader_is_asked(cluster):
    cluster.wait_healthy()
    for address in cluster.master_states():
        named = ["--master", address]
        assert cluster.cli(*named, "ls", "/").returncode == 0
        assert cluster.cli(*named, "admin", "status").returncode == 0

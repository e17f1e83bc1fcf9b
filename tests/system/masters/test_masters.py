"""Masters that join, leave and are lost, as operators start and end them: without chunkservers."""

import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from cluster import APPENDFS, STAGE, environment
from ports import free_port
from tools import run, wait_until

pytestmark = pytest.mark.several_masters


class Master:
    """One appendfs-master; its data outlives it."""

    def __init__(self, directory, join=()):
        self.directory = directory
        self.address = f"127.0.0.1:{free_port()}"
        self.process = None
        self.start(join)

    def start(self, join=()):
        more = ["--join", ",".join(one.address for one in join)] if join else []
        with open(f"{self.directory}.log", "a", encoding="utf-8") as log:
            self.process = subprocess.Popen(
                [
                    STAGE / "sbin" / "appendfs-master", "--data-dir", self.directory,
                    "--listen", self.address, "--closed=false", *more,
                ],
                stderr=log, env=environment(),
            )

    def send(self, number):
        self.process.send_signal(number)

    def end(self, number=signal.SIGTERM):
        self.send(signal.SIGCONT)
        self.send(number)
        return self.process.wait(60)

    def log(self):
        with open(f"{self.directory}.log", encoding="utf-8") as log:
            return log.read()


def admin(masters, *arguments, check=True):
    return run(
        APPENDFS, "admin", *arguments, "--json", check=check, timeout=60,
        env=environment(APPENDFS_MASTER=",".join(one.address for one in masters)),
    )


def members(masters):
    return json.loads(admin(masters, "masters").stdout)["masters"]


def all_vote(masters):
    there = members(masters)
    return len(there) == len(masters) and all(one["votes"] and one["reachable"] for one in there)


def leader_of(masters):
    """The one of these that leads."""
    for one in members(masters):
        if one["leads"]:
            return next((master for master in masters if master.address == one["address"]), None)
    return None


@pytest.fixture
def three(tmp_path):
    with contextlib.ExitStack() as started:

        def start(number, join=()):
            master = Master(tmp_path / f"m{number}", join)
            started.callback(lambda: master.process.poll() is not None or master.end())
            return master

        first = start(1)
        wait_until(lambda: admin([first], "status", check=False).stdout)
        masters = [first, start(2, [first]), start(3, [first])]
        wait_until(lambda: all_vote(masters), 90)
        yield masters


@pytest.mark.slow
@pytest.mark.parametrize("how", [signal.SIGKILL, signal.SIGSTOP, signal.SIGTERM])
def test_leader_is_lost_another_leads_and_it_returns(three, how):
    lost = leader_of(three)
    lost.send(how)
    rest = [master for master in three if master is not lost]
    wait_until(lambda: leader_of(rest))
    if how == signal.SIGSTOP:
        lost.send(signal.SIGCONT)
    else:
        lost.process.wait(60)
        lost.start()
    wait_until(lambda: all_vote(three))


def test_raft_library_loads_although_go_stops_some_of_its_threads() -> None:
    """A master hung at its start if Go's runtime did not run all goroutines of the library's
    initialization at once. A tiny memory limit forces that, by constant garbage collections."""
    load = "import ctypes, sys; ctypes.CDLL(sys.argv[1]).raft_layout()"
    for _ in range(3):
        run(sys.executable, "-c", load, STAGE / "lib/appendfs/appendfs-raft.so",
            env=environment(GOMEMLIMIT="1"), timeout=60)


@pytest.mark.slow
def test_leader_whose_disk_is_full_hands_over_and_nobody_hears_of_it(three, tmp_path):
    small = Path(three[1].directory)
    three[1].end()
    kept = tmp_path / "kept"
    small.rename(kept)
    small.mkdir()
    run("mount", "-t", "tmpfs", "-o", "size=200m", "tmpfs", small)
    try:
        shutil.copytree(kept, small, dirs_exist_ok=True)
        three[1].start()
        wait_until(lambda: all_vote(three))
        admin(three, "masters", "lead", three[1].address)
        wait_until(lambda: leader_of(three) is three[1])
        with open(small / "full", "wb") as full:
            os.posix_fallocate(full.fileno(), 0, shutil.disk_usage(small).free - (4 << 20))
        number = 0
        while leader_of(three) in (None, three[1]):
            number += 1
            run(APPENDFS, "mkdir", f"/made{number}", env=environment(
                APPENDFS_MASTER=",".join(one.address for one in three)
            ))
    finally:
        three[1].end()
        run("umount", small)


@pytest.mark.slow
def test_all_end_and_start_again(three):
    for master in three:
        master.end(signal.SIGKILL)
    for master in three:
        master.start()
    wait_until(lambda: all_vote(three))


@pytest.mark.slow
def test_master_is_replaced(three, tmp_path):
    """Another one joins, and the old one ends when it hears that it was removed."""
    new = Master(tmp_path / "m4", three)
    try:
        wait_until(lambda: len(members(three)) == 4)
        old = next(master for master in three if master is not leader_of(three))
        admin(three, "masters", "remove", old.address)
        assert old.process.wait(60) == 1
        assert "removed" in old.log()
        left = [master for master in three if master is not old] + [new]
        wait_until(lambda: all_vote(left))
    finally:
        new.end()


@pytest.mark.slow
def test_two_are_lost_for_good_and_the_third_goes_on_alone(three):
    kept, *lost = three
    for master in three:
        master.end(signal.SIGKILL)
    arguments = [STAGE / "sbin" / "appendfs-master", "--data-dir", kept.directory, "--alone"]
    told = run(*arguments, check=False, env=environment())
    assert "--yes-lose-names" in told.stdout + told.stderr
    run(*arguments, "--yes-lose-names", env=environment())
    kept.start()
    wait_until(lambda: admin([kept], "status", check=False).stdout)
    assert members([kept]) == []
    assert all(os.path.isdir(master.directory) for master in lost)


def test_nobody_joins_and_the_first_of_several_is_alone_again(tmp_path):
    master = Master(tmp_path / "m1")
    try:
        wait_until(lambda: admin([master], "status", check=False).stdout)
        admin([master], "masters", "add")
        wait_until(lambda: leader_of([master]) is master)
        left = json.loads(admin([master], "masters", "remove", master.address).stdout)
        assert left == {"removed": None, "left": []}
        assert members([master]) == []
        assert admin([master], "backup", tmp_path / "backup").returncode == 0
    finally:
        master.end()

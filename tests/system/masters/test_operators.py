"""What operators do with several masters, and what those who write notice of it."""

import os
import shutil
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from cluster import Cluster
from harness.disks import move
from harness.logs import append
from tools import wait_until

pytestmark = pytest.mark.several_masters

SECONDS = 90  # for a master to come back, or to join


@pytest.fixture(name="three")
def _three() -> Iterator[Cluster]:
    cluster = Cluster(masters=3)
    yield cluster
    cluster.close()


def leader_of(cluster: Cluster) -> str:
    """Its name in the cluster."""
    return cluster.name_of_server(wait_until(cluster.leader, SECONDS, "somebody leads"))


@contextmanager
def names_change(directory: Path) -> Iterator[list[int]]:
    """Names are made, moved and removed while the block runs, and files made and appended to; the
    list grows with each round. No call may fail."""
    directory.mkdir()
    rounds: list[int] = []
    errors: list[OSError] = []
    over = threading.Event()

    def work() -> None:
        while not over.is_set() and not errors:
            number = len(rounds)
            try:
                (directory / f"d{number}").mkdir()
                (directory / f"d{number}").rename(directory / f"moved{number}")
                append(directory / f"new{number}", "first\n")
                append(directory / "log", f"{number}\n")
                (directory / f"moved{number}").rmdir()
                rounds.append(number)
            except OSError as error:
                errors.append(error)

    thread = threading.Thread(target=work)
    thread.start()
    try:
        yield rounds
    finally:
        over.set()
        thread.join()
        assert not errors, errors  # instead of that nothing went on
    assert (directory / "log").read_text() == "".join(f"{number}\n" for number in rounds)
    made = {f"new{number}" for number in rounds} | {"log"}
    assert set(os.listdir(directory)) == made


def go_on(rounds: list[int]) -> None:
    """Some more rounds, begun and ended from now on."""
    so_far = len(rounds)
    wait_until(lambda: len(rounds) > so_far + 2, SECONDS, "names change")


@pytest.mark.slow
def test_the_leader_is_killed_and_nobody_is_told_of_an_error(three: Cluster) -> None:
    with names_change(three.m / "d") as rounds:
        for _ in range(2):
            go_on(rounds)
            lost = leader_of(three)
            three.kill(lost)
            go_on(rounds)
            assert leader_of(three) != lost
            three.restart(lost)
            wait_until(lambda: three.all_masters_vote(3), SECONDS, "the lost master has caught up")
    assert set(os.listdir(three.m2 / "d")) == set(os.listdir(three.m / "d"))


@pytest.mark.slow
def test_a_leader_that_stands_still_does_no_harm_when_it_wakes(three: Cluster) -> None:
    lost = leader_of(three)
    with names_change(three.m / "d") as rounds:
        go_on(rounds)
        three.kill(lost, "STOP")
        go_on(rounds)
        three.kill(lost, "CONT")
        go_on(rounds)
    wait_until(lambda: three.all_masters_vote(3), SECONDS, "it follows again")


@pytest.mark.slow
def test_a_master_is_replaced_while_names_change(three: Cluster) -> None:
    with names_change(three.m / "d") as rounds:
        three.cli("admin", "masters", "lead")
        go_on(rounds)
        lost = leader_of(three)
        address = three.process(lost)["address"]
        three.kill(lost)
        go_on(rounds)
        three.cli("admin", "masters", "remove", address)
        go_on(rounds)
    assert address not in three.master_states()
    assert len(three.master_states()) == 2


@pytest.mark.slow
def test_a_follower_on_an_old_copy_is_refused_until_it_has_its_newest_directory(
    three: Cluster, tmp_path: Path
) -> None:
    name = next(name for name in ("master2", "master3") if name != leader_of(three))
    address, directory = three.process(name)["address"], three.dir / name
    three.kill(name)
    shutil.copytree(directory, tmp_path / "old", ignore=shutil.ignore_patterns("*.sock"))
    three.restart(name)
    append(three.m / "log", "1\n")
    wait_until(
        lambda: three.all_masters_vote(3) and three.master_states()[address]["entries_behind"] == 0,
        SECONDS, "the follower has acknowledged the new file",
    )
    three.kill(name)
    move(directory, tmp_path / "newest")
    move(tmp_path / "old", directory)
    assert "is an old copy" in three.cli("cluster", "restart", name, "--dir", three.dir).stderr

    def is_refused() -> bool:
        return bool(three.master_states()[address]["role"] == "refused")

    wait_until(is_refused, SECONDS, "the follower is refused")
    three.cli("admin", "masters", "lead")
    append(three.m / "log", "2\n")
    wait_until(is_refused, SECONDS, "the next leader refuses the follower")
    assert any(f"{address} is refused" in reason for reason in three.admin_status()["reasons"])
    log = three.dir / "log" / f"{name}.log"
    wait_until(lambda: "is an old copy" in log.read_text(), SECONDS, "its log names the cause")
    wait_until(
        lambda: "master-rolled-back" in three.cli("admin", "events", "--json").stdout,
        SECONDS, "the leader reports an event",
    )

    three.kill(name)
    shutil.rmtree(directory)
    move(tmp_path / "newest", directory)
    three.restart(name)
    wait_until(lambda: three.all_masters_vote(3), SECONDS, "the follower votes again")
    assert not three.master_states()[address]["rolled_back"]


@pytest.mark.slow
def test_one_master_becomes_three_while_names_change() -> None:
    cluster = Cluster()
    try:
        append(cluster.m / "before", "1\n")
        with names_change(cluster.m / "d") as rounds:
            go_on(rounds)
            cluster.grow_masters(3)
            wait_until(lambda: cluster.all_masters_vote(3), SECONDS, "all have a vote")
            go_on(rounds)
            cluster.kill("master")
            go_on(rounds)
        assert (cluster.m / "before").read_text() == "1\n"
    finally:
        cluster.close()


@pytest.mark.slow
def test_a_master_was_removed_and_the_cluster_starts_again(three: Cluster) -> None:
    append(three.m / "log", "1\n")
    gone = leader_of(three)
    three.cli("admin", "masters", "remove", three.process(gone)["address"])
    three.stop()
    three.start()
    left = {process["name"] for process in three.status()["processes"]}
    assert gone not in left
    append(three.m / "log", "2\n")
    three.grow_masters(3)  # another one takes its place
    wait_until(lambda: three.all_masters_vote(3), SECONDS, "all have a vote")
    assert (three.m / "log").read_text() == "1\n2\n"

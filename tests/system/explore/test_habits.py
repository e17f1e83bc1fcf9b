"""A slice of `./dev explore --habits`, and tests of its oracle."""

from collections.abc import Iterator

import pytest

from chaos import network
from explore.habits.events import EVENTS
from explore.habits.fleet import Fleet, running_fleet
from explore.habits.programs import HABITS
from explore.habits.sequences import run_sequence
from explore.habits.trial import compare_bytes

SEQUENCES = (
    "rotation,listing,upgrade,backup,chmod,outage",
    "rotation,mapping,killed_readers,expiry,kill_in_outage",
    "distance,grep,splice,listing_in_outage,long_outage",
    "kill,failover,busy_rotation,compression,quota",
)


@pytest.fixture(scope="module")
def fleet() -> Iterator[Fleet]:
    if missing := network.available():
        pytest.skip(missing)
    with running_fleet() as running:
        yield running


@pytest.mark.slow
@pytest.mark.several_masters
@pytest.mark.seconds(600)
@pytest.mark.parametrize("events", SEQUENCES)
def test_programs_notice_nothing(fleet: Fleet, events: str) -> None:
    differences = run_sequence(fleet, tuple(events.split(",")), list(HABITS))
    assert not differences, "\n".join([*differences, f"replay: ./dev explore --events {events}"])


def test_slice_has_every_event() -> None:
    assert set(",".join(SEQUENCES).split(",")) == set(EVENTS)


@pytest.mark.parametrize("files, difference", [
    ([b"a 1\nb 1\n"], "line 2 is b'b 1"),
    ([b"a 2\na 1\nb 1\n"], "line 1 is b'a 2"),
    ([b"a 1\na 2\nb 1\n", b"b 1\n"], "local disk: missing"),
    ([b"a 1\na ", b"2\nb 1\n"], "file 1 of 2 ends inside a line"),
])
def test_oracle_rejects_a_wrong_log(files: list[bytes], difference: str) -> None:
    assert difference in compare_bytes(files, b"a 1\na 2\nb 1\n", is_shared=True)


def test_oracle_lets_only_different_users_interleave() -> None:
    files, local = [b"a 1\nb 1\n", b"a 2\n", b""], b"a 1\na 2\nb 1\n"
    assert not compare_bytes(files, local, is_shared=True)
    assert compare_bytes(files, local, is_shared=False)

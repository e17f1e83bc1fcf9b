"""A slice of `./dev explore --readers`."""

from collections.abc import Iterator

import pytest

from explore.readers.commands import READERS
from explore.readers.directory import Fleet, running_fleet
from explore.readers.events import EVENTS
from explore.readers.sequences import run_sequence

SEQUENCES = [
    "spool,rotation,importing,rename",
    "rotation,removal,logrotate,compression",
    "recreation,rotation,expiry",
    "relinking,short_job",
]


@pytest.fixture(scope="module")
def fleet() -> Iterator[Fleet]:
    with running_fleet() as running:
        yield running


@pytest.mark.slow
@pytest.mark.seconds(600)
@pytest.mark.parametrize("events", SEQUENCES)
def test_readers_get_the_log_or_name_the_gap(fleet: Fleet, events: str) -> None:
    differences = run_sequence(fleet, tuple(events.split(",")), list(READERS))
    replay = f"replay: ./dev explore --readers --events {events}"
    assert not differences, "\n".join([*differences, replay])


def test_slice_has_every_event() -> None:
    assert set(",".join(SEQUENCES).split(",")) == set(EVENTS)

"""A slice of `./dev explore --storms`."""

import pytest

from explore.storms.fleet import running_fleet
from explore.storms.sequences import MOUNTS, run_sequence


@pytest.mark.slow
@pytest.mark.seconds(600)
@pytest.mark.parametrize("events", ["quota,outage,drop,purge"])
def test_storm_hurts_only_its_own_log(events: str) -> None:
    with running_fleet() as fleet:
        differences = run_sequence(fleet, tuple(events.split(",")), MOUNTS)
        replay = f"replay: ./dev explore --storms --events {events}"
        assert not differences, "\n".join([*differences, replay])

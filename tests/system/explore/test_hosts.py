"""A slice of `./dev explore --hosts`."""

import pytest

from explore.hosts.fleet import running_fleet
from explore.hosts.sequences import run_sequence
from explore.hosts.service import WRITERS


@pytest.mark.slow
@pytest.mark.several_masters
@pytest.mark.seconds(600)
@pytest.mark.parametrize("events", [
    "lose_acks,power_off,dismiss,rotate,failover",
    "reinstall,cut_off,terminate",
    "lose_acks,revoke,come_back",  # of a guest
    "replace_all_masters,reboot",
    "provision_again,reboot,short_outage,rotate,terminate_in_outage",  # an ordinary day
    "rotate,flood,scale_in,scale_out,interrupted_import,lose,restore,scale_out",  # autoscaling
])
def test_line_is_delivered_or_its_host_is_named(events: str) -> None:
    with running_fleet() as fleet:
        differences = run_sequence(fleet, tuple(events.split(",")), WRITERS)
        replay = f"replay: ./dev explore --hosts --events {events}"
        assert not differences, "\n".join([*differences, replay])

"""The fault that starts all masters on old copies of their data directories."""

import shutil
import signal
from collections.abc import Callable

from chaos.hosts import Hosts
from harness.rollback import copy_contents, wait_until_servers_are_ahead
from tools import wait_until

DETECT_SECONDS = 30


def roll_back(cluster: Hosts) -> Callable[[], None]:
    """Returns once the masters have halted. The result gives them their newest directories back."""
    scratch = cluster.dir / "rollback"
    places = {name: cluster.hosts[name].place for name in cluster.masters}

    def send(number: int) -> None:
        for name in places:
            cluster.signal(name, number)

    def restart_on(source: str, keep_as: str = "") -> None:
        send(signal.SIGKILL)
        for name, place in places.items():
            cluster.wait_ended(name)
            if keep_as:
                copy_contents(place, scratch / keep_as / name)
            copy_contents(scratch / source / name, place)
        for name in places:
            cluster.start(name)

    def undo() -> None:
        restart_on("new")
        shutil.rmtree(scratch)

    send(signal.SIGSTOP)
    for name, place in places.items():
        copy_contents(place, scratch / "old" / name)
    send(signal.SIGCONT)
    wait_until(lambda: cluster.admin_status(), what="a master leads")
    servers = [cluster.hosts[name].place for name in cluster.servers]
    wait_until_servers_are_ahead(cluster, servers, scratch)
    restart_on("old", keep_as="new")
    wait_until(
        lambda: cluster.admin_status()["rolled_back"], DETECT_SECONDS, "the rollback is detected"
    )
    return undo

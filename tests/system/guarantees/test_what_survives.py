"""Each cell of the table "What survives what": a test for each row, a host for each column."""

import contextlib
import errno
import itertools
import re
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

import pytest

from cluster import Cluster
from guarantees.recommended import LOGGER, NO_OPTIONS, Host, mounted_host
from harness.fleet import Fleet
from harness.logs import rotate
from harness.outages import outage
from harness.processes import kill_daemon
from software.recipes import DOCS
from tools import wait_until

pytestmark = [pytest.mark.several_masters, pytest.mark.seconds(400)]

OPTIONS = {"no options": NO_OPTIONS, "`ack=commit`": "ack=commit", "`logger`": LOGGER}


def read_table() -> dict[str, dict[str, str]]:
    """Returns the promise for each event and each set of mount options."""
    section = (DOCS / "log-software.md").read_text().split("# What survives what\n")[1]
    (_, *columns), *rows = (line.split(" | ") for line in re.findall(
        r"^\| (.*) \|$", section.split("\n#")[0], re.MULTILINE))
    return {
        event: dict(zip((OPTIONS[column] for column in columns), itertools.accumulate(
            cells, lambda left, cell: left if cell == "the same" else cell), strict=True))
        for event, *cells in rows
    }


TABLE = read_table()
CRASH, KILL, REBOOT, POWER_LOSS, DISK_LOSS, LONG_OUTAGE, BOOT = TABLE


@dataclass
class Cell:
    promise: str
    host: Host

    def __post_init__(self) -> None:
        """Leaves the service with a descriptor from before a rotation."""
        self.log = f"{self.host.name}.log"
        self.descriptor = self.host.open(self.log)
        self.written: list[str] = []
        self.write("rotated", synced=True)
        self.host.await_drained()
        rotate(self.host.cluster, self.host.path(self.log))
        self.write("delivered", synced=True)
        self.host.await_drained()
        if not self.host.has_spool:
            self.write("committed" if "ack=commit" in self.host.options else "new")

    def write(self, line: str, synced: bool = False) -> None:
        self.written.append(line)
        (self.host.write_synced if synced else self.host.write)(self.descriptor, line)

    def write_during_outage(self) -> None:
        """Writes each kind of line that these options accept without the cluster."""
        if not self.host.has_spool:
            return
        # The spool writes the second line only after it has synced the first.
        for line in "old", "recent":
            self.write(line)
            wait_until(lambda: line in self.host.spooled_lines(self.log))
        self.write("synced locally", synced=True)
        self.write("new")

    def write_unfinished_line(self) -> None:
        self.host.service.call("write", self.descriptor, b"unfinished")
        self.written.append("unfinished")

    def check(self) -> None:
        may_be_lost = {
            "all lines": [],
            "logging goes on": [],
            "synced lines, and others older than about a second": ["new", "recent"],
            "synced lines": ["new", "recent", "old"],
            "lines that the cluster has": ["new", "recent", "old", "synced locally"],
        }[self.promise]
        self.host.await_drained()
        found = self.host.lines_of(self.log)
        assert found == self.written[:len(found)], self.host.options
        assert set(self.written[len(found):]) <= set(may_be_lost), self.host.options


@contextlib.contextmanager
def row(
    cluster: Cluster, fleet: Fleet, event: str, more_options: str = "timeout=5m"
) -> Iterator[list[Cell]]:
    with contextlib.ExitStack() as stack:
        yield [
            Cell(promise, stack.enter_context(
                mounted_host(cluster, fleet, f"host{number}", f"{options},{more_options}")))
            for number, (options, promise) in enumerate(TABLE[event].items())
        ]


def for_each(cells: list[Cell], action: Callable[[Cell], None]) -> None:
    with ThreadPoolExecutor(len(cells)) as pool:
        list(pool.map(action, cells))


def test_daemon_crashes_and_is_upgraded(cluster: Cluster, fleet: Fleet) -> None:
    def crash(cell: Cell) -> None:
        keeper = cell.host.stats()["pid"]
        cell.write_during_outage()
        kill_daemon(keeper)
        wait_until(cell.host.stats)

    with row(cluster, fleet, CRASH) as cells:
        with outage(cluster, kill=True):
            for_each(cells, crash)
        for cell in cells:
            cell.write("before the upgrade")
            cell.write_unfinished_line()
            kill_daemon(cell.host.stats()["pid"])
            wait_until(cell.host.stats)
            cluster.cli("mount-restart", cell.host.point)
            cell.host.service.call("close", cell.descriptor)
            cell.check()


def lose_disk(host: Host) -> None:
    host.kill_mount()
    host.replace_disk()


@pytest.mark.parametrize("event, fail, options", [
    (KILL, Host.kill_mount, "rw"), (KILL, Host.kill_mount, "nokeeper"),
    (POWER_LOSS, Host.cut_power, "rw"), (DISK_LOSS, lose_disk, "rw"),
], ids=["keeper", "daemon", "power", "disk"])
def test_host_loses(
    cluster: Cluster, fleet: Fleet, event: str, fail: Callable[[Host], None], options: str
) -> None:
    def write_and_fail(cell: Cell) -> None:
        cell.write_during_outage()
        fail(cell.host)

    with row(cluster, fleet, event, f"timeout=5m,{options}") as cells:
        with outage(cluster, kill=True):
            for_each(cells, write_and_fail)
        for cell in cells:
            cell.host.mount()
            cell.check()


def test_host_reboots_in_order(cluster: Cluster, fleet: Fleet) -> None:
    with row(cluster, fleet, REBOOT) as cells:
        for cell in cells:
            cell.write("new")
            cell.write_unfinished_line()
            cell.host.restart_service()
            cell.host.unmount()
            cell.host.mount()
            cell.check()


def test_outage_outlasts_the_timeout(cluster: Cluster, fleet: Fleet) -> None:
    def works(call: Callable[[], object]) -> bool:
        try:
            call()
        except OSError as error:
            assert error.errno == errno.EIO
            return False
        return True

    def try_calls(cell: Cell) -> None:
        goes_on = {"calls fail with `EIO`": False, "logging goes on": True}[cell.promise]
        assert works(lambda: cell.write("first", synced=True)) == goes_on, cell.host.options
        assert works(lambda: cell.host.open(f"new-{cell.log}")) == goes_on, cell.host.options

    with row(cluster, fleet, LONG_OUTAGE, "timeout=10s") as cells:
        spooling = [cell for cell in cells if cell.host.has_spool]
        with outage(cluster, kill=True):
            for_each(cells, try_calls)
            for cell in spooling:  # the failed calls have shown that the timeout has passed
                cell.write("late", synced=True)
        for cell in spooling:
            cell.host.await_drained()
            assert cell.host.lines_of(cell.log) == cell.written


def test_host_boots_during_an_outage(cluster: Cluster, fleet: Fleet) -> None:
    def boot(cell: Cell) -> None:
        if cell.promise == "no mount":
            with pytest.raises(AssertionError, match="master"):
                cell.host.mount(connect_timeout="1s")
            assert not cell.host.point.is_mount()
        else:
            cell.host.mount(connect_timeout="1s")
            cell.descriptor = cell.host.open(cell.log)
            cell.write("booted", synced=True)

    with row(cluster, fleet, BOOT) as cells:
        for cell in cells:
            cell.host.restart_service()
            cell.host.unmount()
        with outage(cluster, kill=True):
            for_each(cells, boot)
        for cell in cells:
            if cell.promise != "no mount":
                cell.check()

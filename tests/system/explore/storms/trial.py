"""The services of one sequence, and the promises that hold after each of their rounds."""

import contextlib
import errno
import random
import socket
import time
from collections.abc import Callable, Iterator
from dataclasses import replace

from cluster import PATIENCE
from explore.program import HANG_SECONDS
from explore.storms.fleet import MIB, QUEUE_BYTES, SPOOL_BYTES, Fleet, bytes_below
from explore.storms.oracle import LINE_BYTES, Limits
from explore.storms.services import QUIET, STORMS, Service
from tools import wait_until

SMALL_STORM = MIB
LARGE_STORM = 2 * (SPOOL_BYTES + QUEUE_BYTES)  # it reaches each limit that an event sets
# With full chunkservers, the quiet logs together must fit their shares of a reserve of 640 KiB.
QUIET_BYTES = LINE_BYTES
# docs/design/spool.md: records in flight, a segment with its last batch, and a MiB for refused/.
SPOOL_OVERSHOOT = 2 * SPOOL_BYTES // 32 + 2 * MIB
STALL_SECONDS = 2  # only ends the wait for a writer that is allowed to block


class Trial:
    def __init__(self, fleet: Fleet, storm_mounts: list[str], draw: random.Random) -> None:
        self.fleet, self.cluster, self.draw = fleet, fleet.cluster, draw
        self.limits, self.when = Limits(), "at the start"
        self.are_servers_paused = False
        self.has_ballast_filled_host = False  # otherwise only the spool can have done that
        self.differences: dict[str, str] = {}  # the first one for each promise
        self.storms = [Service(fleet, mount, f"{STORMS}/{mount}.log") for mount in storm_mounts]
        self.quiet: list[Service] = []

    def close(self) -> None:
        for service in self.services:
            service.close()

    @property
    def services(self) -> list[Service]:
        return [*self.storms, *self.quiet]

    def limit(self, **changes: bool) -> None:
        self.limits = replace(self.limits, **changes)

    def differs(self, promise: str, text: str) -> None:
        self.differences.setdefault(promise, f"{self.when}: {text}")

    def expect(self, promise: str, condition: Callable[[], object]) -> None:
        """Waits for the condition. The sequence continues without it, to find more."""
        if promise not in self.differences:
            try:
                wait_until(condition, PATIENCE, promise)
            except AssertionError as error:
                self.differs(promise, str(error))

    def add_quiet_services(self) -> None:
        """A new log needs a name and a chunk, which the older quiet logs already have."""
        for mount in self.fleet.mounts:
            self.quiet.append(Service(self.fleet, mount, f"{QUIET}/{mount}{len(self.quiet)}.log"))

    def start_quiet_services(self) -> None:
        for service in self.quiet:
            service.began_in_outage |= self.limits.outage and not service.is_open
            service.start(QUIET_BYTES)

    @contextlib.contextmanager
    def storming(self, size: int) -> Iterator[None]:
        """The quiet services write beside the storms, and again when those have hit their limit."""
        for storm in self.storms:
            storm.start(size, self.draw.choice((8, 32, 128)))
        self.start_quiet_services()
        yield
        self.await_bursts()
        self.add_quiet_services()
        self.start_quiet_services()
        self.await_bursts()

    def storm(self, size: int) -> None:
        with self.storming(size):
            pass

    def await_bursts(self) -> None:
        def has_ended(service: Service) -> bool:
            may_block = self.are_servers_paused and (
                service.is_storm or not service.has_spool or self.limits.host)
            return not service.is_busy or (
                may_block and time.monotonic() > service.last_progress + STALL_SECONDS)

        def have_ended() -> bool:
            self.check_budget()
            waiting = [service.path for service in self.services if not has_ended(service)]
            assert not waiting, waiting
            return True

        wait_until(have_ended, 2 * HANG_SECONDS, "the services' calls return")
        self.check_errors()

    def check_budget(self) -> None:
        if (size := bytes_below(self.fleet.spool)) > SPOOL_BYTES + SPOOL_OVERSHOOT:
            self.differs("budget", f"the spool directory has {size / MIB:.2f} MiB, with a "
                                   f"spool_size of {SPOOL_BYTES // MIB} MiB")
        if not self.has_ballast_filled_host and not self.fleet.disks["host"].free_bytes:
            self.differs("free space", "the spool has filled the host's disk")

    def check_errors(self) -> None:
        for one in self.services:
            while one.unjudged:
                failure = one.unjudged.pop()
                allowed = self.limits.allowed_errors(
                    failure.call, one.is_storm, one.has_spool, one.began_in_outage)
                if failure.error not in allowed:
                    self.differs(f"{failure} {one.is_storm} {one.mount}",
                                 f"{failure.call} of {one.path} fails with "
                                 f"{errno.errorcode[failure.error]}; {self.limits}")

    def are_served(self, services: list[Service]) -> bool:
        """For `expect`. A service whose last call has failed tries again."""
        unserved = [one for one in services if not one.is_delivered() or one.failure]
        report = {one.path: one.failure or "lines are missing" for one in unserved}
        for service in unserved:
            if service.failure:
                service.start(LINE_BYTES)
        assert not unserved, report
        return True

    def check_round(self) -> None:
        def is_reported() -> bool:
            return self.cluster.admin_status()["health"] != "ok" or self.are_served(self.services)

        if not self.limits.servers and not self.limits.master:
            self.expect("the quiet logs reach the cluster", lambda: self.are_served(self.quiet))
        self.expect("health is not ok while appends are refused", is_reported)
        self.expect("the idle spool directory is within spool_size",
                    lambda: bytes_below(self.fleet.spool) <= SPOOL_BYTES)
        self.await_bursts()

    def await_service(self) -> None:
        """After the end of all limits. Until a mount learns of it, the old errors are allowed."""
        for service in self.services:
            service.start(LINE_BYTES)  # a write reports the pending error of an earlier record
        self.expect("all logs continue", lambda: self.are_served(self.services))
        self.await_bursts()
        self.limits = Limits()

    def check_top(self, refused: str | None = None) -> None:
        def names_storms() -> bool:
            logs = self.cluster.json(*command)["logs"]
            named = [log for log in logs if log["refused"] == refused][:len(self.storms)]
            assert {log["path"] for log in named} == {one.path for one in self.storms}, logs
            return all(socket.gethostname() in [one["host"] for one in log["hosts"]]
                       for log in named)

        command = ("admin", "top", "--logs", "--once")
        if (result := self.cluster.cli(*command, check=False)).returncode:
            self.differs("top", f"admin top fails: {result.stderr.splitlines()[0]}")
        else:
            self.expect("admin top names the storms and their host", names_storms)

    def compare_logs(self) -> None:
        for service in self.services:
            for text in service.ledger.differences(service.stored()):
                self.differs(text, text)

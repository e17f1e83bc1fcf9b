"""Steps the wall clock of chosen processes."""

import struct
import time
from pathlib import Path

from cluster import Questions
from tools import run, wait_until

TEN_YEARS = 3653 * 24 * 3600


class WallClock:
    """The wall clock of the processes that have `settings` in their environment."""

    def __init__(self, directory: Path) -> None:
        library = directory / "stepped_clock.so"
        source = Path(__file__).with_name("stepped_clock.c")
        run("cc", "-O1", "-Wall", "-shared", "-fPIC", "-o", library, source, "-ldl")
        self._step = directory / "step"
        self._step.write_bytes(bytes(16))
        self.settings = {"LD_PRELOAD": str(library), "STEPPED_CLOCK": str(self._step)}

    def put(self, seconds: float) -> None:
        """Sets the clock's offset from the machine's clock."""
        self._write(0, seconds)

    def sleep(self, seconds: int) -> None:
        """Sets the total time for which the machine appears to have been suspended."""
        self._write(8, seconds)

    def _write(self, place: int, seconds: float) -> None:
        with open(self._step, "r+b") as file:
            file.seek(place)
            file.write(struct.pack("=q", int(seconds * 10**9)))


def wait_for_cluster_time(cluster: Questions) -> None:
    """Waits until the chunkservers have adopted a step of all clocks.

    Each reports the step in its second heartbeat after it, and learns the new agreed time from the
    response to its third. The fourth shows that this response has arrived.
    """
    def wait_for_heartbeats() -> None:
        began = time.monotonic()

        def all_have_reported() -> bool:
            waited_ms = 1000 * (time.monotonic() - began)
            servers = cluster.json("admin", "servers")
            return all(one["heartbeat_age_ms"] < waited_ms for one in servers if one["alive"])

        wait_until(all_have_reported, what="each chunkserver has sent a heartbeat")

    for _ in range(4):
        wait_for_heartbeats()

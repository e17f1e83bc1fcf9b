"""./dev bench spool [--minutes N] [--lines N] [--programs N] [--ack-spool]

Programs log to a mount with a spool while the whole cluster is away for some minutes. Tells how
long their write(2) took at most, how much was spooled, how quickly it was in the files afterwards,
and whether each line is there once and in order.
"""

import argparse
import json
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

from cluster import Cluster
from lines import parse_line
from tools import DIES_WITH_US, wait_until

HERE = Path(__file__).resolve().parent
BEFORE_SECONDS, AFTER_SECONDS = 10, 10  # of logging while the cluster is there
PROMISED_SECONDS = 0.1


class Loggers:
    def __init__(self, directory: Path, scratch: Path, programs: int, lines: int) -> None:
        self.names = [f"p{i}" for i in range(programs)]
        self._scratch, self._stop = scratch, scratch / "stop"
        self._processes = [
            subprocess.Popen([
                *DIES_WITH_US, sys.executable, str(HERE / "logger.py"), str(directory / name), name,
                str(lines / programs), str(self._stop), str(scratch / f"{name}.json"),
            ])
            for name in self.names
        ]

    def finish(self) -> dict[str, dict[str, Any]]:
        self._stop.touch()
        for process in self._processes:
            assert process.wait(120) == 0, "a program that logs has failed"
        return {
            name: json.loads((self._scratch / f"{name}.json").read_text(encoding="ascii"))
            for name in self.names
        }


def longest(reports: dict[str, dict[str, Any]], call: str, begin: float, end: float) -> float:
    """Milliseconds of one "write" or "nap", of all programs."""
    inside = [
        seconds for report in reports.values()
        for second, seconds in report["longest"][call].items() if int(begin) <= int(second) < end
    ]
    return 1000 * max(inside, default=0)


def whats_wrong(path: Path, writer: str, lines: int) -> str:
    """Empty: each line is there once and in order."""
    due = 0
    with path.open("rb") as log:
        for line in log:
            found = parse_line(line)
            if found != (writer, due):
                return f"{path.name}: {found} where {due} was due"
            due += 1
    return "" if due == lines else f"{path.name}: {due} lines of {lines}"


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench spool", description=__doc__.split("\n")[2])
    parser.add_argument("--minutes", type=float, default=10, help="how long the cluster is away")
    parser.add_argument("--lines", type=int, default=5000, help="a second, of all programs")
    parser.add_argument("--programs", type=int, default=4)
    parser.add_argument("--ack-spool", action="store_true", help="mount with ack=spool")
    arguments = parser.parse_args()

    scratch = Path(tempfile.mkdtemp(prefix="appendfs-spool-"))
    cluster = Cluster(mounts=1)
    try:
        options = f"spool={cluster.dir}/spool" + (",ack=spool" if arguments.ack_spool else "")
        with cluster.mounted(options) as point:

            def spooled() -> int:
                return cluster.json("mount-stats", point)["spool"]["bytes"]

            loggers = Loggers(point, scratch, arguments.programs, arguments.lines)
            begin = time.monotonic()
            time.sleep(BEFORE_SECONDS)
            away = time.monotonic()
            cluster.lose_power()
            time.sleep(arguments.minutes * 60)
            most = spooled()
            back = time.monotonic()
            cluster.start()
            print(f"the cluster was away for {time.monotonic() - away:.0f} s", flush=True)
            wait_until(lambda: spooled() == 0, 60 + 60 * arguments.minutes, "the spool is empty")
            empty = time.monotonic()
            time.sleep(AFTER_SECONDS)
            end = time.monotonic()
            reports = loggers.finish()
        print(f"spooled at most {most / 2**20:.0f} MiB; empty {empty - back:.0f} s after the start")
        for what, first, last in (
            ("before", begin, away), ("while it was away", away, back),
            ("while the spool was emptied", back, empty), ("afterwards", empty, end),
        ):
            write, nap = (longest(reports, call, first, last) for call in ("write", "nap"))
            print(f"longest write(2) {what}: {write:.1f} ms; longest nap of 1 ms: {nap:.1f}")
        wrong = [
            whats_wrong(cluster.m / name, name, report["lines"])
            for name, report in reports.items()
        ]
        errors = sum(report["errors"] for report in reports.values())
        lines = sum(report["lines"] for report in reports.values())
        print(f"{lines} lines, {errors} errors: {'; '.join(filter(None, wrong)) or 'all there'}")
        slow = longest(reports, "write", begin, end) > 1000 * PROMISED_SECONDS
        sys.exit(1 if errors or any(wrong) or slow else 0)
    finally:
        cluster.close()
        subprocess.run(["rm", "-rf", scratch], check=False)


main()

"""Compares AppendFS with MooseFS, GlusterFS, CephFS, NATS JetStream and the local disk. Only one
system runs at a time, because some stay busy for minutes after a workload. The workloads check what
was stored."""

import argparse
import json
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

from cluster import STAGE
from peers import report
from peers.measure import ROW_GROUPS
from peers.systems import PEERS, SYSTEMS

DOCS = Path(__file__).resolve().parents[3] / "docs"
# The manual leaves out the cluster with one master and no TLS, which it does not recommend.
DOCUMENTED = [system for system in SYSTEMS if system != "AppendFS"]
TABLE = re.compile(r"(?<=<!-- Written by ./dev bench peers --write -->\n\n)(\|.*\n)*")


def measure(
    column: str, system: str, stage: Path, options: argparse.Namespace, results: report.Results,
) -> None:
    with tempfile.TemporaryDirectory(prefix="appendfs-peers-") as data:
        log = Path(data, "log")
        with open(log, "wb") as errors:
            done = subprocess.run([
                "unshare", "--net", "--mount-proc", "--pid", "--kill-child", sys.executable, "-m",
                "peers.measure", system, data, options.programs, str(options.scale), *options.rows,
            ], stdout=subprocess.PIPE, stderr=errors, timeout=3600,
                env=os.environ | {"APPENDFS_STAGE": str(stage)})
        if done.returncode != 0:
            sys.exit(f"{column} failed:\n{log.read_text(errors='replace')[-3000:]}")
    for line in done.stdout.splitlines():
        result = json.loads(line)
        if result.get("remark"):
            print(f"{column}, {result['phase']}: {result['remark']}", file=sys.stderr)
            if system not in PEERS:
                sys.exit(1)
        results.setdefault(column, {}).setdefault(result["phase"], []).append(result)
    os.sync()  # what this system has left behind is not the next one's load


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench peers", description=__doc__)
    parser.add_argument("--only", nargs="+", choices=SYSTEMS, default=DOCUMENTED)
    parser.add_argument("--rows", nargs="+", choices=ROW_GROUPS, default=list(ROW_GROUPS))
    parser.add_argument("--baseline", type=Path, metavar="STAGE",
                        help="also measure production, logger and fleet with this install tree")
    parser.add_argument("--turns", type=int, default=3, help="how often each system is started")
    parser.add_argument("--scale", type=float, default=0.5, help="of the workloads' full size")
    parser.add_argument("--programs", default=str(STAGE.parent / "tests/bench"),
                        help="the directory of appendfs-bench and appendfs-broker-load")
    parser.add_argument("--write", action="store_true",
                        help="replace the table in docs/benchmarks.md, and docs/peers.svg")
    options = parser.parse_args()
    is_complete = options.only == DOCUMENTED and options.rows == list(ROW_GROUPS)
    if options.write and not is_complete:
        parser.error("--write needs all systems and rows: omit --only and --rows")
    if options.baseline and not (options.baseline / "bin/appendfs").exists():
        parser.error(f"--baseline: {options.baseline} has no bin/appendfs")
    columns: dict[str, tuple[str, Path]] = {}
    for system in options.only:
        if options.baseline and system in ("production", "logger", "fleet"):
            columns[f"baseline {system}"] = system, options.baseline
        columns[system] = system, STAGE
    results: report.Results = {}
    for turn in range(options.turns):
        for column, (system, stage) in columns.items():
            print(f"turn {turn + 1} of {options.turns}: {column}", file=sys.stderr, flush=True)
            measure(column, system, stage, options, results)
    print(report.table(results), end="")
    if options.write:
        table = report.table({one: results[one] for one in DOCUMENTED})  # without a baseline
        page = DOCS / "benchmarks.md"
        text, found = TABLE.subn(lambda _: table, page.read_text())
        if found != 1:
            sys.exit(f"{page} has no place for the table")
        page.write_text(text)
        (DOCS / "peers.svg").write_text(report.chart(results))


if __name__ == "__main__":
    main()

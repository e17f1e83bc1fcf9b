"""Measures what common tools lose when they read a growing log through a `logger` mount, in seconds
against a local copy. The kernel does not cache such a file, so each read is a FUSE request."""

import argparse
import contextlib
import os
import statistics
import subprocess
import time
from pathlib import Path

from cluster import Cluster
from harness.logger_mount import logger_mount
from harness.logs import opened, write_synced

TOOLS = ("tail", "grep -c status=500", "sed -n /status=500/p", "cut -c1-10", "mawk /status=500/")
TURNS = 3


def seconds(tool: str, log: Path) -> float:
    """Returns the median after a first run, which fills the caches."""
    times = []
    for _ in range(TURNS + 1):
        start = time.monotonic()
        # grep stops at its first match if its output is /dev/null.
        subprocess.run([*tool.split(), log], stdout=subprocess.PIPE, check=True)
        times.append(time.monotonic() - start)
    return statistics.median(times[1:])


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench read-tools", description=__doc__)
    parser.add_argument("--megabytes", type=int, default=100, help="of the log; default: 100")
    megabytes = parser.parse_args().megabytes
    block = "".join(f"{os.urandom(16).hex()} status={500 if number == 0 else 200} ".ljust(199, "x")
                    + "\n" for number in range(5000)).encode()
    with contextlib.closing(Cluster(mounts=1)) as cluster, logger_mount(cluster, "web1") as host:
        log, local = host.point / "app.log", cluster.dir / "local.log"
        local.write_bytes(block * megabytes)
        with opened(log) as writer:
            for _ in range(megabytes):
                write_synced(writer, block)
            host.await_drained()
            print(f"{'seconds':24} {'mount':>6} {'local':>6} {'lost':>6} {'ratio':>6}")
            for tool in TOOLS:
                ours, base = seconds(tool, log), seconds(tool, local)
                print(f"{tool:24} {ours:6.2f} {base:6.2f} {ours - base:6.2f} {ours / base:6.1f}")


if __name__ == "__main__":
    main()

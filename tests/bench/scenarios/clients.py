"""./dev bench clients [--clients N] [--open]

What many hosts cost a master: its memory while so many clients are connected and idle, and how long
after it was killed each of them has been served again. The clients are the library's, a hundred to
a process, and take most of the processor time that the second figure tells of.
"""

import argparse
import contextlib
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

from cluster import STAGE, Cluster, environment
from tools import DIES_WITH_US

PER_PROCESS = 100
IDLE_SECONDS = 20
ROUNDS = 3


class Crowd:
    """So many clients."""

    def __init__(self, master: str, count: int) -> None:
        variables = environment(PYTHONPATH=str(STAGE / "lib" / "python3" / "dist-packages"))
        program = Path(__file__).with_name("crowd.py")
        self._processes = [
            subprocess.Popen(
                [*DIES_WITH_US, sys.executable, program, master,
                 str(min(PER_PROCESS, count - number))],
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=variables,
            )
            for number in range(0, count, PER_PROCESS)
        ]
        for said in self._answers():
            assert said == "ready", said

    def _answers(self) -> Iterator[str]:
        for process in self._processes:
            assert process.stdout
            yield process.stdout.readline().strip()

    def ask(self) -> None:
        for process in self._processes:
            assert process.stdin
            process.stdin.write("\n")
            process.stdin.flush()

    def served_at(self) -> float:
        """When the last one of them had his answer."""
        return max(map(float, self._answers()))

    def close(self) -> None:
        for process in self._processes:
            process.kill()
            process.communicate()


def resident_mib(cluster: Cluster) -> float:
    status = Path(f"/proc/{cluster.process('master')['pid']}/status").read_text(encoding="ascii")
    return int(status.split("VmRSS:")[1].split()[0]) / 1024


def processor_seconds(cluster: Cluster) -> float:
    stat = Path(f"/proc/{cluster.process('master')['pid']}/stat").read_text(encoding="ascii")
    return sum(map(int, stat.rsplit(")", 1)[1].split()[11:13])) / 100


def tell(cluster: Cluster, count: int) -> None:
    time.sleep(IDLE_SECONDS)
    alone = resident_mib(cluster)
    with contextlib.closing(Crowd(cluster.master, count)) as crowd:
        time.sleep(IDLE_SECONDS)
        together, used = resident_mib(cluster), processor_seconds(cluster)
        time.sleep(IDLE_SECONDS)
        used = processor_seconds(cluster) - used
        print(f"memory of the master: {alone:.1f} MiB, with {count} idle clients "
              f"{together:.1f} MiB: {together - alone:.1f} MiB more")
        print(f"processor time of the master meanwhile: {used / IDLE_SECONDS:.1%} of a core")
        for _ in range(ROUNDS):
            cluster.kill("master")
            began = time.monotonic()
            crowd.ask()
            cluster.restart("master")
            serves = time.monotonic()
            all_served = crowd.served_at()
            print(f"killed and restarted: answers after {serves - began:.1f} s, all {count} "
                  f"clients are served after {all_served - began:.1f} s")


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="./dev bench clients", description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("--clients", type=int, default=1000, help="default: 1000")
    parser.add_argument("--open", action="store_true", help="in an open cluster, to compare")
    arguments = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("bench clients: stopped"))
    with contextlib.closing(Cluster(mounts=1, closed=not arguments.open)) as cluster:
        tell(cluster, arguments.clients)


if __name__ == "__main__":
    main()

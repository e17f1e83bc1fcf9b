"""./dev bench grep: CPU time of `appendfs grep -F -f` beside GNU grep on a local copy."""

import contextlib
import os
import random
import resource
import statistics
from pathlib import Path

from cluster import APPENDFS, Cluster, environment
from tools import run

ROUNDS = 3
LINES = 1_000_000


def cpu_seconds(servers: list[int]) -> float:
    """Of the servers and of all commands that have ended."""
    fields = [Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split() for pid in servers]
    ticks = sum(int(one[11]) + int(one[12]) for one in fields)
    commands = resource.getrusage(resource.RUSAGE_CHILDREN)
    return ticks / os.sysconf("SC_CLK_TCK") + commands.ru_utime + commands.ru_stime


def main() -> None:
    choice = random.Random(1)

    def request_id() -> str:
        return f"{choice.getrandbits(128):032x}"

    def address() -> str:
        return "10." + ".".join(str(choice.randrange(256)) for _ in range(3))

    with contextlib.closing(Cluster(mounts=0)) as cluster:
        ids = [request_id() for _ in range(LINES)]
        log, strings = cluster.dir / "access.log", cluster.dir / "strings"
        log.write_text("".join(
            f'{address()} - - [01/Mar/2025:12:00:00 +0000] "GET /orders/{number} HTTP/1.1" '
            f"200 {one}\n"
            for number, one in enumerate(ids)
        ))
        cluster.cli("compress", "/", "off")
        cluster.cli("put", log, "/access.log")
        servers = [cluster.process(name)["pid"] for name in ("master", "cs1", "cs2", "cs3")]
        env = environment(APPENDFS_MASTER=cluster.master, LC_ALL="C.UTF-8", **cluster.identity())
        flags = ["-F", "-f", strings]
        commands = ([APPENDFS, "grep", *flags, "/access.log"], ["grep", *flags, log])
        for name, wanted in (
            ("1,000 ids", choice.sample(ids, 1000)),
            ("10,000 ids", choice.sample(ids, 10_000)),
            ("10,000 addresses", [address() for _ in range(10_000)]),
        ):
            strings.write_text("\n".join(wanted) + "\n")
            times: tuple[list[float], list[float]] = ([], [])
            outputs = set()
            for _ in range(ROUNDS):
                for seconds, command in zip(times, commands):
                    before = cpu_seconds(servers)
                    outputs.add(run(*command, env=env).stdout)
                    seconds.append(cpu_seconds(servers) - before)
            assert len(outputs) == 1
            ours, gnu = (statistics.median(seconds) for seconds in times)
            print(f"{name}: appendfs grep {ours:.2f} s, GNU grep {gnu:.2f} s: {ours / gnu:.2f} x")


if __name__ == "__main__":
    main()

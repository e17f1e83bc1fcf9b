"""Measures searches of a whole fleet, beside ripgrep on local copies and beside VictoriaLogs.

The figures are CPU seconds of the command and of all servers. A peer that is not in PATH is left
out. The week is written in a minute or two, so "the last minutes" are a last 1.2 % of the bytes.
"""

import argparse
import contextlib
import http.client
import json
import os
import resource
import shlex
import shutil
import statistics
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from cluster import STAGE, Cluster, environment
from harness.console import console_of
from ports import first_port
from scenarios.search_fleet import REQUEST_ID, SearchFleet
from tools import bash, daemon, run, wait_until

ROUNDS = 5


class Question(NamedTuple):
    name: str
    ours: str  # the options of appendfs grep -r
    ripgrep: str
    peer: str  # in LogsQL


def questions(fleet: SearchFleet) -> list[Question]:
    def like_ripgrep(name: str, options: str, peer: str) -> Question:
        return Question(name, options, options.replace("-E ", "") + " .", peer)

    part, regex = REQUEST_ID[4:16], '"status":50[24],"duration_ms":8[0-9]{2},'
    phrase = "Connection reset by peer"
    return [
        like_ripgrep("a request id", REQUEST_ID, REQUEST_ID),
        like_ripgrep("part of an id", part, f'~"{part}"'),
        like_ripgrep("a word in any case", "-iw deadlock", "i(deadlock)"),
        Question("the newest 100 errors", "--last 100 -w ERROR",
                 "-w --sort modified ERROR . | tail -n 100",
                 "ERROR | sort by (_time desc) limit 100"),
        Question("two words", "-w timeout --and payment", "-w timeout . | rg -w payment",
                 "timeout payment"),
        like_ripgrep("a phrase", f"-w '{phrase}'", f'"{phrase}"'),
        Question("errors per host", "-cw ERROR", "-cw --include-zero ERROR .",
                 "ERROR | stats by (host) count()"),
        like_ripgrep("a regular expression", f"-E '{regex}'", f"~`{regex}`"),
        Question("all lines of the last minutes", f"--since @{fleet.lines_since} --merge ''",
                 "-g '*.now' '' .", "_time:30m | sort by (_time)"),
    ]


def measure(command: str, servers: list[int], **options: object) -> tuple[float, float, int]:
    """Returns the median CPU and elapsed seconds after a first run, and the lines printed."""
    def cpu_seconds() -> float:
        children = resource.getrusage(resource.RUSAGE_CHILDREN)
        # These are the ids that clock_getcpuclockid(3) returns.
        return children.ru_utime + children.ru_stime + sum(
            time.clock_gettime(~pid << 3 | 2) for pid in servers)

    rounds = []
    for _ in range(ROUNDS + 1):
        before, start = cpu_seconds(), time.monotonic()
        lines = int(bash(f"{command} | wc -l", timeout=600, **options).stdout)
        rounds.append((cpu_seconds() - before, time.monotonic() - start))
    return (statistics.median(cpu for cpu, _ in rounds[1:]),
            statistics.median(elapsed for _, elapsed in rounds[1:]), lines)


@contextlib.contextmanager
def victoria_logs(directory: Path, local: Path) -> Iterator[tuple[int, str]]:
    """Yields the process id of a server with the local copies, and its address."""
    address = f"127.0.0.1:{first_port()}"
    with daemon("victoria-logs", f"-httpListenAddr={address}", "-retentionPeriod=30d",
                f"-storageDataPath={directory}/peer", stderr=subprocess.DEVNULL) as server:
        wait_until(lambda: run("curl", "-sf", f"{address}/health"))
        connection = http.client.HTTPConnection(address)
        for path in sorted(local.glob("*/*"), key=lambda one: one.suffix):
            age = 0 if path.suffix == ".now" else (6 - int(path.suffix[1:])) * 86400 + 3600
            row = {"_time": f"{int(time.time()) - age}000", "host": path.parent.name,
                   "log": path.stem}
            body = "".join(json.dumps({**row, "_msg": line}) + "\n"
                           for line in path.read_text().splitlines())
            connection.request("POST", "/insert/jsonline?_stream_fields=host,log", body,
                               {"Content-Type": "application/stream+json"})
            with connection.getresponse() as response:
                assert (response.status, response.read()) == (200, b"")
        yield server.pid, address


def print_table(cluster: Cluster, fleet: SearchFleet, local: Path, env: dict[str, str]) -> None:
    servers = [cluster.process(name)["pid"] for name in ("master", "cs1", "cs2", "cs3")]
    # While the peer loads, the last minutes would become as old as the week before them.
    ours = [measure(f"appendfs grep -r {question.ours} /hosts", servers, env=env)
            for question in questions(fleet)]
    print_console(cluster)
    with contextlib.ExitStack() as stack:
        has_peer = shutil.which("victoria-logs")
        peer = stack.enter_context(victoria_logs(cluster.dir, local)) if has_peer else None
        print(f"{'':30} {'lines':>6} {'elapsed':>7} {'CPU':>6} {'ripgrep':>15} "
              f"{'VictoriaLogs':>15}")
        for question, (cpu, elapsed, lines) in zip(questions(fleet), ours):
            others = [measure(f"rg {question.ripgrep}", [], cwd=local) if shutil.which("rg")
                      else None,
                      measure(f"curl -sS {peer[1]}/select/logsql/query --data-urlencode "
                              f"query={shlex.quote(question.peer)}", [peer[0]]) if peer else None]
            assert "-c" in question.ours or all(one[2] == lines for one in others if one), others
            print(f"{question.name:30} {lines:6} {elapsed:7.2f} {cpu:6.2f} " + " ".join(
                f"{one[0]:7.2f} {cpu / one[0]:5.2f} x" if one else f"{'-':>15}" for one in others))


def print_console(cluster: Cluster) -> None:
    with console_of(cluster.master, cluster.identity()) as console:
        seconds: dict[str, float] = {}
        start = time.monotonic()
        with console.open("matches", q="ERROR", path="/hosts") as events:
            for line in events:
                seconds.setdefault(json.loads(line)["type"], time.monotonic() - start)
    print(f"console: the newest errors after {seconds['match']:.2f} s, the whole chart after "
          f"{seconds['end']:.2f} s")


def print_writer(cluster: Cluster, env: dict[str, str]) -> None:
    def p99_ms(point: Path) -> float:
        seconds: list[float] = []
        end = time.monotonic() + 10
        while (start := time.monotonic()) < end:
            with open(point / f"writer{len(seconds) // 100}", "ab", buffering=0) as log:
                log.write(b"a line\n")
                os.fsync(log)
            seconds.append(time.monotonic() - start)
        return 1000 * statistics.quantiles(seconds, n=100)[-1]

    with cluster.mounted() as point:
        alone = p99_ms(point)
        loop = "for ((SECONDS = 0; SECONDS < 11;)); do appendfs grep -rc '[0-9]x' /hosts; done"
        with subprocess.Popen(["bash", "-c", loop], env=env, stdout=subprocess.DEVNULL):
            beside = p99_ms(point)
    print(f"p99 of open, write and fsync: {alone:.1f} ms alone, {beside:.1f} ms beside searches "
          f"that read every byte: {beside / alone:.1f} x")


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench search", description=__doc__)
    parser.add_argument("--hosts", type=int, default=150, help="each has 21 files; default: 150")
    parser.add_argument("--bytes", type=float, default=1e9, help="of all logs; default: 1e9")
    arguments = parser.parse_args()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(contextlib.closing(Cluster(mounts=1)))
        point = stack.enter_context(cluster.mounted(f"logger,spool={cluster.dir}/spool"))
        # The logs of a living fleet stay open, but these writers stop for the questions.
        cluster.cli("admin", "config", "set", "park-after", "2h")
        local = cluster.dir / "local"
        fleet = SearchFleet(cluster, point, arguments.hosts, local)
        stack.callback(fleet.close)
        fleet.load(arguments.bytes)
        fleet.load_last_minutes(0.012 * arguments.bytes)
        env = environment(APPENDFS_MASTER=cluster.master, LC_ALL="C.UTF-8",
                          PATH=f"{STAGE}/bin:{os.environ['PATH']}", **cluster.identity())
        print_table(cluster, fleet, local, env)
        print_writer(cluster, env)


if __name__ == "__main__":
    main()

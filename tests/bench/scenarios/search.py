"""Measures searches of a whole fleet, beside ripgrep on local copies and beside VictoriaLogs.

The figures are CPU seconds of the command and of all servers. A peer that is not in PATH is left
out. The week is written in a minute or two, so "the last minutes" are a last 1.2 % of the bytes.
A cold search is the first after the servers' files have left the page cache.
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
from operations.scrape import metrics
from ports import first_port
from scenarios.afar import elapsed_from_afar
from scenarios.search_fleet import REQUEST_ID, SearchFleet
from tools import bash, daemon, run, wait_until

ROUNDS = 5
CHUNKSERVERS = "cs1", "cs2", "cs3"
ROUND_TRIP = 0.02


class Question(NamedTuple):
    name: str
    ours: str  # the options of appendfs grep -r
    ripgrep: str
    peer: str  # in LogsQL
    peer_options: str = ""  # for curl


def questions(fleet: SearchFleet) -> list[Question]:
    def like_ripgrep(name: str, options: str, peer: str) -> Question:
        return Question(name, options, options.replace("-E ", "") + " .", peer)

    part, regex = REQUEST_ID[4:16], '"status":50[24],"duration_ms":8[0-9]{2},'
    rare = r"deploy from 10\.3\.25[45]\.25[0-9] port"
    phrase = "Connection reset by peer"
    return [
        like_ripgrep("a request id", REQUEST_ID, REQUEST_ID),
        like_ripgrep("part of an id", part, f'~"{part}"'),
        like_ripgrep("a word in any case", "-iw deadlock", "i(deadlock)"),
        Question("the newest 100 errors", "--last 100 -w ERROR",
                 "-w --sort modified ERROR . | tail -n 100", "ERROR", "-d limit=100"),
        Question("two words", "-w timeout --and payment", "-w timeout . | rg -w payment",
                 "timeout payment"),
        like_ripgrep("a phrase", f"-w '{phrase}'", f'"{phrase}"'),
        Question("errors per host", "-cw ERROR", "-cw --include-zero ERROR .",
                 "ERROR | stats by (host) count()"),
        like_ripgrep("a rare regular expression", f"-E '{rare}'", f"~`{rare}`"),
        like_ripgrep("a frequent regular expression", f"-E '{regex}'", f"~`{regex}`"),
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


def measure_cold(command: str, servers: list[int], **options: object) -> float:
    """Returns the megabytes that the servers read from the disk."""
    def read_bytes() -> int:
        return sum(int(Path(f"/proc/{pid}/io").read_text().split("read_bytes:")[1].split()[0])
                   for pid in servers)

    before = read_bytes()
    bash(f"{command} | wc -l", timeout=600, **options)
    return (read_bytes() - before) / 1e6


def evict(*directories: Path) -> None:
    os.sync()
    for directory in directories:
        for path in directory.rglob("*"):
            with contextlib.suppress(OSError), path.open("rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


class Peer:
    """VictoriaLogs with the local copies. Its mapped files stay cached while it runs."""

    def __init__(self, directory: Path, local: Path) -> None:
        self._data, self._address = directory / "peer", f"127.0.0.1:{first_port()}"
        with self._running():
            connection = http.client.HTTPConnection(self._address)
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

    @contextlib.contextmanager
    def _running(self) -> Iterator[int]:
        with daemon("victoria-logs", f"-httpListenAddr={self._address}", "-retentionPeriod=30d",
                    "-search.maxQueryDuration=10m",  # a cold scan of 5 GB exceeds the default
                    f"-storageDataPath={self._data}", stderr=subprocess.DEVNULL) as server:
            wait_until(lambda: run("curl", "-sf", f"{self._address}/health"))
            yield server.pid
            server.terminate()
            server.wait(120)

    def ask(self, question: Question) -> tuple[float, float, int]:
        """Returns the megabytes of a cold search, and the CPU seconds and lines of a warm one."""
        command = (f"curl -sS {self._address}/select/logsql/query {question.peer_options} "
                   f"--data-urlencode query={shlex.quote(question.peer)}")
        evict(self._data)
        with self._running() as pid:
            megabytes = measure_cold(command, [pid])
            cpu, _, lines = measure(command, [pid])
        return megabytes, cpu, lines


def print_index(cluster: Cluster, env: dict[str, str]) -> None:
    """Searches until the word index is current, and prints what that has cost."""
    pids = [cluster.process(name)["pid"] for name in ("master", *CHUNKSERVERS)]

    def usage() -> tuple[float, list[int]]:
        return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids), [
            int(Path(f"/proc/{pid}/status").read_text().split("RssAnon:")[1].split()[0])
            for pid in pids]

    def count_unindexed() -> float:
        return sum(metrics(cluster.process(name)["address"])[
            "appendfs_search_unindexed_chunks_total", ()] for name in CHUNKSERVERS)

    def is_current() -> bool:
        time.sleep(5)  # frequent searches would count as the index's CPU time
        before = count_unindexed()
        bash(f"appendfs grep -r {REQUEST_ID} /hosts", env=env)
        return count_unindexed() == before

    cpu, memory = usage()
    wait_until(is_current, 3600)
    cpu_after, memory_after = usage()
    index, stored = (sum(path.stat().st_size for path in cluster.dir.glob(pattern))
                     for pattern in ("cs1/index/*", "cs1/chunks/*/*"))
    grown = [(after - before) / 1000 for before, after in zip(memory, memory_after)]
    print(f"word index: {index / 1e6:.0f} MB beside {stored / 1e6:.0f} MB of chunks; catching up "
          f"took {cpu_after - cpu:.1f} s of CPU, {grown[0]:.0f} MB of the master's memory and "
          f"{max(grown[1:]):.0f} MB of a chunkserver's")


def print_table(cluster: Cluster, fleet: SearchFleet, local: Path, env: dict[str, str]) -> None:
    processes = [cluster.process(name) for name in ("master", *CHUNKSERVERS)]
    servers = [process["pid"] for process in processes]
    ports = [int(process["address"].rsplit(":")[-1]) for process in processes]
    ours = []
    for question in questions(fleet):
        command = f"appendfs grep -r {question.ours} /hosts"
        evict(*cluster.dir.glob("cs?"))
        ours.append((measure_cold(command, servers, env=env), *measure(command, servers, env=env),
                     elapsed_from_afar(command, ports, ROUND_TRIP, env)))
    # While the peer loads, the last minutes would become as old as the week before them.
    print_console(cluster)
    peer = Peer(cluster.dir, local) if shutil.which("victoria-logs") else None
    print(f"{'':30} {'lines':>6} {'elapsed':>7} {'afar':>5} {'CPU':>6} {'ripgrep':>15} "
          f"{'VictoriaLogs':>15} {'cold MB':>8} {'peer':>6}")
    for question, (megabytes, cpu, elapsed, lines, afar) in zip(questions(fleet), ours):
        ripgrep = measure(f"rg {question.ripgrep}", [], cwd=local) if shutil.which("rg") else None
        theirs = peer.ask(question) if peer else None
        others = [ripgrep and (ripgrep[0], ripgrep[2]), theirs and theirs[1:]]
        assert "-c" in question.ours or all(one[1] == lines for one in others if one), others
        ratios = [f"{one[0]:7.2f} {cpu / one[0]:5.2f} x" if one else f"{'-':>15}" for one in others]
        print(f"{question.name:30} {lines:6} {elapsed:7.2f} {afar:5.2f} {cpu:6.2f}", *ratios,
              f"{megabytes:8.0f}", f"{theirs[0]:6.0f}" if theirs else f"{'-':>6}")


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


def measure_fleet(hosts: int, size: float) -> None:
    print(f"{size / 1e9:g} GB of {hosts} hosts; afar is {ROUND_TRIP * 1000:.0f} ms away",
          flush=True)
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(contextlib.closing(Cluster(mounts=1)))
        point = stack.enter_context(cluster.mounted(f"logger,spool={cluster.dir}/spool"))
        # The logs of a living fleet stay open, but these writers stop for the questions.
        cluster.cli("admin", "config", "set", "park-after", "2h")
        local = cluster.dir / "local"
        fleet = SearchFleet(cluster, point, hosts, local)
        stack.callback(fleet.close)
        fleet.load(size)
        env = environment(APPENDFS_MASTER=cluster.master, LC_ALL="C.UTF-8",
                          PATH=f"{STAGE}/bin:{os.environ['PATH']}", **cluster.identity())
        print_index(cluster, env)
        fleet.load_last_minutes(0.012 * size)
        print_table(cluster, fleet, local, env)
        print_writer(cluster, env)


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench search", description=__doc__)
    parser.add_argument("--hosts", type=int, default=150, help="each has 21 files; default: 150")
    parser.add_argument("--bytes", type=float, default=1e9, help="of all logs; default: 1e9")
    parser.add_argument("--scales", type=int, nargs="+", default=[1, 5],
                        help="measures fleets of so many times that size; default: 1 5")
    arguments = parser.parse_args()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    for scale in arguments.scales:
        measure_fleet(scale * arguments.hosts, scale * arguments.bytes)


if __name__ == "__main__":
    main()

"""./dev bench aged: what a cluster costs after a year of daily rotations, with 20 logs per host."""

import argparse
import contextlib
import importlib
import math
import os
import re
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

from cluster import STAGE, Cluster
from scenarios.aged_archive import measure_archive
from scenarios.inotify import cpu_seconds
from tools import run

AGE_CLUSTER = STAGE.parent / "tests" / "bench" / "master" / "appendfs-age-cluster"
DAYS = 360
BYTES_PER_FILE = 768
HOUR = 3600
MAX_DELAY = 60  # a size limit that takes more seconds is printed as "inf"
Figures = dict[str, float]


def total_cpu_seconds(pid: int) -> float:
    """Includes the threads that have ended, such as those that open a data directory."""
    fields = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def heap_mib(pid: int) -> float:
    return int(re.findall(r"RssAnon:\s+(\d+)", Path(f"/proc/{pid}/status").read_text())[0]) / 1024


def seconds_until(is_done: Callable[[], bool]) -> float:
    began = time.monotonic()
    while not is_done():
        if time.monotonic() - began > MAX_DELAY:
            return math.inf
        time.sleep(0.1)
    return time.monotonic() - began


class AgedCluster:
    def __init__(self, cluster: Cluster, logs: int, has_replicas: bool) -> None:
        self._cluster, self._files, self._has_replicas = cluster, logs * DAYS, has_replicas
        self._expired = 0
        cluster.cli("admin", "config", "set", "compress", "off")  # it would catch up for a year
        cluster.stop()
        run(AGE_CLUSTER, "--logs", logs, "--days", DAYS, *([] if has_replicas else ["--cold"]),
            *(cluster.dir / name for name in ("master", "cs1", "cs2", "cs3")), timeout=HOUR)
        self._paths = [f"/logs/host{n // 20}/app{n % 20}.log" for n in range(logs)]

    def measure(self) -> Figures:
        self._cluster.wait_safe_mode_left(HOUR)
        figures = self._chunkserver() if self._has_replicas else {}
        figures |= self._scans() | self._size_limits()
        figures["master's heap, MiB"] = heap_mib(self._pid("master"))
        self._cluster.stop()
        return figures

    def _pid(self, name: str) -> int:
        return int(self._cluster.process(name)["pid"])

    def _cli(self, *arguments: object, text: str = "") -> str:
        result = self._cluster.cli("--timeout", HOUR, *arguments, input=text, timeout=HOUR)
        return str(result.stdout)

    def _master_cpu(self, action: Callable[[], object]) -> float:
        master = [self._pid("master")]
        before = cpu_seconds(master)
        action()
        return cpu_seconds(master) - before

    def _chunkserver(self) -> Figures:
        self._cluster.wait_healthy(HOUR)
        figures = {"chunkserver's start and report, CPU s": total_cpu_seconds(self._pid("cs1")),
                   "chunkserver's heap, MiB": heap_mib(self._pid("cs1"))}
        newest = max(self._cli("ls", "/logs/host0").split())
        assert len(self._cli("cat", f"/logs/host0/{newest}")) == BYTES_PER_FILE
        return figures

    def measure_metadata(self) -> Figures:
        """Not for a baseline, which would copy rows that it does not write itself."""
        backup = self._cluster.dir / "backup"
        self._cli("admin", "backup", backup)
        stored = sum(file.stat().st_size for file in (self._cluster.dir / "master").glob("*.sst"))
        figures = {"backup, bytes per file": backup.stat().st_size / self._files,
                   "database, bytes per file": stored / self._files}
        backup.unlink()
        return figures

    def _append_to_all(self, line: str) -> None:
        sys.path.append(str(STAGE / "lib" / "python3" / "dist-packages"))
        client = importlib.import_module("appendfs").connect(self._cluster.master)

        def append(path: str) -> None:
            with client.open_file(path, os.O_WRONLY | os.O_APPEND) as log:
                log.append(line.encode())

        with contextlib.closing(client), ThreadPoolExecutor(16) as pool:
            list(pool.map(append, self._paths))

    def _scans(self) -> Figures:
        word = os.urandom(4).hex()
        self._append_to_all(f"{word}\n")

        def grep() -> None:
            found = self._cli("grep", "-h", "--since", "10m", word, "/logs/*/*.log")
            assert found == f"{word}\n" * len(self._paths)

        return {
            "grep --since 10m, master CPU s": self._master_cpu(grep),
            "expiry scan, master CPU s": self._master_cpu(
                lambda: self._cli("expire", "/logs", "--after", "400d", "--above", "1T",
                                  "--dry-run")),
            "rotation scan, master CPU s": self._master_cpu(
                lambda: self._cli("rotate", "/logs", "--every", "1d", "--dry-run")),
        }

    def _delay_of_limit(self, directory: str) -> float:
        """Returns the time from a rotation that exceeds a size limit to the first removal."""
        def removed() -> int:
            return int(self._cluster.admin_status()["expiry"]["removed_files"])

        before = removed()
        self._cli("append", f"{directory}/burst.log", text="123456789\n" * 150_000)
        self._cli("rotate", f"{directory}/burst.log", "--now")
        delay = seconds_until(lambda: removed() > before)
        for name in self._cli("ls", directory).split():
            if name.startswith("burst"):
                self._cli("rm", f"{directory}/{name}")
        return delay

    def _size_limits(self) -> Figures:
        self._cli("mkdir", "-p", "/small")
        self._cli("expire", "/small", "--above", "1M", "--yes")
        # The tree is 1 MiB below this limit, until the burst.
        limit = (self._files - self._expired) * BYTES_PER_FILE // 1024 + 1024
        self._cli("expire", "/logs", "--above", f"{limit}K", "--yes")
        time.sleep(1)  # the first scan of /logs begins within a poll interval
        figures = {"size limit of another directory, s": self._delay_of_limit("/small")}
        self._cli("expire", "/small", "--lift", "--yes")
        scanned = seconds_until(lambda: "starting" not in self._cli("expire", "/logs"))
        figures["size limit of the large tree, s"] = (
            scanned if math.isinf(scanned) else self._delay_of_limit("/logs"))
        self._cli("rotate", "/logs", "--every", "1d")
        figures["idle leader with both rules, % of a core"] = 5 * self._master_cpu(
            lambda: time.sleep(20))
        self._cli("rotate", "/logs", "--lift")
        self._cli("expire", "/logs", "--never")
        self._expired += self._cluster.admin_status()["expiry"]["removed_files"]
        return figures


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--files", type=int, default=30_000)
    parser.add_argument("--master-only", action="store_true",
                        help="make the old chunks cold, so that they need no replicas")
    parser.add_argument("--baseline", type=Path, metavar="STAGE",
                        help="also measure the programs in this directory, on the same data")
    parser.add_argument("--archive", action="store_true",
                        help="upload all files, and measure the archive's rounds instead")
    arguments = parser.parse_args()
    logs = round(arguments.files / DAYS)
    if logs < 1:
        parser.error(f"--files must be at least {DAYS}")
    if arguments.archive and (arguments.master_only or arguments.baseline):
        parser.error("--archive excludes --master-only and --baseline")
    with contextlib.closing(Cluster(mounts=0, closed=False)) as cluster:
        began = time.monotonic()
        aged = AgedCluster(cluster, logs, has_replicas=not arguments.master_only)
        print(f"{logs * DAYS:,} files of {logs:,} logs, made in {time.monotonic() - began:.0f} s")
        cluster.start()
        figures = aged.measure_metadata()
        figures |= measure_archive(cluster, "/logs") if arguments.archive else aged.measure()
        for name, value in figures.items():
            print(f"  {name:44}{value:10.2f}", flush=True)
        if arguments.baseline:
            print("the baseline, and the ratio to it")
            with mock.patch("cluster.APPENDFS", arguments.baseline / "bin" / "appendfs"):
                cluster.start()
                for name, value in aged.measure().items():
                    print(f"  {name:44}{value:10.2f}{figures[name] / value:8.2f}")


if __name__ == "__main__":
    main()

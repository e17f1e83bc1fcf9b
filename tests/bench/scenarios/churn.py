"""./dev bench churn: what each process occupies after one and ten rounds of churn.

The live data is the same after each round. The masters' memtables and Raft logs are bounded, but
files would take long to fill them. So the part `raft` fills them many times over and reports the
peaks, and the part `files` then runs on the same cluster.
"""

import argparse
import contextlib
import os
import shutil
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import own_mounts
from cluster import PATIENCE, Cluster
from harness.logger_mount import LoggerMount, logger_mount
from harness.logs import opened, rotate, write_synced
from scenarios.footprint import descriptors, disk_kib, memory_kib, metadata_rows
from tools import wait_until

ROUNDS = 10
LOGS = [f"logs/app{number}.log" for number in range(4)]
LINE = b"a line of a log\n"
WRITERS = 4
EXPIRY_SECONDS = 1
XATTR_BYTES = 32 << 10

Figures = dict[tuple[str, str], int]  # by process and measure


def append(path: Path) -> None:
    with opened(path) as log:
        write_synced(log, LINE)
        os.fstat(log)


def churn_files(host: LoggerMount, numbers: range) -> None:
    """A third each is removed by the host itself, by another host and by expiry."""
    def write(number: int) -> None:
        path = host.point / ("own", "foreign", "logs")[number % 3] / f"output-of-job-{number}"
        append(path)
        if path.parent.name == "own":
            path.unlink()

    with ThreadPoolExecutor(WRITERS) as pool:
        list(pool.map(write, numbers))
    host.await_drained()
    for path in (host.cluster.m / "foreign").iterdir():
        path.unlink()


def churn_host(cluster: Cluster, name: str) -> None:
    cluster.join(cluster.cli("admin", "invite", "mount").stdout, name)
    with logger_mount(cluster, name, identity=name) as host:
        for log in LOGS:
            append(host.point / log)
        cluster.cli("umount", "--wait", "1m", host.point)
    cluster.cli("admin", "identities", "rm", name)
    shutil.rmtree(cluster.dir / f"spool-{name}")


def expire_old_files(host: LoggerMount) -> None:
    """A new rule scans at once, however long the earlier scans have taken."""
    host.await_drained()
    time.sleep(EXPIRY_SECONDS + 1)
    host.cluster.cli("expire", "/logs", "--after", f"{EXPIRY_SECONDS}s", "--yes")
    wait_until(lambda: len(host.cluster.cli("ls", "/logs").stdout.split()) == len(LOGS),
               PATIENCE, "expiry has removed the old files")
    host.cluster.cli("expire", "/logs", "--lift")
    wait_until(lambda: "garbage" not in metadata_rows(host.cluster), PATIENCE, "chunks are deleted")


def measure_process(name: str, pid: int, directory: Path | None = None) -> Figures:
    figures = {(name, "memory, KiB"): memory_kib(pid), (name, "descriptors"): descriptors(pid)}
    return figures | ({(name, "disk, KiB"): disk_kib(directory)} if directory else {})


def measure_servers(cluster: Cluster, *roles: str) -> Figures:
    figures: Figures = {}
    for process in cluster.status()["processes"]:
        if process["role"] in roles:
            figures |= measure_process(process["name"], process["pid"], Path(process["data_dir"]))
    return figures


def measure_all(host: LoggerMount) -> Figures:
    stats = host.cluster.json("mount-stats", host.point)
    return {
        **measure_servers(host.cluster, "master", "chunkserver"),
        **measure_process("keeper", host.keeper),
        **measure_process("mount", stats["daemon_pid"], Path(stats["spool"]["directory"])),
        ("mount", "inodes"): stats["inodes"],
        ("mount", "refused files"): stats["spool"]["refused_files"],
        **{("rows", kind): rows for kind, rows in metadata_rows(host.cluster).items()},
    }


def compare(run_round: Callable[[int], None], measure: Callable[[], Figures]) -> None:
    run_round(0)
    first = measure()
    for number in range(1, ROUNDS):
        run_round(number)
    last = measure()
    print(f"{'':28} {'1x':>10} {f'{ROUNDS}x':>10} {'ratio':>7}")
    for key in first | last:
        before, after = first.get(key, 0), last.get(key, 0)
        ratio = f"{after / before:7.2f}" if before else ""
        print(f"{key[0]:9} {key[1]:18} {before:10,} {after:10,} {ratio}", flush=True)


def run_files(cluster: Cluster, arguments: argparse.Namespace) -> None:
    with logger_mount(cluster, "host") as host, contextlib.ExitStack() as stack:
        for directory in ("own", "foreign", "logs"):
            (host.point / directory).mkdir()
        logs = [stack.enter_context(opened(host.point / log)) for log in LOGS]
        cluster.cli("rotate", "/logs", "--every", "1d")
        # Expiry spares a file whose tail is still open.
        cluster.cli("admin", "config", "set", "park-after", "1s")

        def run_round(number: int) -> None:
            churn_files(host, range(number * arguments.files, (number + 1) * arguments.files))
            for index in range(arguments.hosts):
                churn_host(cluster, f"host-{number}-{index}")
            for index in range(arguments.rotations):
                name = LOGS[index % len(LOGS)]
                write_synced(logs[index % len(LOGS)], LINE)
                (host.point / name).read_bytes()  # waits for the line, if it was spooled
                rotate(cluster, f"/{name}")
            expire_old_files(host)

        compare(run_round, lambda: measure_all(host))


def run_raft(cluster: Cluster, arguments: argparse.Namespace) -> None:
    peaks: Figures = {}

    def run_round(_: int) -> None:
        for number in range((arguments.raft_mib << 20) // XATTR_BYTES):
            os.setxattr(cluster.m, "user.churn", os.urandom(XATTR_BYTES))
            if number % 256 == 0:
                for key, value in measure_servers(cluster, "master").items():
                    peaks[key] = max(peaks.get(key, 0), value)

    compare(run_round, peaks.copy)


PARTS = {"raft": run_raft, "files": run_files}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--part", choices=PARTS, help="run only this part")
    for name, default in (("files", 900), ("hosts", 2), ("rotations", 20), ("raft-mib", 96)):
        parser.add_argument(f"--{name}", type=int, default=default, help="in each round")
    arguments = parser.parse_args()
    own_mounts.enter()
    with contextlib.closing(Cluster(mounts=1, masters=3)) as cluster:
        for part in [arguments.part] if arguments.part else PARTS:
            print(f"{part}:")
            PARTS[part](cluster, arguments)


if __name__ == "__main__":
    main()

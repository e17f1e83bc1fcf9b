"""Starts one system, and prints one JSON line for each workload. It runs as the first process of
new PID, mount and network namespaces:

    python3 -m peers.measure SYSTEM DATA_DIRECTORY PROGRAM_DIRECTORY SCALE ROW_GROUP...
"""

import dataclasses
import json
import shlex
import subprocess
import sys
import uuid
from pathlib import Path

from cluster import APPENDFS, STAGE, environment
from harness.fleet import SERVICE, WWW_DATA, acting_as
from peers import applications, spool
from peers.systems import ADDRESS, NATS, SYSTEMS, execute, output
from tools import wait_until

ROW_GROUPS = ("applications", "syscalls", "library")
WORKLOADS = "stream,fsync-1,fsync-16,fan-in,bulk,names,visibility"
# The phase's name, writers, records of each, and whether a writer waits for each record.
LIBRARY_LOADS = (
    ("library, 1 writer waits", 1, 3000, "wait"), ("library, 16 writers wait", 16, 1500, "wait"),
    ("library, 1 writer streams", 1, 300_000, "stream"),
)


def cluster_variables(data: Path) -> dict[str, str]:
    words = shlex.split(output(APPENDFS, "cluster", "env", "--dir", data / "cluster"))
    return dict(word.rstrip(";").split("=", 1) for word in words if "=" in word)


def measure_library(load: list[str], variables: dict[str, str], scale: float) -> None:
    def rate(writers: int, records: int, mode: str) -> float:
        command = [*load, uuid.uuid4().hex, str(writers), str(records), mode]
        done = subprocess.run(command, stdout=subprocess.PIPE, env=environment(**variables))
        assert done.returncode == 0, command
        return float(done.stdout)

    wait_until(lambda: rate(1, 1, "wait"), what="the first record")
    for phase, writers, records, mode in LIBRARY_LOADS:
        measured = rate(writers, max(1, int(records * scale)), mode)
        print(json.dumps({"phase": phase, "ops_per_second": measured}), flush=True)


def measure_syscalls(programs: str, mounts: list[Path], scale: float, has_spool: bool) -> None:
    with subprocess.Popen([
        f"{programs}/appendfs-bench", "--json", f"--mount={mounts[0]}", f"--mount2={mounts[1]}",
        f"--only={WORKLOADS}", f"--scale={scale}", *(["--drain"] if has_spool else []),
    ], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as bench:
        assert bench.stdin and bench.stdout
        for line in bench.stdout:
            if line == "drain\n":
                spool.await_drained()
                print(file=bench.stdin, flush=True)
            else:
                print(line, end="", flush=True)
    assert bench.returncode == 0, bench.args


def measure_applications(mounts: list[Path], scale: float, has_spool: bool) -> None:
    target = applications.Target(mounts[0] / "applications", mounts[1] / "applications", scale,
                                 spool.await_drained if has_spool else lambda: None)
    for result in applications.measure(target):
        print(json.dumps(dataclasses.asdict(result)), flush=True)


def main() -> None:
    system, data, programs = sys.argv[1], Path(sys.argv[2]), sys.argv[3]
    scale, groups = float(sys.argv[4]), sys.argv[5:]
    execute("ip", "link", "set", "lo", "up")
    execute("ip", "address", "add", f"{ADDRESS}/32", "dev", "lo")
    for directory in ("/run", "/var/log"):  # the peers keep sockets and logs there
        execute("mount", "-t", "tmpfs", "none", directory)
    for directory in ("/run/gluster", "/var/log/glusterfs", "/var/log/ceph"):
        Path(directory).mkdir()
    mounts = [data / "mount1", data / "mount2"]
    for mount in mounts:
        mount.mkdir()
    SYSTEMS[system](data, mounts)

    if system == "fleet":  # the other groups remove files, which its hosts may not
        data.chmod(0o755)
        with acting_as(WWW_DATA):
            if "applications" in groups:
                measure_applications([mount / SERVICE for mount in mounts], scale, has_spool=True)
        return
    # The applications run first, because the syscalls leave some systems busy with deletions.
    if "applications" in groups and system != "NATS":
        measure_applications(mounts, scale, has_spool=system == "logger")
    if "syscalls" in groups and system != "NATS":
        measure_syscalls(programs, mounts, scale, has_spool=system == "logger")
    if "library" in groups and system == "NATS":
        measure_library([f"{programs}/appendfs-broker-load", "nats", NATS], {}, scale)
    if "library" in groups and system in ("AppendFS", "production"):
        # A baseline is measured with its own library, if its stage has one.
        variables = cluster_variables(data) | {"LD_LIBRARY_PATH": str(STAGE / "lib")}
        load = [f"{programs}/appendfs-broker-load", "appendfs", variables["APPENDFS_MASTER"]]
        measure_library(load, variables, scale)


if __name__ == "__main__":
    main()

"""Starts one system, and prints one JSON line for each workload. It runs as the first process of
new PID, mount and network namespaces:

    python3 -m peers.measure SYSTEM DATA_DIRECTORY PROGRAM_DIRECTORY SCALE
"""

import json
import shlex
import subprocess
import sys
import uuid
from pathlib import Path

from cluster import APPENDFS, environment
from peers.systems import ADDRESS, NATS, OURS, SYSTEMS, execute, output
from tools import wait_until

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


def main() -> None:
    system, data, programs, scale = sys.argv[1], Path(sys.argv[2]), sys.argv[3], sys.argv[4]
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

    if system == "NATS":
        return measure_library([f"{programs}/appendfs-broker-load", "nats", NATS], {}, float(scale))
    subprocess.run([
        f"{programs}/appendfs-bench", "--json", f"--mount={mounts[0]}", f"--mount2={mounts[1]}",
        f"--only={WORKLOADS}", f"--scale={scale}",
    ], check=True)
    if system in OURS:
        variables = cluster_variables(data)
        load = [f"{programs}/appendfs-broker-load", "appendfs", variables["APPENDFS_MASTER"]]
        measure_library(load, variables, float(scale))


if __name__ == "__main__":
    main()

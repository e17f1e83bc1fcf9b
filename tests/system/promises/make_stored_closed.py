"""Makes the data of closed.tar.xz: a closed cluster with three masters, compression, retention
and a filled spool, killed while it ran. make_stored.sh runs this in its namespaces:

    APPENDFS_STAGE=STAGE python3 -m promises.make_stored_closed OUT
"""

import json
import os
import signal
import sys
from pathlib import Path
from typing import Any

from cluster import APPENDFS, Questions, environment, mounts_below
from promises.state import state
from promises.stored_cluster import MADE_AT, MADE_IN, spooled_lines
from tools import run, wait_until

MOUNT = Path(MADE_IN, "m")
CHUNKSERVERS = ("cs1", "cs2", "cs3")
SPOOLED_FILES = ("spooled/a.log", "spooled/b.log")
DIRECT_LINES, TOTAL_LINES = 100, 3000
LINES_PER_SYNC = 25  # makes more batches than a client sends without a reply


class ReleaseCluster(Questions):
    """The cluster of the release, at the fixed path and ports of stored data."""

    def __init__(self, *options: str, mount_options: str = "", **settings: str) -> None:
        self.settings = settings
        self.dir = Path(MADE_IN, "d")
        self.master = f"127.0.0.1:{MADE_AT}"
        self.control(
            "start", *options, "--chunkservers", "3", "--chunk-bytes", "1M",
            "--port", str(MADE_AT), "--mount", str(MOUNT),
            "-o", f"spool={self.dir}/spool,spool_size=16M,ack=spool{mount_options}",
        )
        self.master = self.control("status")["master"]

    def control(self, *arguments: str) -> Any:
        return json.loads(run(
            APPENDFS, "cluster", *arguments, "--dir", self.dir, "--json", check=False,
            env=environment(**self.settings),
        ).stdout)

    def kill_all(self) -> None:
        for process in self.control("status")["processes"]:
            if process["state"] != "dead":
                os.kill(process["pid"], signal.SIGKILL)
        wait_until(lambda: all(p["state"] == "dead" for p in self.control("status")["processes"]))
        for point in mounts_below(MOUNT):
            run("umount", "-l", point)
        # These files only reserve disk space. Their random bytes would be most of the archive.
        for reserve in self.dir.glob("spool*/room*"):
            reserve.write_bytes(bytes(reserve.stat().st_size))


def write_compressed(cluster: ReleaseCluster) -> None:
    (MOUNT / "packed").mkdir()
    cluster.cli("compress", "/packed", "on")
    lines = (f"{n:07} GET /page/{n % 97} 200 {'x' * (n % 400)}\n" for n in range(12000))
    (MOUNT / "packed/big.log").write_text("".join(lines), encoding="ascii")

    def full_chunks_are_compressed() -> bool:
        *full, _ = cluster.admin_file("/packed/big.log")["chunks"]
        replicas = [replica for chunk in full for replica in chunk["replicas"]]
        return len(replicas) == 6 and all(r["stored_bytes"] < r["length"] / 2 for r in replicas)

    wait_until(full_chunks_are_compressed, 180)


def write_retained(cluster: ReleaseCluster) -> None:
    (MOUNT / "audit").mkdir()
    cluster.cli("retain", "/audit", "365d")
    for name in ("sealed.log", "open.log"):
        (MOUNT / "audit" / name).write_text(f"a line of {name}\n" * 500, encoding="ascii")
    cluster.cli("seal", "/audit/sealed.log")
    wait_until(lambda: "sha256" in cluster.admin_file("/audit/sealed.log")["chunks"][0])


def append(files: dict[str, int], first: int, end: int) -> None:
    for start in range(first, end, LINES_PER_SYNC):
        for name, fd in files.items():
            os.write(fd, b"".join(spooled_lines(name, start + LINES_PER_SYNC)[start:]))
            os.fsync(fd)


def fill_spool(cluster: ReleaseCluster, files: dict[str, int]) -> dict[str, int]:
    """Leaves batches that are in the spool only, and others that the cluster has too, so that a
    replay without deduplication shows. Returns how many bytes of each file the cluster has."""
    append(files, 0, DIRECT_LINES)
    wait_until(lambda: cluster.json("mount-stats", MOUNT)["spool"]["bytes"] == 0)
    for name in CHUNKSERVERS:
        cluster.control("kill", name, "--signal", "STOP")
    append(files, DIRECT_LINES, TOTAL_LINES)
    for fd in files.values():
        os.close(fd)  # or each child process would wait for the stopped mount to close it
    # The first batches wait in the chunkservers' sockets. The mount never sees their replies.
    cluster.control("kill", "mount1", "--signal", "STOP")
    for name in CHUNKSERVERS:
        cluster.control("kill", name, "--signal", "CONT")

    def size(name: str) -> int:
        return len(cluster.cli("cat", f"/{name}").stdout)

    for name in files:
        direct = len(b"".join(spooled_lines(name, DIRECT_LINES)))
        wait_until(lambda: size(name) > direct, what=f"a spooled batch is in {name}")
        assert size(name) < len(b"".join(spooled_lines(name, TOTAL_LINES)))
    return {name: size(name) for name in files}


def main(out: Path) -> None:
    cluster = ReleaseCluster("--closed", "--masters", "3")
    cluster.wait_healthy()
    write_compressed(cluster)
    write_retained(cluster)
    (MOUNT / "spooled").mkdir()
    flags = os.O_WRONLY | os.O_APPEND | os.O_CREAT
    files = {name: os.open(MOUNT / name, flags, 0o644) for name in SPOOLED_FILES}
    expected = {
        "files": {name: one for name, one in state(str(MOUNT)).items() if name not in files},
        "masters": sorted(cluster.master_states()),
        "sha256": cluster.admin_file("/audit/sealed.log")["chunks"][0]["sha256"],
        "spooled_lines": TOTAL_LINES,
        "spooled_bytes_in_cluster": fill_spool(cluster, files),
    }
    cluster.kill_all()
    (out / "closed.json").write_text(json.dumps(expected, indent=1, sort_keys=True) + "\n")


if __name__ == "__main__":
    main(Path(sys.argv[1]))

"""./dev bench healing [--bytes N] [--rate R]

A chunkserver is lost with its disk: how fast is what it held made anew, beside three programs
that copy as much on the same disk, and what does a writer with an fsync per line, who goes on
all the time, notice of each?
"""

import argparse
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from cluster import Cluster
from harness.writing import Writing
from tools import wait_until

BLOCK = bytes(range(256)) * 4096  # 1 MiB
FILES = 8
QUIET_SECONDS = 10  # of the writer, before anything is lost


def fill(cluster, total):
    for number in range(FILES):
        with open(cluster.m / f"data{number}", "wb") as file:
            for _ in range(total // FILES // len(BLOCK)):
                file.write(BLOCK)


def lines_per_second(acks, begin, end):
    return sum(begin < at < end for at in acks.times) / (end - begin)


def chunk_files(directory):
    return sorted(Path(directory).glob("chunks/*/*.data"))


def heal(cluster, lost):
    """When the first copy began and the last one ended."""
    cluster.kill(lost)
    shutil.rmtree(cluster.dir / lost)
    wait_until(lambda: cluster.admin_status()["repair_bytes_per_second"] > 0, what="copies begin")
    began = time.monotonic()
    wait_until(
        lambda: cluster.admin_status()["under_replicated_chunks"] == 0, 1800, "all is healed"
    )
    return began, time.monotonic()


def copy_plainly(sources, total, scratch):
    """Three programs at a time copy files of `total` bytes, each made durable. Seconds."""
    wanted, size = [], 0
    for source in sources:
        if size < total:
            wanted.append(source)
            size += source.stat().st_size
    began = time.monotonic()
    programs = [
        subprocess.Popen(
            [
                "sh", "-c",
                'for f; do dd if="$f" of="$0/$(basename "$f")" bs=1M conv=fsync status=none; done',
                scratch, *wanted[part::3],
            ]
        )
        for part in range(3)
    ]
    assert all(program.wait() == 0 for program in programs)
    return size, time.monotonic() - began


def main():
    parser = argparse.ArgumentParser(prog="./dev bench healing", description=__doc__)
    parser.add_argument("--bytes", type=int, default=2 << 30, help="that the lost server holds")
    parser.add_argument(
        "--rate", default="10G", help="for copies, of each server; a new cluster allows 100M"
    )
    arguments = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("stopped"))  # and clean up
    cluster = Cluster(chunkservers=4, settings={"APPENDFS_REPAIR_AFTER": "2"})
    try:
        cluster.cli("admin", "config", "set", "compress", "off")
        cluster.cli("admin", "repair", "--rate", arguments.rate)
        fill(cluster, arguments.bytes * 4 // 3)
        with tempfile.TemporaryDirectory(prefix="copies-", dir=cluster.dir) as scratch:
            writing = Writing(cluster, Path(scratch))
            quiet = time.monotonic()
            wait_until(lambda: time.monotonic() > quiet + QUIET_SECONDS, QUIET_SECONDS + 1)
            members = {replica["server_id"] for replica in writing.tail_chunk()["replicas"]}
            servers = {s["server_id"]: s["address"] for s in cluster.json("admin", "servers")}
            lost = cluster.name_of_server(next(servers[s] for s in servers if s not in members))
            held = sum(file.stat().st_size for file in chunk_files(cluster.dir / lost))
            began, ended = heal(cluster, lost)
            healing = held / (ended - began)
            left = "cs1" if lost != "cs1" else "cs2"
            copying = time.monotonic()
            size, seconds = copy_plainly(chunk_files(cluster.dir / left), held, scratch)
            copied = time.monotonic()
            acks = writing.finish()
        before = lines_per_second(acks, quiet, quiet + QUIET_SECONDS)
        meanwhile = lines_per_second(acks, began, ended)
        beside_copies = lines_per_second(acks, copying, copied)
    finally:
        cluster.close()
    print(f"lost with its server          {held / 1e6:8.0f} MB")
    print(f"made anew                     {healing / 1e6:8.0f} MB/s")
    print(
        f"three programs copying        {size / seconds / 1e6:8.0f} MB/s   "
        f"healing reaches {healing * seconds / size:.2f} of it"
    )
    print(f"a writer with fsync, before   {before:8.0f} lines/s")
    print(
        f"a writer with fsync, while    {meanwhile:8.0f} lines/s   {meanwhile / before:.2f} of it"
    )
    print(
        f"the same beside the copying   {beside_copies:8.0f} lines/s   "
        f"{beside_copies / before:.2f} of it"
    )
    print(f"its longest wait in healing   {acks.longest_stall(began, ended) * 1e3:8.0f} ms")


if __name__ == "__main__":
    main()

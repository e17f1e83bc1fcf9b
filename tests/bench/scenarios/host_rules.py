"""./dev bench host-rules: the leader's time and memory for expiry rules over many hosts."""

import argparse
import contextlib
import tempfile
import time
from pathlib import Path

from cluster import Cluster
from scenarios.footprint import memory_kib
from scenarios.meter import cpu_seconds

FILES_PER_HOST = 3
IDLE_SECONDS = 10
RULES = {"--above": ("--above", "20T"), "--above --each": ("--above", "20G", "--each")}


def measure(hosts: int) -> None:
    with contextlib.closing(Cluster(mounts=0, closed=False)) as cluster, \
            tempfile.TemporaryDirectory() as local:
        for host in range(hosts):
            (service := Path(local, f"web{host}", "shop")).mkdir(parents=True)
            for number in range(FILES_PER_HOST):
                (service / f"{number}.log").touch()
        cluster.cli("put", "-r", local, "/hosts", timeout=3600)
        master, scans = cluster.process("master")["pid"], []
        for name, options in RULES.items():
            memory, cpu = memory_kib(master), cpu_seconds(master)
            cluster.cli("expire", "/hosts", "--after", "30d", *options, "--dry-run")
            scans.append(cpu_seconds(master) - cpu)
            cluster.cli("expire", "/hosts", "--after", "30d", *options)
            cpu = cpu_seconds(master)
            time.sleep(IDLE_SECONDS)
            share = (cpu_seconds(master) - cpu) / IDLE_SECONDS
            grown = (memory_kib(master) - memory) / 1024
            print(f"{hosts:6} hosts, {name:15} a scan takes {scans[-1]:.2f} s of CPU; the master "
                  f"uses {share:.1%} of a core, and {grown:+.1f} MiB")
        print(f"{hosts:6} hosts, ratio of the scans {scans[1] / scans[0]:.2f}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--hosts", type=int, nargs="+", default=[1000, 10_000])
    for hosts in parser.parse_args().hosts:
        measure(hosts)


if __name__ == "__main__":
    main()

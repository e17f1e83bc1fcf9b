"""Makes the data of hosts.tar.xz: hosts with a directory each. Three have an owner, as release
0.5.0 recommended: one is retired, one is stopped, and one is killed during an outage with lines in
its spool. Since 0.6.0 there is also a pool with a host without an owner, and a reader of that pool.
Since 0.7.0 the pool has a pattern. make_stored.sh runs this in its namespaces:

    APPENDFS_STAGE=STAGE python3 -m promises.make_stored_hosts
"""

import os
import shutil
import signal
from typing import cast

from cluster import Cluster
from harness.fleet import WWW_DATA, acting_as
from harness.logger_mount import LoggerMount, logger_mount
from harness.logs import append_synced
from harness.processes import daemon_of
from promises.make_stored_closed import ReleaseCluster
from promises.make_stored_rotated import lines
from tools import run, wait_until

RETIRED, STOPPED, KILLED = "web3", "web2", "web1"
# In lines of each host's app.log: where it was rotated, how much the cluster has, and how much the
# killed host has written.
ROTATED_AT, DELIVERED, WRITTEN = 100, 200, 300
POOL, POOL_HOST, POOL_READER = "/pool", "node1", "laptop"
EACH_BYTES = 20 << 30
SERVICE, SERVICE_BYTES, SERVICE_DAYS = "audit", 2 << 30, 90


def log_lines(host: LoggerMount, first: int, end: int) -> None:
    with acting_as(WWW_DATA):
        append_synced(host.point / "app.log", lines(host.point.name, first, end))


def fill_pool(cluster: ReleaseCluster) -> None:
    """Leaves a log of a service, and a log that only root may read."""
    def enrol(name: str, *options: str) -> None:
        token = cluster.cli("admin", "invite", "mount", "--directory", POOL, *options).stdout
        cluster.join(token, name)

    enrol(POOL_HOST, "--per-host", "--rights", "append", "--retire-after", "365d")
    enrol(POOL_READER, "--rights", "read", "--read-as", f"{WWW_DATA}:{WWW_DATA}")
    cluster.cli("expire", POOL, "--above", f"{EACH_BYTES}B", "--each", "--yes")
    cluster.cli("expire", f"{POOL}/*/{SERVICE}", "--above", f"{SERVICE_BYTES}B", "--yes")
    cluster.cli("retain", f"{POOL}/*/{SERVICE}", f"{SERVICE_DAYS}d")
    with logger_mount(cast(Cluster, cluster), POOL_HOST, identity=POOL_HOST,
                      options="spool_size=16M,local_lock") as host:
        for name, owner in ("app.log", WWW_DATA), ("auth.log", 0):
            run("install", "-m", "600", "-o", owner, "/dev/null", host.point / name)
        log_lines(host, 0, DELIVERED)
        append_synced(host.point / "auth.log", lines("auth.log", 0, 1))
        (host.point / SERVICE).mkdir()
        append_synced(host.point / SERVICE / "app.log", lines(SERVICE, 0, 1))
        cluster.cli("umount", "--wait", "1m", host.point)


def main() -> None:
    cluster = ReleaseCluster("--closed", "--masters", "3")
    cluster.wait_healthy()
    token = cluster.cli("admin", "invite", "mount", "--directory", "/hosts", "--per-host", "--uses",
                        "100", "--rights", "append", "--owner", f"{WWW_DATA}:{WWW_DATA}").stdout
    # Rules by size, so that the age of the archive changes nothing.
    cluster.cli("rotate", "/hosts", "--above", "1G")
    cluster.cli("expire", "/hosts", "--above", "500G", "--yes")
    (cluster.dir / "mnt").mkdir()
    fill_pool(cluster)
    for name in RETIRED, STOPPED, KILLED:
        cluster.join(token, name)
        with logger_mount(cast(Cluster, cluster), name, identity=name,
                          options="spool_size=16M") as host:
            log_lines(host, 0, ROTATED_AT)
            host.await_drained()
            wait_until(lambda: cluster.cli("rotate", f"/hosts/{name}/app.log", "--now"))
            log_lines(host, ROTATED_AT, DELIVERED)
            host.await_drained()
            if name != KILLED:
                cluster.cli("umount", "--wait", "1m", host.point)
                continue
            cluster.cli("admin", "identities", "rm", RETIRED)
            for process in cluster.control("status")["processes"]:
                cluster.control("kill", process["name"])
            log_lines(host, DELIVERED, WRITTEN)
            for pid in host.keeper, daemon_of(host.keeper):
                os.kill(pid, signal.SIGKILL)
    shutil.rmtree(cluster.dir / "mnt")
    cluster.kill_all()


if __name__ == "__main__":
    main()

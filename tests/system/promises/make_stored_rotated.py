"""Makes the data of rotated.tar.xz: a closed cluster with three masters, rotation and expiry,
cursors, and the spool of a `logger` mount, killed during an outage. make_stored.sh runs this in its
namespaces:

    APPENDFS_STAGE=STAGE python3 -m promises.make_stored_rotated
"""

import os
from pathlib import Path

from promises.make_stored_closed import MOUNT, ReleaseCluster
from tools import run, wait_until

SERVICE_USER = 1001
# The cursor files in the cluster's directory, and the paths that they were saved for.
CURSORS = {"log.cursor": "/web/app.log", "pattern.cursor": "/web/*.log*"}
# In lines of app.log: where it was rotated, how far the cursors have read, how much the cluster
# has, and how much was written. The outage has also created new.log.
ROTATED_AT, READ, DELIVERED, WRITTEN = (100, 200, 300), 150, 350, 400
NEW_LINES = 50


def lines(name: str, first: int, end: int) -> str:
    return "".join(f"line {number} of {name}\n" for number in range(first, end))


def log_as_service(log: Path, first: int, end: int) -> None:
    run("setpriv", f"--reuid={SERVICE_USER}", f"--regid={SERVICE_USER}", "--clear-groups",
        "dd", f"of={log}", "oflag=append", "conv=notrunc,fsync", input=lines(log.name, first, end))


def main() -> None:
    cluster = ReleaseCluster("--closed", "--masters", "3", mount_options=",logger")
    cluster.wait_healthy()
    web = MOUNT / "web"
    web.mkdir()
    os.chown(web, SERVICE_USER, SERVICE_USER)
    # Rules by size, so that the age of the archive changes nothing.
    cluster.cli("rotate", "/web", "--above", "1G")
    cluster.cli("expire", "/web", "--above", "10G", "--yes")
    ends = sorted((*ROTATED_AT, READ, DELIVERED))
    for first, end in zip([0, *ends], ends):
        log_as_service(web / "app.log", first, end)
        last = lines("app.log", end - 1, end)
        wait_until(lambda: cluster.cli("cat", "/web/app.log").stdout.endswith(last))
        if end in ROTATED_AT:
            cluster.cli("rotate", "/web/app.log", "--now")
        for name, path in CURSORS.items() if end == READ else ():
            cluster.cli("tail", "--cursor", cluster.dir / name, path)

    for process in cluster.control("status")["processes"]:
        if process["role"] != "mount":
            cluster.control("kill", process["name"])
    log_as_service(web / "app.log", DELIVERED, WRITTEN)
    log_as_service(web / "new.log", 0, NEW_LINES)
    cluster.kill_all()


if __name__ == "__main__":
    main()

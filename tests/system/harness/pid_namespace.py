"""A mount whose daemon cannot see its callers, as in a container without `hostPID`."""

import contextlib
import signal
from collections.abc import Iterator
from pathlib import Path

from cluster import STAGE, environment, mounts_below
from harness.here import Here
from tools import daemon, run, wait_until


@contextlib.contextmanager
def mounted_in_pid_namespace(here: Here, directory: Path, options: str) -> Iterator[Path]:
    point = directory / "point"
    point.mkdir()
    with daemon(
        "unshare", "--pid", "--kill-child", STAGE / "sbin" / "mount.appendfs", "-F",
        here.cluster.master + here.name, point, "-o", options, stop_signal=signal.SIGKILL,
        env=environment(**here.cluster.identity("mount1")),
    ):
        wait_until(lambda: mounts_below(point))
        try:
            yield point
        finally:
            run("umount", "--lazy", point)

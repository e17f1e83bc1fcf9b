"""Runs processes of other releases."""

import shutil
from pathlib import Path

from cluster import EMULATING_APPENDFS, Cluster, environment
from tools import run


def restart_as(cluster: Cluster, name: str, versions: str) -> None:
    """Restarts a process as one of a release with these wire versions."""
    cluster.kill(name)
    run(
        EMULATING_APPENDFS, "cluster", "restart", name, "--dir", cluster.dir, timeout=150,
        env=environment(APPENDFS_PROTOCOL=versions),
    )


def install(stage: Path, program: Path) -> None:
    program.unlink(missing_ok=True)
    shutil.copy(stage / "sbin" / "mount.appendfs", program)

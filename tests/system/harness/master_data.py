"""Operations on a stopped master's data directory."""

import shutil
from pathlib import Path
from typing import Any

from cluster import STAGE, Cluster, environment
from harness.disks import move
from tools import run

MASTER = STAGE / "sbin" / "appendfs-master"


def master(*arguments: object, check: bool = True) -> Any:
    return run(MASTER, *arguments, check=check, timeout=60, env=environment())


def lose_the_disk(cluster: Cluster, keep: Path) -> Path:
    """Kills the master and moves its data directory to `keep`. Returns where the directory was."""
    cluster.kill("master")
    directory = Path(cluster.process("master")["data_dir"])
    move(directory, keep)
    return directory


def replace_directory(source: Path, target: Path) -> None:
    shutil.rmtree(target, ignore_errors=True)
    run("cp", "-a", "--sparse=always", source, target)

"""Copies of masters' data directories, as snapshots of their machines would be."""

import shutil
import struct
from collections.abc import Iterable
from pathlib import Path

from cluster import Questions
from tools import run, wait_until

POSITION_INDEX = struct.Struct("<40xQ")  # chunkserver/store/layout.h


def copy_contents(source: Path, target: Path) -> None:
    """Replaces what is in `target`, which may be a mount point."""
    target.mkdir(parents=True, exist_ok=True)
    for entry in target.iterdir():
        if entry.name == "lost+found":
            continue
        if entry.is_dir():
            shutil.rmtree(entry)
        else:
            entry.unlink()
    run("cp", "-a", f"{source}/.", target)


def wait_until_servers_are_ahead(
    cluster: Questions, server_directories: Iterable[Path], scratch: Path
) -> None:
    """Changes the metadata, and waits until every chunkserver has saved a position after that."""
    backup = scratch / "index.backup"
    backup.unlink(missing_ok=True)
    index = cluster.json("admin", "backup", backup)["index"]
    cluster.cli("mkdir", f"/after-{index}")
    files = [directory / "position" for directory in server_directories]
    wait_until(
        lambda: all(POSITION_INDEX.unpack_from(file.read_bytes())[0] > index for file in files),
        what="every chunkserver has saved a later position",
    )

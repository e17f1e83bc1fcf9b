"""The cells of the fault matrix: ways to damage a file, and the sample that CI runs."""

import os
import shutil
from collections.abc import Collection, Sequence
from pathlib import Path
from typing import TypeVar

DAMAGES = ("missing", "truncated", "zeroed", "flipped", "older")
BLOCK = 4096

Cell = TypeVar("Cell")


def sample(cells: Sequence[Cell], always: Collection[Cell]) -> list[Cell]:
    """Returns all cells under `./dev matrix`, and otherwise only those in `always`."""
    unknown = [cell for cell in always if cell not in cells]
    assert not unknown, f"not cells of the matrix: {unknown}"
    return [cell for cell in cells if os.environ.get("APPENDFS_MATRIX") or cell in always]


def damage(path: Path, how: str, older: Path | None) -> None:
    """Damages the written part of a file, which may be followed by preallocated zeros.

    `older` is an earlier copy of the file. If there was none, going back removes the file.
    """
    if how == "missing" or (how == "older" and not (older and older.exists())):
        path.unlink()
        return
    if how == "older":
        assert older
        shutil.copyfile(older, path)
        return
    written = len(path.read_bytes().rstrip(b"\0"))
    with open(path, "r+b") as file:
        if how == "truncated":
            file.truncate(written // 2)
        elif how == "zeroed":
            start = max(0, written - BLOCK)
            os.pwrite(file.fileno(), bytes(written - start), start)
        else:
            assert how == "flipped", how
            middle = os.pread(file.fileno(), 1, written // 2) or b"\0"
            os.pwrite(file.fileno(), bytes([middle[0] ^ 1]), written // 2)

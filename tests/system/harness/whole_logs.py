"""Rotated logs that the `appendfs` command writes and reads."""

from pathlib import Path

from cluster import Cluster
from harness.here import Here
from tools import next_second

READERS = (("cat",), ("grep", "-h", ""), ("grep", "-h", "--merge", ""))


def write_log(cluster: Cluster, path: str, *files: str) -> str:
    """Appends the texts with a rotation between each two, and returns the path."""
    for number, text in enumerate(files):
        if number > 0:
            cluster.cli("rotate", path, "--now")
        if text:
            cluster.cli("append", path, input=text)
    return path


def app_log(here: Here, *files: str) -> str:
    return write_log(here.cluster, f"{here.name}/app.log", *files)


def add_log(here: Here, name: str, kib: int) -> None:
    path = f"{here.name}/{name}"
    here.cluster.cli("mkdir", "-p", path.rpartition("/")[0])
    here.cluster.cli("append", path, input=("x" * 1023 + "\n") * kib)
    here.cluster.cli("seal", path)


def rotated(here: Here) -> list[Path]:
    return sorted(here.m.glob("app.log.*Z"))


def next_time_argument() -> str:
    """Waits for a new second, and returns it as an argument of --since or --until."""
    return f"@{next_second()}"

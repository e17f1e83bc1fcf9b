"""Processes that have a file open, and read it when they are told to."""

import contextlib
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from tools import daemon

WAYS = ("read", "map", "splice")
# It forks one process for each path, because a test may need hundreds.
PROGRAM = """
import errno, mmap, os, sys
def copy(way, source, size):
    if way == "map":
        return mmap.mmap(source, size, mmap.MAP_PRIVATE, mmap.PROT_READ)[:]
    if way == "splice":
        try:
            while os.sendfile(1, source, None, 1 << 20):
                pass
        except OSError as error:
            if error.errno != errno.EINVAL or os.lseek(source, 0, os.SEEK_CUR):
                raise
    return b"".join(iter(lambda: os.read(source, 1 << 20), b""))
way, *paths = sys.argv[1:]
sources = [(source := os.open(path, os.O_RDONLY), os.fstat(source).st_size) for path in paths]
os.write(2, b"open\\n")
os.read(0, 1)
while len(sources) > 1 and os.fork() == 0:
    sources.pop()
sys.stdout.buffer.write(copy(way, *sources[-1]))
"""


class HeldReader:
    """Like `cat`, it falls back from a splice to read(2) only if nothing has been copied."""

    def __init__(self, process: subprocess.Popen[bytes]) -> None:
        self.process = process

    def start(self) -> None:
        assert self.process.stdin
        self.process.stdin.close()


@contextlib.contextmanager
def held_reader(way: str, *paths: Path, output: Path = Path("/dev/null")) -> Iterator[HeldReader]:
    """The processes of several paths form one process group."""
    with output.open("wb") as file, daemon(
        sys.executable, "-S", "-c", PROGRAM, way, *paths, stdin=subprocess.PIPE, stdout=file,
        stderr=subprocess.PIPE, start_new_session=True,
    ) as process:
        assert process.stderr and process.stderr.readline() == b"open\n", process.stderr.read()
        yield HeldReader(process)

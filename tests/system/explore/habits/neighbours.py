"""Programs that read logs on the host that writes them."""

import contextlib
import errno
import fcntl
import os
import sys
from collections.abc import Iterator
from pathlib import Path

from harness.logs import opened
from tools import daemon, wait_until

PIPE_BYTES = 1 << 19
# GNU cat splices only files above 32 KiB, so the first lines come without a pause.
STEADY_WRITER = """
import itertools, time
for number in itertools.count():
    print(f"{number:099}")
    time.sleep(0.001 * (number > 500))
"""


@contextlib.contextmanager
def steady_writer(path: Path) -> Iterator[None]:
    """Rounds have pauses, in which any reader catches up. This program has none."""
    with path.open("ab") as log, daemon(sys.executable, "-u", "-c", STEADY_WRITER, stdout=log):
        wait_until(lambda: path.stat().st_size > 40_000, what=f"{path.name} grows")
        yield


def read_from_start(source: int) -> bytes:
    with open(source, "rb", buffering=0, closefd=False) as file:
        file.seek(0)
        return file.readall()


def copy_with_sendfile(source: int) -> bytes:
    """Like Python's shutil, it falls back to read only if nothing has been copied."""
    with open(os.memfd_create("copy"), "r+b", buffering=0) as target:
        try:
            while os.sendfile(target.fileno(), source, target.tell(), 1 << 24):
                pass
        except OSError as error:
            if error.errno != errno.EINVAL or target.tell():
                raise
            return read_from_start(source)
        return read_from_start(target.fileno())


def copy_with_splice(path: Path) -> bytes:
    """Like GNU cat 9.11, it falls back to read only if the first splice fails."""
    splice = getattr(os, "splice")  # the mypy of Debian 12 does not know it
    (output, pipe), data = os.pipe(), b""
    with opened(path, os.O_RDONLY) as source, open(output, "rb") as reader, open(pipe, "wb"):
        fcntl.fcntl(pipe, fcntl.F_SETPIPE_SZ, PIPE_BYTES)
        os.fstat(source)
        try:
            while count := splice(source, pipe, PIPE_BYTES):
                data += reader.read(count)
        except OSError as error:
            if error.errno != errno.EINVAL or data:
                raise
            while block := os.read(source, PIPE_BYTES):
                data += block
        return data

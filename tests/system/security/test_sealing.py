"""A file is sealed while somebody appends to it."""

import errno
import os
import threading

import pytest

from cluster import Cluster


@pytest.mark.slow
def test_each_line_is_in_the_file_or_refused() -> None:
    """The primary is fenced, and cannot answer any more what it has taken: the master does."""
    cluster = Cluster()
    try:
        for name in (f"log{number}" for number in range(8)):
            acknowledged: list[bytes] = []
            refusals: list[int | None] = []
            some = threading.Event()

            def append(file: int) -> None:
                while True:
                    line = b"line %d\n" % len(acknowledged)
                    try:
                        os.write(file, line)
                    except OSError as error:
                        refusals.append(error.errno)
                        return
                    acknowledged.append(line)
                    if len(acknowledged) == 20:
                        some.set()

            file = os.open(cluster.m / name, os.O_CREAT | os.O_WRONLY | os.O_APPEND | os.O_DSYNC)
            writer = threading.Thread(target=append, args=(file,))
            writer.start()
            assert some.wait(60)
            cluster.cli("seal", f"/{name}")
            writer.join(60)
            os.close(file)
            assert refusals == [errno.EPERM]
            assert (cluster.m / name).read_bytes() == b"".join(acknowledged)
    finally:
        cluster.close()

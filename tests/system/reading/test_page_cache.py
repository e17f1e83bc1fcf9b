"""Files that can never grow are read through the kernel's page cache."""

import errno
import mmap
import os
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import Cluster
from harness.guests import guest
from harness.here import Here
from tools import fails_with, wait_until

CONTENT = b"".join(b"line %d\n" % number for number in range(300_000))  # four chunks


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    one = Cluster(chunk_bytes="1M")
    one.cli("admin", "config", "set", "park-after", "1s")
    yield one
    one.close()


def mapped(path: Path) -> bytes:
    """Reads through a shared mapping, which the kernel allows only with the page cache."""
    with open(path, "rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as view:
        return view[:]


def read_requests(cluster: Cluster, point: Path) -> int:
    return int(cluster.json("mount-stats", point)["calls"]["read"]["count"])


def make_sealed(here: Here, content: bytes = CONTENT) -> Path:
    """Returns the file's path on the mount that has not written it."""
    (here.m2 / "log").write_bytes(content)
    here.cluster.cli("seal", f"{here.name}/log")
    return here.m / "log"


def test_a_sealed_file_is_cached_by_the_kernel_and_not_by_the_daemon(here: Here) -> None:
    make_sealed(here)
    with here.cluster.mounted(subdirectory=here.name) as point:
        assert (point / "log").read_bytes() == CONTENT
        requests = read_requests(here.cluster, point)
        assert requests > 0
        assert (point / "log").read_bytes() == mapped(point / "log") == CONTENT
        assert read_requests(here.cluster, point) == requests
        assert here.cluster.json("mount-stats", point)["cached_bytes"] == 0


def test_readers_see_no_zeros_while_a_file_is_sealed_under_a_writer(here: Here) -> None:
    """One reader shares the writer's mount, whose kernel counts writes that are refused later."""
    (here.m / "log").touch()
    done = threading.Event()
    wrong: list[bytes] = []
    refusals: list[int | None] = []
    whole = b"x" * 199 + b"\n"

    def read(path: Path) -> None:
        # Pauses between opens, so that the mount releases the file and learns of the seal.
        while not done.wait(0.03):
            data = path.read_bytes()
            if data != whole * (len(data) // len(whole)):
                wrong.append(data[-400:])

    def append() -> None:
        try:
            with open(here.m / "log", "ab", buffering=0) as log:
                while not done.wait(0.001):
                    log.write(whole)
        except OSError as error:
            refusals.append(error.errno)

    readers = [threading.Thread(target=read, args=(at / "log",)) for at in (here.m, here.m2)]
    writer = threading.Thread(target=append)
    for thread in (*readers, writer):
        thread.start()
    try:
        wait_until(lambda: (here.m2 / "log").stat().st_size > 10_000)
        size = here.cluster.json("seal", f"{here.name}/log")["sealed"][0]["bytes"]
        writer.join()
    finally:
        done.set()
        for thread in (*readers, writer):
            thread.join()
    assert not wrong and refusals == [errno.EPERM]
    expected = whole * (size // len(whole))
    assert wait_until(lambda: mapped(here.m2 / "log")) == expected
    assert (here.m / "log").read_bytes() == expected


def test_seal_after_without_retention(here: Here) -> None:
    cluster = here.cluster
    for name in ("opened", "unopened"):
        (here.m2 / name).write_bytes(b"one\n")
    shown = cluster.cli("retain", here.name, "--seal-after", "1s").stdout
    assert shown.splitlines()[1].split()[0] == "off"
    for name in ("opened", "unopened"):
        wait_until(lambda: cluster.json("retain", f"{here.name}/{name}")["file"]["sealed"])
    assert mapped(here.m / "opened") == b"one\n"
    (here.m / "opened").rename(here.m / "rotated")

    # A host may have cached the file that was opened, so its seal outlasts the rule.
    cluster.cli("retain", here.name, "--seal-after", "off")
    with fails_with(errno.EPERM):
        os.open(here.m2 / "rotated", os.O_WRONLY | os.O_APPEND)
    with open(here.m / "unopened", "ab") as file:
        file.write(b"two\n")
    assert (here.m2 / "unopened").read_bytes() == b"one\ntwo\n"
    (here.m / "rotated").unlink()


def test_a_file_from_the_trash_is_still_final(here: Here) -> None:
    here.cluster.cli("trash", "keep", "1h")
    path = make_sealed(here)
    with open(path, "rb") as file:
        (here.m2 / "log").unlink()
        assert file.read() == CONTENT
    wait_until(lambda: here.cluster.cli("trash", "restore", f"{here.name}/log"))
    assert mapped(path) == CONTENT


def test_a_guest_with_read_rights_maps_a_sealed_file(here: Here) -> None:
    make_sealed(here)
    with guest(here.cluster, "reader", "read", here.name) as point:
        assert mapped(point / "log") == CONTENT


def test_an_open_file_is_read_to_its_end_while_the_master_is_down(here: Here) -> None:
    make_sealed(here)
    with here.cluster.mounted("attr_timeout=0", here.name) as point:
        with open(point / "log", "rb", buffering=0) as file:
            here.cluster.kill("master")
            try:
                data = b"".join(iter(lambda: os.read(file.fileno(), 1 << 17), b""))
            finally:
                here.cluster.restart("master")
    assert data == CONTENT
    assert mapped(here.m / "log") == CONTENT

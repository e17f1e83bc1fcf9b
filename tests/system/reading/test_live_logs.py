"""No reader of a log that is being written gets a byte that is not in it, or misses its own."""

import contextlib
import errno
import mmap
import os
import shutil
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from cluster import PATIENCE
from harness.held_readers import held_reader
from harness.here import Here
from harness.logs import append_synced, opened, write_synced
from harness.offline_host import logger_host
from tools import daemon, fails_with, run, wait_until

LINE = b"a line\n"

# Writes each line in two pieces, as print does under `python3 -u`.
SERVICE = """
import itertools, os, sys, time
log = os.open(sys.argv[1], os.O_WRONLY | os.O_APPEND | os.O_CREAT)
for number in itertools.count():
    os.write(log, b"%099d" % number)
    os.write(log, b"\\n")
    time.sleep(0.001)
"""


@pytest.fixture(params=["plain", "logger"])
def log(here: Here, tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[Path]:
    """The log on the reader's host. `here.m2` is another host."""
    if request.param == "plain":
        yield here.m / "app.log"
        return
    with logger_host(here, tmp_path / "host") as host:
        yield host.point / "app.log"


@contextlib.contextmanager
def steady_writer(log: Path) -> Iterator[None]:
    with daemon(sys.executable, "-c", SERVICE, log):
        wait_until(lambda: log.stat().st_size > 10_000)
        yield


def send(source: int, offset: int = 0) -> bytes:
    with open(os.memfd_create("copy"), "rb") as copy:
        return os.pread(copy.fileno(), os.sendfile(copy.fileno(), source, offset, 1 << 20), 0)


def splice(source: int) -> bytes:
    out, into = os.pipe()
    try:
        count = os.splice(source, into, 1 << 16)
        return os.read(out, count) if count else b""
    finally:
        os.close(out)
        os.close(into)


def cat_with_splice(log: Path, copy: Path) -> None:
    """Like GNU cat since 9.11, it falls back to read only if its first splice fails."""
    with log.open("rb", buffering=0) as source:
        os.fstat(source.fileno())
        try:
            data = splice(source.fileno())
        except OSError as error:
            assert error.errno == errno.EINVAL
            data = source.readall()
        else:
            data += b"".join(iter(lambda: splice(source.fileno()), b""))
    copy.write_bytes(data)


COPIERS: dict[str, Callable[[Path, Path], object]] = {
    "splice": cat_with_splice,
    "shutil": shutil.copyfile,
    "cp": lambda log, copy: run("cp", log, copy),
}


@pytest.mark.parametrize("is_local", [True, False], ids=["local", "remote"])
@pytest.mark.parametrize("call", ["sendfile", "splice", "copy_file_range"])
def test_first_splice_of_a_live_log_is_refused(
    here: Here, log: Path, call: str, is_local: bool
) -> None:
    with opened(log if is_local else here.m2 / log.name) as writer, \
            opened(log.with_name("copy"), os.O_WRONLY | os.O_CREAT) as copy:
        write_synced(writer, LINE)
        with opened(log, os.O_RDONLY) as reader:
            assert os.fstat(reader).st_size == len(LINE)
            os.posix_fadvise(reader, 0, 0, os.POSIX_FADV_WILLNEED)  # must not cache the last page
            with fails_with(errno.EINVAL):
                if call == "copy_file_range":
                    os.copy_file_range(reader, copy, 100)
                else:
                    (send if call == "sendfile" else splice)(reader)
            assert os.read(reader, 100) == LINE


@pytest.mark.parametrize("copier", COPIERS)
def test_copies_beside_a_local_writer_are_prefixes(log: Path, tmp_path: Path, copier: str) -> None:
    with steady_writer(log):
        for _ in range(100 if copier == "splice" else 20):
            size = log.stat().st_size
            COPIERS[copier](log, tmp_path / "copy")
            data = (tmp_path / "copy").read_bytes()
            expected = b"".join(b"%099d\n" % number for number in range(len(data) // 100 + 1))
            assert len(data) >= size and data.count(0) == 0 and expected.startswith(data)


def test_sendfile_is_refused_until_the_log_is_rotated(here: Here, log: Path) -> None:
    """A closed log can be opened again at any moment, on any host."""
    append_synced(here.m2 / log.name, LINE)
    with opened(log, os.O_RDONLY) as reader, fails_with(errno.EINVAL):
        send(reader)
    here.cluster.cli("rotate", f"{here.name}/{log.name}", "--now")
    with opened(next(log.parent.glob("app.log.2*")), os.O_RDONLY) as reader:
        assert send(reader) == LINE


def test_mapping_works_beside_readers_that_have_not_read(log: Path, tmp_path: Path) -> None:
    with opened(log) as writer, opened(log, os.O_RDONLY):
        write_synced(writer, LINE)
        with held_reader("map", log, output=tmp_path / "copy") as mapper:
            mapper.start()
            assert mapper.process.wait(PATIENCE) == 0
    assert (tmp_path / "copy").read_bytes() == LINE


def test_repeated_sendfile_finds_no_page_of_a_mapping(log: Path) -> None:
    with opened(log) as writer, opened(log, os.O_RDONLY) as reader:
        write_synced(writer, LINE)
        with fails_with(errno.EINVAL):
            send(reader)
        with held_reader("map", log) as mapper:
            mapper.start()
            mapper.process.wait(PATIENCE)
        with fails_with(errno.EINVAL):
            send(reader)
        assert os.read(reader, 100) == LINE
        with held_reader("map", log) as mapper:
            mapper.start()
            assert mapper.process.wait(PATIENCE) == 0


@pytest.mark.parametrize("flags, use", [(0, "mapped[:]"), (0, "mapped"),
                                        (mmap.MAP_POPULATE, "mapped[:]")],
                         ids=["fault", "fault-in-write", "populate"])
def test_private_mapping_works_beside_a_local_writer(log: Path, flags: int, use: str) -> None:
    with opened(log) as writer, opened(log, os.O_RDONLY) as reader:
        write_synced(writer, 2000 * LINE)
        # A refused page would end the process with SIGBUS.
        script = ("import mmap, os; "
                  f"mapped = mmap.mmap(0, 0, {mmap.MAP_PRIVATE | flags}, {mmap.PROT_READ}); "
                  f"os.write(1, {use})")
        assert run(sys.executable, "-c", script, stdin=reader, text=False).stdout == 2000 * LINE


def test_next_read_finds_the_readers_own_write(log: Path) -> None:
    """Beside a steady writer, a read after a short one may otherwise report the end."""
    with steady_writer(log), opened(log) as writer, opened(log, os.O_RDONLY) as reader:
        for number in range(200):
            line = b"own line %d\n" % number
            os.write(writer, line)
            assert line in os.read(reader, 1 << 20)


def test_next_read_reaches_the_size_that_the_reader_was_told(log: Path) -> None:
    with steady_writer(log), opened(log, os.O_RDONLY) as reader:
        position = 0
        for _ in range(200):
            size = os.fstat(reader).st_size
            position += len(os.read(reader, 1 << 20))
            assert position >= size

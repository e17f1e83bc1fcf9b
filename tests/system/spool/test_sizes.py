"""With `logger`, every caller gets one size: the known end plus the host's undelivered lines."""

import contextlib
import itertools
import os
import socket
import tarfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

import pytest

from cluster import PATIENCE
from harness.here import Here
from harness.logs import APPEND, append_synced, contents, opened, rotate, write_synced
from harness.offline_host import OfflineHost, logger_host
from harness.outages import outage
from harness.programs import programs
from tools import run, wait_until

LINE = b"a line\n"
NUMBERS = itertools.count()


@pytest.fixture
def host(here: Here, tmp_path: Path) -> Iterator[OfflineHost]:
    with logger_host(here, tmp_path / "host") as one:
        yield one


@contextlib.contextmanager
def new_log(host: OfflineHost) -> Iterator[tuple[int, Path]]:
    path = host.point / f"{next(NUMBERS)}.log"
    with opened(path) as log:
        yield log, path


def delivered_log(host: OfflineHost) -> Path:
    """Returns a closed log with one line, whose size the host has not been asked for."""
    append_synced(host.point / "app.log", LINE)
    host.await_drained()
    return host.point / "app.log"


def size_for_another_process(path: Path) -> int:
    return int(run("stat", "-c%s", path).stdout)


@pytest.mark.slow
@pytest.mark.parametrize("away", ["chunkserver", None], ids=["chunkservers", "all"])
def test_every_caller_counts_the_undelivered_line(
    here: Here, host: OfflineHost, away: str | None
) -> None:
    path = delivered_log(host)
    with opened(path) as writer, opened(path, os.O_RDONLY) as reader:
        def assert_one_size() -> None:
            assert path.stat().st_size == size_for_another_process(path) == 2 * len(LINE)
            for descriptor in (writer, reader):
                assert os.fstat(descriptor).st_size == 2 * len(LINE)
                assert os.lseek(descriptor, 0, os.SEEK_END) == 2 * len(LINE)

        with here.cluster.servers_paused(away):
            os.write(writer, LINE)
            assert_one_size()
            host.kill_daemon()
            assert_one_size()
        host.await_drained()
        assert_one_size()


@pytest.mark.slow
def test_name_of_a_rotated_log_counts_the_undelivered_line(here: Here, host: OfflineHost) -> None:
    path = delivered_log(host)
    with opened(path) as writer:
        rotate(here.cluster, f"{here.name}/app.log", host.point)
        write_synced(writer, 2 * LINE)
        host.await_drained()
        wait_until(lambda: path.stat().st_size == 2 * len(LINE))
        with outage(here.cluster, host.point):
            os.write(writer, LINE)
            assert path.stat().st_size == size_for_another_process(path) == 3 * len(LINE)


def test_closed_log_keeps_its_lines_in_an_outage(here: Here, host: OfflineHost) -> None:
    path = delivered_log(host)
    with outage(here.cluster, host.point):
        assert run("find", path, "-empty").stdout == ""
        assert size_for_another_process(path) == len(LINE)
        append_synced(path, LINE)
        assert size_for_another_process(path) == 2 * len(LINE)


def test_unfinished_line_is_left_out(here: Here, host: OfflineHost) -> None:
    with new_log(host) as (log, path), outage(here.cluster, host.point):
        os.write(log, LINE + b"unfinished")
        assert os.fstat(log).st_size == size_for_another_process(path) == len(LINE)


@pytest.mark.slow
def test_log_at_a_quota_is_not_empty(here: Here, host: OfflineHost) -> None:
    cluster = here.cluster
    (here.m / "ballast").write_bytes(bytes(4096))
    cluster.cli("seal", f"{here.name}/ballast")
    cluster.cli("quota", "set", here.name, "--bytes", 1024)
    try:
        # Until the ballast is counted, the log would still get a chunk.
        wait_until(lambda: cluster.json("quota", "ls")[0]["used_bytes"] == 4096)
        append_synced(host.point / "app.log", LINE)
        wait_until(lambda: "quota" in host.spool_stats()["trouble"])
        assert (here.m / "app.log").stat().st_size == 0
        assert size_for_another_process(host.point / "app.log") == len(LINE)
    finally:
        cluster.cli("quota", "set", here.name, "--bytes", "1G")
        host.await_drained()
    assert size_for_another_process(host.point / "app.log") == len(LINE)


def test_size_at_a_quota_falls_to_what_can_be_read(here: Here, host: OfflineHost) -> None:
    """A quiet log learns of its quota only when the master refuses to reopen its chunk."""
    cluster, path = here.cluster, host.point / "app.log"
    with contextlib.ExitStack() as stack, opened(path) as log:
        write_synced(log, LINE)
        host.await_drained()
        cluster.cli("admin", "config", "set", "park-after", "1s")
        stack.callback(cluster.cli, "admin", "config", "reset", "park-after")
        cluster.cli("quota", "set", here.name, "--bytes", 1)
        wait_until(lambda: cluster.json("quota", "get", here.name)[0]["used_bytes"] == len(LINE))
        # The outage keeps the refusal back until the line has been counted.
        with outage(cluster, host.point):
            os.write(log, LINE)
            assert os.fstat(log).st_size == 2 * len(LINE)
        wait_until(lambda: "quota" in host.spool_stats()["trouble"])
        assert os.fstat(log).st_size == len(LINE)
        assert path.read_bytes() == LINE
        cluster.cli("quota", "rm", here.name)
        host.await_drained()
        assert os.fstat(log).st_size == 2 * len(LINE)
    assert (here.m / "app.log").read_bytes() == 2 * LINE


def test_read_of_spooled_lines_waits_for_their_delivery(here: Here, host: OfflineHost) -> None:
    path = delivered_log(host)
    with programs() as start:
        reader = start(path, os.O_RDONLY)
        assert reader.ask("os.read(fd, 100)") == repr(LINE)
        with outage(here.cluster, host.point):
            append_synced(path, LINE)
            assert reader.ask("os.fstat(fd).st_size") == str(2 * len(LINE))
            reader.begin("os.read(fd, 100)")
            assert reader.waits()
        assert reader.answer() == repr(LINE)


@pytest.mark.slow
def test_read_of_spooled_lines_outlasts_the_timeout(here: Here, tmp_path: Path) -> None:
    with logger_host(here, tmp_path / "host", "3s") as host, programs() as start:
        path = delivered_log(host)
        reader, interrupted = start(path, os.O_RDONLY), start(path, os.O_RDONLY)
        for program in reader, interrupted:
            assert program.ask("os.fstat(fd).st_size") == str(len(LINE))
        with outage(here.cluster, host.point):
            append_synced(path, LINE)
            reader.begin(f"os.pread(fd, 100, {len(LINE)})")
            assert not reader.answered(within=8)
            assert interrupted.ask("catch(signal.SIGALRM) or signal.alarm(1)") == "0"
            assert interrupted.ask("os.read(fd, 100) and os.read(fd, 100)") == "EINTR"
        assert reader.answer() == repr(LINE)


@pytest.mark.slow
@pytest.mark.parametrize("away", ["chunkserver", None], ids=["chunkservers", "all"])
def test_tar_has_the_spooled_lines(here: Here, tmp_path: Path, away: str | None) -> None:
    with logger_host(here, tmp_path / "host", "3s") as host, new_log(host) as (log, path), \
            ThreadPoolExecutor() as pool:
        with here.cluster.servers_paused(away):
            write_synced(log, LINE)
            tar = pool.submit(run, "tar", "-cf", tmp_path / "tar", "-C", host.point, path.name,
                              check=False)
            assert not wait([tar], timeout=8).done
        assert "zeros" not in tar.result().stderr
    with tarfile.open(tmp_path / "tar") as archive:
        copy = archive.extractfile(path.name)
        assert copy and copy.read() == LINE


@pytest.mark.parametrize("flags", [os.O_RDWR, os.O_RDWR | os.O_TRUNC, os.O_RDONLY, os.O_WRONLY])
def test_create_in_an_outage_needs_no_append_flag(
    here: Here, host: OfflineHost, flags: int
) -> None:
    text = LINE * (flags != os.O_RDONLY)
    with outage(here.cluster, host.point), opened(host.point / "new", flags | os.O_CREAT) as log:
        if text:
            write_synced(log, text)
    wait_until(lambda: (here.m / "new").read_bytes() == text)


def test_download_ends_although_a_writer_has_come(host: OfflineHost) -> None:
    """socket.sendfile falls back to read(2) only if its first call fails."""
    path, text = host.point / "app.log", LINE * 1_000_001
    append_synced(path, text)
    host.await_drained()
    sender, receiver = socket.socketpair()

    def send() -> None:
        with sender, path.open("rb") as file:
            sender.sendfile(file)

    with receiver, ThreadPoolExecutor() as pool:
        sent, received = pool.submit(send), bytearray(receiver.recv(1 << 16))
        with opened(path) as log:
            os.write(log, LINE)
            while block := receiver.recv(1 << 20):
                received += block
        sent.result()
    assert bytes(received) in (text, text + LINE)


@pytest.mark.slow
def test_descriptor_keeps_its_size_when_a_rotation_takes_the_spooled_line(
    here: Here, host: OfflineHost
) -> None:
    path = delivered_log(host)
    with programs() as start, contextlib.ExitStack() as pause:
        writer = start(path, APPEND)
        assert writer.ask("os.fstat(fd).st_size") == str(len(LINE))
        here.cluster.lose_power("cs1", "cs2", "cs3")
        try:
            writer.write(LINE, sync=True)
            assert writer.ask("os.fstat(fd).st_size") == str(2 * len(LINE))
            pause.enter_context(host.paused())
        finally:
            here.cluster.start()
        here.cluster.settle()
        rotate(here.cluster, f"{here.name}/app.log")
        pause.close()
        host.await_drained()
        assert contents(here.m / "app.log") == [LINE, LINE]
        assert writer.ask("os.fstat(fd).st_size") == str(2 * len(LINE))


def test_refused_lines_leave_the_size(here: Here, host: OfflineHost) -> None:
    with contextlib.suppress(PermissionError), new_log(host) as (log, path):
        with ThreadPoolExecutor(1) as pool, contextlib.suppress(PermissionError):
            seal = pool.submit(host.cluster.cli, "seal", f"{here.name}/{path.name}")
            while not seal.done():
                os.write(log, LINE)
                os.fstat(log)
        seal.result()
        host.await_drained()
        stored = len((here.m / path.name).read_bytes())
        wait_until(lambda: os.fstat(log).st_size == stored, PATIENCE)


def test_size_never_shrinks_or_counts_a_line_twice(here: Here, host: OfflineHost) -> None:
    before = total = own = 0
    with new_log(host) as (log, path):
        for number in range(2000):
            if number % 500 == 250:
                with (here.m / path.name).open("ab") as other:
                    total += other.write(LINE)
            own += os.write(log, LINE)
            total += len(LINE)
            size = path.stat().st_size
            assert max(before, own) <= size <= total
            before = size
        wait_until(lambda: path.stat().st_size == total, PATIENCE)


def test_outage_does_not_delay_the_rename_of_every_log(host: OfflineHost) -> None:
    def job_skips_the_wait() -> bool:
        with new_log(host) as (log, path):
            os.write(log, LINE)
        start = time.monotonic()
        path.rename(path.with_suffix(".done"))
        return time.monotonic() - start < 1  # a wait for the spool takes at least this long

    with host.cluster.servers_paused("chunkserver"):
        wait_until(job_skips_the_wait, PATIENCE)
    host.await_drained()

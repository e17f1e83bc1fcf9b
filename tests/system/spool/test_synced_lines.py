"""With `logger`, an unfinished line becomes durable on the host without being appended: at an
fsync, and otherwise after about a second."""

import contextlib
import os
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from harness.here import Here
from harness.logs import APPEND, append_synced, opened, write_synced
from harness.offline_host import OfflineHost, logger_host
from harness.outages import outage
from harness.processes import kill_mount
from harness.programs import DONE, programs
from tools import wait_until

HELD_SECONDS = 1  # after which a synced fragment is appended


@pytest.fixture
def host(here: Here, tmp_path: Path) -> Iterator[OfflineHost]:
    with logger_host(here, tmp_path / "host") as one:
        yield one


def outage_if(is_wanted: bool, host: OfflineHost) -> contextlib.AbstractContextManager[None]:
    return outage(host.cluster, host.point) if is_wanted else contextlib.nullcontext()


def log_after_a_crash(here: Here, host: OfflineHost) -> bytes:
    """Returns the delivered log, and checks that one more crash repeats none of it."""
    host.await_drained()
    data = (here.m / "log").read_bytes()
    host.crash()
    host.mount()
    append_synced(host.point / "log", b"next\n")
    host.await_drained()
    assert (here.m / "log").read_bytes() == data + b"next\n"
    return data


def test_sync_inside_a_line_does_not_tear_it(here: Here, host: OfflineHost) -> None:
    for attempt in range(10):
        name = f"{attempt}.log"
        with opened(host.point / name) as log, opened(here.m / name) as other:
            start = time.monotonic()
            write_synced(log, b"one\ntw")
            wait_until(lambda: os.fstat(other).st_size > 0)
            write_synced(other, b"other\n")
            write_synced(log, b"o\n")
            is_in_time = time.monotonic() - start < HELD_SECONDS
        host.await_drained()
        if is_in_time:
            assert (here.m / name).read_bytes() == b"one\nother\ntwo\n"
            return
    pytest.fail("no attempt has finished its line in time")


def test_sync_gives_the_cluster_50_ms_before_it_uses_the_spool(host: OfflineHost) -> None:
    with opened(host.point / "log") as log:
        write_synced(log, b"one\n")
        host.await_drained()
        with host.cluster.servers_paused():
            start = time.monotonic()
            write_synced(log, b"two\n")
            assert time.monotonic() - start >= 0.05
            assert host.cluster.json("mount-stats", host.point)["spool"]["bytes"] > 0


def test_synced_fragment_reaches_other_hosts_without_another_call(
    here: Here, host: OfflineHost
) -> None:
    with programs() as start:
        writer = start(host.point / "log", APPEND)
        for piece, expected in (b"one", b"one"), (b" two", b"one two"):
            writer.write(piece, sync=True)
            wait_until(lambda: (here.m / "log").read_bytes() == expected, 10)
        writer.write(b" three\n", sync=True)
    host.await_drained()
    assert (here.m / "log").read_bytes() == b"one two three\n"


def test_close_appends_the_synced_fragment_once(here: Here, host: OfflineHost) -> None:
    append_synced(host.point / "log", b"one\nhalf")
    assert log_after_a_crash(here, host) == b"one\nhalf"


def test_rename_publishes_what_its_caller_has_synced(here: Here, host: OfflineHost) -> None:
    with opened(host.point / "state.tmp") as state:
        write_synced(state, b'{"done": true}')
        (host.point / "state.tmp").rename(host.point / "state.json")
        assert (here.m / "state.json").read_bytes() == b'{"done": true}'


def test_sync_appends_the_fragment_beside_a_second_writer(here: Here, host: OfflineHost) -> None:
    with opened(host.point / "log") as first, opened(host.point / "log") as second:
        write_synced(first, b"half")
        write_synced(second, b"other\n")
    host.await_drained()
    assert (here.m / "log").read_bytes() == b"halfother\n"


@pytest.mark.parametrize("in_outage", [False, pytest.param(True, marks=pytest.mark.slow)],
                         ids=["online", "outage"])
@pytest.mark.parametrize("end", ["missing", "written", "synced"])
def test_synced_fragment_survives_a_crash_once(
    here: Here, host: OfflineHost, end: str, in_outage: bool
) -> None:
    with programs() as start:
        writer = start(host.point / "log", APPEND)
        writer.write(b"one\n", sync=True)
        with outage_if(in_outage, host):
            writer.write(b"two\nha", sync=True)
            writer.write(b"lf", sync=True)
            if end != "missing":
                writer.write(b" and the end\n", sync=end == "synced")
                if not in_outage:
                    wait_until(lambda: (here.m / "log").read_bytes().endswith(b"end\n"))
            host.crash()
            host.mount(during_outage=in_outage)
    fragment, whole = b"one\ntwo\nhalf", b"one\ntwo\nhalf and the end\n"
    allowed = {"missing": [fragment], "written": [fragment, whole], "synced": [whole]}
    assert log_after_a_crash(here, host) in allowed[end]


@pytest.mark.slow
def test_fragment_of_a_log_from_the_outage_survives_a_crash_once(
    here: Here, host: OfflineHost
) -> None:
    with programs() as start, outage(here.cluster, host.point):
        start(host.point / "log", APPEND).write(b"one\nhalf", sync=True)
        host.crash()
        host.mount(during_outage=True)
    assert log_after_a_crash(here, host) == b"one\nhalf"


@pytest.mark.parametrize("in_outage", [False, pytest.param(True, marks=pytest.mark.slow)],
                         ids=["online", "outage"])
@pytest.mark.parametrize("then", ["end", "crash", "nothing"])
def test_synced_fragment_survives_a_new_daemon_once(
    here: Here, host: OfflineHost, then: str, in_outage: bool
) -> None:
    expected = b"one\nhalf and the end\n" if then == "end" else b"one\nhalf"
    with programs() as start:
        writer = start(host.point / "log", APPEND)
        writer.write(b"one\n", sync=True)
        with outage_if(in_outage, host):
            writer.write(b"half", sync=True)
            host.kill_daemon()
            if then == "end":
                writer.write(b" and the end\n")
                assert writer.ask("os.close(fd)") == DONE
            elif then == "crash":
                host.crash()
                host.mount(during_outage=in_outage)
        wait_until(lambda: (here.m / "log").stat().st_size >= len(expected))
    assert log_after_a_crash(here, host) == expected


def await_saved(host: OfflineHost, expected: bytes) -> None:
    wait_until(lambda: host.cluster.cli("spool", "cat", host.spool).stdout == expected.decode(), 10)


@pytest.mark.parametrize("flags", [APPEND, os.O_WRONLY | os.O_CREAT], ids=[">>", ">"])
def test_last_words_survive_a_crash_once(here: Here, host: OfflineHost, flags: int) -> None:
    with programs() as start:
        writer = start(host.point / "log", flags)
        writer.write(b"one\nworking")
        await_saved(host, b"working")
        writer.write(b"...")
        await_saved(host, b"working...")
        assert (here.m / "log").read_bytes() == b"one\n"
        host.crash()
    (listed,) = here.cluster.json("spool", "ls", host.spool)["files"]
    assert (listed["path"], listed["bytes"]) == (f"{here.name}/log", 10)
    host.mount()
    assert log_after_a_crash(here, host) == b"one\nworking..."


def test_umount_of_a_dead_mount_counts_the_unfinished_line(host: OfflineHost) -> None:
    with programs() as start:
        start(host.point / "log", APPEND).write(b"working")
        await_saved(host, b"working")
        kill_mount(host.cluster.json("mount-stats", host.point))
    assert host.cluster.json("umount", host.point, check=False)["spooled_bytes"] == 7


@pytest.mark.parametrize("restarts", [False, True], ids=["same daemon", "new daemon"])
def test_saved_line_is_not_torn_and_leaves_the_spool(
    here: Here, host: OfflineHost, restarts: bool
) -> None:
    with programs() as start:
        writer = start(host.point / "log", APPEND)
        writer.write(b"ha")
        await_saved(host, b"ha")
        if restarts:
            host.kill_daemon()
        for saved in b"ha.", b"ha..", b"ha...", b"ha....":  # outlasts the hold of a synced line
            writer.write(b".")
            await_saved(host, saved)
        append_synced(host.point / "log", b"other\n")
        writer.write(b"lf\n")
        wait_until(lambda: not (host.spool / "unfinished").exists(), 10)
        assert log_after_a_crash(here, host) == b"other\nha....lf\n"


def test_last_words_survive_the_later_lines_of_another_writer(
    here: Here, host: OfflineHost
) -> None:
    with programs() as start:
        start(host.point / "log", APPEND).write(b"working")
        await_saved(host, b"working")
        with here.cluster.servers_paused("chunkserver"):
            start(host.point / "log", APPEND).write(b"other\n")
            await_saved(host, b"other\nworking")
            host.crash()
    host.mount()
    assert log_after_a_crash(here, host) == b"other\nworking"


def test_busy_writer_does_not_use_the_disk(host: OfflineHost) -> None:
    with opened(host.point / "log") as log:
        began = last = time.monotonic()
        while last - began < 3 * HELD_SECONDS:
            os.write(log, b"the end\nthe start, ")
            is_saved = (host.spool / "unfinished").exists()
            previous, last = last, time.monotonic()
            if last - previous > 0.4:
                pytest.skip("the machine has paused the writer")
            assert not is_saved

"""Programs that write without O_APPEND, or read their own log, on a mount with `lines`."""

import errno
import os

import pytest

from harness.here import Here
from harness.logs import APPEND, opened, rotate
from harness.processes import kill_daemon
from tools import bash, fails_with, run

REDIRECT = os.O_WRONLY | os.O_CREAT | os.O_TRUNC
READ_AND_APPEND = os.O_RDWR | os.O_CREAT | os.O_APPEND


def rotate_log(here: Here, is_noticed: bool = True) -> None:
    run("cat", here.m / "log")
    rotate(here.cluster, f"{here.name}/log", *([here.m] if is_noticed else []))


def files_of_log(here: Here) -> list[bytes]:
    return [path.read_bytes() for path in (*sorted(here.m2.glob("log.*")), here.m2 / "log")]


@pytest.mark.parametrize("flags", [REDIRECT, READ_AND_APPEND])
def test_rotation_falls_between_lines(here: Here, flags: int) -> None:
    with opened(here.m / "log", flags) as log:
        os.write(log, b"one\ntw")
        run("stat", "-", stdin=log)
        rotate_log(here)
        os.write(log, b"o\nthree")
    assert files_of_log(here) == [b"one\n", b"two\nthree"]


@pytest.mark.parametrize("flags", [REDIRECT, READ_AND_APPEND])
def test_writer_sees_its_unfinished_line(here: Here, flags: int) -> None:
    with opened(here.m / "log", flags) as log:
        os.write(log, b"\na")
        assert run("stat", "-c", "%s", here.m / "log").stdout == "1\n"
        assert os.fstat(log).st_size == 2
        os.write(log, b"b")
        assert os.lseek(log, 0, os.SEEK_END) == 3
        os.write(log, b"c")
        assert flags == REDIRECT or os.pread(log, 10, 0) == b"\nabc"
        os.write(log, b"d")
        os.ftruncate(log, 5)
        os.write(log, b"e")
        os.utime(log, (1000, 1000))
    assert files_of_log(here) == [b"\nabcde"]
    assert (here.m2 / "log").stat().st_mtime == 1000


def test_writer_finds_its_unfinished_line_by_name(here: Here) -> None:
    with opened(here.m / "state.json", REDIRECT) as file:
        os.write(file, b"{")
        assert (here.m / "state.json").stat().st_size == 1
        os.write(file, b"}")
        assert (here.m / "state.json").read_bytes() == b"{}"


def test_file_that_is_renamed_before_its_close_has_all_its_bytes(here: Here) -> None:
    with opened(here.m / "state.new", REDIRECT) as file:
        os.write(file, b"{}")
        (here.m / "state.new").rename(here.m / "state.json")
        assert run("cat", here.m / "state.json").stdout == "{}"


@pytest.mark.parametrize("is_noticed", [False, True])
def test_holes_survive_a_rotation(here: Here, is_noticed: bool) -> None:
    with opened(here.m / "log", REDIRECT) as log:
        os.write(log, b"a\n")
        rotate_log(here, is_noticed)
        os.write(log, b"b\nc")
        os.pwrite(log, b"d", 7)
        os.ftruncate(log, 9)
    assert files_of_log(here) == [b"a\n", b"b\nc\0\0d\0"]


def test_position_in_a_rotated_log_survives_the_daemon(here: Here) -> None:
    with here.cluster.mounted() as point:
        keeper = here.cluster.json("mount-stats", point)["pid"]
        with opened(point / here.m.name / "log", REDIRECT) as log:
            os.write(log, b"1\n")
            os.fsync(log)
            rotate_log(here)
            os.fstat(log)
            os.write(log, b"2\n3")
            kill_daemon(keeper)
            os.write(log, b"\n")
            for _ in range(2):
                os.lseek(log, 0, os.SEEK_END)
                os.write(log, b"seek\n")
                os.pwritev(log, [b"flag\n"], 0, os.RWF_APPEND)
    assert files_of_log(here) == [b"1\n", b"2\n3\n" + b"seek\nflag\n" * 2]


def test_largest_atomic_write_is_one_request(here: Here) -> None:
    def count_writes() -> int:
        writes = here.cluster.json("mount-stats", here.cluster.m)["calls"]["write"]
        return int(writes["count"] + writes["in_flight"])

    line = b"x" * ((1 << 20) - 4097) + b"\n"
    with opened(here.m / "log", APPEND) as log:
        os.write(log, b"held ")
        before = count_writes()
        assert os.write(log, line) == len(line)
    assert count_writes() <= before + 1
    assert files_of_log(here) == [b"held " + line]


def test_second_writer_does_not_overtake_an_unfinished_line(here: Here) -> None:
    with here.cluster.mounted(subdirectory=here.name) as point:
        with opened(point / "a", os.O_WRONLY | os.O_CREAT) as first:
            os.write(first, b"abc")
            assert bash("echo new > a", cwd=point, check=False).returncode != 0
            os.write(first, b"def")
            with opened(point / "a", APPEND) as second:
                os.write(second, b"ghi\n")
        assert (point / "a").read_bytes() == b"abcdefghi\n"
        with opened(point / "temporary", os.O_RDWR | os.O_CREAT) as temporary:
            os.write(temporary, b"{}")
            assert (point / "temporary").read_bytes() == b"{}"


def test_size_without_the_unfinished_line_allows_no_overwrite(here: Here) -> None:
    with opened(here.m / "log", REDIRECT) as log:
        os.write(log, b"head\ncount=0")
        run("ls", "-l", here.m / "log")
        with fails_with(errno.EPERM):
            os.pwrite(log, b"count=1", 5)
        os.pwritev(log, [b"\n"], 0, os.RWF_APPEND)
    assert files_of_log(here) == [b"head\ncount=0\n"]


def test_writer_keeps_its_order_between_an_old_descriptor_and_the_name(here: Here) -> None:
    with opened(here.m / "log", REDIRECT) as old:
        os.write(old, b"one\n")
        rotate_log(here)
        with opened(here.m / "log", APPEND) as new:
            os.write(old, b"tw")
            assert bash("echo x > log", cwd=here.m, check=False).returncode != 0
            bash("echo other >> log", cwd=here.m)
            os.write(new, b"o\n")
    assert files_of_log(here) == [b"one\n", b"other\ntwo\n"]

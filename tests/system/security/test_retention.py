"""Files that are kept until so long after their last append, whatever is tried meanwhile."""

import errno
import os
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from cluster import APPENDFS, STAGE, Cluster, environment
from harness.admin import events
from harness.disks import move
from harness.wall_clock import TEN_YEARS, WallClock
from tools import bash, fails_with, run, wait_until

REFUSED = 4
SECONDS = 40


@pytest.fixture(name="audited", scope="module")
def _audited() -> Iterator[Cluster]:
    """A closed cluster that keeps what is in /audit for a year."""
    cluster = Cluster(closed=True)
    cluster.cli("admin", "config", "set", "park-after", "1s")
    (cluster.m / "audit").mkdir()
    cluster.cli("retain", "/audit", "365d")
    yield cluster
    cluster.close()


def as_root(cluster: Cluster, *command: str, **options: Any) -> Any:
    """On the machine of the master that leads."""
    socket = f"unix:{cluster.process('master')['data_dir']}/admin.sock"
    return run(APPENDFS, *command, env=environment(APPENDFS_MASTER=socket), **options)


def write(path: Path, data: bytes) -> None:
    with open(path, "ab", buffering=0) as file:
        file.write(data)
        os.fsync(file.fileno())


@pytest.mark.parametrize(
    "command",
    [
        "rm -f audit/a/log", "rm -rf audit", "mv audit/a/log .", "mv audit/a .", "mv audit old",
        "mv -f new audit/a/log", "mv -f audit/a/other audit/a/log", "ln audit/a/log link",
        "ln audit/a/log audit/a/link && mv audit/a/link .", ": > audit/a/log",
        "touch -d 1970-01-01 audit/a/log && rm -f audit/a/log",
    ],
)
def test_no_way_to_remove_a_file(audited: Cluster, command: str) -> None:
    directory = audited.m / "audit" / "a"
    if not directory.exists():
        directory.mkdir()
        write(directory / "log", b"line\n")
        write(directory / "other", b"other\n")
    write(audited.m / "new", b"new\n")
    assert bash(command, audited.m, check=False).returncode != 0
    assert (audited.m2 / "audit" / "a" / "log").read_bytes() == b"line\n"


def test_the_refusal_says_why(audited: Cluster) -> None:
    write(audited.m / "audit" / "why", b"line\n")
    said = audited.cli("rm", "/audit/why", check=False)
    assert said.returncode == REFUSED and said.stderr.count("\n") == 1
    assert "why" in said.stderr and "'/audit' retains files for 365d" in said.stderr


def test_an_empty_log_stays_while_its_writer_has_it_open(audited: Cluster) -> None:
    with open(audited.m / "audit" / "fresh", "ab", buffering=0) as writer:
        said = audited.cli("rm", "/audit/fresh", check=False)
        assert said.returncode == REFUSED and "open on a client" in said.stderr
        with fails_with(errno.EPERM):
            (audited.m2 / "audit" / "fresh").rename(audited.m2 / "fresh")
        writer.write(b"line\n")
        os.fsync(writer.fileno())
    assert (audited.m2 / "audit" / "fresh").read_bytes() == b"line\n"


def test_an_empty_file_can_be_removed_right_after_it_is_closed(audited: Cluster) -> None:
    for remover in (audited.m, audited.m2):
        (audited.m / "audit" / "scratch").touch()
        (remover / "audit" / "scratch").unlink()


def test_logs_are_rotated_and_appended_to(audited: Cluster) -> None:
    directory = audited.m / "audit" / "rotated"
    directory.mkdir()
    for line in (b"one\n", b"two\n", b"three\n"):
        write(directory / "log", line)
        for number in (2, 1):
            if (directory / f"log.{number}").exists():
                (directory / f"log.{number}").rename(directory / f"log.{number + 1}")
        (directory / "log").rename(directory / "log.1")
    write(directory / "log.1", b"more\n")
    kept = {path.name: path.read_bytes() for path in (audited.m2 / "audit" / "rotated").iterdir()}
    assert kept == {"log.1": b"three\nmore\n", "log.2": b"two\n", "log.3": b"one\n"}


def test_time_is_only_lessened_by_root_at_the_master(audited: Cluster) -> None:
    (audited.m / "less").mkdir()
    audited.cli("retain", "/less", "1h")
    write(audited.m / "less" / "a", b"a\n")
    refused = audited.cli("retain", "/less", "59m", check=False)
    assert refused.returncode == REFUSED and "--local" in refused.stderr
    audited.cli("retain", "/less", "2h", "--seal-after", "1h")
    shown = audited.json("retain", "/less/a")
    assert shown["directories"] == [
        {"path": "/less", "keep_seconds": 7200, "seal_after_seconds": 3600, "counting": False}
    ]
    assert not shown["file"]["sealed"]
    assert "/less" in audited.cli("retain").stdout
    as_root(audited, "retain", "/less", "off")
    (audited.m / "less" / "a").unlink()
    assert [one["text"] for one in events(audited, "--kind", "retention-changed")][-1].startswith(
        "/less: files are no longer retained"
    )


def test_only_root_at_the_master_gives_up_what_is_kept(audited: Cluster) -> None:
    """Of a server that is alive nothing is forgotten in any case."""
    audited.wait_safe_mode_left()
    forget = ("admin", "forget", "1", "--yes-lose-data")
    refused = audited.cli(*forget, check=False)
    assert refused.returncode == REFUSED and "only root" in refused.stderr
    assert "drain it first" in as_root(audited, *forget, check=False).stderr


def test_what_was_there_comes_under_it(audited: Cluster) -> None:
    tree = audited.m / "tree" / "deep" / "deeper"
    tree.mkdir(parents=True)
    write(tree / "a", b"a\n")
    audited.cli("quota", "set", "/tree", "--files", "100")
    audited.cli("retain", "/tree", "1d")
    with fails_with(errno.EPERM):
        (tree / "a").unlink()
    assert "/tree" in audited.cli("quota", "ls").stdout
    audited.cli("quota", "rm", "/tree")
    assert "/tree" not in audited.cli("quota", "ls").stdout
    with fails_with(errno.EPERM):
        (tree / "a").unlink()


@pytest.mark.slow
def test_a_file_goes_when_its_time_is_over(audited: Cluster) -> None:
    """Through the trash, if there is one, and not sooner than it should."""
    (audited.m / "short").mkdir()
    audited.cli("retain", "/short", "4s")
    file = audited.m / "short" / "a"
    with open(file, "ab", buffering=0) as writer:
        writer.write(b"a\n")
        os.fsync(writer.fileno())
        begun = time.monotonic()

        def gone() -> bool:
            bash("rm -f short/a", audited.m, check=False)
            return not file.exists()

        audited.cli("trash", "keep", "1h")
        wait_until(gone, SECONDS, "the end of its time")
        assert time.monotonic() - begun >= 4
    wait_until(
        lambda: audited.cli("trash", "restore", "/short/a", check=False).returncode == 0, SECONDS,
        "the closed file in the trash",
    )
    audited.cli("trash", "keep", "off")
    assert file.read_bytes() == b"a\n"


def test_sealed_files_take_nothing_more(audited: Cluster) -> None:
    file = audited.m / "sealed"
    with open(file, "ab", buffering=0) as writer:
        writer.write(b"last\n")
        os.fsync(writer.fileno())
        assert audited.cli("seal", "/sealed").stdout == "sealed /sealed at 5 bytes\n"
        with fails_with(errno.EPERM):
            writer.write(b"late\n")
            os.fsync(writer.fileno())
    with fails_with(errno.EPERM):
        write(audited.m2 / "sealed", b"late\n")
    assert audited.cli("append", "/sealed", input="late\n", check=False).returncode == REFUSED
    assert file.read_bytes() == (audited.m2 / "sealed").read_bytes() == b"last\n"
    [chunk] = audited.admin_file("/sealed")["chunks"]
    assert chunk["state"] == "sealed"
    file.unlink()


def test_a_sealed_file_keeps_its_path(audited: Cluster) -> None:
    year = audited.m / "audit" / "2026"
    year.mkdir()
    write(year / "books", b"paid 1000\n")
    audited.cli("seal", "/audit/2026/books")
    for source, target in ((year / "books", year / "aside"), (year, year.with_name("aside"))):
        with fails_with(errno.EPERM):
            source.rename(target)
    assert (audited.m2 / "audit" / "2026" / "books").read_bytes() == b"paid 1000\n"


def test_sealing_takes_write_permission(audited: Cluster) -> None:
    nobody = 65534
    (audited.m / "hidden").mkdir(0o700)
    for name, mode in (("roots", 0o644), ("shared", 0o666), ("hidden/log", 0o666)):
        write(audited.m / name, b"line\n")
        (audited.m / name).chmod(mode)
    (audited.m / "link-to-roots").symlink_to("roots")
    said = run(
        "setpriv", f"--reuid={nobody}", f"--regid={nobody}", "--clear-groups", APPENDFS, "seal",
        "/roots", "/link-to-roots", "/hidden/log", "/shared",
        env=audited.environment_of(nobody), check=False,
    )
    assert said.stdout == "sealed /shared at 5 bytes\n", said.stderr
    assert said.returncode != 0 and said.stderr.count("permission denied") == 3, said.stderr
    write(audited.m / "roots", b"more\n")
    write(audited.m / "hidden" / "log", b"more\n")


def test_idle_files_are_sealed(audited: Cluster) -> None:
    (audited.m / "idle").mkdir()
    audited.cli("retain", "/idle", "1h", "--seal-after", "3s")
    write(audited.m / "idle" / "a", b"a\n")
    write(audited.m / "idle" / "a", b"b\n")
    wait_until(lambda: audited.json("retain", "/idle/a")["file"]["sealed"], SECONDS, "its end")
    with fails_with(errno.EPERM):
        write(audited.m / "idle" / "a", b"late\n")
    assert (audited.m2 / "idle" / "a").read_bytes() == b"a\nb\n"


@pytest.mark.slow
def test_a_clock_ten_years_ahead_frees_nothing(tmp_path: Path) -> None:
    clock = WallClock(tmp_path)
    cluster = Cluster(mounts=1, settings=clock.settings)
    try:
        cluster.cli("retain", "/", "1d")
        cluster.cli("trash", "keep", "1s")
        write(cluster.m / "a", b"a\n")
        cluster.cli("seal", "/a")
        for _ in range(2):
            clock.put(TEN_YEARS)
            time.sleep(3)  # in which the master's retained time would pass, if it could
            with fails_with(errno.EPERM):
                (cluster.m / "a").unlink()
            cluster.restart("master")
        assert (cluster.m / "a").read_bytes() == b"a\n"
    finally:
        cluster.close()


def test_a_restored_backup_keeps_what_it_knows(tmp_path: Path) -> None:
    cluster = Cluster(mounts=1, closed=False)  # else all would have to join anew
    master = STAGE / "sbin" / "appendfs-master"
    try:
        (cluster.m / "audit").mkdir()
        cluster.cli("retain", "/audit", "1d")
        write(cluster.m / "audit" / "a", b"a\n")
        cluster.cli("admin", "backup", str(tmp_path / "backup"))
        cluster.kill("master")
        data_dir = Path(cluster.process("master")["data_dir"])
        move(data_dir, tmp_path / "lost")
        cluster.kill("mount1")
        said = run(
            master, "--data-dir", data_dir, "--restore", tmp_path / "backup", env=environment()
        )
        assert "all is well" in said.stdout
        cluster.restart("master")
        cluster.restart("mount1")
        wait_until(lambda: (cluster.m / "audit" / "a").read_bytes() == b"a\n", SECONDS)
        with fails_with(errno.EPERM):
            (cluster.m / "audit" / "a").unlink()
        assert cluster.json("retain")["directories"][0]["path"] == "/audit"
    finally:
        cluster.close()


@pytest.mark.slow
@pytest.mark.several_masters
def test_another_master_keeps_them_too() -> None:
    cluster = Cluster(mounts=1, masters=3)
    try:
        cluster.cli("retain", "/", "1d")
        write(cluster.m / "a", b"a\n")
        cluster.cli("seal", "/a")
        [leader] = [one for one in cluster.json("admin", "masters")["masters"] if one["leads"]]
        cluster.kill(cluster.name_of_server(leader["address"]))
        with fails_with(errno.EPERM):
            (cluster.m / "a").unlink()
        with fails_with(errno.EPERM):
            write(cluster.m / "a", b"late\n")
    finally:
        cluster.close()

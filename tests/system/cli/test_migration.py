"""What happens to imported logs. tests/system/runbooks has the steps of docs/migrate.md."""

import errno
import os
import re
import struct
import time
from pathlib import Path

import pytest

from cluster import Cluster
from harness.here import Here
from harness.joined_host import JoinedHost, invite_hosts
from harness.logs import append
from tools import bash, fails_with, run, wait_until

HOUR, DAY = 3600, 24 * 3600
USER_OBJ, USER, GROUP_OBJ, GROUP, MASK, OTHER = 1, 2, 4, 8, 16, 32


def make_old(path: Path, data: bytes, age: int) -> None:
    path.write_bytes(data)
    os.utime(path, (time.time() - age,) * 2)


@pytest.mark.parametrize("owner, modes", [
    ((), (0o750, 0o640)), (("--owner", "33:33"), (0o700, 0o600))])
def test_host_keeps_the_modes_that_are_safe(
    cluster: Cluster, tmp_path: Path, owner: tuple[str, ...], modes: tuple[int, int]
) -> None:
    host = JoinedHost(cluster, f"web{len(owner)}")
    host.join(invite_hosts(cluster, "/hosts", 1, *owner))
    bash("install -d -g adm -m 750 old; install -g adm -m 640 /dev/null old/log", cwd=tmp_path)
    host.cli("--master", cluster.master, "put", "-r", tmp_path / "old", "/imported")
    top = cluster.m / "hosts" / host.name / "imported"
    assert tuple(path.stat().st_mode & 0o777 for path in (top, top / "log")) == modes


def test_catching_up_appends_only_to_the_start_of_the_source(
    cluster: Cluster, here: Here, tmp_path: Path
) -> None:
    for name in "grown", "same", "rotated", "shrunk":
        make_old(tmp_path / name, b"one\n", DAY)
    (tmp_path / "link").symlink_to("same")
    top = f"/{here.m.name}"
    cluster.cli("put", "-r", f"{tmp_path}/.", top)
    for name, data in ("grown", b"one\ntwo\n"), ("rotated", b"new\nlines\n"), ("shrunk", b"on"):
        make_old(tmp_path / name, data, HOUR)
    make_old(tmp_path / "added", b"added\n", HOUR)
    assert f"{top}/grown: was skipped" in cluster.cli("put", "-rn", f"{tmp_path}/.", top).stderr

    result = cluster.cli("put", "-r", "--append", f"{tmp_path}/.", top, check=False)
    assert result.returncode == 4
    assert sorted(re.findall(r"(\w+): is not the start", result.stderr)) == ["rotated", "shrunk"]
    assert {one.name: one.read_text() for one in here.m.iterdir()} == {
        "grown": "one\ntwo\n", "added": "added\n",
        **dict.fromkeys(("same", "rotated", "shrunk", "link"), "one\n")}
    assert (here.m / "grown").stat().st_mtime == (tmp_path / "grown").stat().st_mtime


@pytest.mark.parametrize("flags", ["-r", "-v"])
@pytest.mark.parametrize("entries, mode", [
    ([(USER, 4, 1), (GROUP_OBJ, 0, -1), (MASK, 4, -1), (OTHER, 0, -1)], 0o600),
    ([(USER, 0, 1), (GROUP_OBJ, 4, -1), (MASK, 4, -1), (OTHER, 4, -1)], 0o600),
    ([(GROUP_OBJ, 4, -1), (GROUP, 6, 4), (MASK, 6, -1), (OTHER, 0, -1)], 0o640),
])
def test_copy_allows_no_more_than_an_acl(
    cluster: Cluster, here: Here, tmp_path: Path, flags: str,
    entries: list[tuple[int, int, int]], mode: int,
) -> None:
    (tmp_path / "log").write_text("secret\n")
    os.setxattr(tmp_path / "log", "system.posix_acl_access", struct.pack("<I", 2) + b"".join(
        struct.pack("<HHi", *entry) for entry in [(USER_OBJ, 6, -1), *entries]))
    said = cluster.cli("put", flags, tmp_path / "log", f"/{here.m.name}").stderr
    assert (here.m / "log").stat().st_mode & 0o777 == mode
    assert flags != "-r" or "ACLs are not copied" in said


def test_another_group_gains_nothing(cluster: Cluster, here: Here, tmp_path: Path) -> None:
    (tmp_path / "log").touch(0o640)
    os.chown(tmp_path / "log", 0, 4)
    cluster.cli("put", tmp_path / "log", f"/{here.m.name}")
    assert (here.m / "log").stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize("command", ["grep -h line", "grep --merge line", "cat", "cat --merge",
                                     "tail"])
def test_time_range_says_that_imported_times_are_unknown(
    cluster: Cluster, here: Here, tmp_path: Path, command: str
) -> None:
    make_old(tmp_path / "log", b"line\n", 48 * HOUR)
    cluster.cli("put", "-p", tmp_path / "log", f"/{here.m.name}")
    for times, is_found, is_exact in (
        ("--since 63h --until 57h", True, False), ("--since 50h", True, False),
        ("--until 40h", True, True), ("--since 5m", False, True),
    ):
        result = cluster.cli(*command.split(), *times.split(), f"/{here.m.name}/log", check=False)
        assert ("line\n" in result.stdout) == is_found, times
        is_ordered_by_time = is_found and "--merge" in command
        assert ("unknown" not in result.stderr) == (is_exact and not is_ordered_by_time), times


def test_size_limit_deletes_the_oldest_import(cluster: Cluster, here: Here, tmp_path: Path) -> None:
    top = f"/{here.m.name}"
    for day in range(1, 9):
        make_old(tmp_path / f"log.{day}", bytes(1024), day * DAY)
    cluster.cli("put", "-r", f"{tmp_path}/.", top)
    cluster.cli("seal", *(f"{top}/log.{day}" for day in range(1, 9)))
    cluster.cli("expire", top, "--above", "5K", "--after", "2d", "--yes")
    wait_until(lambda: len(os.listdir(here.m)) == 5)
    assert sorted(os.listdir(here.m)) == [f"log.{day}" for day in range(1, 6)]


def test_import_that_exceeds_a_hosts_limit_is_refused(cluster: Cluster, tmp_path: Path) -> None:
    for day in range(1, 9):
        make_old(tmp_path / f"log.{day}", bytes(1000), day * DAY)
    cluster.join(invite_hosts(cluster, "/limited"), "importer")
    cluster.cli("expire", "/limited", "--after", "30d", "--above", "4500B")
    put = cluster.cli("--identity", cluster.identity("importer")["APPENDFS_IDENTITY"],
                      "put", "-r", tmp_path, "/imported", check=False)
    assert put.returncode and "size limit" in put.stderr and "appendfs expire" in put.stderr
    assert len(os.listdir(cluster.m / "limited/importer/imported")) == 4
    [change] = cluster.json("expire", "/limited", "--above", "4500B", "--dry-run")["changes"]
    assert not change["files"]
    cluster.cli("expire", "/limited/importer", "--above", "8K")
    cluster.cli("--identity", cluster.identity("importer")["APPENDFS_IDENTITY"],
                "put", "-r", "-n", f"{tmp_path}/.", "/imported")
    assert len(os.listdir(cluster.m / "limited/importer/imported")) == 8
    for path in "/limited/importer", "/limited":
        cluster.cli("expire", path, "--lift", "--yes")


def test_old_file_is_not_moved_or_dated_into_a_full_limit(here: Here, tmp_path: Path) -> None:
    (full := here.m / "full").mkdir()
    (here.m / "old").write_bytes(bytes(1000))
    (full / "today").write_bytes(bytes(1000))
    here.cluster.cli("seal", f"{here.name}/full/today")
    here.cluster.cli("expire", f"{here.name}/full", "--above", "1500B")
    with fails_with(errno.EDQUOT):
        os.rename(here.m / "old", full / "old")
    assert sorted(os.listdir(here.m)) == ["full", "old"] and os.listdir(full) == ["today"]
    make_old(tmp_path / "copy", bytes(1000), DAY)
    for command in "cp -p", "rsync -t", "mv":
        copied = run(*command.split(), tmp_path / "copy", full, check=False)
        assert copied.returncode and "quota" in copied.stderr, command
        wait_until(lambda: os.listdir(full) == ["today"], what=f"the copy of {command} goes")
    assert (tmp_path / "copy").exists()
    here.cluster.cli("expire", f"{here.name}/full", "--lift")


def test_merge_puts_an_import_at_its_own_time(here: Here, tmp_path: Path) -> None:
    append(here.m / "app.log", "today\n")
    make_old(tmp_path / "old.log", b"yesterday\n", DAY)
    here.cluster.cli("put", "-p", tmp_path / "old.log", here.name)
    merged = here.cluster.cli("cat", "--merge", f"{here.name}/*.log")
    assert merged.stdout == f"{here.name}/old.log:yesterday\n{here.name}/app.log:today\n"
    assert "old.log: is imported" in merged.stderr


def test_preview_lists_the_oldest_imports(here: Here, tmp_path: Path) -> None:
    for name, days in ("a", 1), ("b", 3), ("c", 2):
        make_old(tmp_path / f"{name}.txt", bytes(100_000), days * DAY)
    here.cluster.cli("put", "-r", f"{tmp_path}/.", here.name)
    preview = here.cluster.cli("expire", here.name, "--above", "250k", "--dry-run").stdout
    assert re.findall(r"\w\.txt", preview) == ["b.txt"]

"""Hosts that see one directory of a closed cluster, and may not do everything there."""

import errno
import os
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from cluster import APPENDFS, Cluster, environment
from harness.guests import OWNER, guest, invite
from lines import sequences
from tools import bash, fails_with, finish_writer, run, start_writer, wait_until


@pytest.fixture(name="shared", scope="module")
def _shared() -> Iterator[Cluster]:
    """/web, which guests get, and a file beside it."""
    cluster = Cluster(mounts=1)
    (cluster.m / "outside").write_text("secret\n")
    yield cluster
    cluster.close()


def fill(directory: Path) -> None:
    """With what the commands below are tried on."""
    made = "rm -rf ./* && mkdir sub && echo old | tee old.20260301T000000Z > old"
    made += " && echo free > free"
    bash(f"{made} && chown {OWNER}:{OWNER} *", cwd=directory)


COMMANDS = {
    "read": ["cat old", "ls -l sub", "flock --shared old true"],
    "append": [
        "echo more >> old", "echo new > new", "mkdir made", "mv free taken", "ln old link",
        "chmod 600 old", "touch old", "flock old true", "rm old", "mv -f free old",
    ],
    "write": [
        "rm old.20260301T000000Z", "rmdir sub", "mv -f free old.20260301T000000Z",
        "touch -d 2001-01-01 old",
    ],
}


@pytest.mark.parametrize("rights", COMMANDS)
def test_rights(shared: Cluster, rights: str) -> None:
    with guest(shared, f"may-{rights}", rights) as point:
        may = True
        for needed, commands in COMMANDS.items():
            for command in commands:
                fill(shared.m / "web")
                done = bash(command, cwd=point, check=False)
                assert (done.returncode == 0) == may, f"{command}: {done.stderr}"
                if not may:
                    why = os.strerror(errno.EROFS if rights == "read" else errno.EPERM)
                    assert why in done.stderr, done.stderr
            may = may and needed != rights


def test_change_of_the_owner_reaches_cached_modes(shared: Cluster) -> None:
    with guest(shared, "reowned", "append", "/reowned") as point:
        bash("umask 077 && echo first > log", cwd=point)
        with open(point / "log", "a", encoding="ascii") as log:
            assert (point / "log").stat().st_mode & 0o777 == 0o666
            shared.cli("admin", "identities", "change", "reowned", "--owner", "1002:1002")
            wait_until(lambda: (point / "log").stat().st_mode & 0o777 == 0o600)
            log.write("second\n")
        assert (point / "log").read_text() == "first\nsecond\n"


def test_nothing_leads_out(shared: Cluster) -> None:
    with guest(shared, "inside", "write") as point:
        web = shared.m / "web"
        fill(web)
        (web / "absolute").symlink_to("/outside")
        (web / "relative").symlink_to("../outside")
        assert sorted(os.listdir(point)) == [
            "absolute", "free", "old", "old.20260301T000000Z", "relative", "sub"]
        for link in "absolute", "relative":
            with fails_with(errno.EACCES):
                (point / link).stat()
        # Nobody else brings anything over the border either.
        moves: list[Callable[[Path, Path], None]] = [os.link, os.rename]
        for move in moves:
            with fails_with(errno.EPERM):
                move(shared.m / "outside", web / "in")
            with fails_with(errno.EPERM):
                move(web / "old", shared.m / "out")


def test_all_users_there_are_the_owner(shared: Cluster) -> None:
    with guest(shared, "squashed", "write") as point:
        fill(shared.m / "web")
        (point / "made").write_text("by root\n")
        os.chmod(point / "made", 0o640)
        seen, shown = os.stat(shared.m / "web" / "made"), os.stat(point / "made")
        assert (seen.st_uid, seen.st_gid, seen.st_mode & 0o777) == (OWNER, OWNER, 0o640)
        assert shown.st_mode & 0o777 == 0o666
        os.chown(point / "made", 0, 4)
        for path in point / "made", shared.m / "web" / "made":
            assert (path.stat().st_uid, path.stat().st_gid) == (OWNER, OWNER)


def test_chmod_removes_permissions_and_grants_none(shared: Cluster) -> None:
    with guest(shared, "private", "append") as point:
        fill(shared.m / "web")
        for change, mode in (("o-r", 0o640), ("600", 0o600), ("u+x", 0o700), ("go-w", 0o700)):
            run("chmod", change, point / "old")
            assert (shared.m / "web" / "old").stat().st_mode & 0o777 == mode, change


def test_an_appending_guest_copies_a_tree_with_its_times(shared: Cluster, tmp_path: Path) -> None:
    bash("mkdir tree && echo dump > tree/dump && touch -d @1000 tree/dump tree", cwd=tmp_path)
    invite(shared, "copies", "--directory", "/copies", "--rights", "append")
    variables = environment(APPENDFS_MASTER=shared.master, **shared.identity("copies"))
    run(APPENDFS, "put", "-r", tmp_path / "tree", "/", env=variables)
    assert (shared.m / "copies" / "tree" / "dump").stat().st_mtime == 1000


def test_refusals_tell_nothing_about_the_outside(shared: Cluster) -> None:
    invite(shared, "tenant", "--directory", "/tenants/acme")
    variables = environment(APPENDFS_MASTER=shared.master, **shared.identity("tenant"))
    shared.cli("append", "/tenants/other", input="line\n")
    run(APPENDFS, "append", "/log", input="line\n", env=variables)
    shared.cli("quota", "set", "/tenants", "--files", "3")
    wait_until(lambda: "counting" not in shared.cli("quota", "ls").stdout)
    shared.cli("retain", "/tenants", "1h")
    try:
        full = run(APPENDFS, "mkdir", "/more", env=variables, check=False).stderr
        kept = run(APPENDFS, "rm", "/log", env=variables, check=False).stderr
    finally:
        socket = f"unix:{shared.process('master')['data_dir']}/admin.sock"
        run(APPENDFS, "retain", "/tenants", "off", env=environment(APPENDFS_MASTER=socket))
    assert "quota" in full and "3" not in full and "for 1h " in kept
    assert not any(name in full + kept for name in ("tenants", "acme"))


def test_the_trash_brings_nothing_over_the_border(shared: Cluster) -> None:
    invite(shared, "curious", "--directory", "/curious")
    shared.cli("trash", "keep", "1h")
    shared.cli("append", "/payroll", input="secret\n")
    shared.cli("rm", "/payroll")
    shared.cli("trash", "keep", "off")
    refused = shared.cli("trash", "restore", "/payroll", "--to", "/curious", check=False)
    assert refused.returncode != 0 and "removed outside" in refused.stderr
    assert os.listdir(shared.m / "curious") == []


def test_room_is_shown_without_a_refused_attempt(shared: Cluster) -> None:
    with guest(shared, "measures", "read"):
        variables = environment(APPENDFS_MASTER=shared.master, **shared.identity("measures"))
        assert "Available" in run(APPENDFS, "df", env=variables).stdout
    refusals = Path(shared.process("master")["data_dir"]) / "audit.refusals.jsonl"
    assert not refusals.exists() or "ListQuotas" not in refusals.read_text()


def test_rights_that_shrink_hold_for_open_files(shared: Cluster) -> None:
    with guest(shared, "shrinks", "append") as point:
        fill(shared.m / "web")
        with open(point / "log", "ab", buffering=0) as log:
            log.write(b"before\n")
            os.fsync(log.fileno())
            shared.cli("admin", "identities", "change", "shrinks", "--rights", "read")

            def refused() -> bool:
                try:
                    log.write(b"after\n")
                    os.fsync(log.fileno())
                except OSError as error:
                    return error.errno in (errno.EROFS, errno.EACCES, errno.EPERM)
                return False

            wait_until(refused)
        assert (shared.m / "web" / "log").read_bytes() == b"before\n"


def test_rights_that_grow_are_heard_of_by_a_mount(shared: Cluster) -> None:
    invite(shared, "grows", "--directory", "/web", "--owner", f"{OWNER}:{OWNER}")
    shared.cli("admin", "identities", "change", "grows", "--rights", "read")
    with shared.mounted(name="grows") as point:
        fill(shared.m / "web")
        with fails_with(errno.EROFS):
            (point / "new").write_text("new\n")
        shared.cli("admin", "identities", "change", "grows", "--rights", "append")
        wait_until(lambda: bash("echo new > new", cwd=point, check=False).returncode == 0)
        assert (shared.m / "web" / "new").read_text() == "new\n"


def test_ended_guest_is_refused_until_it_joins_anew(shared: Cluster) -> None:
    with guest(shared, "leaves", "append") as point:
        fill(shared.m / "web")
        shared.cli("admin", "identities", "rm", "leaves")
        wait_until(lambda: bash(f"cat {point}/old", check=False).returncode != 0)
        with pytest.raises(OSError):
            (point / "late").write_text("late\n")
        invite(shared, "leaves", "--directory", "/web", "--rights", "append")
        wait_until(lambda: (point / "old").exists())
        (point / "late").write_text("welcome back\n")
        assert (shared.m / "web" / "late").read_text() == "welcome back\n"


@pytest.mark.slow
@pytest.mark.seconds(600)
def test_keys_change_while_masters_do(tmp_path: Path) -> None:
    """What a guest appends is there once, whatever its grants are signed with by now."""
    cluster = Cluster(mounts=1, masters=3, settings={"APPENDFS_GRANT_KEY_PERIOD": "1s"})
    try:
        with guest(cluster, "writes", "append") as point:
            writer = start_writer(point / "log", "guest", 2000, tmp_path / "acks", "--pace", "0.01")
            for _ in range(2):
                leader = cluster.leader()
                cluster.kill(cluster.name_of_server(leader))
                wait_until(lambda gone=leader: cluster.leader() not in (None, gone))
                cluster.start()
            finish_writer(writer)
            assert sequences((point / "log").read_bytes()) == {"guest": list(range(2000))}
    finally:
        cluster.close()

"""Every subcommand obeys the modes that `cat` and `mv` obey, or is not for ordinary users."""

import os
import re
import shlex
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from cluster import APPENDFS, PATIENCE, Cluster, environment
from promises.commands import entries
from tools import run, wait_until

UID = 4321
DENIED, HIDDEN, NEEDS_ROLE = "permission denied", "hidden from you", "requires the role"
SUCCEEDS = ""

# The arguments of each subcommand, and the error that an ordinary user gets. Whatever the result,
# the output must have no hidden name ("secret") and no contents ("confidential").
CASES: dict[str, dict[str, str]] = {
    "append": {"/private/log": DENIED, "/public/log": DENIED, "/public/new": DENIED},
    "cat": {
        "/private/log": DENIED, "/public/own": DENIED, "/public/link": DENIED,
        "/names/*": DENIED, "/deep/**": "/deep/names",
        "--merge --since 1h /names/*": DENIED,
        "/public/log": SUCCEEDS,
    },
    "compress": {"": SUCCEEDS, "/private/open": DENIED, "/public on": NEEDS_ROLE},
    "df": {"": SUCCEEDS, "/private/open": DENIED},
    "du": {"-a /private": DENIED, "/names": DENIED},
    "expire": {
        "": SUCCEEDS, "/private/open": DENIED, "/private --after 1s --dry-run": NEEDS_ROLE,
    },
    "get": {"/private/log a": DENIED, "-r /names b": DENIED, "/names/* .": DENIED},
    "getrange": {"/private/log 0 20": DENIED, "/public/own 0 20": DENIED},
    "grep": {"-r c /private": DENIED, "-r c /names": DENIED, "c /public/own": DENIED},
    "ls": {"/private": DENIED, "-R /names": DENIED, "/names": SUCCEEDS},
    "mkdir": {"/public/new": DENIED, "-p /private/open/new": DENIED},
    "mv": {
        "/private/log /shared": DENIED, "/public/log /shared": DENIED,
        "/shared/roots /sticky": DENIED, "/sticky/log /shared": "sticky",
    },
    "put": {"private/open/new /public": DENIED, "-r private /": DENIED},
    "quota get": {"/private/open": DENIED, "/public": SUCCEEDS},
    "quota ls": {"": SUCCEEDS},
    "quota rm": {"/public": NEEDS_ROLE},
    "quota set": {"/public --files 1": NEEDS_ROLE},
    "retain": {"": SUCCEEDS, "/private/log": DENIED, "/public 1d": NEEDS_ROLE},
    "rm": {"/public/log": DENIED, "-f /private/missing": DENIED, "-r /shared/roots": DENIED},
    "rotate": {
        "": SUCCEEDS, "/private/open": DENIED, "/public/log --now": NEEDS_ROLE,
        "/private --above 1M --dry-run": NEEDS_ROLE,
    },
    "seal": {"/private/log": DENIED, "/public/log": DENIED},
    "stat": {"/private/log": DENIED, "/names/log": DENIED},
    "tail": {
        "/private/log": DENIED, "/names/*": DENIED, "/deep/**": "/deep/names",
        "--cursor e /public/own": DENIED,
        "--cursor c /private/log": DENIED, "--cursor d /deep/**": "/deep/names",
    },
    "trash keep": {"off": NEEDS_ROLE},
    "trash ls": {"": SUCCEEDS, "--json /private": SUCCEEDS, "/unlisted": SUCCEEDS},
    "trash purge": {"--all": NEEDS_ROLE, "/private/removed/": NEEDS_ROLE},
    "trash restore": {
        "/private --to /shared": HIDDEN, "/private/removed --to /shared": HIDDEN,
        "/gone --to /shared": HIDDEN, "/recreated": HIDDEN, "/restricted --to /shared": HIDDEN,
        "/public/removed": DENIED, "/public/removed --to /shared": DENIED,
        "/sticky/removed --to /shared": "sticky", "/shared/removed --to /public": DENIED,
        "/shared/removed --to /public/new/log": DENIED,
        "/shared/removed --to /private/open": DENIED,
    },
    # The master refuses the role `mount` all RPCs of these two (AccessTest.EachRole_MayCallThese).
    "admin": {"file /private/log": DENIED, "fsck": NEEDS_ROLE, "events": NEEDS_ROLE},
    "archive": {"": NEEDS_ROLE, "/public": NEEDS_ROLE},
}
# These reach no file through the cluster, so the permissions of local files and sockets apply.
LOCAL = {
    "abort", "cluster", "cluster-name", "copy-journal", "join", "mount-restart", "mount-stats",
    "mounts", "spool", "umount",
}
TESTED_ELSEWHERE = {"console"}  # by test_file_modes_apply_to_the_local_user

DIRECTORIES = {
    "private": 0o700, "private/open": 0o777, "private/secret": 0o755, "public": 0o755,
    "names": 0o744, "names/open": 0o755, "unlisted": 0o711, "shared": 0o777, "shared/roots": 0o700,
    "sticky": 0o1777, "gone": 0o700, "recreated": 0o700, "restricted": 0o777,
    "deep": 0o755, "deep/names": 0o744,
}
KEPT = ("private/log", "public/own", "names/log", "names/open/secret", "shared/roots/secret",
        "sticky/log", "deep/names/log")
REMOVED = (
    "private/removed", "private/open/secret", "public/removed", "shared/removed", "sticky/removed",
    "unlisted/secret", "gone/secret", "recreated/secret", "restricted/secret",
)


@dataclass
class User:
    """An account other than root, with a working directory of its own."""

    home: Path
    variables: dict[str, str]

    def cli(self, line: str, check: bool = True) -> "subprocess.CompletedProcess[str]":
        return run(APPENDFS, *shlex.split(line), check=check, user=UID, group=UID,
                   extra_groups=[], cwd=self.home, env=self.variables, input="line\n")


def await_trash(cluster: Cluster, path: str, count: int) -> None:
    """A mount reports a close with a delay, and until then the file is listed as open."""
    wait_until(lambda: len(cluster.json("trash", "ls", path)["files"]) == count)


def populate(cluster: Cluster) -> None:
    top = cluster.m
    top.chmod(0o755)
    cluster.cli("trash", "keep", "1d")
    for name, mode in DIRECTORIES.items():
        (top / name).mkdir()
        (top / name).chmod(mode)
    for name in (*KEPT, *REMOVED, "public/log"):
        (top / name).write_text("line\n" if name == "public/log" else "confidential\n")
        (top / name).chmod(0o600 if name == "public/own" else 0o644)
    (top / "public/link").symlink_to("../private/log")
    for name in REMOVED:
        (top / name).unlink()
    (top / "gone").rmdir()
    (top / "recreated").rmdir()
    cluster.cli("mkdir", "-m", "777", "/recreated")
    (top / "restricted").chmod(0o700)
    for path in ("/private/secret", "/public"):
        cluster.cli("quota", "set", path, "--files", "1000")
    for rule in ("compress on", "expire --after 9d", "retain --seal-after 9d", "rotate --above 1G"):
        verb, *arguments = rule.split()
        cluster.cli(verb, "/private/secret", *arguments)
    await_trash(cluster, "/", len(REMOVED))


@pytest.fixture(name="user", scope="module")
def fixture_user(cluster: Cluster) -> Iterator[User]:
    populate(cluster)
    with tempfile.TemporaryDirectory() as name:
        home = Path(name)
        (home / "private/open").mkdir(parents=True)
        (home / "private/open/new").touch()
        for path in (home, *home.rglob("*")):
            os.chown(path, UID, UID)
        yield User(home, cluster.environment_of(UID))


def unclassified(*words: str) -> Iterator[str]:
    name = " ".join(words)
    if name in {*CASES, *LOCAL, *TESTED_ELSEWHERE}:
        return
    text = run(APPENDFS, *words, "--help", env=environment()).stdout
    below = [word for heading, word in entries(text) if heading.startswith("Subcommands")]
    if not below:
        yield name
    for word in below:
        yield from unclassified(*words, word)


def test_every_subcommand_obeys_modes(cluster: Cluster, user: User) -> None:
    assert not list(unclassified()), "decide how modes apply to it, and add it to CASES"
    before = sorted(cluster.m.rglob("*"))
    wrong = []
    for verb, cases in CASES.items():
        for arguments, error in cases.items():
            said = user.cli(f"{verb} {arguments}", check=False)
            if ((said.returncode == 0) != (error == SUCCEEDS) or error not in said.stderr.lower()
                    or re.search("secret|confidential", said.stdout + said.stderr)):
                wrong.append(f"{verb} {arguments}: {said.returncode} {said.stdout + said.stderr!r}")
    assert not wrong, "\n".join(wrong)
    assert sorted(cluster.m.rglob("*")) == before
    for path in user.home.rglob("*"):
        assert path.is_dir() or b"confidential" not in path.read_bytes(), path
    assert "/public" in user.cli("quota ls").stdout


def test_user_restores_what_mv_could_move(cluster: Cluster, user: User) -> None:
    user.cli("mkdir -m 700 /sticky/mine")
    user.cli("append /sticky/mine/log")
    user.cli("rm -r /sticky/mine")
    await_trash(cluster, "/sticky/mine", 1)
    ids = {file["path"]: file["id"] for file in cluster.json("trash", "ls")["files"]}
    assert "/sticky/mine/log" in user.cli("trash ls").stdout
    user.cli(f"trash restore {ids['/sticky/mine/log']}")
    assert user.cli("cat /sticky/mine/log").stdout == "line\n"
    refused = user.cli(f"trash restore {ids['/private/removed']} --to /shared", check=False)
    assert HIDDEN in refused.stderr


def test_operator_needs_neither_root_nor_permissions(cluster: Cluster, user: User) -> None:
    identity = user.home / "operator.pem"
    identity.touch(0o600)
    identity.write_bytes(Path(cluster.identity()["APPENDFS_IDENTITY"]).read_bytes())
    os.chown(identity, UID, UID)
    operator = User(user.home, {**user.variables, "APPENDFS_IDENTITY": str(identity)})
    for line in ("trash ls", "quota ls", "rotate", "quota set /private/secret --files 2000"):
        assert "secret" in operator.cli(line).stdout, line
    cluster.cli("append", "/private/again", input="line\n")
    cluster.cli("rm", "/private/again")
    operator.cli("trash restore /private/again")


@pytest.mark.parametrize("change", ["chmod", "move-log", "move-directory"])
def test_cursor_gives_no_access_to_a_log_that_became_private(
    cluster: Cluster, user: User, change: str,
) -> None:
    cluster.cli("mkdir", "-m", "755", f"/{change}")
    log, hidden = cluster.m / change / "app.log", cluster.m / "private" / change
    log.write_text("line\n")
    log.chmod(0o644)
    resume = f"tail --cursor {change} /{change}/app.log"
    assert user.cli(resume).stdout == "line\n"
    with open(log, "a", encoding="ascii") as file:
        if change == "chmod":
            log.parent.chmod(0o700)
        else:
            (log if change == "move-log" else log.parent).rename(hidden)
        file.write("confidential\n")
    assert "confidential" not in user.cli(resume, check=False).stdout


def test_gap_names_no_file_of_a_directory_that_is_private_now(cluster: Cluster, user: User) -> None:
    cluster.cli("mkdir", "-m", "755", "/departs")
    log, hidden = cluster.m / "departs" / "app.log", cluster.m / "private" / "departed"
    log.write_text("line\n")
    log.chmod(0o644)
    resume = "tail --cursor departs /departs/*.log"
    assert "line\n" in user.cli(resume).stdout
    log.parent.rename(hidden)
    for name in ("app.log", "secret.log"):
        cluster.cli("append", f"/private/departed/{name}", input="confidential\n")
    said = user.cli(resume, check=False).stderr
    assert "app.log: lines may be missing" in said and "secret" not in said


def test_follower_opens_no_file_of_a_directory_that_is_private_now(
    cluster: Cluster, user: User, tmp_path: Path,
) -> None:
    cluster.cli("mkdir", "-m", "755", "/followed")
    log, output = cluster.m / "followed" / "app.log", tmp_path / "output"
    log.write_text("first\n")
    log.chmod(0o644)
    with open(output, "wb") as file, subprocess.Popen(
        [APPENDFS, "tail", "-F", "/followed/app.log"], user=UID, group=UID, extra_groups=[],
        env=user.variables, stdout=file, stderr=file,
    ) as follower:
        try:
            wait_until(lambda: "first" in output.read_text(), PATIENCE)
            log.parent.rename(cluster.m / "private" / "followed")
            wait_until(lambda: "no such file" in output.read_text(), PATIENCE)
            cluster.cli("rotate", "/private/followed/app.log", "--now")
            cluster.cli("append", "/private/followed/app.log", input="confidential\n")
            wait_until(lambda: re.search("missing|confidential", output.read_text()), PATIENCE)
        finally:
            follower.kill()
    assert "confidential" not in output.read_text()


def test_open_cluster_exempts_only_the_owner_of_the_root(
    make_cluster: Callable[..., Cluster],
) -> None:
    cluster = make_cluster(mounts=1, closed=False)
    populate(cluster)
    user = User(Path("/"), cluster.environment_of(UID))
    for line in ("trash ls", "quota ls"):
        listed = user.cli(line).stdout
        assert "/public" in listed and "secret" not in listed
    for line in ("trash restore /gone", "rotate /private --dry-run", "admin scrub --now"):
        assert "only root and the owner of /" in user.cli(line, check=False).stderr, line
    os.chown(cluster.m, UID, UID)
    assert user.cli("trash restore /gone").stdout == "restored /gone/secret\n"

"""A token with --read-as: the master checks modes as that user, for every kind of client."""

import errno
import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import APPENDFS, STAGE, Cluster, environment
from harness.guests import invite
from harness.joined_host import problems
from harness.logs import rotate
from tools import bash, daemon, fails_with, run, wait_until

NOBODY, ADM = 65534, 4
AS_NOBODY = ("setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups")
# Modes, and the owner and group.
FILES = {"web1/nginx/access.log": (0o640, 33, ADM), "web1/app.log": (0o644, 33, 33),
         "web1/auth.log": (0o600, 0, 0), "web1/mail.log": (0o640, 0, 8),
         "web1/private/open.log": (0o644, 0, 0)}
READABLE = ["/web1/app.log", "/web1/nginx/access.log"]


@pytest.fixture(scope="module", name="laptop")
def fixture_laptop(cluster: Cluster) -> Iterator[dict[str, str]]:
    for name, (mode, user, group) in FILES.items():
        path = cluster.m / "hosts" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("a line\n")
        os.chown(path, user, group)
        path.chmod(mode)
    (cluster.m / "hosts/web1/private").chmod(0o700)
    invite(cluster, "laptop", "--directory", "/hosts", "--rights", "read", "--read-as",
           f"{NOBODY}:{ADM}")
    cluster.dir.chmod(0o755)
    identity = Path(cluster.identity("laptop")["APPENDFS_IDENTITY"])
    own = cluster.dir / "laptop.pem"
    own.write_bytes(identity.read_bytes())
    os.chown(own, NOBODY, NOBODY)
    own.chmod(0o600)
    yield environment(APPENDFS_MASTER=cluster.master, APPENDFS_IDENTITY=str(own))


@pytest.mark.parametrize("user", [(), AS_NOBODY], ids=["root", "nobody"])
def test_local_user_does_not_matter(laptop: dict[str, str], user: tuple[str, ...]) -> None:
    for times in [], ["--since", "1h"]:
        done = run(*user, APPENDFS, "grep", "-rl", *times, "line", "/", env=laptop, check=False)
        assert done.stdout.split() == READABLE and done.returncode == 2
        assert "permission denied" in done.stderr and done.stderr.count("\n") == 1, done.stderr
        assert done.stderr.endswith("likewise for 2 other paths\n")
    for name in "auth.log", "mail.log", "private/open.log":
        done = run(*user, APPENDFS, "cat", f"/web1/{name}", env=laptop, check=False)
        assert done.stdout == "" and "permission denied" in done.stderr


def test_library_reads_no_more(cluster: Cluster, laptop: dict[str, str]) -> None:
    script = "import appendfs, sys; print(appendfs.connect(sys.argv[1]).open(sys.argv[2]).read())"
    variables = {**laptop, "PYTHONPATH": str(STAGE / "lib/python3/dist-packages")}
    for name in FILES:
        done = run(sys.executable, "-c", script, cluster.master, f"/{name}", env=variables,
                   check=False)
        assert ("a line" in done.stdout) == (f"/{name}" in READABLE), done.stderr
        assert "a line" in done.stdout or "PermissionError" in done.stderr


def test_mount_reads_no_more(cluster: Cluster, laptop: dict[str, str]) -> None:
    identity = cluster.identity("laptop")["APPENDFS_IDENTITY"]
    with cluster.mounted(f"identity={identity}") as point:
        for name in FILES:
            if f"/{name}" in READABLE:
                assert (point / name).read_text() == "a line\n"
                continue
            with fails_with(errno.EACCES):
                (point / name).read_text()
        with fails_with(errno.EACCES):
            os.listdir(point / "web1/private")
        with fails_with(errno.EROFS):
            (point / "web1/new.log").write_text("line\n")


@pytest.mark.parametrize("change", ["mv {0}/a/app.log {0}/closed", "chmod 700 {0}/a"])
def test_follower_outlasts_a_log_that_it_may_no_longer_reach(
    cluster: Cluster, laptop: dict[str, str], change: str
) -> None:
    top = cluster.m / "hosts/followed"
    bash(f"mkdir -p {top}/a {top}/b; mkdir -m 700 {top}/closed; echo 1 >{top}/a/app.log")
    try:
        with daemon(APPENDFS, "tail", "-qF", "/followed/*/app.log", env=laptop,
                    stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as tail:
            assert tail.stdout.readline() == b"1\n"
            bash(change.format(top))
            (log,) = top.glob("*/app.log")
            rotate(cluster, f"/{log.relative_to(cluster.m)}")
            for line in "2\n", "3\n":
                cluster.cli("append", "/hosts/followed/b/app.log", input=line)
                assert tail.stdout.readline().decode() == line
    finally:
        cluster.cli("rm", "-r", "/hosts/followed")


def test_file_outside_the_range_causes_no_error(
    cluster: Cluster, laptop: dict[str, str], tmp_path: Path
) -> None:
    (tmp_path / "access.log.1").write_text("a line\n")
    (tmp_path / "access.log.1").chmod(0o600)
    os.utime(tmp_path / "access.log.1", (1e9, 1e9))
    cluster.cli("put", "-r", tmp_path, "/hosts/web2")
    (cluster.m / "hosts/web2").chmod(0o755)
    cluster.cli("append", "/hosts/web2/app.log", input="a line\n")
    rotate(cluster, "/hosts/web2/app.log")
    try:
        # Until its last chunk is at rest, the master cannot tell that the file has not grown.
        cluster.cli("admin", "config", "set", "park-after", "1s")
        done = wait_until(
            lambda: run(APPENDFS, "grep", "-r", "--since", "1h", "line", "/web2", env=laptop))
        assert (done.stdout, done.stderr) == ("/web2/app.log:a line\n", "")
        assert run(APPENDFS, "grep", "-r", "line", "/web2", env=laptop, check=False).returncode == 2
    finally:
        cluster.cli("rm", "-r", "/hosts/web2")


@pytest.mark.parametrize("options", ["--rights append", "--rights read --owner 1:1"])
def test_only_a_reader_without_an_owner_has_it(cluster: Cluster, options: str) -> None:
    done = cluster.cli("admin", "invite", "mount", "--directory", "/hosts", *options.split(),
                       "--read-as", "1:4", check=False)
    assert done.returncode != 0 and "--read-as" in done.stderr and done.stdout == ""


@pytest.mark.parametrize("name, options, readable", [
    ("default", [], ["/web1/app.log"]),
    ("owner", ["--owner", "1:4"], READABLE),
])
def test_every_reader_has_a_user(cluster: Cluster, laptop: dict[str, str], name: str,
                                 options: list[str], readable: list[str]) -> None:
    invite(cluster, name, "--directory", "/hosts", "--rights", "read", *options)
    found = run(APPENDFS, "grep", "-rl", "line", "/web1", check=False,
                env=laptop | cluster.identity(name))
    assert found.stdout.split() == readable
    assert not problems(cluster, "unsafe-guests")


def test_status_names_a_reader_without_a_user(cluster: Cluster) -> None:
    """It has the terms that `--rights read` gave in release 0.6.0."""
    invite(cluster, "unchecked", "--directory", "/hosts")
    cluster.cli("admin", "identities", "change", "unchecked", "--rights", "read")
    assert "(unchecked)" in problems(cluster, "unsafe-guests")
    status = cluster.admin_status()
    assert (status["health"], status["problems"][0]["severity"]) == ("ok", "notice")
    cluster.cli("admin", "identities", "rm", "unchecked")
    assert not problems(cluster, "unsafe-guests")

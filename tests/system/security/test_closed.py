"""A closed cluster from one command, whom it lets in, and what strangers are told."""

import json
import os
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from cluster import APPENDFS, SAVED, STAGE, Cluster, environment
from ports import free_port
from tools import daemon, run, wait_until

REFUSED = 4
SECONDS = 90


@pytest.fixture(name="closed", scope="module")
def _closed() -> Iterator[Cluster]:
    cluster = Cluster()
    yield cluster
    cluster.close()


def as_somebody(cluster: Cluster, identity: Path | str, *command: str, **options: Any) -> Any:
    options.setdefault("check", False)
    variables = environment(APPENDFS_MASTER=cluster.master, APPENDFS_IDENTITY=str(identity))
    return run(APPENDFS, *command, env=variables, **options)


def invite(cluster: Cluster, *arguments: str) -> str:
    return str(cluster.cli("admin", "invite", *arguments).stdout)


def identities(cluster: Cluster) -> dict[str, Any]:
    return {one["name"]: one for one in cluster.json("admin", "identities")["identities"]}


def test_everything_works_after_one_command(closed: Cluster) -> None:
    (closed.m / "a.log").write_text("hello\n", encoding="ascii")
    assert (closed.m2 / "a.log").read_text(encoding="ascii") == "hello\n"
    known = identities(closed)
    assert {one["role"] for one in known.values()} == {"master", "server", "mount", "operator"}
    assert {"cs1", "cs2", "cs3", "mount1", "mount2", "operator"} <= set(known)
    told = closed.json("admin", "identities")
    assert told["refuses_open"] and told["open"] == []
    uuid = (Path(closed.process("master")["data_dir"]) / "cluster").read_text("ascii").strip()
    saved = [path.readlink() for path in SAVED.rglob(f"{uuid}*")]
    assert saved == [closed.dir / "identities/operator.pem"], "the keys stay in the directory"


def test_a_shell_works_after_cluster_env(closed: Cluster) -> None:
    script = f"""
eval "$({APPENDFS} cluster env --dir {closed.dir})"
echo line | {APPENDFS} append /shell.log && {APPENDFS} cat /shell.log
{APPENDFS} admin servers >/dev/null && echo well
"""
    assert run("bash", "-c", script, env=environment()).stdout == "line\nwell\n"


@pytest.mark.parametrize("verb", [("ls", "/"), ("admin", "status"), ("quota", "ls")])
def test_a_stranger_is_told_how_to_join(closed: Cluster, verb: tuple[str, ...]) -> None:
    refused = as_somebody(closed, "none", *verb)
    assert refused.returncode == REFUSED
    assert refused.stdout == ""
    assert re.fullmatch(r"appendfs: .*closed.*appendfs join.*\n", refused.stderr), refused.stderr


def test_a_chunkserver_of_a_stranger_is_told_how_to_join(closed: Cluster, tmp_path: Path) -> None:
    log = tmp_path / "log"
    with open(log, "wb") as out, daemon(
        STAGE / "sbin" / "appendfs-chunkserver", "--data-dir", tmp_path / "data",
        "--listen", f"127.0.0.1:{free_port()}", "--master", closed.master,
        env=environment(), stdout=out, stderr=out,
    ):
        def lines() -> list[str]:
            text = log.read_text(encoding="utf-8")
            return [line for line in text.splitlines() if "admin invite" in line]

        wait_until(lines, SECONDS, "a line that says what to do")
        assert "closed" in lines()[0]
    assert len(closed.json("admin", "servers")) == 3


def test_an_invitation_stands_alone_on_standard_output(closed: Cluster) -> None:
    line = invite(closed, "viewer")
    masters = re.escape(closed.master)
    assert re.fullmatch(rf"APPENDFS_JOIN={masters}/[\w-]{{43}}/[\w-]+\n", line), "another form"


@pytest.mark.slow
def test_who_joins_can_do_what_his_role_may(closed: Cluster, tmp_path: Path) -> None:
    """Joined by a line, as by a pipe over ssh; ended, and refused then."""
    viewer = tmp_path / "viewer.pem"
    line = invite(closed, "viewer", "--name", "anna")
    joined = as_somebody(closed, viewer, "join", "--json", input=line, check=True)
    assert json.loads(joined.stdout)["name"] == "anna"
    assert viewer.stat().st_mode & 0o777 == 0o600
    assert as_somebody(closed, viewer, "admin", "servers").returncode == 0
    changes = as_somebody(closed, viewer, "admin", "invite", "operator")
    assert changes.returncode == REFUSED and "viewer" in changes.stderr
    for look, change in (
        (("repair",), ("repair", "--rate", "50M")),
        (("balance",), ("balance", "--off")),
        (("safe-mode",), ("safe-mode", "--leave")),
        (("drain", "1", "--status"), ("drain", "1")),
    ):
        assert as_somebody(closed, viewer, "admin", *look).returncode != REFUSED
        changes = as_somebody(closed, viewer, "admin", *change)
        assert changes.returncode == REFUSED and "operator" in changes.stderr
    again = as_somebody(closed, tmp_path / "again.pem", "join", input=line)
    assert again.returncode == REFUSED, "an invitation for one was used twice"

    ended = closed.cli("admin", "identities", "rm", "anna", check=False)
    assert "anna" in ended.stdout
    assert identities(closed)["anna"]["state"] == "ended"
    refused = as_somebody(closed, viewer, "admin", "servers")
    assert refused.returncode == REFUSED and refused.stderr.count("\n") == 1


def test_invitations_are_listed_and_taken_back(closed: Cluster, tmp_path: Path) -> None:
    line = invite(closed, "mount", "--uses", "7", "--for", "2h")
    (made,) = [one for one in closed.json("admin", "invites") if one["uses_left"] == 7]
    assert made["role"] == "mount"
    closed.cli("admin", "invites", "rm", str(made["invitation"]))
    assert made not in closed.json("admin", "invites")
    refused = as_somebody(closed, tmp_path / "late.pem", "join", input=line)
    assert refused.returncode == REFUSED
    secret = line.strip().rsplit("/", 1)[1]
    assert secret not in refused.stderr
    assert secret not in closed.logs(100_000), "a secret stands in a log"


def test_the_local_socket_needs_no_identity(closed: Cluster) -> None:
    socket = f"unix:{closed.process('master')['data_dir']}/admin.sock"
    local = environment(APPENDFS_MASTER=socket)
    assert "cs1" in run(APPENDFS, "admin", "identities", env=local).stdout
    assert run(APPENDFS, "admin", "invite", "operator", env=local).stdout.count("\n") == 1
    files = run(APPENDFS, "ls", "/", env=local, check=False)
    assert files.returncode != 0 and "HOST:PORT" in files.stderr


def test_who_has_no_identity_hears_that_of_chunkservers_too(closed: Cluster) -> None:
    """And not that all data is unavailable."""
    (closed.m / "b.log").write_text("hello\n", encoding="ascii")
    local = f"unix:{closed.process('master')['data_dir']}/admin.sock"
    for verb in (["fsck", "--read"], ["scrub"], ["trace", "/b.log"]):
        refused = run(
            APPENDFS, "admin", *verb, env=environment(APPENDFS_MASTER=local), check=False
        )
        assert refused.returncode == REFUSED and refused.stdout == "", verb
        assert "without an identity" in refused.stderr, verb


def test_wrong_arguments_are_explained(closed: Cluster) -> None:
    for arguments, word in (
        (["king"], "operator"), (["mount", "--for", "soon"], "1h"),
        (["mount", "--name", "a/b"], "a/b"), (["mount", "--name", "x", "--uses", "2"], "--uses"),
    ):
        said = closed.cli("admin", "invite", *arguments, check=False)
        assert said.returncode == 2 and word in said.stderr, said.stderr
        assert said.stdout == ""


@pytest.mark.slow
def test_processes_restart_and_more_join() -> None:
    """Also one that has lost its identity."""
    cluster = Cluster(chunkservers=2, mounts=1, disks=2)
    try:
        (cluster.m / "a").write_text("before\n", encoding="ascii")
        for name in ("cs1", "mount1", "master"):
            cluster.restart(name)
        cluster.stop()
        for directory in ("cs1", "cs1.disk2", "cs2"):
            (cluster.dir / directory / "identity.pem").unlink()
        (cluster.dir / "identities" / "mount1.pem").unlink()
        point = cluster.dir / "mnt" / "later"
        run(
            APPENDFS, "cluster", "start", "--dir", cluster.dir, "--chunkservers", "3",
            "--mount", point, env=environment(), timeout=150,
        )
        assert (point / "a").read_text(encoding="ascii") == "before\n"
        assert len(cluster.json("admin", "servers")) == 3
        assert cluster.json("admin", "identities")["open"] == []
    finally:
        cluster.close()


@pytest.mark.slow
@pytest.mark.several_masters
def test_three_masters_are_closed_from_the_first_on() -> None:
    cluster = Cluster(mounts=1, masters=3)
    try:
        (cluster.m / "a").write_text("one\n", encoding="ascii")
        cluster.kill("master1")
        with open(cluster.m / "a", "a", encoding="ascii") as file:
            file.write("two\n")
        os.mkdir(cluster.m / "d")
        cluster.restart("master1")
        assert (cluster.m / "a").read_text(encoding="ascii") == "one\ntwo\n"
        roles = [one["role"] for one in identities(cluster).values()]
        assert roles.count("master") == 3
        socket = f"unix:{cluster.process('master1')['data_dir']}/admin.sock"
        wait_until(
            lambda: "is not the leader: the leader is 127.0.0.1:"
            in run(APPENDFS, "--master", socket, "admin", "status", check=False).stderr,
            what="it knows who leads",
        )
    finally:
        cluster.close()


@pytest.mark.slow
@pytest.mark.several_masters
def test_a_master_alone_gets_others() -> None:
    cluster = Cluster(mounts=1)
    try:
        cluster.grow_masters(3)
        os.mkdir(cluster.m / "d")
        wait_until(lambda: cluster.all_masters_vote(3), SECONDS)
    finally:
        cluster.close()

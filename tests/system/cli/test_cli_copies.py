"""`appendfs get` and `put` where something is in their way, or ends them."""

import os
import signal
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from cluster import APPENDFS, environment
from harness.here import Here
from tools import daemon, wait_until

Cli = Callable[..., subprocess.CompletedProcess[str]]


@pytest.fixture
def cli(here: Here) -> Cli:
    return here.cluster.cli


def test_get_in_a_mount_leaves_logs_to_their_writers(here: Here, cli: Cli) -> None:
    log = here.m / "live.log"
    with open(log, "ab", buffering=0) as writer:
        writer.write(b"one\n")
        for arguments in (["/live.log"], ["/live.log", "live.log"], ["-r", "-f", "/live.log", "."]):
            arguments = [here.name + one if one[0] == "/" else one for one in arguments]
            said = cli("get", *arguments, cwd=here.m, check=False)
            assert said.returncode == 4 and "live.log: file exists" in said.stderr, said
        writer.write(b"two\n")
    assert log.read_text() == "one\ntwo\n"
    cli("get", f"{here.name}/live.log", "copy.log", cwd=here.m)
    assert (here.m / "copy.log").read_text() == "one\ntwo\n"


def test_backup_goes_through_pipes_and_links(here: Here, cli: Cli, tmp_path: Path) -> None:
    pipe, link, file = tmp_path / "pipe", tmp_path / "link", tmp_path / "backup"
    os.mkfifo(pipe)
    with daemon("cat", pipe, stdout=subprocess.PIPE) as reader:
        cli("admin", "backup", pipe)
        assert pipe.is_fifo()
        assert reader.communicate(timeout=20)[0]

    link.symlink_to("/proc/self/fd/1")
    printed = cli("admin", "backup", link, text=False).stdout
    assert link.is_symlink() and b" of cluster " not in printed

    file.write_bytes(b"an older one")
    file.chmod(0o600)
    assert " of cluster " in cli("admin", "backup", file).stdout
    assert file.read_bytes()[:8] == printed[:8]
    assert file.stat().st_mode & 0o777 == 0o600
    assert sorted(os.listdir(tmp_path)) == ["backup", "link", "pipe"]


def test_get_of_files_with_one_name_is_refused(here: Here, cli: Cli, tmp_path: Path) -> None:
    for host in ("web1", "web2"):
        (here.m / host / "sub").mkdir(parents=True)
        (here.m / host / "access.log").write_text(f"{host}\n")
        (here.m / host / "sub" / host).write_text(f"{host}\n")
    hosts = [f"{here.name}/web1", f"{here.name}/web2"]
    logs = [f"{host}/access.log" for host in hosts]
    for arguments in (logs, ["-f", *logs], ["-r", *(f"{host}/." for host in hosts)]):
        said = cli("get", *arguments, tmp_path, check=False)
        assert said.returncode == 4 and f"{tmp_path}/access.log" in said.stderr, said
        assert os.listdir(tmp_path) == []
    cli("get", "-r", *(f"{host}/sub" for host in hosts), tmp_path)  # no name twice
    assert sorted(os.listdir(tmp_path / "sub")) == ["web1", "web2"]


def test_get_writes_where_links_lead(here: Here, cli: Cli, tmp_path: Path) -> None:
    (here.m / "a.log").write_text("line\n")
    (tmp_path / "d").mkdir()
    for name, options in (("there", []), ("new", []), ("top", ["-r", "-f"])):
        link = tmp_path / name
        link.symlink_to(f"d/{name}.txt")
        if name != "new":
            (tmp_path / "d" / f"{name}.txt").write_text("old\n")
        cli("get", *options, f"{here.name}/a.log", link)
        assert link.is_symlink()
        assert (tmp_path / "d" / f"{name}.txt").read_text() == "line\n"
    assert len(os.listdir(tmp_path / "d")) == 3

    output = tmp_path / "output"
    output.symlink_to("/proc/self/fd/1")
    with open(tmp_path / "file", "ab") as file:
        file.write(b"before\n")
        file.flush()
        with daemon(
            APPENDFS, "get", f"{here.name}/a.log", output, "--json", stdout=file,
            env=environment(APPENDFS_MASTER=here.cluster.master, **here.cluster.identity()),
        ) as get:
            assert get.wait(30) == 0
        file.write(b"after\n")
    assert (tmp_path / "file").read_text() == "before\nline\nafter\n"


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
def test_interrupted_copies_leave_nothing(here: Here, tmp_path: Path, number: int) -> None:
    def start(*arguments: object) -> Any:
        return daemon(
            APPENDFS, *arguments, stdin=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
            env=environment(APPENDFS_MASTER=here.cluster.master, **here.cluster.identity()),
        )

    with start("put", "-", f"{here.name}/new") as put:
        put.stdin.write("a line\n" * 100_000)  # more than the pipe holds, so the copy has begun
        put.stdin.flush()
        put.send_signal(number)
        assert put.wait(20) == -number and put.stderr.read() == ""
    assert os.listdir(here.m) == []

    (here.m / "big").write_bytes(bytes(32 << 20))
    target = tmp_path / "big"

    def was_interrupted() -> bool:
        target.unlink(missing_ok=True)
        with start("get", f"{here.name}/big", target) as get:
            while not os.listdir(tmp_path):
                assert get.poll() is None
            get.send_signal(number)
            code = get.wait(20)
        assert os.listdir(tmp_path) == (["big"] if code == 0 else [])  # it may have been quicker
        return code == -number

    wait_until(was_interrupted)


def test_put_that_fails_leaves_nothing_in_the_trash(here: Here, cli: Cli, tmp_path: Path) -> None:
    cluster = here.cluster
    (tmp_path / "big").write_bytes(bytes(8 << 20))
    cli("trash", "keep", "1h")
    cli("quota", "set", here.name, "--bytes", "4M")
    before = cluster.json("quota", "get", here.name)
    try:
        assert "quota" in cli("put", tmp_path / "big", here.name, check=False).stderr
        assert cluster.json("trash", "ls", here.name)["files"] == []
        wait_until(lambda: cluster.json("quota", "get", here.name) == before)
        # What was copied whole can come back.
        (tmp_path / "small").write_text("line\n")
        cli("put", tmp_path / "small", here.name)
        cli("rm", f"{here.name}/small")
        cli("trash", "restore", f"{here.name}/small")
        assert (here.m / "small").read_text() == "line\n"
    finally:
        cli("trash", "keep", "off")


def test_interrupted_put_leaves_nothing_where_files_are_kept(here: Here, cli: Cli) -> None:
    cli("retain", here.name, "1h")
    with daemon(
        APPENDFS, "put", "-", f"{here.name}/new", stdin=subprocess.PIPE, stderr=subprocess.PIPE,
        env=environment(APPENDFS_MASTER=here.cluster.master, **here.cluster.identity()),
    ) as put:
        put.stdin.write(bytes(80 << 20))  # more than its queue holds, so the cluster has a part
        put.stdin.flush()
        put.send_signal(signal.SIGINT)
        assert put.wait(20) == -signal.SIGINT
        said = put.stderr.read().decode()
    assert os.listdir(here.m) == [], said


def test_get_of_a_link_has_the_name_that_was_typed(here: Here, cli: Cli, tmp_path: Path) -> None:
    (here.m / "a.log").write_text("remote\n")
    (here.m / "current").symlink_to("a.log")
    (tmp_path / "a.log").write_text("mine\n")
    cli("get", f"{here.name}/current", cwd=tmp_path)
    assert (tmp_path / "current").read_text() == "remote\n"
    assert (tmp_path / "a.log").read_text() == "mine\n"


def test_get_of_nothing_is_an_empty_list(here: Here, cli: Cli, tmp_path: Path) -> None:
    assert cli("get", "-r", here.name, tmp_path / "d", "--json").stdout == "[]\n"
    (tmp_path / "d" / "e").mkdir()
    assert cli("put", "-r", tmp_path / "d" / "e", here.name, "--json").stdout == "[]\n"

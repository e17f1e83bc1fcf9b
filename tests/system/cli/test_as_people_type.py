"""Command lines, addresses, sizes and files as people write them."""

import json
import re

import pytest

from cluster import APPENDFS, environment
from tools import run


@pytest.fixture
def cli(here):
    return here.cluster.cli


def test_a_verb_that_is_nearly_right_is_suggested(cli):
    for arguments, meant in (
        (["lss", "/"], "'ls'"), (["status"], "'admin status'"),
        (["admin", "stauts"], "'status'"), (["ls", "--jsno"], "'--json'"),
    ):
        result = cli(*arguments, check=False)
        assert result.returncode == 2
        assert f"did you mean {meant}?" in result.stderr, result.stderr


def test_help_is_a_verb_too(cli):
    for arguments in (["help"], ["help", "ls"], ["admin", "help"], ["admin", "help", "status"]):
        assert "Usage:" in cli(*arguments).stdout, arguments


def test_join_says_where_its_line_belongs_and_does_not_repeat_it(cli):
    assert "Usage: appendfs join [OPTIONS] < FILE\n" in cli("join", "--help").stdout
    refused = cli("join", "m1:9400/hash/", "secret", check=False)
    assert refused.returncode == 2 and "standard input" in refused.stderr
    assert "secret" not in refused.stderr


def test_ls_and_tail_take_what_the_usual_ones_take(here, cli):
    (here.m / "f").write_text("".join(f"{i}\n" for i in range(1, 101)))
    assert cli("ls", "-la", f"{here.name}/f").stdout.startswith("-rw")
    assert cli("tail", "-2", f"{here.name}/f").stdout == "99\n100\n"
    assert cli("tail", "-n", "+99", f"{here.name}/f").stdout == "99\n100\n"
    assert cli("tail", "-n", "+1000", f"{here.name}/f").stdout == ""


def test_a_name_with_a_slash_behind_it_is_a_directory(here, cli, tmp_path):
    local = tmp_path / "local"
    local.write_text("bytes\n")
    (here.m / "f").write_text("bytes\n")
    for arguments in (
        ["put", local, f"{here.name}/new/"], ["mv", f"{here.name}/f", f"{here.name}/new/"],
    ):
        result = cli(*arguments, check=False)
        assert result.returncode != 0
        assert "no such directory" in result.stderr
    assert sorted(path.name for path in here.m.iterdir()) == ["f"]


def test_a_name_in_brackets_is_no_other_name(here, cli, tmp_path):
    for name in ("q", "[q]", "a", "b", "[a,b]"):
        (here.m / name).write_text(f"{name}\n")
    assert cli("cat", f"{here.name}/a", f"{here.name}/[a,b]").stdout == "a\n[a,b]\n"
    for name in ("q", "[q]", "[a,b]"):  # at the root, where nothing stands before the bracket
        (here.cluster.m / name).mkdir()
    cli("mkdir", "-p", "[q]/below")
    cli("rm", "-r", "[q]", "[a,b]")
    assert (here.cluster.m / "q").is_dir()
    assert not (here.cluster.m / "[q]").exists() and not (here.cluster.m / "[a,b]").exists()
    (tmp_path / "[id]").mkdir()
    (tmp_path / "[id]" / "page").write_text("bytes\n")
    cli("put", "-r", tmp_path / "[id]", "/")
    assert (here.cluster.m / "[id]" / "page").read_text() == "bytes\n"
    refused = cli("ls", "[]", check=False)
    assert refused.returncode != 0 and refused.stderr.startswith("appendfs: []: no such file")
    cli("rm", "-r", "q", "[id]")


def test_json_of_several_arguments_is_one_document(here, cli):
    (here.m / "a").touch()
    (here.m / "b").touch()
    both = json.loads(cli("stat", f"{here.name}/a", f"{here.name}/b", "--json").stdout)
    assert [one["path"] for one in both] == [f"{here.name}/a", f"{here.name}/b"]
    one_missing = cli("stat", f"{here.name}/a", f"{here.name}/none", "--json", check=False)
    assert one_missing.returncode != 0
    assert json.loads(one_missing.stdout)[1] is None


def test_the_master_by_any_usual_spelling(here, cli):
    host, port = here.cluster.master.split(":")
    for address in (f" {host}:{port} ", f"{host}:{port},{host}:{port}"):
        assert run(APPENDFS, "df", env=environment(APPENDFS_MASTER=address)).stdout
    url = cli("df", "--master", f"http://{host}:{port}/", check=False)
    assert url.returncode == 2
    assert "URL" in url.stderr


def test_a_cluster_begins_in_a_directory_of_its_own(tmp_path):
    (tmp_path / "notes.txt").write_text("mine\n")
    result = run(
        APPENDFS, "cluster", "start", "--dir", tmp_path, check=False, env=environment(),
    )
    assert result.returncode == 2
    assert "notes.txt" in result.stderr
    assert [path.name for path in tmp_path.iterdir()] == ["notes.txt"]


def test_the_command_heeds_owner_group_and_mode_as_a_mount_does(here, cli):
    here.m.chmod(0o755)
    (here.m / "secret").write_text("bytes\n")
    (here.m / "secret").chmod(0o600)
    (here.m / "open").mkdir()
    (here.m / "open").chmod(0o1777)
    (here.m / "open" / "roots").write_text("bytes\n")

    variables = here.cluster.environment_of(65534)

    def as_nobody(*arguments):
        return run(
            "setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", APPENDFS, *arguments,
            check=False, env=variables, input="line\n",
        )

    for refused in (
        ["cat", f"{here.name}/secret"], ["append", f"{here.name}/secret"],
        ["rm", f"{here.name}/secret"], ["mkdir", f"{here.name}/new"],
        ["rm", f"{here.name}/open/roots"], ["trash", "keep", "off"],
        ["admin", "config", "set", "log-level", "info"],
    ):
        result = as_nobody(*refused)
        assert result.returncode != 0, refused
        assert re.search("permitted|denied|root|may not", result.stderr), result.stderr
    assert as_nobody("append", f"{here.name}/open/own").returncode == 0
    assert as_nobody("cat", f"{here.name}/open/own").stdout == "line\n"
    assert as_nobody("rm", f"{here.name}/open/own").returncode == 0
    assert cli("cat", f"{here.name}/secret").stdout == "bytes\n"


@pytest.mark.parametrize("identity", [(), ("--identity", "none")], ids=["tls", "plaintext"])
def test_the_http_port_by_mistake_is_named(here, cli, identity):
    host, port = here.cluster.master.split(":")
    address = f"{host}:{int(port) + 1}"
    result = cli("df", "--master", address, *identity, "--timeout", "2s", check=False)
    assert result.returncode == 2
    assert "is an HTTP port" in result.stderr

"""Whole trees and several files at once: put -r, get -r, du, ls -R, tail -f."""

import json
import os
import random
import socket
import stat
import subprocess
import tempfile
from collections.abc import Callable
from pathlib import Path

import pytest

from cluster import APPENDFS, environment
from harness.here import Here
from tools import run, wait_until

Cli = Callable[..., subprocess.CompletedProcess[str]]


@pytest.fixture
def cli(here: Here) -> Cli:
    return here.cluster.cli


@pytest.fixture
def tree(tmp_path: Path) -> Path:
    """With all that may be in one."""
    top = tmp_path / "a tree"
    (top / "empty").mkdir(parents=True)
    (top / "sub" / "deep").mkdir(parents=True)
    (top / "sub" / "deep" / "big").write_bytes(random.randbytes(3 << 20))
    (top / "sub" / "'quoted' \"n\u00e4me\"").write_text("text\n")
    os.close(os.open(os.fsencode(top) + b"/\xff\n", os.O_CREAT | os.O_WRONLY))
    (top / ("x" * 255)).write_text("long\n")
    for i in range(30):
        (top / "sub" / f"{i}").write_text(f"{i}\n")
    (top / "link").symlink_to("sub/deep")
    (top / "dangling").symlink_to("/nowhere")
    (top / "sub" / "0").chmod(0o600)
    (top / "empty").chmod(0o555)
    (top / "sub").chmod(0o750)
    return top


def contents(top: Path) -> dict[bytes, tuple[int, bytes]]:
    """Path → permission bits and bytes, or where a link leads."""
    found = {}
    for directory, names, files in os.walk(os.fsencode(top)):
        for name in names + files:
            path = os.path.join(directory, name)
            status = os.lstat(path)
            data = b""
            if stat.S_ISLNK(status.st_mode):
                data = os.readlink(path)
            elif stat.S_ISREG(status.st_mode):
                data = Path(os.fsdecode(path)).read_bytes()
            found[os.path.relpath(path, os.fsencode(top))] = (status.st_mode, data)
    return found


def kept(path: Path) -> tuple[int, ...]:
    """What a copy has of its original, beside the bytes."""
    status = path.lstat()
    return status.st_mode, status.st_uid, status.st_gid, status.st_mtime_ns


def lines_of(result: subprocess.CompletedProcess[str], code: int) -> list[str]:
    assert result.returncode == code, result
    return result.stderr.splitlines()


def test_a_tree_there_and_back_is_the_same(
    here: Here, cli: Cli, tree: Path, tmp_path: Path
) -> None:
    cli("put", "-r", tree, f"{here.name}/new")
    assert contents(here.m / "new") == contents(tree)
    cli("put", "-r", f"{tree}/", here.name)  # into a directory, under its name
    assert contents(here.m / "a tree") == contents(tree)
    cli("get", "-r", f"{here.name}/new", tmp_path / "back")
    assert contents(tmp_path / "back") == contents(tree)
    cli("get", "-r", f"{here.name}/new/", cwd=tmp_path)  # without a target: here
    assert contents(tmp_path / "new") == contents(tree)


def test_a_tree_keeps_owners_modes_and_times(here: Here, cli: Cli, tmp_path: Path) -> None:
    top = tmp_path / "t"
    (top / "dir").mkdir(parents=True)
    (top / "dir" / "log").write_text("line\n")
    (top / "dir" / "empty").touch()
    (top / "link").symlink_to("dir/log")
    names = [Path(), Path("dir"), Path("dir/log"), Path("dir/empty"), Path("link")]
    for i, name in enumerate(names):
        os.chown(top / name, 1000 + i, 2000 + i, follow_symlinks=False)
    (top / "dir").chmod(0o2775)
    (top / "dir" / "log").chmod(0o666)  # more than the umask would leave
    for i, name in enumerate(names):
        os.utime(top / name, ns=(10**18 + i, 10**18 + 7 * i), follow_symlinks=False)

    cli("put", "-r", top, f"{here.name}/t")
    cli("get", "-r", f"{here.name}/t", tmp_path / "back")
    for name in names:
        assert kept(here.m / "t" / name) == kept(top / name), name
        assert kept(tmp_path / "back" / name) == kept(top / name), name

    with open(here.m / "t" / "dir" / "log", "a", encoding="utf-8") as log:
        log.write("more\n")
    assert (here.m / "t" / "dir" / "log").stat().st_mtime_ns > 10**18 + 100, "an append is newer"
    cli("put", top / "dir" / "log", top / "dir" / "empty", here.name)  # without -r: new files
    assert kept(here.m / "log")[:3] == (0o100644, 0, 0)
    assert (here.m / "log").stat().st_mtime_ns > 10**18 + 100


def test_set_user_id_bits_of_files_stay_behind(here: Here, cli: Cli, tmp_path: Path) -> None:
    (tmp_path / "t").mkdir()
    (tmp_path / "t" / "program").touch()
    (tmp_path / "t" / "program").chmod(0o6755)
    cli("put", "-r", tmp_path / "t", f"{here.name}/t")
    assert kept(here.m / "t" / "program")[0] == 0o100755
    (here.m / "t" / "program").chmod(0o6755)
    cli("get", "-r", f"{here.name}/t", tmp_path / "back")
    assert kept(tmp_path / "back" / "program")[0] == 0o100755


def test_who_is_not_root_owns_his_copies(here: Here) -> None:
    here.m.chmod(0o755)
    (here.m / "open").mkdir()
    (here.m / "open").chmod(0o777)

    def as_nobody(*arguments: object) -> None:
        run(
            "setpriv", "--reuid=65534", "--regid=1234", "--groups=65534", APPENDFS, *arguments,
            env=here.cluster.environment_of(65534),
        )

    with tempfile.TemporaryDirectory() as name:
        home = Path(name)
        home.chmod(0o777)
        (home / "t").mkdir()
        (home / "t" / "f").touch()
        os.utime(home / "t" / "f", ns=(10**18, 10**18))
        os.chown(home / "t" / "f", 1000, 65534)
        as_nobody("put", "-r", home / "t", f"{here.name}/open/t")
        assert kept(here.m / "open" / "t" / "f") == (0o100644, 65534, 65534, 10**18)
        assert kept(here.m / "open" / "t")[1:3] == (65534, 1234), "root's group is not his"
        os.chown(here.m / "open" / "t" / "f", 0, 0)
        as_nobody("get", "-r", f"{here.name}/open/t", home / "back")
        assert kept(home / "back" / "f") == (0o100644, 65534, 1234, 10**18)


def test_what_is_there_stays_and_is_named(here: Here, cli: Cli, tree: Path, tmp_path: Path) -> None:
    (here.m / "t" / "sub").mkdir(parents=True)
    (here.m / "t" / "sub" / "7").write_text("mine\n")
    (here.m / "t" / "empty").write_text("a file\n")
    said = lines_of(cli("put", "-r", f"{tree}/.", f"{here.name}/t", check=False), 4)
    assert len(said) == 2, said
    assert any("/t/sub/7: file exists" in line for line in said)
    assert any("/t/empty: already exists and is not a directory" in line for line in said)
    assert (here.m / "t" / "sub" / "7").read_text() == "mine\n"
    assert (here.m / "t" / "sub" / "8").read_text() == "8\n", "the others came"

    target = tmp_path / "back"
    cli("get", "-r", f"{here.name}/t/sub", target)
    (target / "8").write_text("mine\n")
    (target / "9").unlink()
    said = lines_of(cli("get", "-r", f"{here.name}/t/sub/.", target, check=False), 4)
    assert any(f"{target}/8: already exists" in line for line in said)
    assert (target / "8").read_text() == "mine\n" and (target / "9").read_text() == "9\n"
    cli("get", "-r", "-f", f"{here.name}/t/sub/.", target)
    assert (target / "8").read_text() == "8\n"


def test_several_files_go_into_a_directory(here: Here, cli: Cli, tmp_path: Path) -> None:
    for name in ("a b", "c"):
        (tmp_path / name).write_text(f"{name}\n")
    arguments = ["put", tmp_path / "a b", tmp_path / "c"]
    cli(*arguments, here.name)
    assert (here.m / "a b").read_text() == "a b\n"
    [line] = lines_of(cli(*arguments, f"{here.name}/none", check=False), 3)
    assert f"appendfs mkdir {here.name}/none" in line
    [line] = lines_of(cli(*arguments, f"{here.name}/c", check=False), 4)
    assert "not a directory" in line
    [line] = lines_of(cli("put", tmp_path, here.name, check=False), 4)
    assert "put -r" in line
    (tmp_path / "e").write_text("e\n")
    [line] = lines_of(cli("put", tmp_path / "none", tmp_path / "e", here.name, check=False), 3)
    assert f"{tmp_path}/none" in line
    assert (here.m / "e").read_text() == "e\n", "the others came"

    files = [f"{here.name}/a b", f"{here.name}/c"]
    (tmp_path / "d").mkdir()
    said = cli("get", *files, f"{here.name}/none", tmp_path / "d", "--json", check=False)
    assert said.returncode == 3
    copies = json.loads(said.stdout)
    assert copies.count(None) == 1
    assert {copy["path"] for copy in copies if copy} == set(files)
    assert (tmp_path / "d" / "a b").read_text() == "a b\n"
    assert "mkdir" in lines_of(cli("get", *files, tmp_path / "no", check=False), 3)[0]
    assert "get -r" in lines_of(cli("get", here.name, tmp_path / "d", check=False), 4)[0]


def test_a_copy_goes_into_its_own_tree(here: Here, cli: Cli) -> None:
    (here.m / "log").write_text("line\n")
    cli("put", "-r", here.m, f"{here.name}/copy")  # through the mount
    assert sorted(os.listdir(here.m / "copy")) == ["log"]
    cli("get", "-r", here.name, here.m / "back")
    assert sorted(os.listdir(here.m / "back")) == ["copy", "log"]


def test_what_is_no_file_is_named_and_left_out(here: Here, cli: Cli, tmp_path: Path) -> None:
    (tmp_path / "t").mkdir()
    os.mkfifo(tmp_path / "t" / "pipe")
    (tmp_path / "t" / "f").write_text("f\n")
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(str(tmp_path / "t" / "s"))
        said = lines_of(cli("put", "-r", tmp_path / "t", f"{here.name}/t", check=False), 1)
    assert len(said) == 2 and "pipe: is a fifo" in said[0]
    assert os.listdir(here.m / "t") == ["f"]


def test_get_to_a_full_disk_names_the_files(here: Here, cli: Cli, tmp_path: Path) -> None:
    (here.m / "t").mkdir()
    (here.m / "t" / "big").write_bytes(bytes(3 << 20))
    small = tmp_path / "small"
    small.mkdir()
    run("mount", "-t", "tmpfs", "-o", "size=1m", "tmpfs", small)
    try:
        said = cli("get", "-r", f"{here.name}/t", small, check=False)
        assert said.returncode == 4 and "big" in said.stderr, said
        assert os.listdir(small / "t") == []
    finally:
        run("umount", small)


def test_du_and_ls_of_a_tree(here: Here, cli: Cli) -> None:
    (here.m / "t" / "sub").mkdir(parents=True)
    (here.m / "t" / "f").write_bytes(bytes(3000))
    (here.m / "t" / "sub" / "g").write_bytes(bytes(1000))
    os.link(here.m / "t" / "f", here.m / "t" / "sub" / "same")
    top = f"{here.name}/t"
    rows = [line.split() for line in cli("du", top).stdout.splitlines()]
    assert rows == [["LENGTH", "PATH"], ["1000", f"{top}/sub"], ["4000", top]]
    assert cli("du", "-sh", top).stdout.splitlines()[1].split() == ["3.9K", top]
    told = here.cluster.json("du", top)
    assert (told["bytes"], told["files"]) == (4000, 2)
    assert [below["path"] for below in told["directories"]] == [f"{top}/sub"]
    assert cli("ls", "-R", top).stdout == f"{top}:\nf\nsub\n\n{top}/sub:\ng\nsame\n"
    paths = [one["path"] for one in here.cluster.json("ls", "-R", top)]
    assert paths == [f"{top}/f", f"{top}/sub", f"{top}/sub/g", f"{top}/sub/same"]
    assert cli("du", f"{here.name}/none", check=False).returncode == 3


def test_several_files_are_followed_with_their_names(here: Here, tmp_path: Path) -> None:
    for name in "ab":
        (here.m / name).write_text(f"old {name}\n")
    a, b = f"{here.name}/a", f"{here.name}/b"
    seen = tmp_path / "seen"
    with open(seen, "wb") as output:
        process = subprocess.Popen(
            [APPENDFS, "tail", "-f", a, b], stdout=output,
            env=environment(APPENDFS_MASTER=here.cluster.master),
        )
    try:
        expected = f"==> {a} <==\nold a\n\n==> {b} <==\nold b\n"
        wait_until(lambda: seen.read_text() == expected)
        with open(here.m2 / "a", "ab", buffering=0) as one, open(here.m / "b", "ab") as other:
            one.write(b"half ")
            other.write(b"b again\n")
            other.flush()
            expected += "b again\n"
            wait_until(lambda: seen.read_text() == expected)
            one.write(b"a line\n")
            expected += f"\n==> {a} <==\nhalf a line\n"
            wait_until(lambda: seen.read_text() == expected)
    finally:
        process.terminate()
        process.wait(10)

"""Dots, trailing slashes and symlinks in paths: the library must act as the system calls do on a
local directory, and the `appendfs` command as coreutils do."""

import errno
import importlib
import os
import shutil
import stat
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from cluster import STAGE, environment
from harness.here import Here
from tools import bash, wait_until

sys.path.append(str(STAGE / "lib" / "python3" / "dist-packages"))
appendfs = importlib.import_module("appendfs")

# Each value is DIRECTORY, FILE, or the target of a symlink. No path below leaves the top.
DIRECTORY, FILE = "(directory)", "(file)"
TREE = {
    "dir": DIRECTORY, "dir/sub": DIRECTORY, "dir/inner": FILE, "file": FILE, "other": FILE,
    "to_sub": "dir/sub", "to_file": "file", "dangling": "none",
}
NAMES = ("dir/sub", "file", "to_sub", "to_file", "dangling", "none")
PATHS = [name + end for name in NAMES for end in ("", "/", "/.", "/..", "/../inner")]


class Tree:
    """TREE below `top`, through `calls`: the module `os`, or a client of the library."""

    def __init__(self, calls: Any, top: str) -> None:
        self.calls, self.top = calls, top
        self.reset()

    def open(self, path: str, flags: int) -> None:
        if self.calls is os:
            os.close(os.open(path, flags))
        else:
            self.calls.open_file(path, flags).close()

    def contents(self, below: str = "") -> dict[str, str]:
        found = {}
        for name in self.calls.listdir(f"{self.top}/{below}"):
            path = below + name
            mode = self.calls.lstat(f"{self.top}/{path}").st_mode
            if stat.S_ISDIR(mode):
                found |= {path: DIRECTORY} | self.contents(f"{path}/")
            else:
                is_file = stat.S_ISREG(mode)
                found[path] = FILE if is_file else self.calls.readlink(f"{self.top}/{path}")
        return found

    def reset(self) -> dict[str, str]:
        """Returns the contents before the reset."""
        found = self.contents()
        for name, kind in reversed(found.items()):
            if TREE.get(name) != kind:
                remove = self.calls.rmdir if kind == DIRECTORY else self.calls.unlink
                remove(f"{self.top}/{name}")
        for name, kind in TREE.items():
            if found.get(name) == kind:
                continue
            if kind == DIRECTORY:
                self.calls.mkdir(f"{self.top}/{name}")
            elif kind == FILE:
                self.open(f"{self.top}/{name}", os.O_RDONLY | os.O_CREAT)
            else:
                self.calls.symlink(kind, f"{self.top}/{name}")
        return found


@pytest.fixture(name="trees")
def _trees(
    here: Here, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[tuple[Tree, Tree]]:
    """A local tree, and one in the cluster."""
    for name, value in environment().items():
        monkeypatch.setenv(name, value)
    (tmp_path / "top").mkdir()
    with appendfs.connect(here.cluster.master) as client:
        yield Tree(os, str(tmp_path / "top")), Tree(client, here.name)
    shutil.rmtree(tmp_path / "top")


CALLS: dict[str, Callable[[Tree, str], object]] = {
    "stat": lambda tree, path: stat.S_IFMT(tree.calls.stat(path).st_mode),
    "lstat": lambda tree, path: stat.S_IFMT(tree.calls.lstat(path).st_mode),
    "listdir": lambda tree, path: sorted(tree.calls.listdir(path)),
    "readlink": lambda tree, path: tree.calls.readlink(path),
    "open": lambda tree, path: tree.open(path, os.O_WRONLY),
    "create": lambda tree, path: tree.open(path, os.O_WRONLY | os.O_CREAT),
    "create exclusively": lambda tree, path: tree.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL),
    "mkdir": lambda tree, path: tree.calls.mkdir(path),
    "symlink": lambda tree, path: tree.calls.symlink("target", path),
    "rmdir": lambda tree, path: tree.calls.rmdir(path),
    "unlink": lambda tree, path: tree.calls.unlink(path),
    "rename from": lambda tree, path: tree.calls.rename(path, f"{tree.top}/new"),
    "rename a file to": lambda tree, path: tree.calls.rename(f"{tree.top}/other", path),
    "rename a directory to": lambda tree, path: tree.calls.rename(f"{tree.top}/dir/sub", path),
}


def outcome(call: str, tree: Tree, path: str) -> object:
    try:
        return CALLS[call](tree, f"{tree.top}/{path}")
    except OSError as error:
        # POSIX allows several errors in these two cases.
        if call.startswith("create") and path.endswith("/"):
            return "refused"
        if call.startswith("rename") and error.errno == errno.EBUSY:
            return "EINVAL"
        return errno.errorcode[error.errno]


@pytest.mark.slow
def test_library_resolves_paths_as_the_kernel_does(trees: tuple[Tree, Tree]) -> None:
    differences = []
    for call in CALLS:
        for path in PATHS:
            local, ours = [(outcome(call, tree, path), tree.reset()) for tree in trees]
            if local != ours:
                differences.append(f"{call} {path}: {ours}, but locally {local}")
    assert not differences, "\n".join(differences)


# The arguments of `appendfs`, and the same in a shell. {} is the path, @ the top.
COMMANDS = {
    "rm -r {}": "rm -r {}",
    "mv {} @/new": "mv {} @/new",
    "mv @/other {}": "mv @/other {}",
    "mkdir -p {}": "mkdir -p {}",
    "append {}": ": >> {}",
    "cat {}": "cat {}",
}
COMMAND_PATHS = [
    "dir/sub/", "dir/sub/.", "dir/sub/..", "file/", "file/.", "to_sub/", "to_sub/..", "to_file/",
    "none/", "none/.",
]


@pytest.mark.slow
def test_commands_treat_paths_as_coreutils_do(here: Here, trees: tuple[Tree, Tree]) -> None:
    local, ours = trees
    differences = []
    for verb, script in COMMANDS.items():
        for path in COMMAND_PATHS:
            shell = bash(script.format(f"@/{path}").replace("@", local.top), check=False)
            words = verb.format(f"@/{path}").replace("@", ours.top).split()
            said = here.cluster.cli(*words, check=False, input="")
            if (said.returncode == 0, ours.reset()) != (shell.returncode == 0, local.reset()):
                differences.append(f"{verb.format(path)}: {said.stderr!r}, not {shell.stderr!r}")
    assert not differences, "\n".join(differences)


def test_operator_commands_do_not_guess_what_a_path_means(here: Here) -> None:
    (here.m / "file").touch()
    for words in (
        ["quota", "set", f"{here.name}/none/..", "--files", "100"],
        ["compress", f"{here.name}/file/..", "off"],
        ["seal", f"{here.name}/file/"],
        ["trash", "purge", f"{here.name}/none/.."],
        ["trash", "purge", f"{here.name}/."],
        ["admin", "invite", "mount", "--directory", f"{here.name}/none/.."],
    ):
        assert here.cluster.cli(*words, check=False).returncode != 0, words
    assert here.name not in here.cluster.cli("quota", "ls").stdout
    (here.m / "file").write_text("not sealed\n")


def test_trash_takes_a_trailing_slash_for_a_directory(here: Here) -> None:
    cli = here.cluster.cli
    cli("trash", "keep", "1h")
    try:
        cli("append", f"{here.name}/log", input="line\n")
        cli("rm", f"{here.name}/log")
    finally:
        cli("trash", "keep", "off")
    wait_until(lambda: here.cluster.json("trash", "ls", here.name)["files"])
    for verb in ("purge", "restore"):
        assert cli("trash", verb, f"{here.name}/log/", check=False).returncode != 0
    cli("trash", "restore", f"{here.name}/log", "--to", f"{here.name}/new/")
    assert (here.m / "new" / "log").read_text() == "line\n"

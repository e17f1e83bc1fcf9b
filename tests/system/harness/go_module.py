"""Builds programs with the installed Go package."""

import contextlib
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

from cluster import STAGE, Cluster, environment
from tools import daemon, run

LIBRARY = Path(__file__).resolve().parents[2] / "library"
PROGRAM = LIBRARY / "go" / "main.go"
PACKAGE = STAGE / "share" / "gocode" / "src" / "appendfs"
MODULE_PATH = "appendfs.invalid/appendfs.git/go"
# The installed tree may have been copied from where its .pc file says it is.
PKG_CONFIG = f"""#!/bin/sh
export PKG_CONFIG_PATH={STAGE}/lib/pkgconfig
exec pkg-config --define-variable=prefix={STAGE} "$@"
"""


def git_environment(repository: Path, cache: Path) -> dict[str, str]:
    """Makes the go command fetch the module from a local repository, as go/doc.go describes."""
    return {
        "GIT_CONFIG_COUNT": "1", "GIT_CONFIG_KEY_0": f"url.file://{repository}.insteadOf",
        "GIT_CONFIG_VALUE_0": "https://appendfs.invalid/appendfs",
        "GOPRIVATE": "appendfs.invalid/appendfs.git", "GOPROXY": "off", "GOMODCACHE": str(cache),
    }


class Module:
    """A program's directory, with go.mod."""

    def __init__(self, cluster: Cluster, directory: Path) -> None:
        self.directory = directory
        pkg_config = directory / "pkg-config"
        pkg_config.write_text(PKG_CONFIG)
        pkg_config.chmod(0o755)
        self.environment = environment(
            APPENDFS_MASTER=cluster.master, LD_LIBRARY_PATH=str(STAGE / "lib"),
            PKG_CONFIG=str(pkg_config), GOCACHE=str(directory / "cache"), GOPROXY="off",
            GOFLAGS="-mod=mod",
        )
        shutil.copy(PROGRAM, directory)
        self.go("mod", "init", "example.com/program")
        self.go("mod", "edit", "-require", "appendfs@v0.0.0", "-replace", f"appendfs={PACKAGE}")

    @contextlib.contextmanager
    def program(self, *arguments: str) -> Iterator["subprocess.Popen[str]"]:
        with daemon(
            self.directory / "program", *arguments, env=self.environment, stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, text=True,
        ) as process:
            yield process

    def go(self, *arguments: str) -> str:
        said = run("go", *arguments, cwd=self.directory, env=self.environment, timeout=200)
        return str(said.stdout)

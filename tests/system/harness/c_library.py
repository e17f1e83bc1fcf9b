"""Builds programs with the installed C library."""

import re

from cluster import STAGE, environment
from tools import run


def flags(package: str) -> list[str]:
    """Returns pkg-config's flags, also for an installed tree that has been moved."""
    search = {**environment(), "PKG_CONFIG_PATH": str(STAGE / "lib" / "pkgconfig")}
    said = run("pkg-config", "--cflags", "--libs", f"--define-variable=prefix={STAGE}", package,
               env=search)
    return said.stdout.split()


def examples() -> list[str]:
    page = (STAGE / "share" / "man" / "man3" / "appendfs.3").read_text(encoding="ascii")
    return [
        text.replace("\\e", "\\") for text in re.findall(r"^\.EX\n(.*?)^\.EE", page, re.S | re.M)
    ]

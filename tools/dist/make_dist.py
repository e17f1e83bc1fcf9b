"""usage: make_dist.py BUILD

Writes the self-contained client of a compiled Meson directory to BUILD/dist: a tarball and a wheel.
"""

import platform
import shutil
import sys
from pathlib import Path

from linking import SOURCE, VERSION, output_of
from portable_library import build_library, newest_symbol_version
from static_programs import build_programs
from wheel_backend import write_wheel

# The newest symbol versions of RHEL 9.
BASELINE = {"GLIBC_2": 34, "GLIBCXX_3.4": 29, "CXXABI_1.3": 13}

PKG_CONFIG = f"""prefix=${{pcfiledir}}/../..

Name: appendfs
Description: Append to and read files of an AppendFS cluster
Version: {VERSION}
Libs: -L${{prefix}}/lib -Wl,-rpath,${{prefix}}/lib -lappendfs
Cflags: -I${{prefix}}/include/appendfs
"""


def check_baseline(library: Path) -> None:
    for prefix, allowed in BASELINE.items():
        needed = newest_symbol_version(library, prefix)
        if needed > allowed:
            sys.exit(f"the library needs {prefix}.{needed}, but RHEL 9 has {prefix}.{allowed}: "
                     "build it on Debian 12, with './dev suite bookworm dist'")


def add_headers_and_manuals(build: Path, tree: Path) -> None:
    for source, directory in (
        (SOURCE / "client/c/include/appendfs.h", "include/appendfs"),
        (SOURCE / "LICENSE", "share/doc/appendfs"),
        (SOURCE / "CHANGELOG.md", "share/doc/appendfs"),
        (build / "man/appendfs.1", "share/man/man1"),
        (build / "man/appendfs.3", "share/man/man3"),
        (build / "man/mount.appendfs.8", "share/man/man8"),
    ):
        (tree / directory).mkdir(parents=True, exist_ok=True)
        shutil.copy(source, tree / directory)
    (tree / "lib/libappendfs.so").symlink_to("libappendfs.so.1")
    (tree / "lib/pkgconfig").mkdir()
    (tree / "lib/pkgconfig/appendfs.pc").write_text(PKG_CONFIG)


def main(build: Path) -> None:
    out = build / "dist"
    shutil.rmtree(out, ignore_errors=True)
    tree = out / f"appendfs-client-{VERSION}-linux-{platform.machine()}"
    build_library(build, tree / "lib")
    check_baseline(tree / "lib")
    write_wheel(out, tree / "lib")
    build_programs(build, tree)
    add_headers_and_manuals(build, tree)
    output_of("tar", "--owner=0", "--group=0", "--mode=a+rX,go-w", "-C", out, "-czf",
              f"{tree}.tar.gz", tree.name)
    shutil.rmtree(tree)


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve())

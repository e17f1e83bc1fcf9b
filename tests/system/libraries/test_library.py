"""Programs that use libappendfs: compiled outside of the checkout, against what is installed."""

import re
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from cluster import STAGE, environment
from harness.c_library import examples, flags
from harness.checkout import CHECKOUT
from promises.libraries import c_functions
from tools import daemon, run

SOURCES = Path(__file__).resolve().parents[2] / "library"
STRICT = ("-Wall", "-Wextra", "-Werror")

Compile = Callable[..., Path]


@pytest.fixture
def compiled(tmp_path: Path) -> Compile:
    def compile_source(source: Path, *options: str, package: str = "appendfs") -> Path:
        compiler = ("c++", "-std=c++20") if source.suffix == ".cc" else ("cc",)
        program = tmp_path / source.stem
        run(*compiler, *options, source, "-o", program, *flags(package), cwd=tmp_path, timeout=200)
        return program

    return compile_source


@pytest.fixture
def found(cluster):
    """The environment of a program that finds the library and the cluster."""
    return environment(APPENDFS_MASTER=cluster.master, LD_LIBRARY_PATH=str(STAGE / "lib"))


def test_examples_of_the_manual(here, compiled, found, tmp_path):
    appending, following = examples()
    (tmp_path / "appending.c").write_text(appending)
    (tmp_path / "following.c").write_text(following)
    append = compiled(tmp_path / "appending.c", *STRICT)
    follow = compiled(tmp_path / "following.c", *STRICT)
    text = "".join(f"line {number}\n" for number in range(50_000))
    run(append, f"{here.name}/log", input=text, env=found)
    assert (here.m / "log").read_text() == text

    with daemon(follow, f"{here.name}/log", env=found, stdout=subprocess.PIPE, text=True) as lines:
        assert "".join(lines.stdout.readline() for _ in range(50_000)) == text
        with open(here.m2 / "log", "a") as log:
            log.write("and one\n")
        assert lines.stdout.readline() == "and one\n"

    said = run(append, f"{here.name}/none/log", input="", env=found, check=False)
    assert said.returncode == 1 and "no such file or directory" in said.stderr


@pytest.mark.slow
def test_example_of_the_cpp_interface(here, compiled, found, tmp_path):
    header = (STAGE / "include/appendfs/cpp/client/appendfs.h").read_text()
    example = "\n".join(re.findall(r"^//   (.*)", header.split("#pragma once")[0], re.M))
    example = example.replace("logs.example:9400", here.cluster.master)
    example = example.replace("/web/access.log", f"{here.name}/log")
    assert here.name in example
    (tmp_path / "example.cc").write_text(
        f'#include "client/appendfs.h"\nint main() {{\n{example}\nreturn !offset.ok();\n}}\n'
    )
    run(compiled(tmp_path / "example.cc", package="appendfs-cpp"), env=found)
    assert (here.m / "log").read_text() == "GET / 200\n"


def test_child_of_a_fork_is_told_that_it_cannot(here, compiled, found):
    run(compiled(SOURCES / "forks.c", *STRICT), f"{here.name}/log", env=found)
    assert (here.m / "log").read_text() == "before\nafter\n"


def test_program_may_end_with_everything_open(here, compiled, found):
    program = compiled(SOURCES / "leaves.c", *STRICT)
    for number in range(10):
        run(program, f"{here.name}/{number}", env=found)


def test_program_with_a_protobuf_of_its_own(here, compiled, found):
    run(compiled(SOURCES / "own_protobuf.cc", "-rdynamic"), f"{here.name}/log", env=found)
    assert (here.m / "log").read_text() == "mine\n"


def test_program_that_logs_by_glog_goes_on(compiled, found):
    program = compiled(SOURCES / "own_glog.cc", "-Wl,--no-as-needed,-lglog")
    assert "of the program" in run(program, env=found).stderr


def test_java_with_the_jdk_alone(here, found):
    if "jdk.incubator.foreign" not in run("java", "--list-modules").stdout:
        pytest.skip("the example uses the foreign function API of JDK 17")
    run(
        "java", "--add-modules", "jdk.incubator.foreign", "--enable-native-access=ALL-UNNAMED",
        SOURCES / "Append.java", f"{here.name}/log", env=found, timeout=200,
    )
    assert (here.m / "log").read_text() == "from Java\n"


def test_exports_the_functions_of_its_header_and_nothing_else():
    header = (STAGE / "include" / "appendfs" / "appendfs.h").read_text()
    declared = set(re.findall(r"^[a-z].*?\b(appendfs_\w+)\(", header, re.M))
    exported = {name.split("@@")[0] for name in c_functions()}  # their versions are promised
    assert exported == declared - {"appendfs_appended"}


def test_needs_the_c_library_only():
    """All else is loaded out of the program's sight."""
    said = run("objdump", "-p", STAGE / "lib" / "libappendfs.so.1").stdout
    assert set(re.findall(r"NEEDED\s+(\S+)", said)) <= {"libc.so.6", "ld-linux-x86-64.so.2"}


def installed_binaries() -> list[Path]:
    """The programs, shared libraries and static libraries of the installed tree."""
    def is_binary(path: Path) -> bool:
        with open(path, "rb") as file:
            return file.read(4) in (b"\x7fELF", b"!<ar")

    return [path for path in STAGE.rglob("*") if path.is_file() and is_binary(path)]


def symbols(path: Path, *, defined: bool) -> set[str]:
    """The global symbols that a binary defines or imports, without their versions."""
    table = "--syms" if path.suffix == ".a" else "--dyn-syms"
    said = run("readelf", "--wide", table, path).stdout
    found = re.findall(r" (?:GLOBAL|WEAK) +\w+ +(\w+) (\w+)", said)
    return {name for section, name in found if (section != "UND") == defined}


def pkg_config_files() -> str:
    """Read directly: pkg-config takes seconds to resolve Abseil's dependencies."""
    directory = STAGE / "lib" / "pkgconfig"
    return "".join((directory / name).read_text() for name in ("appendfs.pc", "appendfs-cpp.pc"))


def test_only_our_own_programs_replace_syscall() -> None:
    """The Python and Go packages load the C library, so this covers them too."""
    defines = {path.name: "syscall" in symbols(path, defined=True) for path in installed_binaries()}
    assert {"libappendfs.so.1", "appendfs-client.so", "libappendfs-cpp.a"} <= defines.keys()
    assert {name for name, replaces in defines.items() if replaces} == {
        "appendfs", "appendfs-chunkserver", "appendfs-master", "mount.appendfs",
        "appendfs-bootstrap", "appendfs-csi",
        "mount.fuse.appendfs",
    }
    assert "syscall" not in pkg_config_files()


def test_openssl_is_the_only_tls_implementation() -> None:
    """Nothing depends on Nettle or takes traffic keys out of OpenSSL."""
    imported: set[str] = set()
    for path in installed_binaries():
        needed = re.findall(r"NEEDED\s+(\S+)", run("objdump", "-p", path).stdout)
        assert not [name for name in needed if "nettle" in name], path
        imported |= symbols(path, defined=False)
    assert {"SSL_read_ex", "SSL_write_ex"} <= imported
    assert not [name for name in imported if name.startswith("nettle_") or "keylog" in name]
    assert "nettle" not in pkg_config_files()


@pytest.mark.slow
def test_as_a_subproject(here, found, tmp_path):
    """dependency('appendfs') of another project. Only what the program links with is built: the
    rest is the same as in the installed tree."""
    project, build = tmp_path / "mine", tmp_path / "build"
    (project / "subprojects").mkdir(parents=True)
    for source in (SOURCES / "subproject").iterdir():
        (project / source.name).write_bytes(source.read_bytes())
    (project / "subprojects" / "appendfs").symlink_to(CHECKOUT)
    # A machine where the library is installed would take that one.
    run("meson", "setup", "--force-fallback-for=appendfs", build, project, timeout=200)
    run("ninja", "-C", build, "mine", "subprojects/appendfs/proto/types.pb.h", timeout=200)
    found = {**found, "LD_LIBRARY_PATH": str(STAGE / "lib" / "appendfs")}
    assert here.name.strip("/") in run(build / "mine", env=found).stdout.splitlines()

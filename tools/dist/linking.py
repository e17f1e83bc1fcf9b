"""Links the objects of an ordinary build again, so that a distribution needs no second build."""

import re
import subprocess
from collections.abc import Iterable
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
VERSION = (SOURCE / "VERSION").read_text().strip()


def output_of(*command: str | Path) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def inputs_of(build: Path, target: str) -> list[Path]:
    """Returns the project's objects and archives from which the build links `target`."""
    words = output_of("ninja", "-C", build, "-t", "query", target).partition("outputs:")[0].split()
    return [build / word for word in words if word.endswith((".o", ".a")) and word[0] != "/"]


def libraries_of(*packages: str) -> list[str]:
    """Returns the -l options for these pkg-config packages and all their dependencies."""
    options = output_of("pkg-config", "--static", "--libs-only-l", *packages).split()
    return list(dict.fromkeys(options))


def link(output: Path, *arguments: str | Path) -> set[Path]:
    """Links and strips `output`. Returns the system's archives that the linker has read."""
    output.parent.mkdir(parents=True, exist_ok=True)
    trace = output_of(
        "c++", "-o", output, "-s", "-Wl,--trace,--gc-sections,--as-needed,--no-undefined",
        "-Wl,-z,relro,-z,now,-z,noexecstack", "-Wl,--start-group", *arguments, "-Wl,--end-group",
    )
    return {Path(path).resolve() for path in re.findall(r"^(?:/usr)?/lib/.*\.a$", trace, re.M)}


def owners_of(files: Iterable[Path]) -> set[str]:
    """Returns the Debian packages that contain `files`."""
    # dpkg knows some files only by their path without /usr. A wildcard would match both forms, but
    # makes dpkg scan its whole database for each file.
    paths = {str(file).removeprefix("/usr") for file in files}
    command = ["dpkg-query", "-S", *paths, *("/usr" + path for path in paths)]
    lines = subprocess.run(command, capture_output=True, text=True).stdout.splitlines()
    if unknown := paths - {line.partition(": ")[2].removeprefix("/usr") for line in lines}:
        raise RuntimeError(f"no Debian package contains {', '.join(sorted(unknown))}, so the"
                           " licence is unknown; build with Debian's libraries")
    return {line.split(":")[0] for line in lines}


def write_notices(directory: Path, files: Iterable[Path], packages: Iterable[str] = ()) -> None:
    """Writes the versions and licences of `packages` and of the packages that own `files`."""
    names = sorted(owners_of(files).union(packages))
    directory.mkdir(parents=True, exist_ok=True)
    versions = output_of("dpkg-query", "-W", "-f=${source:Package} ${source:Version}\n", *names)
    (directory / "VERSIONS").write_text("".join(sorted(set(versions.splitlines(keepends=True)))))
    for name in names:
        notice = Path("/usr/share/doc", name, "copyright").read_bytes()
        (directory / f"{name}.copyright").write_bytes(notice)
        for licence in Path("/usr/share/common-licenses").iterdir():
            if bytes(licence) in notice:
                (directory / licence.name).write_bytes(licence.read_bytes())

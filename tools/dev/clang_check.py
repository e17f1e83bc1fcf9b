"""Runs clang over the product sources of a build directory, in parallel.

usage: clang_check.py tidy|syntax BUILD PART...

Both treat findings of -Wthread-safety as errors. `tidy` adds .clang-tidy. Most of its time
goes into library headers, so it checks several of the build's units as one.
`syntax` looks at each alone, and so finds includes that only a neighbour in its unit has.
What was found good is not looked at again, in any checkout of this user, until a source,
a header it includes, the configuration or the tool changes.
"""

import concurrent.futures
import functools
import hashlib
import json
import os
import re
import shlex
import subprocess
import sys
from collections.abc import Iterator
from typing import NamedTuple

CLANG, CLANG_TIDY = "clang++-22", "clang-tidy-22"
# Clang would otherwise read the standard library of Debian's older GCC.
STANDARD_LIBRARY = "--gcc-install-dir=" + os.path.dirname(
    subprocess.check_output([os.environ.get("CXX", "c++"), "-print-libgcc-file-name"], text=True))
CLANG_FLAGS = [
    STANDARD_LIBRARY, "-Wthread-safety", "-Werror=thread-safety", "-Wno-unknown-warning-option",
]
DROPPED = {"-c", "-MD", "-MQ", "-MF", "-o"}
# Limits the memory for a unit, and the time to check it again after an edit.
MAX_MERGED_SOURCES = 140
# Both declare `File`, which is ambiguous in a unit that includes the two.
CONFLICTING_HEADERS = {"client/appendfs.h": "common/os/file_system.h"}
# Huge pages save page faults.
MALLOC_TUNABLES = "glibc.malloc.hugetlb=1:glibc.malloc.top_pad=67108864"
UNNAMED_NAMESPACE = re.compile(r"^namespace \{$(.*?)^\}  // namespace$", re.MULTILINE | re.DOTALL)
OWN_INCLUDE = re.compile(r'^#include "(.*)"$', re.MULTILINE)
COMMENT_OR_STRING = re.compile(r'//.*|"[^"\n]*"')
UNQUALIFIED_NAME = re.compile(r"(?<![\w.:>])\w+")
DECLARED_NAME = re.compile(
    r"^(?!using|template)\w.*?\b(?!final)(\w+)(?:[(\[;]| [={:]| final)", re.MULTILINE
)


def flags_of(entry: dict[str, str]) -> list[str]:
    """The compiler's arguments, less those that say what to write where."""
    words = shlex.split(entry["command"])
    while words and not words[0].startswith("-"):  # ccache c++
        words.pop(0)
    flags, skip = [], False
    for word in words:
        if skip:
            skip = False
        elif word in DROPPED:
            skip = word in {"-MQ", "-MF", "-o"}
        elif word != entry["file"] and not word.startswith("-fmacro-prefix-map="):
            flags.append(word)
    return flags


class Unit(NamedTuple):
    file: str  # these names are relative to the build directory
    flags: list[str]
    sources: list[str]  # the file itself, or what Meson has it include
    members: tuple["Unit", ...] = ()  # of a merged unit


def units_of(build: str, parts: list[str], alone: bool) -> Iterator[Unit]:
    with open(os.path.join(build, "compile_commands.json"), encoding="utf-8") as file:
        entries = {entry["file"]: entry for entry in json.load(file)}
    for name, entry in sorted(entries.items()):
        if name.removeprefix("../").split("/")[0] not in parts:
            continue
        with open(os.path.join(build, name), encoding="utf-8") as text:
            sources = re.findall(r"^#include<(.*)>$", text.read(), re.MULTILINE) or [name]
        if all(source.endswith(".pb.cc") for source in sources):
            continue
        if alone:
            yield from (Unit(source, flags_of(entry), [source]) for source in sources)
        else:
            yield Unit(name, flags_of(entry), sources)


class Names(NamedTuple):
    private: set[str]  # declared in unnamed namespaces
    used: set[str]  # or declared in a header of ours that the sources include

    def clash_with(self, other: "Names") -> bool:
        return bool(self.private & other.used or other.private & self.used)


@functools.cache
def read_source(path: str) -> str:
    with open(path, encoding="utf-8") as file:
        return file.read()


def headers_of(text: str, found: set[str]) -> set[str]:
    for header in OWN_INCLUDE.findall(text):
        if header not in found and os.path.exists(header):  # generated ones are in the build
            found.add(header)
            headers_of(read_source(header), found)
    return found


def names_of(build: str, unit: Unit) -> Names:
    names = Names(set(), set())
    for source in unit.sources:
        text = read_source(os.path.join(build, source))
        for header in headers_of(text, set()):
            names.used.update(DECLARED_NAME.findall(read_source(header)), [header])
            if header in CONFLICTING_HEADERS:
                names.private.add(CONFLICTING_HEADERS[header])
        if "\nint main(" in text:
            names.private.add("main")
        for block in UNNAMED_NAMESPACE.findall(text):
            names.private.update(DECLARED_NAME.findall(block))
        names.used.update(UNQUALIFIED_NAME.findall(COMMENT_OR_STRING.sub("", text)))
    return names


def merged(build: str, units: list[Unit]) -> Iterator[Unit]:
    """Joins units unless one uses a name that is private in another."""
    groups: list[tuple[Names, list[Unit]]] = []
    for unit in sorted(units, key=lambda unit: -len(unit.sources)):
        if "-fno-exceptions" in unit.flags:
            yield unit
            continue
        names = names_of(build, unit)
        for taken, members in groups:
            size = sum(len(member.sources) for member in members) + len(unit.sources)
            if size <= MAX_MERGED_SOURCES and not taken.clash_with(names):
                taken.private.update(names.private)
                taken.used.update(names.used)
                members.append(unit)
                break
        else:
            groups.append((names, [unit]))
    os.makedirs(os.path.join(build, "clang-check"), exist_ok=True)
    for number, (_, members) in enumerate(groups):
        if len(members) == 1:
            yield members[0]
            continue
        name = f"clang-check/{number}.cpp"
        sources = [source for member in members for source in member.sources]
        with open(os.path.join(build, name), "w", encoding="utf-8") as file:
            file.writelines(f"#include<{source}>\n" for source in sources)
        # All members have the same -include, which clang-tidy would report as a duplicate.
        flags = members[0].flags + [flag for member in members[1:] for flag in member.flags
                                    if not flag.startswith("-include")]
        yield Unit(name, flags, sources, tuple(members))


def preprocessed(build: str, unit: Unit) -> bytes:
    command = [CLANG, STANDARD_LIBRARY, "-E", "-P", *unit.flags, unit.file]
    text = subprocess.run(command, cwd=build, capture_output=True).stdout
    return text.replace(os.fsencode(os.getcwd()), b"")  # __FILE__ names the checkout


def fingerprint(mode: str, build: str, unit: Unit, configuration: bytes) -> str:
    digest = hashlib.sha256(configuration)
    digest.update(" ".join([mode, *CLANG_FLAGS, *unit.flags]).encode())
    digest.update(preprocessed(build, unit))
    for name in unit.sources:
        with open(os.path.join(build, name), "rb") as source:
            digest.update(source.read())  # comments hold NOLINT
    return digest.hexdigest()


def command_of(mode: str, unit: Unit) -> list[str]:
    if mode == "syntax":
        return [CLANG, "-fsyntax-only", *CLANG_FLAGS, *unit.flags, unit.file]
    return [CLANG_TIDY, "--quiet", "--warnings-as-errors=*", unit.file, "--",
            *CLANG_FLAGS, *unit.flags]


def check(
    mode: str, build: str, unit: Unit, configuration: bytes, cache: str
) -> tuple[bool, str]:
    mark = os.path.join(cache, fingerprint(mode, build, unit, configuration))
    if os.path.exists(mark):
        return True, ""
    done = subprocess.run(command_of(mode, unit), cwd=build, capture_output=True, text=True)
    if done.returncode == 0:
        open(mark, "w").close()
        return True, ""
    if unit.members and "[clang-diagnostic-error]" in done.stdout:
        # The search for names is approximate.
        print(f"{unit.file} does not compile; checking its members one by one", flush=True)
        results = [check(mode, build, member, configuration, cache) for member in unit.members]
        return all(good for good, _ in results), "".join(output for _, output in results)
    return False, done.stdout + (done.stderr if mode == "syntax" or not done.stdout else "")


def main() -> int:
    mode, build, parts = sys.argv[1], sys.argv[2], sys.argv[3:]
    build = os.path.abspath(build)
    os.environ.setdefault("GLIBC_TUNABLES", MALLOC_TUNABLES)
    cache = os.path.join(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"),
                         "appendfs", "clang-check")
    os.makedirs(cache, exist_ok=True)
    with open(".clang-tidy", "rb") as file:
        configuration = file.read()
    configuration += subprocess.run([CLANG_TIDY, "--version"], capture_output=True,
                                    check=True).stdout
    units = list(units_of(build, parts, alone=mode == "syntax"))
    if mode == "tidy":
        units = sorted(merged(build, units), key=lambda unit: -len(unit.sources))
    bad = 0
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        runs = [pool.submit(check, mode, build, unit, configuration, cache) for unit in units]
        for run in runs:
            good, output = run.result()
            if not good:
                bad += 1
                print(output.strip(), flush=True)
    sources = sum(len(unit.sources) for unit in units)
    print(f"{sources} sources in {len(units)} units, {bad} units with findings")
    return 1 if bad or not units else 0


sys.exit(main())

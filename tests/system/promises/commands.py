"""Which programs, verbs, flags and mount options there are, as `--help` and the manual tell."""

import re
import tempfile
from collections.abc import Iterator
from pathlib import Path

from cluster import STAGE, environment
from tools import run

PROGRAMS = {
    "appendfs": STAGE / "bin" / "appendfs",
    "appendfs-chunkserver": STAGE / "sbin" / "appendfs-chunkserver",
    "appendfs-master": STAGE / "sbin" / "appendfs-master",
    "mount.appendfs": STAGE / "sbin" / "mount.appendfs",
}
MAN_PAGE = Path(__file__).resolve().parents[3] / "man" / "mount.appendfs.8"

# What stands in the manual for a value, and one.
VALUES = {
    "duration": "30s", "seconds": "1", "size": "64M", "host:port": "127.0.0.1:9421",
    "uuid": "66a4424c-91d9-48b1-b1ce-60d47640213e", "directory": "/var/spool/appendfs",
    "label": "system_u:object_r:httpd_log_t:s0",
}
# Only taken together with another one.
GOES_WITH = dict.fromkeys(["ack=spool", "offline", "spool_size=64M"], "spool=/var/spool/appendfs")


def entries(help_text: str) -> Iterator[tuple[str, str]]:
    """Heading and first word of everything that is listed below one; what wraps is indented
    further."""
    heading = ""
    for line in help_text.splitlines():
        if re.fullmatch(r"\S.*:", line):
            heading = line.rstrip(":")
        elif found := re.match(r"  (\S+)", line):
            yield heading, found[1]


def options_below(program: Path, words: tuple[str, ...]) -> Iterator[str]:
    """A line per verb, argument, flag and environment variable: 'appendfs ls -l'."""
    name = " ".join((program.name, *words))
    yield name
    text = run(program, *words, "--help", env=environment()).stdout
    for variable in re.findall(r"\(Env:([A-Z_]+)\)", text):
        yield f"{name} {variable}"
    for heading, word in entries(text):
        if heading.startswith("Subcommands"):
            yield from options_below(program, (*words, word))
        elif heading in ("Options", "Positionals"):
            flags = {flag.partition("=")[0] for flag in word.split(",")} - {"-h", "--help"}
            yield from (f"{name} {flag}" for flag in flags)


def options() -> set[str]:
    return {line for program in PROGRAMS.values() for line in options_below(program, ())}


def mount_options() -> set[str]:
    """Those of the manual, with a value each."""
    text = MAN_PAGE.read_text(encoding="ascii")
    section = text.split(".SH MOUNT OPTIONS\n")[1].split("\n.SH ")[0]
    found = set()
    for line in re.findall(r"^\.TP\n\.[BIR]+ (.*)", section, re.MULTILINE):
        plain = re.sub(r'\\f[BIRP]|[" ]', "", line).replace("\\-", "-").replace("...", "")
        for option in filter(None, plain.split(",")):
            name, equals, values = option.partition("=")
            found |= {name + equals + VALUES.get(value, value) for value in values.split("|")}
    return {option.replace("*", "automount") for option in found}


def is_taken(option: str) -> bool:
    """Whether mount.appendfs would mount with it."""
    with tempfile.TemporaryDirectory() as point:
        said = run(
            PROGRAMS["mount.appendfs"], "--fake", "localhost:9400", point, "-o",
            ",".join(filter(None, (option, GOES_WITH.get(option)))), check=False,
            env=environment(),
        )
    return said.returncode == 0

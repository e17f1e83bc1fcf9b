"""Writes completion for a shell from what the command's own --help says.

usage: completion.py OUTPUT TEMPLATE PROGRAM

@WORDS@ in the template becomes a table with a row per verb: "admin repair" and, a line
each, the words that may follow as WORD:DESCRIPTION. Rows like "admin repair --rate=" have
the values that an option takes, where they are few.
"""

import pathlib
import re
import subprocess
import sys
from collections.abc import Iterator


def entries(help_text: str) -> Iterator[tuple[str, str, str]]:
    """Heading, name and description of everything that is listed below one."""
    heading = ""
    name = description = ""
    for line in help_text.splitlines() + [":"]:
        if line.startswith("   "):  # wrapped
            description += " " + line.strip()
            continue
        if name:
            yield heading, name, description.strip()
            name = ""
        if line.endswith(":"):
            heading = line.rstrip(":")
        elif line.startswith("  "):
            name, _, description = line.strip().partition("  ")


def rows(
    program: str, verb: tuple[str, ...] = (), everywhere: tuple[str, ...] = ()
) -> Iterator[tuple[str, list[str]]]:
    """The table's rows for a verb and those below it. The command's own options may follow
    everywhere."""
    said = subprocess.run([program, *verb, "--help"], check=True, capture_output=True, text=True)
    words: list[str] = []
    below: list[str] = []
    for heading, name, description in entries(said.stdout):
        if heading.startswith("Subcommands"):
            below.append(name)
            words.append(f"{name}:{description}")
        elif heading == "Options":
            flags = [flag.partition("=")[0] for flag in name.split()[0].split(",")]
            shown = re.sub(r" *\(Env:.*", "", description)
            words += [f"{flag}:{shown}" for flag in flags]
            if values := re.search(r"\{(.*?)\}", name):
                for flag in flags:
                    yield " ".join((*verb, flag + "=")), values[1].split(",")
    everywhere = everywhere or tuple(word for word in words if word.startswith("--"))
    yield " ".join(verb), list(dict.fromkeys((*words, *everywhere)))
    for name in below:
        yield from rows(program, (*verb, name), everywhere)


def quoted(text: str) -> str:
    return "'" + text.replace("'", "'\\''") + "'"


def main() -> None:
    output, template, program = sys.argv[1:]
    table = "\n".join(
        f"  [{quoted(verb or '-')}]={quoted(chr(10).join(words))}" for verb, words in rows(program)
    )
    text = pathlib.Path(template).read_text("utf-8").replace("@WORDS@", table)
    pathlib.Path(output).write_text(text, "utf-8")


if __name__ == "__main__":
    main()

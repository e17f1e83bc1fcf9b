"""Finds shell commands whose failure `set -e` ignores, in scripts and in strings of Python tests.

usage: ignored_status.py FILE...

`! command` never stops a script, whatever the command returns, so it asserts nothing. It is
accepted as a condition, and where `||` or `&&` uses its status.
"""

import ast
import re
import sys
from collections.abc import Iterator
from pathlib import Path

# A negated command where a statement begins, up to the end of that statement.
NEGATED = re.compile(r"(?:^|[;{(]|\bthen|\bdo|\belse|&&|\|\|)[ \t]*![ \t]+(?=([^;\n]+))", re.M)
CONDITION = re.compile(r"\b(?:if|elif|while|until)\b(?:(?!\b(?:then|do)\b).)*$")
TEST_OR_COMMENT = re.compile(r"(?:\[\[|\(\()(?:(?!\]\]|\)\)).)*$|(?:^|\s)#")


def negated_commands(script: str) -> Iterator[int]:
    """Yields line numbers, counted from 0."""
    script = script.replace("\\\n", " \r")  # a continued line is one statement
    for match in NEGATED.finditer(script):
        before = script[script.rfind("\n", 0, match.end()) + 1 : match.end()]
        is_used = "||" in match[1] or "&&" in match[1] or CONDITION.search(before)
        if not is_used and not TEST_OR_COMMENT.search(before):
            yield len(re.findall("[\n\r]", script[: match.end()]))


def scripts_in(path: Path) -> Iterator[tuple[int, str]]:
    """Yields each text that may be a script, with its first line number."""
    text = path.read_text(encoding="utf-8")
    if path.suffix != ".py":
        yield 1, text
        return
    for node in ast.walk(ast.parse(text)):
        if isinstance(node, ast.Constant) and isinstance(node.value, str):
            yield node.lineno, node.value


def main() -> int:
    found = [
        f"{name}:{first + line}: `! command` cannot fail a script; write `! command || exit 1`"
        for name in sys.argv[1:]
        for first, script in scripts_in(Path(name))
        for line in negated_commands(script)
    ]
    for message in found:
        print(message)
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())

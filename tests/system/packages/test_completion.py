"""What bash offers behind `appendfs`, beside the lists of what is promised."""

import re
from pathlib import Path

import pytest

from cluster import STAGE
from tools import run

COMPLETION = STAGE / "share" / "bash-completion" / "completions" / "appendfs"
PROMISED = Path(__file__).parents[1] / "promises" / "lists" / "options.txt"

# Reads lines and completes the last word of each.
ASK = """
source "$1"
while IFS= read -r line; do
  read -ra COMP_WORDS <<<"$line"
  COMP_CWORD=$((${#COMP_WORDS[@]} - 1))
  _appendfs
  [[ " ${COMPREPLY[*]} " == *" ${COMP_WORDS[COMP_CWORD]} "* ]] || echo "$line"
done
"""


@pytest.mark.slow
def test_every_verb_and_option_is_offered() -> None:
    lines = [
        line for line in PROMISED.read_text(encoding="ascii").splitlines()
        if re.fullmatch(r"appendfs .*?(--?\w[\w-]*|[a-z][a-z-]*)", line)
    ]
    assert len(lines) > 100
    missing = run("bash", "-c", ASK, "bash", COMPLETION, input="\n".join(lines) + "\n").stdout
    assert not missing


def test_values_are_offered() -> None:
    levels = ["debug", "info", "warning", "error"]
    for words, offered in (
        ("ls --log-level ''", levels),
        ("ls --log-level =", levels),
        ("--log-level = w", ["warning"]),
        ("--cluster =", []),
        ("--cluster = l", []),
    ):
        said = run("bash", "-c", f"""
source "$0"
COMP_WORDS=(appendfs {words}); COMP_CWORD=$((${{#COMP_WORDS[@]}} - 1))
_appendfs
echo "${{COMPREPLY[@]}}"
""", COMPLETION).stdout
        assert said.split() == offered, words

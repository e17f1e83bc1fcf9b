"""The commands in a section of docs/operations."""

import re
import textwrap

from installation.machines import CHECKOUT


class Runbook:
    def __init__(self, page: str, heading: str) -> None:
        text = (CHECKOUT / "docs" / "operations" / f"{page}.md").read_text()
        self._text = text.split(f"# {heading}\n")[1].split("\n#")[0]
        self.blocks = [textwrap.dedent(block)
                       for block in re.findall(r"\n\n((?:    .*\n)+)", "\n" + self._text)]
        self.script = "".join(self.blocks)
        self.lines = self.script.splitlines()

    def quoted(self, words: str) -> str:
        """Returns the first command in the running text that has these words."""
        quotes: list[str] = re.findall(r"`([^`]+)`", " ".join(self._text.split()))
        matching = [quote for quote in quotes if words in quote]
        assert matching, f"the section has no command with '{words}'"
        return matching[0]

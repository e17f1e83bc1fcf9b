"""The manual's recipes as the tests run them: blocks with a file name after the language."""

import re
from pathlib import Path

DOCS = Path(__file__).resolve().parents[3] / "docs"
PAGES = (DOCS / "log-software.md", DOCS / "other-setups.md", DOCS / "libraries.md",
         DOCS / "search.md")
BLOCK = re.compile(r"^```\S+ (?P<name>\S+)\n(?P<text>.*?)^```$", re.MULTILINE | re.DOTALL)


def blocks():
    return {
        found["name"]: found["text"]
        for page in PAGES for found in BLOCK.finditer(page.read_text(encoding="utf-8"))
    }


def recipe(name, places):
    """The block of that name with each key of `places` replaced by its value. A key that is
    not in it is a mistake of the test or of the page."""
    text = blocks()[name]
    if "/mnt/logs/shop" not in places:  # the test has no directory for the service
        text = text.replace("/mnt/logs/shop", "/mnt/logs")
    for there in sorted(places, key=len, reverse=True):
        assert there in text, f"{name} does not mention {there}"
        text = text.replace(there, str(places[there]))
    assert "/mnt/logs" not in text, f"{name} would write to /mnt/logs"
    return text


def write_recipe(directory, name, places):
    path = directory / name
    path.write_text(recipe(name, places), encoding="utf-8")
    path.chmod(0o644)
    return path

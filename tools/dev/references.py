"""Finds files, headings and tests that pages and comments name and that are not there.

usage: references.py ROOT

Looks at all files that git knows in ROOT, or does not ignore. Of pages it also finds lines
longer than 100 columns; rows of tables may be, for they cannot be broken.
"""

import ast
import functools
import io
import re
import subprocess
import sys
import tokenize
from collections.abc import Iterator
from pathlib import Path, PurePosixPath

COLUMNS = 100
# A file's name as text has it, with or without its folders; .{h,cc} names two. Not part of an
# address or of an absolute path.
FILE = re.compile(
    r"(?<![\w/.$~<>*{}-])((?:[\w.-]+/)*[\w-]+)\.(h|cc|py|sh|proto|md|build|\{h,cc\})(?![\w/-]|\.\w)"
)
LINK = re.compile(r"\]\(([^()\s]+)\)")
# A page and one of its headings in words: docs/design/caching.md, "Data cache".
QUOTED_HEADING = re.compile(r"([\w./-]+\.md)\b[`)]*,? \(?\"([^\"]+)\"")
# A page without its ending cannot be looked up.
BARE_PAGE = re.compile(r"(?<![\w./-])(ARCHITECTURE|DESIGN|HACKING|README)(?![\w.-]*\w)")
# A test as pages name it: `test_name` or `SuiteTest.Case`.
NAMED_TEST = re.compile(r"`(test_\w+|\w+Test\.\w+_\w+)`")
COMMENTED = {".h", ".cc", ".proto", ".py", ".sh", ".build"}
# They write headings and names that are made up.
MADE_UP = ("tests/references/", "tests/include_rule/")


class Tree:
    """The files below a folder that git knows, or would."""

    def __init__(self, root: Path) -> None:
        self.root = root
        listed = subprocess.run(
            ["git", "ls-files", "--cached", "--others", "--exclude-standard", "-z"],
            cwd=root, check=True, capture_output=True, text=True,
        ).stdout
        self.files = sorted(
            {name for name in listed.split("\0") if name and (root / name).is_file()}
        )
        self.paths = set(self.files)
        self.folders = {
            str(folder) for name in self.files for folder in PurePosixPath(name).parents
        }
        self.names = {PurePosixPath(name).name for name in self.files}
        self.headings: dict[str, set[str]] = {}

    def text(self, name: str) -> str:
        return (self.root / name).read_text(encoding="utf-8")

    def has(self, said: str, by: str) -> bool:
        """Whether a file is there that `by` names so: from the root, from itself, or alone."""
        if "/" not in said:
            return said in self.names
        return said in self.paths or resolve(by, said) in self.paths

    @functools.cached_property
    def tests(self) -> set[str]:
        names: set[str] = set()
        for name in self.files:
            if name.startswith("tests/") and name.endswith((".py", ".cc")):
                text = self.text(name)
                names.update(re.findall(r"\bdef (test_\w+)", text))
                names.update(map(".".join, re.findall(r"\bTEST\w*\((\w+),\s+(\w+)\)", text)))
        return names

    def headings_of(self, page: str) -> set[str]:
        """What a link may have behind its #."""
        if page not in self.headings:
            self.headings[page] = {slug(title) for title in titles(self.text(page))}
        return self.headings[page]


def resolve(page: str, target: str) -> str:
    """The path, from the root, of what a page names from where it is."""
    parts: list[str] = []
    for part in (PurePosixPath(page).parent / target).parts:
        if part != "..":
            parts.append(part)
        elif parts:
            parts.pop()
    return "/".join(parts)


def prose(page: str) -> Iterator[tuple[int, str]]:
    """A page's lines with their numbers, without what stands between ``` and ```."""
    fenced = False
    for number, line in enumerate(page.splitlines(), 1):
        if line.startswith("```"):
            fenced = not fenced
        elif not fenced:
            yield number, line


def titles(page: str) -> list[str]:
    return [line.lstrip("#").strip() for _, line in prose(page) if re.match(r"#+ ", line)]


def slug(title: str) -> str:
    """A heading as links name it."""
    return re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", "-")


def comments(name: str, text: str) -> Iterator[tuple[int, str]]:
    """The comments of a source, line by line, with their numbers."""
    if name.endswith(".py"):
        for token in tokenize.generate_tokens(io.StringIO(text).readline):
            if token.type == tokenize.COMMENT:
                yield token.start[0], token.string
        for node in ast.walk(ast.parse(text)):
            if isinstance(node, (ast.Module, ast.ClassDef, ast.FunctionDef)):
                first = node.body[0] if node.body else None
                if isinstance(first, ast.Expr) and ast.get_docstring(node, clean=False):
                    said = ast.get_docstring(node, clean=False) or ""
                    yield from enumerate(said.splitlines(), first.lineno)
        return
    mark = "#" if name.endswith((".sh", ".build")) else "//"
    for number, line in enumerate(text.splitlines(), 1):
        before, found, said = line.partition(mark)
        if found and not before.endswith(":") and before.count('"') % 2 == 0:
            yield number, said


def missing_files(tree: Tree, by: str, said: str) -> Iterator[str]:
    for found in FILE.finditer(said):
        stem, ending = found[1], found[2]
        if ending != "md" and re.search("[A-Z]", stem):
            continue  # something that is to be filled in
        for one in ["h", "cc"] if ending == "{h,cc}" else [ending]:
            if not tree.has(f"{stem}.{one}", by):
                yield f"there is no {stem}.{one}"


def missing_headings(tree: Tree, by: str, said: str) -> Iterator[str]:
    for page, title in QUOTED_HEADING.findall(said):
        for path in (page, resolve(by, page)):
            if path in tree.paths and slug(title) not in tree.headings_of(path):
                yield f'{page} has no heading "{title}"'
                break


def missing_tests(tree: Tree, said: str) -> Iterator[str]:
    for name in NAMED_TEST.findall(said):
        if name not in tree.tests:
            yield f"there is no test {name}"


def broken_links(tree: Tree, page: str, said: str) -> Iterator[str]:
    for target in LINK.findall(said):
        if re.match(r"\w+:", target):
            continue
        path, _, heading = target.partition("#")
        there = resolve(page, path) if path else page
        if there not in tree.paths and there not in tree.folders:
            yield f"the link to {target} leads nowhere"
        elif heading and heading not in tree.headings_of(there):
            yield f"{there} has no heading #{heading}"


def faults_of(tree: Tree, name: str) -> Iterator[tuple[int, str]]:
    """What is wrong in a file: the line's number, and what."""
    text = tree.text(name)
    page = name.endswith(".md")
    if page:
        for number, line in enumerate(text.splitlines(), 1):
            if len(line) > COLUMNS and not line.startswith("|"):
                yield number, f"{len(line)} columns; {COLUMNS} are allowed"
    for number, said in prose(text) if page else comments(name, text):
        for what in missing_files(tree, name, said):
            yield number, what
        for what in missing_headings(tree, name, said):
            yield number, what
        if page:
            for what in (*broken_links(tree, name, said), *missing_tests(tree, said)):
                yield number, what
        elif bare := BARE_PAGE.search(said):
            yield number, f"{bare[1]} is no file: name the page with its path and ending"


def check(root: Path) -> list[str]:
    tree = Tree(root)
    faults = []
    for name in tree.files:
        if name.startswith(MADE_UP):
            continue
        if PurePosixPath(name).suffix in COMMENTED | {".md"}:
            faults += [f"{name}:{number}: {what}" for number, what in faults_of(tree, name)]
    return faults


def main() -> int:
    faults = check(Path(sys.argv[1]))
    print(*faults, sep="\n", end="\n" if faults else "")
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())

"""What tools/dev/references.py finds, and what it leaves alone: references_test.py ROOT"""

import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(sys.argv.pop(1))
sys.path.insert(0, str(ROOT / "tools" / "dev"))

import references  # noqa: E402  (found there)


class References(unittest.TestCase):
    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.root = Path(folder.name)
        subprocess.run(["git", "init", "-q", self.root], check=True)
        self.write("common/clock.h", "// Tells the time.\n")
        self.write("docs/caching.md", "# Caching\n\n## What is kept, and why\n")

    def write(self, name: str, text: str) -> None:
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, encoding="utf-8")

    def faults(self, name: str, text: str) -> list[str]:
        self.write(name, text)
        return references.check(self.root)

    def test_files_and_headings_that_are_there_pass(self) -> None:
        self.assertEqual(
            self.faults(
                "docs/tuning.md",
                "`common/clock.h`, clock.h, /usr/include/none.h, https://example.org/none.md\n"
                "[kept](caching.md#what-is-kept-and-why), [here](#tuning), [all](../common)\n"
                '\n# Tuning\n\ncaching.md, "What is kept, and why"\n',
            ),
            [],
        )

    def test_names_of_files_that_are_gone_are_found(self) -> None:
        for name, text in [
            ("README.md", "see `common/watch.h`\n"),
            ("master/a.cc", "int a;  // as in watch.h\n"),
            ("master/a.cc", "// common/clock.{h,cc} have it\n"),
            ("proto/a.proto", "// docs/format.md draws it.\n"),
            ("tools/a.py", '"""As watch.py does."""\n'),
            ("tools/a.sh", "# watch.sh does the rest\n"),
        ]:
            with self.subTest(name=name, text=text):
                faults = self.faults(name, text)
                self.assertEqual(len(faults), 1, faults)
                self.assertIn(f"{name}:1: there is no ", faults[0])
                (self.root / name).unlink()

    def test_names_of_tests_that_are_gone_are_found(self) -> None:
        self.write("tests/test_a.py", "def test_here():\n    pass\n")
        self.write("tests/a_test.cc", "TEST_F(LinkTest,\n       Peer_IsKnown) {}\n")
        said = "`test_here`, `test_gone`, `LinkTest.Peer_IsKnown`, `LinkTest.Peer_IsGone`\n"
        self.assertEqual(
            self.faults("README.md", said),
            [
                "README.md:1: there is no test test_gone",
                "README.md:1: there is no test LinkTest.Peer_IsGone",
            ],
        )

    def test_only_comments_of_sources_are_read(self) -> None:
        self.assertEqual(self.faults("master/a.cc", '#include "watch.h"\nauto b = "// c.h";\n'), [])

    def test_headings_that_are_gone_are_found(self) -> None:
        for name, text in [
            ("README.md", "[kept](docs/caching.md#what-was-kept)\n"),
            ("master/a.cc", '// (docs/caching.md, "What was kept")\n'),
        ]:
            with self.subTest(name=name):
                faults = self.faults(name, text)
                self.assertEqual(len(faults), 1, faults)
                self.assertIn("has no heading", faults[0])
                (self.root / name).unlink()

    def test_links_that_lead_nowhere_are_found(self) -> None:
        self.assertEqual(
            self.faults("docs/tuning.md", "[a](caching) [b](caching.md)\n"),
            ["docs/tuning.md:1: the link to caching leads nowhere"],
        )

    def test_a_page_must_be_named_as_a_file(self) -> None:
        faults = self.faults("master/a.cc", "// The rule (DESIGN 4).\n")
        self.assertEqual(faults, ["master/a.cc:1: DESIGN is no file: name the page with its path "
                                  "and ending"])

    def test_long_lines_of_pages_are_found_but_for_rows_of_tables(self) -> None:
        self.assertEqual(
            self.faults("README.md", "a" * 100 + "\n" + "b" * 101 + "\n| " + "c" * 200 + " |\n"),
            ["README.md:2: 101 columns; 100 are allowed"],
        )


unittest.main()

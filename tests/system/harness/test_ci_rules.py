"""The rules that keep CI from hiding a failure: the count of tests, and ignored exit codes."""

import re
import sys
from pathlib import Path

from harness.file_times import recorded_seconds
from tools import HERE, run

TOOLS = HERE.parents[1] / "tools" / "dev"


def test_failed_case_or_runner_fails_the_sum(tmp_path: Path) -> None:
    results = tmp_path / "result.xml"
    for runners, case, expected in [
        ("", "<testcase><failure/></testcase>", "1 passed, 1 failed, 0 skipped\n"),
        ("unit", "<testcase><skipped/></testcase>", "1 passed, 1 failed, 1 skipped\n"),
    ]:
        results.write_text(f"<testsuite><testcase/>{case}</testsuite>")
        total = run(sys.executable, TOOLS / "sum_tests.py", runners, results, check=False)
        assert (total.returncode, total.stdout) == (1, expected)


def test_sum_repeats_the_last_words_of_a_crashed_program(tmp_path: Path) -> None:
    results = tmp_path / "result.xml"
    output = "<system-err>first\n" + "noise\n" * 99 + "last</system-err>"
    results.write_text(f"<testsuite><testcase><failure/>{output}</testcase></testsuite>")
    said = run(sys.executable, TOOLS / "sum_tests.py", "unit", results, check=False).stderr
    assert "last" in said and "first" not in said


def test_negated_command_is_found(tmp_path: Path) -> None:
    # NOT stands for the exclamation mark, because the check reads this file too.
    accepted = [
        "if NOT true; then :; fi", "if true && NOT true; then :; fi", "NOT true || exit 1",
        "NOT true \\\n  || exit 1", "[ NOT -e file ]", "[[ -e a && NOT -e b ]]", "# so; NOT true",
    ]
    rejected = [
        "  NOT touch a", "true; NOT true; true", "if true; then NOT true; fi", "true && NOT true",
    ]
    text = "\n".join(accepted + rejected).replace("NOT", "!")
    (tmp_path / "a.sh").write_text(text)
    (tmp_path / "a.py").write_text(f'SCRIPT = r"""{text}"""')
    result = run(
        sys.executable, TOOLS / "ignored_status.py", "a.sh", "a.py", cwd=tmp_path, check=False
    )
    assert result.returncode == 1
    assert [line.partition(": ")[0] for line in result.stdout.splitlines()] == [
        f"{name}:{line}" for name in ("a.sh", "a.py") for line in (9, 10, 11, 12)
    ]


def lines_matching(pattern: str, files: str) -> list[str]:
    return [
        f"{path}: {line}" for path in HERE.parent.rglob(files)
        for line in path.read_text().splitlines() if re.search(pattern, line)
    ]


def test_shared_code_is_not_in_test_files() -> None:
    assert not lines_matching(r"^\s*(from|import) .*\btest_", "*.py")


def test_no_test_draws_a_seed_of_its_own() -> None:
    assert not lines_matching(r"os\.urandom|System[R]andom|\bRandom\(\)", "test_*.py")
    assert not lines_matching(r"random_device|random_seed\(", "*_test.cc")


def test_slowest_files_exist() -> None:
    assert recorded_seconds() and all(path.exists() for path in recorded_seconds())

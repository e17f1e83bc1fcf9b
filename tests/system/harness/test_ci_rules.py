"""The rules that keep CI from hiding a failure: reruns, their count, and ignored exit codes."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tools import HERE, run

TOOLS = HERE.parents[1] / "tools" / "dev"

SAMPLE_TESTS = """
import collections
import pytest

class BrowserCrash(Exception):
    pass

tries = collections.Counter()
marked = pytest.mark.rerun(reason="the browser can crash", on=BrowserCrash)

def is_first_try(name):
    tries[name] += 1
    return tries[name] == 1

@pytest.fixture(scope="module")
def shared():
    return []

@marked
def test_outside_cause(shared):
    shared.append("line")
    if is_first_try("outside"):
        raise BrowserCrash
    assert shared == ["line"], "the second try found what the first had left"

def test_after_a_rerun(shared):
    assert shared == ["line"]

@marked
def test_comparison():
    assert not is_first_try("comparison")

def test_unmarked():
    if is_first_try("unmarked"):
        raise BrowserCrash
"""


def run_pytest(directory: Path, source: str) -> subprocess.CompletedProcess[str]:
    (directory / "test_sample.py").write_text(source)
    return run(
        sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", "-p", "conftest",
        "--junitxml=result.xml", cwd=directory, check=False,
        env={**os.environ, "PYTHONPATH": str(HERE)},
    )


def test_only_the_marked_cause_is_rerun_and_counted(tmp_path: Path) -> None:
    output = run_pytest(tmp_path, SAMPLE_TESTS).stdout
    assert "FAILED test_sample.py::test_comparison" in output
    assert "FAILED test_sample.py::test_unmarked" in output
    total = run(sys.executable, TOOLS / "sum_tests.py", "", tmp_path / "result.xml", check=False)
    assert total.returncode == 1
    assert total.stdout.splitlines() == [
        "2 passed, 2 failed, 0 skipped", "2 passed, 2 failed, 0 skipped, 1 rerun",
    ]


@pytest.mark.parametrize(
    ("marker", "message"),
    [
        ("flaky(reruns=1)", "instead of flaky"),
        ("rerun(on=KeyError)", "needs a reason"),
        ("rerun(reason='slow', on=Exception)", "would hide failures of the product"),
    ],
)
def test_marker_that_could_hide_a_bug_is_refused(tmp_path: Path, marker: str, message: str) -> None:
    result = run_pytest(tmp_path, f"import pytest\n@pytest.mark.{marker}\ndef test_it(): pass\n")
    assert result.returncode == pytest.ExitCode.USAGE_ERROR and message in result.stderr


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

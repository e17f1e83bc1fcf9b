"""The oracle of `./dev explore --readers` accepts only exact answers."""

import pytest

from explore.readers.model import Model
from explore.readers.oracle import Answer, Query, Verdict

GAP, FALSE = "bytes 20 to 40", "false or inexact message"


def judge(printed: str, gap: str, has_failed: bool, name: str = "a.log") -> list[str]:
    """The log has three rotated files of one 20-byte line. The second vanishes during the read."""
    model = Model()
    model.create("a.log")
    for number in range(3):
        model.append(model.files[-1], "INFO", padding=6, time=2)
        model.rotate(model.files[-1], f"a.log.{number}", time=2)
    model.step = model.files[1].lost_step = 1
    answer = Answer([(name, list(model.lines)[int(digit)]) for digit in printed],
                    messages=[f"/a.log: lines may be missing: {gap} of the log"] if gap else [],
                    has_failed=has_failed)
    verdict = Verdict(model, Query(("a.log",), since=1), answer)
    return [text.partition(":")[0] for text in verdict.differences()]


@pytest.mark.parametrize("printed, gap, has_failed, differences", [
    ("012", "", False, []),
    ("02", GAP, True, []),
    ("02", "", False, ["missing"]),
    ("02", GAP, False, ["wrong exit status"]),
    ("012", "", True, ["wrong exit status"]),
    ("0112", "", False, ["repeated"]),
    ("021", "", False, ["out of order"]),
    ("012", GAP, True, [FALSE]),
    ("02", "bytes 20 to 39", True, ["missing", FALSE]),
    ("02", "bytes 21 to 40", True, ["missing", FALSE]),
    ("0", "bytes 20 to 60", True, ["missing", FALSE]),
    ("0", "any bytes from 20", True, ["missing", FALSE]),
])
def test_answers(printed: str, gap: str, has_failed: bool, differences: list[str]) -> None:
    assert judge(printed, gap, has_failed) == differences


def test_line_under_the_path_of_another_log() -> None:
    assert judge("012", "", False, name="a.1.log") == ["wrong path"]

"""Which failed tests get a second try.

A flaky test is a product bug until shown otherwise, so no test is rerun by default. A test that
depends on something unreliable outside the product names it, and the exception that it raises:

    @pytest.mark.rerun(reason="Chromium can crash while it starts", on=WebDriverException)

Only that exception leads to a rerun. A failed assertion never does, so no comparison of data can
pass on a second try.
"""

from typing import Any

import pytest

MARKER = "rerun(reason, on): gets a second try if it raises `on`, for a reason outside the product"
PROPERTY = "reruns"  # in the JUnit file, where tools/dev/sum_tests.py counts it


class RerunCondition:
    """The `condition` for pytest-rerunfailures, which evaluates it after each try. True if all
    failures of the test were the expected exception."""

    def __init__(self, expected: type[Exception]) -> None:
        self.expected = expected
        self.failures: list[BaseException] = []

    def __bool__(self) -> bool:
        return all(isinstance(failure, self.expected) for failure in self.failures)


CONDITION = pytest.StashKey[RerunCondition]()


def apply_marker(item: pytest.Item) -> None:
    """Raises pytest.UsageError for a marker that could hide a product bug."""
    flaky = item.get_closest_marker("flaky")
    if flaky and flaky.kwargs.get("reruns") != 0:
        raise pytest.UsageError(f"{item.nodeid}: use rerun(reason=..., on=...) instead of flaky")
    marker = item.get_closest_marker("rerun")
    if marker is None:
        return
    expected = marker.kwargs.get("on")
    if not marker.kwargs.get("reason") or not isinstance(expected, type):
        raise pytest.UsageError(f"{item.nodeid}: rerun needs a reason= and an exception type on=")
    # The product reports its failures to a test as OSError.
    for forbidden in (AssertionError, OSError, pytest.fail.Exception):
        if issubclass(expected, forbidden) or issubclass(forbidden, expected):
            raise pytest.UsageError(
                f"{item.nodeid}: a rerun on {expected.__name__} would hide failures of the product;"
                " name the exception of the outside cause"
            )
    item.stash[CONDITION] = RerunCondition(expected)
    item.add_marker(pytest.mark.flaky(reruns=1, condition=item.stash[CONDITION]))


def record(item: pytest.Item, call: pytest.CallInfo[Any]) -> None:
    """Call before the report of each phase of a test is made."""
    if call.when == "setup" and getattr(item, "execution_count", 1) > 1:
        item.user_properties.append((PROPERTY, 1))
    if call.excinfo is not None and CONDITION in item.stash:
        item.stash[CONDITION].failures.append(call.excinfo.value)

"""The oracle of `./dev explore --storms` excuses only what a limit or the operator explains."""

from errno import EDQUOT, EIO, ENOSPC

import pytest

from explore.storms.oracle import LINE_BYTES, Ledger, Limits
from explore.storms.remedies import disks_to_extend, quoted_commands


@pytest.fixture
def ledger() -> Ledger:
    """Lines 0 to 2 are accepted, 3 is cut off by a short write, 4 is refused, and 5 is in doubt."""
    ledger = Ledger("/a.log")
    ledger.on_written(ledger.take(4), 3 * LINE_BYTES)
    ledger.on_error(ledger.take(1), EDQUOT)
    ledger.on_error(ledger.take(1), EIO)
    return ledger


def judge(ledger: Ledger, stored: str) -> list[str]:
    numbers = ledger.parse(ledger.text([int(digit) for digit in stored]))
    return [text.partition(":")[0] for text in ledger.differences(numbers)]


@pytest.mark.parametrize("stored, differences", [
    ("012", []),
    ("01235", []),
    ("01", ["lost"]),
    ("0121", ["doubled"]),
    ("01255", ["doubled"]),
    ("021", ["out of order"]),
    ("0124", ["stored although write failed"]),
])
def test_stored_lines(ledger: Ledger, stored: str, differences: list[str]) -> None:
    assert judge(ledger, stored) == differences


def test_expiry_excuses_only_the_loss_of_older_lines(ledger: Ledger) -> None:
    ledger.on_expiry(oldest_kept=1)
    assert [judge(ledger, stored) for stored in ("12", "2", "0012")] == [[], ["lost"], ["doubled"]]


def test_torn_or_foreign_line_is_rejected(ledger: Ledger) -> None:
    for file in (ledger.text([0])[:-1], ledger.text([0])[9:], Ledger("/b.log").text([0])):
        with pytest.raises(AssertionError, match="torn or foreign"):
            ledger.parse(file)


@pytest.mark.parametrize("limits, storm, quiet, quiet_without_spool", [
    (Limits(master=True, host=True), set(), set(), set()),
    (Limits(quota=True), {EDQUOT}, set(), set()),
    (Limits(quota=True, host=True), {EDQUOT, EIO}, set(), set()),
    (Limits(quota=True, outage=True), {EDQUOT, ENOSPC, EIO}, set(), set()),
    (Limits(removed=True), {ENOSPC}, set(), set()),
    (Limits(servers=True), {ENOSPC}, set(), {ENOSPC}),
    (Limits(servers=True, host=True), {ENOSPC, EIO}, {ENOSPC, EIO}, {ENOSPC}),
])
def test_errors_of_write(
    limits: Limits, storm: set[int], quiet: set[int], quiet_without_spool: set[int]
) -> None:
    assert limits.allowed_errors("write", is_storm=True, has_spool=True) == storm
    assert limits.allowed_errors("write", is_storm=False, has_spool=True) == quiet
    assert limits.allowed_errors("write", is_storm=False, has_spool=False) == quiet_without_spool


@pytest.mark.parametrize("limits, errors", [
    (Limits(master=True), set()),
    (Limits(host=True), set()),
    (Limits(master=True, host=True), {ENOSPC, EIO}),
])
def test_errors_of_a_log_that_began_in_an_outage(limits: Limits, errors: set[int]) -> None:
    assert limits.allowed_errors(
        "write", is_storm=False, has_spool=True, began_in_outage=True) == errors


def test_operator_does_only_what_the_status_says() -> None:
    text = "the master's quota: run 'appendfs quota rm /a', or see 'appendfs df'"
    assert quoted_commands(text) == [["quota", "rm", "/a"], ["df"]]
    assert not disks_to_extend(text)
    assert disks_to_extend("the master's disk is full: free space on it") == ("master",)

"""The oracle of `./dev explore --hosts` excuses a missing line only if its host is reported."""

import pytest

from explore.hosts.oracle import Account, Standing, Stored, judge_lines, judge_report, sort_lines
from explore.storms.oracle import Ledger

# Lines 0 to 2 are synced, and the power failed during line 3.
LEDGER = Ledger("web1.1/job", attempted=4, accepted={0, 1, 2})
OTHER = Ledger("web1.2/job", attempted=1, accepted={0})


def stored(digits: str) -> Stored:
    return sort_lines(OTHER.text([0]) + LEDGER.text(list(map(int, digits))), [LEDGER, OTHER])


def kinds(differences: list[str]) -> list[str]:
    return [text.partition(":")[0] for text in differences]


@pytest.mark.parametrize("standing", Standing)
def test_lines(standing: Standing) -> None:
    end = ["lost"] if standing in (Standing.CONNECTED, Standing.LEFT) else []
    for digits, expected in {
        "012": [], "0123": [], "01": end, "": end, "02": ["lost"], "0122": ["doubled"],
        "01233": ["doubled"], "021": ["out of order"],
    }.items():
        assert kinds(judge_lines(Account("web1", standing, [LEDGER]), stored(digits))) == expected


@pytest.mark.parametrize("standing, digits, named, is_healthy, expected", [
    (Standing.ABSENT, "01", ["web1"], False, []),
    (Standing.ABSENT, "012", ["web1"], False, []),
    (Standing.ABSENT, "01", ["web1"], True, ["silent loss"]),
    (Standing.ABSENT, "01", [], False, ["silent loss"]),
    (Standing.ABSENT, "01", ["web2"], False, ["silent loss", "false alarm"]),
    (Standing.DISMISSED, "01", [], True, []),
    (Standing.DISMISSED, "01", ["web1"], False, ["false alarm"]),
    (Standing.LEFT, "012", ["web1"], False, ["false alarm"]),
])
def test_report_of_a_reinstalled_host(
    standing: Standing, digits: str, named: list[str], is_healthy: bool, expected: list[str]
) -> None:
    accounts = [Account("web1", standing, [LEDGER]), Account("web1", Standing.CONNECTED, [OTHER])]
    assert kinds(judge_report(accounts, stored(digits), named, is_healthy)) == expected


def test_torn_or_foreign_line_is_rejected() -> None:
    for data in (LEDGER.text([0])[:-1], LEDGER.text([0])[:30] + LEDGER.text([1]), OTHER.text([0])):
        with pytest.raises(AssertionError, match="torn or foreign"):
            sort_lines(data, [LEDGER])

"""Decides which lines the cluster must have, and which hosts it must name. It does no I/O."""

from collections import defaultdict
from collections.abc import Collection, Iterable
from dataclasses import dataclass
from enum import Enum, auto

from explore.storms.oracle import Ledger

Stored = dict[str, list[int]]  # the line numbers in the cluster, by the name of their ledger


class Standing(Enum):
    CONNECTED = auto()
    ABSENT = auto()  # off, cut off, revoked or destroyed
    DISMISSED = auto()  # absent, and the operator has cleared the report
    UNSEEN = auto()  # it has left cleanly, booted again, and reached no master since
    LEFT = auto()  # its shutdown hook has exited with 0


@dataclass
class Account:
    """What one installation of a host is owed. A reinstalled host has two, with one name."""

    host: str
    standing: Standing
    ledgers: list[Ledger]  # a line is accepted once fsync has returned


def sort_lines(data: bytes, ledgers: Iterable[Ledger]) -> Stored:
    by_name = {ledger.name.encode(): ledger for ledger in ledgers}
    stored: Stored = defaultdict(list)
    for line in data.splitlines(keepends=True):
        ledger = by_name.get(line.partition(b" ")[2].partition(b" ")[0])
        assert ledger, f"a torn or foreign line of {len(line)} bytes: {line[:40]!r}"
        stored[ledger.name] += ledger.parse(line)
    return stored


def judge_lines(account: Account, stored: Stored) -> list[str]:
    """A host that cannot deliver may lack its newest lines, but none before a delivered one."""
    differences = []
    for ledger in account.ledgers:
        numbers, due = stored[ledger.name], ledger.accepted
        if account.standing not in (Standing.CONNECTED, Standing.LEFT):
            due = due.intersection(range(max(numbers, default=-1) + 1))
        differences += Ledger(ledger.name, accepted=due).differences(numbers)
    return differences


def judge_report(
    accounts: list[Account], stored: Stored, named: Collection[str], is_healthy: bool
) -> list[str]:
    """`named` has the hosts that the cluster reports as silent or stuck."""
    differences = []
    absent = [account for account in accounts if account.standing == Standing.ABSENT]
    for account in absent:
        missing = sum(len(ledger.missing(stored[ledger.name])) for ledger in account.ledgers)
        if missing and (is_healthy or account.host not in named):
            differences.append(f"silent loss: {missing} synced lines of {account.host} are "
                               f"missing, but {'health is ok' if is_healthy else 'it is unnamed'}")
    for host in sorted(set(named).difference(account.host for account in absent)):
        differences.append(f"false alarm: the cluster names {host}")
    return differences

"""Each kind of file of a chunkserver, damaged in each way, with peers current or one lagging."""

import fnmatch
import re
import signal
from pathlib import Path

import pytest

from chaos.hosts import Hosts
from faults.cells import DAMAGES, damage, sample
from faults.servers import (
    copy_directory, numbered, read_log, running_hosts, start, stop, wait_reported,
)
from harness.admin import wait_ok
from harness.replicas import append_on_three, append_records
from tools import wait_until

pytestmark = pytest.mark.real_disk

KINDS = {
    "identity": "identity",
    "credentials": "identity.pem",
    "lock": "lock",
    "checkpoint": "checkpoint",
    "scrub": "scrub",
    "position": "position",
    "manifest": "manifest",
    "journal": "journal/*.seg",
    "data": "chunks/*/*.data",
    "compressed": "chunks/*/*.zst",
    "sidecar": "chunks/*/*.meta",
}
CELLS = [
    (kind, how, peers) for kind in KINDS for how in DAMAGES for peers in ("current", "lagging")
]
IN_CI = [
    ("journal", "truncated", "lagging"),
    ("journal", "zeroed", "lagging"),
    ("sidecar", "older", "lagging"),
    ("data", "flipped", "current"),
]
SEALED = b"".join(numbered(0, 30_000))


def files_of(directory: Path, kind: str) -> list[Path]:
    """Returns the files of one kind, and fails if the directory has a kind that is not listed."""
    for path in directory.rglob("*"):
        name = str(path.relative_to(directory))
        known = any(fnmatch.fnmatch(name, pattern) for pattern in (*KINDS.values(), "*.tmp"))
        assert known or path.is_dir(), f"{name} is a new kind of file: add it to KINDS"
    found = sorted(directory.glob(KINDS[kind]))
    assert found, f"{directory} has no {kind}"
    return found


def write_old_data(hosts: Hosts, kind: str) -> None:
    """Leaves each server with a sealed and an open replica, and with an older copy of its files."""
    hosts.cli("append", "/sealed.log", input=SEALED.decode())
    hosts.cli("seal", "/sealed.log")
    append_records(hosts.mount_points[0] / "a.log", numbered(0, 10))
    if kind == "compressed":
        wait_until(
            lambda: all(any(hosts.hosts[name].place.glob(KINDS[kind])) for name in hosts.servers),
            60, "the sealed log is compressed",
        )
    if kind == "scrub":
        hosts.cli("admin", "scrub", "--now", "--wait")
    wait_ok(hosts)
    stop(hosts, *hosts.servers, how=signal.SIGTERM)
    for name in hosts.servers:
        copy_directory(hosts, name, "old")
    start(hosts, *hosts.servers)
    wait_ok(hosts)


def rejoin_without_identity(hosts: Hosts, name: str) -> None:
    """The server joins again with its invitation, and is refused until the operator follows the
    advice in its log."""
    hosts.start(name)
    log = hosts.dir / "log" / f"{name}.log"
    advice = wait_until(lambda: re.search(r"'appendfs (admin identities rm \d+)'", log.read_text()))
    # The command also warns that the peers, which are down, do not know of it yet.
    revoked = hosts.cli(*advice[1].split(), check=False)
    assert "is revoked" in revoked.stdout + revoked.stderr
    stop(hosts, name)


@pytest.mark.slow
@pytest.mark.parametrize(("kind", "how", "peers"), sample(CELLS, IN_CI))
def test_data_is_whole_or_unavailable_with_a_cause(kind: str, how: str, peers: str) -> None:
    with running_hosts(closed=kind == "credentials") as hosts:
        log = hosts.mount_points[0] / "a.log"
        write_old_data(hosts, kind)
        faulty, intact, other = append_on_three(hosts, "/a.log", numbered(10, 20))
        if peers == "lagging":
            stop(hosts, other)
        append_records(log, numbered(20, 100))
        lines = b"".join(numbered(0, 100))
        wait_reported(hosts, faulty)
        stop(hosts, intact, other)
        # A clean stop moves the lines from the journal into the other files.
        stop(hosts, faulty, how=signal.SIGKILL if kind == "journal" else signal.SIGTERM)
        place = hosts.hosts[faulty].place
        for path in files_of(place, kind):
            damage(path, how, place.with_name(f"{faulty}.old") / path.relative_to(place))

        if (kind, how) == ("credentials", "missing"):
            rejoin_without_identity(hosts, faulty)
        start(hosts, faulty, other)
        early = read_log(hosts, "/a.log", "4s")
        assert early in (lines, None)
        if early is None:
            kinds = {problem["kind"] for problem in hosts.admin_status()["problems"]}
            assert "server-down" in kinds and kinds & {"chunks-recovering", "recoveries-stuck"}

        start(hosts, intact)
        assert read_log(hosts, "/a.log", "30s") == lines
        assert read_log(hosts, "/sealed.log", "30s") == SEALED
        append_records(log, numbered(100, 101))
        assert log.read_bytes() == b"".join(numbered(0, 101))
        if hosts.hosts[faulty].alive():
            wait_ok(hosts)
        else:
            last_words = (hosts.dir / "log" / f"{faulty}.log").read_text().splitlines()[-1]
            assert KINDS[kind] in last_words or "identity" in last_words

"""`appendfs copy-journal` with a real journald, on a host of the fleet of README.md.

tests/system/runbooks/test_stock_host.py runs its unit under systemd.
"""

import contextlib
import re
import socket
import struct
import subprocess
import time
import uuid
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import APPENDFS, PATIENCE, STAGE, environment
from harness.fleet import readme_fleet
from harness.guests import invite
from harness.logger_mount import LoggerMount, logger_mount
from software.recipes import blocks
from tools import DIES_WITH_US, daemon, run, wait_until

# The namespace keeps the machine's own journal and configuration out of the test.
JOURNALD = r"""
for place in /run /var/log /etc/systemd; do mount -t tmpfs empty $place; done
mount --bind "$0" /etc/machine-id
printf '[Journal]\nReadKMsg=no\nAudit=no\nForwardToWall=no\nRateLimitBurst=0\n' \
  >/etc/systemd/journald.conf
exec /lib/systemd/systemd-journald
"""
LOG = "/hosts/web1/journal.log"


class Journal:
    def __init__(self, host: LoggerMount, pid: int, cursor: Path) -> None:
        self.host, self.cursor = host, cursor
        self.enter = "nsenter", f"--target={pid}", "--mount"
        self.command = (*self.enter, APPENDFS, "copy-journal", host.point / "journal.log", cursor)
        self._socket = f"/proc/{pid}/root/run/systemd/journal/socket"
        wait_until(Path(self._socket).exists, what="journald listens")

    def say(self, message: bytes, priority: int = 6) -> None:
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sender:
            sender.sendto(b"SYSLOG_IDENTIFIER=job\nPRIORITY=%d\nMESSAGE\n%s%s\n"
                          % (priority, struct.pack("<Q", len(message)), message), self._socket)

    @contextlib.contextmanager
    def copying(self) -> Iterator["subprocess.Popen[bytes]"]:
        with daemon(*self.command, env=environment(), stderr=subprocess.PIPE) as copy:
            yield copy

    def await_copied(self, last: str) -> list[str]:
        """Returns the priority and the text of each of the test's messages."""
        def read() -> list[str]:
            text = self.host.cluster.cli("cat", "--since", "1h", LOG).stdout
            assert last in text
            return [" ".join(one) for one in re.findall(
                r"^\d{4}-\S+ \S+ \S+ (\w+) job\[\d+\]: (.*(?:\n\t.*)*)", text, re.MULTILINE)]

        return list(wait_until(read, PATIENCE))


@pytest.fixture(name="journal")
def fixture_journal(tmp_path: Path) -> Iterator[Journal]:
    machine_id = tmp_path / "machine-id"
    machine_id.write_text("0123456789abcdef" * 2 + "\n")
    with readme_fleet() as (_, fleet), fleet.host("web1") as host, daemon(
        *DIES_WITH_US, "unshare", "--mount", "sh", "-ec", JOURNALD, machine_id,
    ) as journald:
        wait_until(lambda: Path(f"/proc/{journald.pid}/exe").readlink().name == "systemd-journald")
        yield Journal(host, journald.pid, tmp_path / "cursor")


def test_every_message_is_copied_as_text_that_only_operators_read(journal: Journal) -> None:
    cluster, long = journal.host.cluster, "x" * 100_000
    (journal.host.point / "journal.log").touch(0o644)
    for message in b"10%\rupload FAILED", b"caf\xe9 \x1b[2J", b"trace:\n2026- forged\n", b"":
        journal.say(message, priority=3)
    journal.say(long.encode())
    with journal.copying():
        journal.say("the end \u2713".encode())
        assert journal.await_copied("the end") == [
            r"err 10%\x0dupload FAILED", r"err caf\xe9 \x1b[2J", "err trace:\n\t2026- forged",
            "err ", f"info {long}", "info the end \u2713"]
    invite(cluster, "developer", "--directory", "/hosts", "--rights", "read",
           "--read-as", "65534:4")
    found = run(APPENDFS, "grep", "-r", "FAILED", "/", check=False,
                env=environment(APPENDFS_MASTER=cluster.master, **cluster.identity("developer")))
    assert (found.returncode, found.stdout) == (2, ""), found.stderr


def test_restarts_rotations_and_an_outage_lose_and_repeat_nothing(journal: Journal) -> None:
    cluster, said = journal.host.cluster, []

    def say(count: int) -> None:
        for _ in range(count):
            said.append(f"message {len(said)}.")
            journal.say(said[-1].encode())

    for _ in range(3):
        say(100)
        with journal.copying() as copy:
            say(2000)
            journal.await_copied(said[-2000])
            cluster.cli("rotate", LOG, "--now")
            say(2000)
        assert copy.communicate() == (None, b"") and copy.returncode == 0
    with cluster.servers_paused(), journal.copying():
        before = journal.cursor.read_text()
        say(10)
        wait_until(lambda: journal.cursor.read_text() != before, PATIENCE)
    with journal.copying():
        assert journal.await_copied(said[-1]) == [f"info {one}" for one in said]


def test_end_of_the_previous_boot_is_copied(journal: Journal, tmp_path: Path) -> None:
    journal.say(b"first")
    with journal.copying():
        journal.await_copied("first")
    journal.say(b"at the shutdown")
    (tmp_path / "boot").write_text(f"{uuid.uuid4()}\n")
    run(*journal.enter, "mount", "--bind", tmp_path / "boot", "/proc/sys/kernel/random/boot_id")
    with journal.copying():
        assert journal.await_copied("shutdown") == ["info first", "info at the shutdown"]


def test_message_after_a_dropped_cursor_is_copied_with_a_warning(journal: Journal) -> None:
    journal.say(b"first")
    with journal.copying():
        journal.await_copied("first")
    run(*journal.enter, "journalctl", "--rotate", "--vacuum-time=1us")
    journal.say(b"second")
    with journal.copying() as copy:
        assert journal.await_copied("second") == ["info first", "info second"]
    assert b"has dropped the last copied message" in copy.communicate()[1]


def test_new_boot_is_copied_although_its_clock_is_behind(journal: Journal) -> None:
    ahead = int((time.time() + 3600) * 1e6)
    journal.cursor.write_text(f"s={uuid.uuid4().hex};i=5;b={uuid.uuid4().hex};m=5;t={ahead:x};x=1")
    journal.say(b"booted")
    with journal.copying():
        assert journal.await_copied("booted") == ["info booted"]


def test_removed_log_returns(journal: Journal) -> None:
    journal.say(b"first")
    with journal.copying():
        journal.await_copied("first")
        wait_until(journal.cursor.read_text)
        journal.host.cluster.cli("rm", LOG)

        def is_back() -> object:
            journal.say(b"later")
            return journal.host.cluster.cli("grep", "later", LOG)

        wait_until(is_back)


@pytest.mark.slow
def test_copy_continues_when_the_journal_becomes_persistent(journal: Journal) -> None:
    journal.say(b"first")
    with journal.copying() as copy:
        journal.await_copied("first")
        run(*journal.enter, "sh", "-ec", "mkdir /var/log/journal; journalctl --flush")
        journal.say(b"second")
        assert journal.await_copied("second") == ["info first", "info second"]
    assert copy.communicate() == (None, b"")


def test_host_whose_users_share_an_owner_is_refused(journal: Journal) -> None:
    cluster = journal.host.cluster
    cluster.cli("mkdir", "/shared")
    invite(cluster, "old", "--directory", "/shared", "--rights", "append", "--owner", "33:33")
    with logger_mount(cluster, "old", identity="old") as old:
        done = run(APPENDFS, "copy-journal", old.point / "journal.log", journal.cursor, check=False)
    assert done.returncode == 4 and "--owner" in done.stderr, done


def test_local_log_and_damaged_cursor_are_refused(journal: Journal, tmp_path: Path) -> None:
    local = run(APPENDFS, "copy-journal", tmp_path / "local.log", journal.cursor, check=False)
    assert local.returncode == 3 and not (tmp_path / "local.log").exists(), local
    journal.cursor.write_text("s=1'; false '\n")
    damaged = run(*journal.command, check=False)
    assert damaged.returncode == 2 and "not a cursor of the journal" in damaged.stderr, damaged


def test_recipe_names_the_installed_unit() -> None:
    unit = blocks()["journal.sh"].split()[-1].replace("@mnt-logs", "@.service")
    assert (STAGE / "lib/systemd/system" / unit).exists()

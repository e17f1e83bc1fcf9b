"""The hosts of one sequence, and the promises that hold after each event."""

import contextlib
import random
from collections import defaultdict
from pathlib import Path
from typing import Any

from cluster import PATIENCE
from explore.habits.fleet import TOP
from explore.hosts.fleet import Site
from explore.hosts.host import Host
from explore.hosts.oracle import Standing, Stored, judge_lines, judge_report, sort_lines
from harness.logs import rotated_files
from tools import wait_until


class Trial:
    def __init__(self, site: Site, writers: list[str], draw: random.Random,
                 is_ordinary: bool) -> None:
        self.site, self.writers, self.draw = site, writers, draw
        self.is_ordinary = is_ordinary  # each host has its own directory, and none is lost
        self.when = "at the start"
        self.hosts: list[Host] = []  # also the destroyed ones
        # By log and inode. The bytes stay here when their file expires.
        self._rotated: dict[Path, dict[int, bytes]] = defaultdict(dict)

    def close(self) -> None:
        with contextlib.ExitStack() as stack:
            for host in self.hosts:
                stack.callback(host.cut_power)

    @property
    def logs(self) -> list[Path]:
        top = self.site.observer / TOP[1:]
        directories = sorted({top / host.identity for host in self.hosts})
        directories = directories if self.is_ordinary else [top]
        return [directory / f"{writer}.log" for directory in directories for writer in self.writers]

    @property
    def connected(self) -> list[Host]:
        return [host for host in self.hosts if host.standing == Standing.CONNECTED]

    @property
    def troubled(self) -> list[Host]:
        """The hosts that cannot deliver, but may return."""
        return [host for host in self.hosts
                if host.standing != Standing.CONNECTED and not host.is_destroyed]

    def install(self, name: str = "") -> Host:
        number = len(self.hosts) + 1
        name = name or f"web{number}"
        host = Host(self.site, name, f"{name}.{number}", self.writers, self.is_ordinary)
        self.hosts.append(host)
        host.join()
        host.boot()
        wait_until(host.can_boot_offline, PATIENCE, f"{name} saves the names of its logs")
        return host

    def pick_connected(self) -> Host:
        """Leaves another one, so that the logs stay shared."""
        while len(self.connected) < 2:
            self.install()
        return self.draw.choice(self.connected)

    def pick(self, must_run: bool = False) -> Host:
        """Prefers a host that is already in trouble, so that events combine."""
        hosts = [host for host in self.troubled
                 if not must_run or host.is_running and not host.is_revoked]
        return self.draw.choice(hosts) if hosts else self.pick_connected()

    def stored(self) -> Stored:
        data = b"".join(wait_until(lambda: [self._read(log) for log in self.logs], PATIENCE))
        return sort_lines(data, (one for host in self.hosts for one in host.ledgers.values()))

    def _read(self, log: Path) -> bytes:
        files, known = rotated_files(log), self._rotated[log]
        for file in files:
            if (inode := file.stat().st_ino) not in known:
                known[inode] = file.read_bytes()
        current = log.read_bytes() if log.exists() else b""
        assert files == rotated_files(log), "the log was rotated meanwhile"
        return b"".join([*known.values(), current])

    def keep_logs_of(self, host: Host) -> list[bytes]:
        """Remembers and returns the bytes of its current logs, which a restore will not have."""
        logs = [log for log in self.logs if log.parent.name == host.identity]
        for log in logs:
            self._rotated[log][0] = log.read_bytes()
        return [self._rotated[log][0] for log in logs]

    def spools(self, *states: str) -> list[dict[str, Any]]:
        spools = self.site.json("admin", "sessions", "--spools")
        return [spool for spool in spools if spool.get("state") in states]

    def check_lines(self) -> None:
        def are_delivered() -> bool:
            stored = self.stored()
            differences[:] = [text for one in accounts for text in judge_lines(one, stored)]
            return not differences or not all(text.startswith("lost") for text in differences)

        differences: list[str] = []
        accounts = [host.account() for host in self.hosts]
        try:
            wait_until(are_delivered, PATIENCE, "the logs can be read")
        finally:
            assert not differences, "; ".join(differences)

    def check_report(self) -> None:
        def is_true() -> bool:
            named = {spool["host"] for spool in self.spools("silent", "stuck")}
            status = self.site.admin_status()
            is_healthy = status["health"] == "ok"
            assert is_healthy or not self.is_ordinary, f"false alarm: {status['reasons']}"
            differences = judge_report(accounts, self.stored(), named, is_healthy)
            assert not differences, "; ".join(differences)
            return True

        accounts = [host.account() for host in self.hosts]
        wait_until(is_true, PATIENCE, "the cluster names the hosts whose lines are missing")

    def check_round(self) -> None:
        for host in self.hosts:
            host.await_lines()
        self.check_lines()
        self.check_report()

"""Makes the logs of a fleet: an access log, a JSON log and a system log for each host."""

import os
import random
from collections.abc import Iterator
from pathlib import Path
from typing import BinaryIO

from cluster import Cluster
from tools import next_second, wait_until

SHARES = {"access.log": 0.4, "app.log": 0.4, "sys.log": 0.2}  # of the bytes
REQUEST_ID = "5c0ffee15a7e4b0d9e1f2a3b4c5d6e7f"  # in six lines of the second day
DAYS = 7
EVENTS = {  # with their weights
    ("INFO", 200, "request completed"): 940, ("WARN", 200, "slow query"): 42,
    ("ERROR", 504, "upstream timeout"): 8, ("ERROR", 500, "unexpected nil"): 8,
    ("ERROR", 502, "read from backend: Connection reset by peer"): 2,
    ("WARN", 200, "Deadlock found"): 0.15, ("WARN", 200, "retrying after DEADLOCK"): 0.15}
SERVICES = ["checkout", "payment", "search", "account", "catalog", "shipping"]


class SearchFleet:
    """Writes each line below /hosts, and to a local copy. Hosts differ in size (log-normal)."""

    def __init__(self, cluster: Cluster, point: Path, hosts: int, local: Path) -> None:
        self._point = point
        self._cluster, self._local, self._random = cluster, local, random.Random(1)
        sizes = [self._random.lognormvariate(0, 1) for _ in range(hosts)]
        self._shares = [size / sum(sizes) for size in sizes]
        self._requests = {log: [self._request(log) for _ in range(1 << 16)] for log in SHARES}
        self._logs: dict[str, BinaryIO] = {}  # they stay open, as a service's do
        self.lines_since = 0  # the second from which the last minutes are written

    def close(self) -> None:
        for log in self._logs.values():
            log.close()

    def _request(self, log: str) -> str:
        """Returns a line with places for the service and the request id."""
        draw = self._random.randrange
        level, status, text = self._random.choices(list(EVENTS), list(EVENTS.values()))[0]
        time = f"2026-03-01T{draw(24):02}:{draw(60):02}:{draw(60):02}.{draw(1000):03}Z"
        address, url = f"10.{draw(4)}.{draw(256)}.{draw(256)}", f"/api/v1/orders/{draw(10**6)}"
        if log == "access.log":
            return (f'{address} - %s [{time}] "GET {url} HTTP/1.1" {status} {draw(9000)} "-" '
                    f'"Mozilla/5.0 (X11; Linux x86_64) Chrome/{draw(118, 132)}.0.0.0" %s\n')
        if log == "sys.log":
            return (f"{time} %s sshd[{draw(30000)}]: Accepted publickey for deploy from {address} "
                    f"port {draw(65536)} ssh2%.0s\n")
        return (f'{{"ts":"{time}","level":"{level}","service":"%s","request_id":"%s","user_id":'
                f'{draw(10**6)},"url":"{url}","status":{status},"duration_ms":{draw(900)},'
                f'"msg":"{text}"}}\n')

    def _texts(self, size: float, has_id: bool) -> Iterator[tuple[str, bytes]]:
        for host, share in enumerate(self._shares):
            service = SERVICES[host % len(SERVICES)]
            for log, requests in self._requests.items():
                count = int(size * share * SHARES[log] / len(requests[0])) + 1
                digits = self._random.randbytes(16 * count).hex()
                ids = [digits[at:at + 32] for at in range(0, len(digits), 32)]
                if has_id and host in (1, 2, 3):
                    ids[-1] = REQUEST_ID
                lines = zip(self._random.choices(requests, k=count), ids)
                yield (f"web{host:04}/{log}",
                       "".join([line % (service, one) for line, one in lines]).encode())

    def _write(self, size: float, suffix: str, has_id: bool = False) -> None:
        for name, text in self._texts(size, has_id):
            log, copy = self._point / "hosts" / name, self._local / f"{name}.{suffix}"
            if name not in self._logs:
                for path in log, copy:
                    path.parent.mkdir(parents=True, exist_ok=True)
                self._logs[name] = log.open("ab", buffering=0)
            for at in range(0, len(text), 64 << 10):
                self._logs[name].write(text[at:at + (64 << 10)])
            copy.write_bytes(text)
        wait_until(lambda: not self._cluster.json("mount-stats", self._point)["spool"]["bytes"],
                   1800)

    def _rotate(self) -> None:
        def sizes() -> set[str]:
            listing = self._cluster.cli("ls", "-ln", "/hosts/*/*.log", timeout=300).stdout
            return {line.split()[4] for line in listing.splitlines()}

        self._cluster.cli("rotate", "/hosts", "--every", "3s")
        wait_until(lambda: sizes() == {"0"}, 1800)
        self._cluster.cli("rotate", "/hosts", "--every", "1w", "--above", "1G")

    def load(self, size: float) -> None:
        """Writes a week, of which the last day stays open, and waits for the compression."""
        for day in range(DAYS):
            if day > 0:
                self._rotate()
            self._write(size / DAYS, str(day), has_id=day == 1)
        large = sum(path.stat().st_size >= 32 << 10 for path in self._local.glob("*/*.[0-5]"))
        wait_until(lambda: len(list(self._cluster.dir.glob("cs?/chunks/*/*.zst"))) >= 3 * large,
                   3600)
        os.sync()

    def load_last_minutes(self, size: float) -> None:
        self.lines_since = next_second()
        self._write(size, "now")

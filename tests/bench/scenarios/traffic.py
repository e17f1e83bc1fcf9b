"""What happens at a shop that does not exist, for programs to log. The same every time."""

import datetime
import itertools
import random
import uuid
from collections.abc import Iterator
from typing import NamedTuple

NOUNS = "orders users basket payment search catalog images login reviews shipping".split()
VISITORS_AT_ONCE = 300
HOSTS = [f"web{number:02}" for number in range(40)]


class Request(NamedTuple):
    address: str
    agent: str
    path: str
    referrer: str
    length: int


class Traffic:
    def __init__(self) -> None:
        self._random = random.Random(1)
        self._now = datetime.datetime(2026, 1, 1, tzinfo=datetime.UTC)

    def _popular(self, count: int) -> int:
        """A number from 1 to `count`; one that is twice as large comes half as often."""
        return int(count ** self._random.random())

    def _time(self) -> str:
        """200 events a second."""
        self._now += datetime.timedelta(seconds=self._random.expovariate(200))
        return self._now.isoformat(timespec="microseconds")

    def _address(self) -> str:
        return "10.{}.{}.{}".format(*self._random.randbytes(3))

    def _agent(self) -> str:
        system = self._random.choice(
            ["X11; Linux x86_64", "Windows NT 10.0; Win64; x64", "Linux; Android 14", "Macintosh"]
        )
        return (
            f"Mozilla/5.0 ({system}) AppleWebKit/537.36 (KHTML, like Gecko) "
            f"Chrome/{140 - self._popular(30)}.0.0.0 Safari/537.36"
        )

    def _visit(self) -> Iterator[Request]:
        """Some pages, each with some pictures."""
        address, agent, referrer = self._address(), self._agent(), "-"
        for _ in range(self._popular(20)):
            item = self._popular(100_000)
            page = f"/{NOUNS[item % len(NOUNS)]}/{item}"
            yield Request(address, agent, page, referrer, self._random.randrange(2000, 60_000))
            referrer = f"https://shop.example{page}"
            for picture in range(item % 6):
                length = (item * 7919 + picture * 104_729) % 200_000
                yield Request(address, agent, f"/static/{item}-{picture}.webp", referrer, length)

    def requests(self) -> Iterator[Request]:
        visits = [self._visit() for _ in range(VISITORS_AT_ONCE)]
        while True:
            which = self._random.randrange(len(visits))
            request = next(visits[which], None)
            if request is None:
                visits[which] = self._visit()
            else:
                yield request

    def messages(self) -> Iterator[str]:
        """Of the shop's hosts, as RFC 5424 has them."""
        for session in itertools.count(1):
            host, pid = self._random.choice(HOSTS), self._random.randrange(1000, 99_999)
            user, address = f"deploy{self._popular(50)}", self._address()
            port, job = self._random.randrange(1024, 65_536), self._random.choice(NOUNS)
            for program, number, text in self._random.choice((
                (
                    ("sshd", pid, f"Accepted publickey for {user} from {address} port {port} ssh2"),
                    ("sshd", pid, f"pam_unix(sshd:session): session opened for user {user}"),
                    ("systemd", 1, f"Started session-{session}.scope - Session of User {user}."),
                    ("sshd", pid, f"pam_unix(sshd:session): session closed for user {user}"),
                ),
                (
                    ("CRON", pid, "pam_unix(cron:session): session opened for user root"),
                    ("CRON", pid + 1, f"(root) CMD (/usr/local/bin/refresh-{job} >/dev/null)"),
                    ("CRON", pid, "pam_unix(cron:session): session closed for user root"),
                ),
                (("sshd", pid, f"Connection closed by {address} port {port} [preauth]"),),
            )):
                yield f"<30>1 {self._time()} {host} {program} {number} - - {text}\n"

    def events(self) -> Iterator[dict[str, str | float]]:
        """Of the shop's own program, each with an id that no other has."""
        for request in self.requests():
            yield {
                "time": self._time(),
                "request_id": str(uuid.UUID(int=self._random.getrandbits(128), version=4)),
                "client": request.address,
                "method": "GET",
                "path": request.path,
                "status": 502 if self._random.random() < 0.01 else 200,
                "duration_ms": round(self._random.lognormvariate(3, 1), 1),
            }

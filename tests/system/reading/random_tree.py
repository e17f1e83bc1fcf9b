"""Random logs of a few hosts, and random searches of them."""

import gzip
import os
import random
from pathlib import Path

from cluster import Cluster
from harness.logs import rotate, rotate_by_rename
from tools import next_second

WORDS = ["ERROR", "error", "timeout", "payment", "GET", "200", "503", "naïve", "x" * 300]
PATTERNS = [["ERROR"], ["-iw", "error"], ["-E", "time(out)? (200|503)$"], ["-F", "naïve 2"],
            ["^1[0-9]*7 "], ["-v", "GET"], ["nothing"], [""], ["-e", "503", "-e", "200 GET"]]
OUTPUTS: list[list[str]] = [
    [], [], ["-c"], ["-l"], ["-L"], ["-b"], ["-m2"], ["-o"], ["-A1"], ["-B2"], ["--json"],
    ["--timestamps"], ["--merge"], ["--merge", "--timestamps"], ["--merge", "--json"]]
HOSTS, LOGS, ERAS = 4, ("app.log", "shop/access.log", "shop/deep/job.log"), 5


class RandomTree:
    """Writes below `top`, in eras of which each begins with a new second."""

    def __init__(self, cluster: Cluster, top: str, seed: int, chunk_bytes: int) -> None:
        self.cluster, self.top, self.random = cluster, top, random.Random(seed)
        self._chunk_bytes, self._lines = chunk_bytes, 0
        self.logs = [f"{top}/web{host}/{log}" for host in range(HOSTS) for log in LOGS]
        for log in self.logs:
            self._local(log).parent.mkdir(parents=True, exist_ok=True)
        self._local(f"{top}/web0/latest.log").symlink_to("app.log")
        self.seconds = []
        for _ in range(ERAS):
            self.seconds.append(next_second())
            for log in self.logs:
                self._change(log)
        self.seconds.append(next_second())

    def _local(self, path: str) -> Path:
        return Path(self.cluster.m / path[1:])

    def _text(self, size: int) -> bytes:
        text = bytearray()
        while len(text) < size:
            self._lines += 1
            text += f"{self._lines} {' '.join(self.random.choices(WORDS, k=3))}\n".encode()
        return bytes(text)

    def _change(self, log: str) -> None:
        local, choice = self._local(log), self.random.random()
        if local.exists() and local.stat().st_size and choice < 0.35:
            rotated = self._local(rotate(self.cluster, log, local.parent))
            if choice < 0.05:
                Path(f"{rotated}.gz").write_bytes(gzip.compress(rotated.read_bytes()))
            if choice < 0.09:
                rotated.unlink()
        elif local.exists() and choice < 0.42 and not list(local.parent.glob(f"{local.name}.*")):
            rotate_by_rename(local, "")
        elif local.exists() and choice < 0.45:
            local.unlink()
        size = self.random.choice([0, 100, 100, 3000, 3000, 3000, 50_000, self._chunk_bytes])
        text = self._text(size)
        # The line may continue in the next era, and in the next file.
        text = text.removesuffix(b"\n") if self.random.random() < 0.2 else text
        with local.open("ab", buffering=0) as file:
            for at in range(0, len(text), 10_000):
                file.write(text[at:at + 10_000])
            os.fsync(file)

    def times(self) -> list[str]:
        since, until = sorted(self.random.choices(self.seconds, k=2))
        return self.random.choice([[], ["--since", f"@{since}"], ["--until", f"@{until}"],
                                   ["--since", f"@{since}", "--until", f"@{until}"]])

    def search(self, top: str) -> list[str]:
        """Returns the arguments of a command for a client to which the tree is at `top`."""
        patterns = [[f"{top}/*/app.log"], [f"{top}/*/*.log*"], [f"{top}/**"],
                    [f"{top}/web[12]/shop/*.log", f"{top}/web0/latest.log"]]
        if self.random.random() < 0.1:
            return ["cat", "--merge", *self.times(), *self.random.choice(patterns)]
        trees = [["-r", f"{top}/"], ["-R", f"{top}/web?"], ["-r", "--include=a*", f"{top}/"],
                 ["-r", "--exclude-dir=deep", f"{top}/"]]
        return ["grep", *self.random.choice(OUTPUTS), *self.times(), *self.random.choice(PATTERNS),
                *self.random.choice(patterns + trees)]

"""Programs that use a mount while its daemon is killed again and again. None may see an error."""

import concurrent.futures
import fcntl
import itertools
import os
import random
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from harness.logs import APPEND, opened
from harness.processes import kill_daemon
from lines import check, make_line


class KeeperLoad:
    """Runs its programs as threads in `directory`, which must be empty. `remote` is the same
    directory on another mount."""

    def __init__(self, directory: Path, remote: Path) -> None:
        self._remote = remote
        self._directory = directory
        self._stop = threading.Event()
        self.written: dict[str, dict[str, int]] = {}  # file -> writer -> number of lines
        self.rounds: dict[str, int] = {}
        programs: list[Callable[[], None]] = [
            lambda: self._write("shared", "buffered", APPEND, pace=0.0005),
            lambda: self._write("shared", "fsync", APPEND, syncs=True),
            lambda: self._write("dsync", "dsync", APPEND | os.O_DSYNC),
            lambda: self._write("positioned", "plain", os.O_WRONLY | os.O_CREAT, pace=0.001),
            lambda: self._write("large", "large", APPEND, size=70_000, pace=0.1),
            self._change_names,
            lambda: self._lock("first", fcntl.flock, directory),
            lambda: self._lock("second", fcntl.flock, directory),
            lambda: self._lock("remote", fcntl.flock, remote),
            lambda: self._lock("records", fcntl.lockf, directory),
            self._list,
            self._read,
        ]
        self._pool = concurrent.futures.ThreadPoolExecutor(len(programs))
        self._running = [self._pool.submit(program) for program in programs]

    def _until_stopped(self, name: str) -> Iterator[int]:
        for number in itertools.count():
            self.rounds[name] = number
            if self._stop.is_set() and number > 0:
                return
            yield number

    def _write(
        self, file: str, name: str, flags: int, syncs: bool = False, size: int = 200,
        pace: float = 0.002,
    ) -> None:
        with opened(self._directory / file, flags) as fd:
            for number in self._until_stopped(name):
                assert os.write(fd, make_line(name, number, size)) == size
                if syncs:
                    os.fsync(fd)
                time.sleep(pace)
        self.written.setdefault(file, {})[name] = self.rounds[name]

    def _change_names(self) -> None:
        """Each of these calls fails if it is executed twice."""
        for number in self._until_stopped("names"):
            directory = self._directory / f"d{number}"
            directory.mkdir()
            with opened(directory / "a", APPEND | os.O_EXCL) as fd:
                os.write(fd, b"once\n")
            os.rename(directory / "a", directory / "b")
            os.link(directory / "b", directory / "c")
            os.unlink(directory / "b")
            assert os.listdir(directory) == ["c"]
            assert (directory / "c").read_bytes() == b"once\n"
            os.unlink(directory / "c")
            directory.rmdir()

    def _lock(self, name: str, lock: Callable[[int, int], object], directory: Path) -> None:
        """The holder of a lock creates a marker, which fails if there is a second holder."""
        path = directory / f"{lock.__name__}.lock"
        marker = directory / f"{lock.__name__}.held"
        for number in self._until_stopped(name):
            with opened(path, APPEND) as fd:
                lock(fd, fcntl.LOCK_EX)
                marker.symlink_to(name)
                marker.unlink()
                if number % 2:  # otherwise the close releases the lock
                    lock(fd, fcntl.LOCK_UN)
            time.sleep(0.005)

    def _list(self) -> None:
        """Gives the kernel entries that the other mount's changes may have to invalidate."""
        for _ in self._until_stopped("lister"):
            os.listdir(self._directory)
            time.sleep(0.02)

    def _read(self) -> None:
        with opened(self._directory / "dsync", os.O_RDONLY | os.O_CREAT) as fd:
            position = 0
            for _ in self._until_stopped("reader"):
                data = os.read(fd, 20_000)
                for at in range(0, len(data), 200):
                    assert data[at:at + 200] == make_line("dsync", (position + at) // 200)
                position += len(data)
                time.sleep(0.01)

    def kill_daemons(self, keeper: int, kills: int, seed: int) -> list[float]:
        """Kills every fourth daemon or so while it starts. For the others, returns the seconds
        from the kill until a write to an open file has returned."""
        draw = random.Random(seed)
        pauses = []
        with opened(self._directory / "probe", APPEND) as probe:
            for _ in range(kills):
                killed_at = kill_daemon(keeper)
                if draw.random() < 0.75:
                    os.write(probe, b"x")
                    pauses.append(time.monotonic() - killed_at)
                # Name changes wait for the dead daemon's leases, so some daemons must live longer.
                time.sleep(draw.uniform(0, 0.06) + (1.1 if draw.random() < 0.04 else 0))
                if any(program.done() for program in self._running):
                    break
        assert (self._directory / "probe").read_bytes() == b"x" * len(pauses)
        return pauses

    def stop(self) -> None:
        """Raises the first error of a program."""
        self._stop.set()
        self._pool.shutdown()
        for program in self._running:
            program.result()

    def verify(self) -> None:
        for file, writers in self.written.items():
            acknowledged = {name: list(range(count)) for name, count in writers.items()}
            check((self._remote / file).read_bytes(), acknowledged)
        assert not [path for path in self._remote.iterdir() if path.is_dir()]

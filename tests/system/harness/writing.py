"""Programs that keep using a log while a test injects faults."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from cluster import PATIENCE, Cluster
from harness.replicas import members_of, tail_of
from lines import check, make_line
from tools import Acks, finish_writer, start_writer, wait_until

SIZE = 200
GO_ON = 300  # lines before and after the block of `in_use`


class Writing:
    """A process that appends on the first mount and syncs each line, until `finish`.

    Without `pace`, an append is always in flight, but the writer and its cluster use a whole core.
    """

    def __init__(
        self, cluster: Cluster, tmp_path: Path, path: str = "f", name: str = "w", pace: float = 0
    ) -> None:
        self.cluster, self.path, self.name = cluster, path, name
        self.acks_path, self.stop_path = tmp_path / f"{name}.acks", tmp_path / f"{name}.stop"
        self.acks_path.touch()
        self.process = start_writer(
            cluster.m / path, name, 0, self.acks_path, "--fsync", "--stop", self.stop_path,
            "--pace", str(pace),
        )
        self.wait_for_more()

    def acks(self) -> Acks:
        return Acks(self.acks_path)

    def wait_for_more(self, lines: int = 20, timeout: float = 60) -> None:
        start = len(self.acks().sequences)
        wait_until(
            lambda: len(self.acks().sequences) >= start + lines, timeout, "the writer continues"
        )

    def finish(self) -> Acks:
        """Stops the writer, and checks on each mount that the log has its lines."""
        self.stop_path.touch()
        finish_writer(self.process)
        acks = self.acks()
        assert not acks.errors, f"appends failed: {acks.errors[:5]}"
        for mount in self.cluster.mount_points:
            data = (mount / self.path).read_bytes()
            check(data, {self.name: acks.sequences}, {self.name: acks.attempted()})
        return acks

    def tail_chunk(self) -> dict[str, Any]:
        return tail_of(self.cluster, f"/{self.path}")

    def primary(self) -> str:
        return self._three_members()[0]

    def replica(self) -> str:
        return self._three_members()[1]

    def _three_members(self) -> list[str]:
        """A fault needs three replicas, and a new chunk may have two (see `append_on_three`)."""
        def find() -> list[str]:
            members = members_of(self.cluster, f"/{self.path}")
            assert len(members) == 3, members
            return members

        return wait_until(find, 2 * PATIENCE, "the open chunk has three replicas")


class Reader:
    """Reads a file again and again from where it was, and keeps what went wrong."""

    def __init__(self, path: Path, interval: float) -> None:
        self._path, self._interval, self._over = path, interval, threading.Event()
        self.bytes, self.errors = b"", list[str]()
        self._thread = threading.Thread(target=self._read)
        self._thread.start()

    def _read(self) -> None:
        with open(self._path, "rb", buffering=0) as file:
            while not self._over.wait(self._interval):
                try:
                    self.bytes += file.read(1 << 20)
                except OSError as error:
                    self.errors.append(str(error))

    def stop(self) -> None:
        self._over.set()
        self._thread.join()


@contextmanager
def in_use(
    cluster: Cluster, scratch: Path, name: str = "busy.log", pace: float = 0.005
) -> Iterator[None]:
    """Appends, syncs and reads lines before, during and after the block. No call may fail."""
    log, acks, stop = cluster.m / name, scratch / "acks", scratch / "stop"
    log.touch()
    writer = start_writer(
        log, "w", 0, acks, "--fsync", "--size", str(SIZE), "--pace", str(pace), "--stop", str(stop)
    )
    reader = Reader(log, 2 * pace)

    def wait_for_more() -> None:
        done = len(Acks(acks).sequences) if acks.exists() else 0
        wait_until(lambda: len(Acks(acks).sequences) > done + GO_ON, what="more lines")

    try:
        wait_until(acks.exists)
        wait_for_more()
        yield
        wait_for_more()
        stop.touch()
        finish_writer(writer)
        told = Acks(acks)
        assert told.errors == []
        expected = b"".join(make_line("w", number, SIZE) for number in told.sequences)
        wait_until(lambda: len(reader.bytes) >= len(expected), what="the reader has all")
        assert reader.bytes == expected
        assert reader.errors == []
    finally:
        stop.touch()
        reader.stop()
        writer.kill()
        writer.wait()

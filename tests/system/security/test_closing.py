"""An open cluster is closed while programs write and read, and none of them notices."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from cluster import APPENDFS, Cluster, environment
from lines import make_line
from promises.stored_cluster import RELEASES, StoredCluster
from tools import Acks, finish_writer, run, start_writer, wait_until

REFUSED = 4
SIZE = 200
GO_ON = 300  # lines, before and after the cluster is closed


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
    """Somebody appends lines and syncs each, somebody else reads them, before the block, in it and
    after it; no call fails and no line is lost."""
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


def check_closed(cluster: Cluster) -> None:
    assert cluster.json("admin", "identities")["refuses_open"]
    # A master that leads since a moment ago does not know yet who is gone.
    wait_until(lambda: cluster.json("admin", "identities")["open"] == [], what="nobody is open")
    check_strangers_are_refused(cluster)


def check_strangers_are_refused(cluster: Cluster) -> None:
    stranger = environment(APPENDFS_MASTER=cluster.master, APPENDFS_IDENTITY="none")
    for verb in (("ls", "/"), ("admin", "status")):
        refused = run(APPENDFS, *verb, env=stranger, check=False)
        assert refused.returncode == REFUSED and "appendfs join" in refused.stderr, refused.stderr


def test_closing_an_open_cluster_disturbs_nobody(tmp_path: Path) -> None:
    cluster = Cluster(mounts=2, closed=False)
    try:
        assert not cluster.json("admin", "identities")["refuses_open"]
        with in_use(cluster, tmp_path):
            said = cluster.cli("admin", "close", timeout=120).stdout
        assert "operator" in said and "The cluster is closed" in said
        check_closed(cluster)
        for name in ("cs2", "mount2", "master"):
            cluster.restart(name)
        assert (cluster.m2 / "busy.log").stat().st_size > 0
        check_closed(cluster)
    finally:
        cluster.close()


@pytest.mark.several_masters
@pytest.mark.slow
def test_closing_three_masters_disturbs_nobody(tmp_path: Path) -> None:
    cluster = Cluster(mounts=1, masters=3, closed=False)
    try:
        with in_use(cluster, tmp_path):
            cluster.cli("admin", "close", timeout=120)
        check_closed(cluster)
        cluster.kill(cluster.name_of_server(cluster.leader()))
        (cluster.m / "after.log").write_text("another one leads\n", encoding="ascii")
        check_closed(cluster)
    finally:
        cluster.close()


# One release only: the test waits for the session of the stored mount to expire.
@pytest.mark.parametrize("release", RELEASES[:1], ids=lambda release: release.name)
@pytest.mark.slow
def test_a_cluster_of_a_release_is_upgraded_and_closed(release: Path, tmp_path: Path) -> None:
    cluster = StoredCluster(release / "stopped.tar.xz")
    try:
        before = (cluster.m / "web" / "small.log").read_bytes()
        with in_use(cluster, tmp_path):
            cluster.cli("admin", "close", timeout=120)
        check_closed(cluster)
        cluster.stop()
        cluster.start()
        assert (cluster.m / "web" / "small.log").read_bytes() == before
        check_closed(cluster)
    finally:
        cluster.close()


@pytest.mark.slow
def test_who_cannot_join_by_himself_keeps_it_open(tmp_path: Path) -> None:
    """A mount that was told to have no identity is named, and refused only if that is wanted."""
    cluster = Cluster(mounts=1, closed=False)
    try:
        with cluster.mounted("identity=none,timeout=3s") as point:
            (point / "a").write_text("x\n", encoding="ascii")
            said = cluster.cli("admin", "close", check=False, timeout=120)
            assert said.returncode == 7 and "--yes" in said.stdout, said.stdout
            assert len(cluster.json("admin", "identities", "--open")["open"]) == 1
            assert (point / "a").read_text(encoding="ascii") == "x\n"
            cluster.cli("admin", "close", "--yes", timeout=120)
            check_strangers_are_refused(cluster)
            assert run("ls", point, check=False).returncode != 0
            (cluster.m / "b").write_text("others go on\n", encoding="ascii")
    finally:
        cluster.close()

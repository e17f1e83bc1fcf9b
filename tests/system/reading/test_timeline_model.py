"""Every range and merge equals the model's, whatever has happened to the hosts and the replicas."""

import contextlib
import os
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from archive.buckets import FakeBucket, write_archive_file
from archive.sites import MakeCluster, await_tier, restore_site, start_site
from cluster import Cluster
from harness.logger_mount import LoggerMount, logger_mount
from harness.processes import daemon_of, paused
from harness.timeline import Timeline, Writer
from harness.wall_clock import WallClock
from healing.replicas import wait_for_three
from tools import run, wait_until

SERVERS = ("cs1", "cs2", "cs3")
CLOCK_ERRORS = {"web1": 0, "web2": 365 * 24 * 3600, "web3": -600}
SHARED = "shared.log"
LATE_SECONDS = 7

OpenLog = tuple[Writer, int, str]  # with the descriptor and the name


class Site:
    """Each host writes to its own log and to a shared one."""

    def __init__(self, cluster: Cluster, directory: Path, stack: contextlib.ExitStack) -> None:
        self.cluster, self.timeline = cluster, Timeline("/web", seed=1)
        self.mounts: dict[str, LoggerMount] = {}
        self.writers: dict[str, Writer] = {}
        for name, error in CLOCK_ERRORS.items():
            (directory / name).mkdir()
            clock = WallClock(directory / name)
            clock.put(error)
            mount = stack.enter_context(logger_mount(cluster, name, settings=clock.settings))
            self.mounts[name] = mount
            # A host with a wrong clock knows the time only from the master's responses.
            self.writers[name] = Writer(name, mount.point, 1000 if error else 1)

    @contextlib.contextmanager
    def opened(self, *hosts: str) -> Iterator[list[OpenLog]]:
        with contextlib.ExitStack() as stack:
            logs = [(writer, stack.enter_context(self.timeline.opened(writer, log)), log)
                    for writer in map(self.writers.__getitem__, hosts or self.writers)
                    for log in (f"{writer.name}.log", SHARED)]
            yield logs
            for _, descriptor, _ in logs:
                os.fsync(descriptor)

    def write(self, *hosts: str) -> None:
        with self.opened(*hosts) as logs:
            for log in logs + self.timeline.draw.choices(logs, k=100):
                self.timeline.write(*log)

    def write_a_block_of_stamps(self) -> None:
        """The shared log gets a line in each of over 4,096 milliseconds."""
        with self.opened() as logs:
            for log in self.timeline.draw.choices(logs[1::2], k=4500):
                self.timeline.write(*log)
                time.sleep(0.001)

    def check(self) -> None:
        for mount in self.mounts.values():
            mount.await_drained()
        self.timeline.check(self.cluster)

    def paths(self) -> list[str]:
        return [f"/web/{name}" for name in self.cluster.cli("ls", "/web").stdout.split()]

    def rotate(self) -> None:
        for log in SHARED, *(f"{name}.log" for name in self.writers):
            wait_until(lambda log=log: self.cluster.cli("rotate", f"/web/{log}", "--now"))

    def handles(self) -> set[int]:
        return {chunk["handle"] for path in self.paths()
                for chunk in self.cluster.admin_file(path)["chunks"]}


@pytest.fixture(name="archive_file")
def fixture_archive_file(tmp_path: Path) -> Iterator[Path]:
    bucket = FakeBucket()
    with bucket.running():
        write_archive_file(tmp_path / "archive.conf", bucket.settings())
        yield tmp_path / "archive.conf"


def make_empty_disks(directory: Path) -> None:
    """Merging pauses on disks that are more than 80 percent full, as this machine's may be."""
    for name in SERVERS:
        (directory / name).mkdir()
        run("mount", "-t", "tmpfs", "-o", "size=4g,mode=700", "tmpfs", directory / name)


def deliver_late(site: Site) -> None:
    """web1 and web2 deliver the lines of an outage into a later file, after newer lines."""
    # The master stays up, because a new leader would postpone the rotation.
    site.cluster.lose_power(*SERVERS)
    site.write()
    written = time.monotonic()
    with paused(*(daemon_of(site.mounts[name].keeper) for name in ("web1", "web2"))):
        for name in SERVERS:
            site.cluster.restart(name)
        site.mounts["web3"].await_drained()
        site.write("web3")
        site.rotate()
        site.write("web3")
        wait_until(lambda: time.monotonic() > written + LATE_SECONDS)


def lose_all_replicas_in_turn(site: Site) -> None:
    for name in SERVERS:
        site.cluster.kill(name, "TERM")
        for file in site.cluster.dir.glob(f"{name}/chunks/*/*"):
            file.unlink()
        site.cluster.restart(name)
        wait_for_three(site.cluster, site.paths())


@pytest.mark.slow
def test_times_survive_everything(
    make_cluster: MakeCluster, archive_file: Path, tmp_path: Path
) -> None:
    cluster = start_site(make_cluster, archive_file, "1m", closed=False, prepare=make_empty_disks)
    with contextlib.ExitStack() as stack:
        site = Site(cluster, tmp_path, stack)
        site.write()
        site.write_a_block_of_stamps()
        site.check()
        deliver_late(site)
        site.check()
        handles = site.handles()
        for name in SERVERS:  # each loss ends the chunks that are being written
            site.write()
            cluster.kill(name)
            site.write()
            handles |= site.handles()
            cluster.restart(name)
            cluster.wait_healthy()
        site.check()
        site.rotate()
    timeline = site.timeline
    assert any(line.arrival_ms - line.ms > 5000 for line in timeline.lines.values())
    wait_until(lambda: handles - site.handles(), what="chunks are merged")
    wait_until(lambda: list(cluster.dir.glob("cs?/chunks/*/*.zst")), what="chunks are compressed")
    timeline.check(cluster)
    lose_all_replicas_in_turn(site)
    assert len(list(cluster.dir.glob("cs?/chunks/*/*.times"))) >= len(SERVERS)
    timeline.check(cluster)

    cluster.cli("archive", "/web", "--cold-after", "1s")
    for path in site.paths():
        if path.endswith("Z"):
            await_tier(cluster, path, "cold")
    timeline.check(cluster)
    cluster.cli("archive", "sync")
    cluster.stop()
    timeline.check(restore_site(make_cluster, archive_file)[0])

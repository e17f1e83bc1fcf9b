"""What happens around a storm. A limit stays until a recovery, so that later events meet it."""

import contextlib
import os
import shutil
from collections.abc import Callable, Iterator

from cluster import PATIENCE
from explore.storms.fleet import (
    CHUNK_BYTES, MIB, SERVERS, SERVER_RESERVE, SPOOL_BYTES, Disk, bytes_below,
)
from explore.storms.oracle import LINE_BYTES
from explore.storms.remedies import recover
from explore.storms.services import STORMS, Service
from explore.storms.trial import LARGE_STORM, SMALL_STORM, Trial
from harness.logs import rotated_files
from harness.processes import kill_daemon
from tools import wait_until

EXPIRY_BYTES = 8 * CHUNK_BYTES
EVENTS: dict[str, Callable[[Trial], None]] = {}


def event(function: Callable[[Trial], None]) -> None:
    EVENTS[function.__name__] = function


def set_quota(trial: Trial, size: int) -> None:
    trial.limit(quota=True)
    trial.cluster.cli("quota", "set", STORMS, "--bytes", size)
    wait_until(lambda: "counting" not in trial.cluster.cli("quota", "ls").stdout, PATIENCE)


@event
def quota(trial: Trial) -> None:
    """The storms either run into the quota, or are already above it."""
    used = sum(file.stat().st_size for file in (trial.cluster.m / STORMS[1:]).iterdir())
    set_quota(trial, trial.draw.choice((MIB, used + 3 * MIB)))
    trial.storm(LARGE_STORM)
    if not trial.limits.servers:
        trial.expect("admin status names the quota", lambda: any(
            f"quota of {STORMS}" in text for text in trial.cluster.admin_status()["reasons"]))
        trial.check_top(refused="quota")


@event
def expiry(trial: Trial) -> None:
    """A quota and an expiry limit have one size, and the storms write more than that."""
    def have_continued() -> bool:
        behind = [storm for storm in trial.storms if len(storm.ledger.accepted) < goals[storm]]
        for storm in behind:
            storm.start(CHUNK_BYTES, 32)
        return not behind and trial.are_served(trial.storms)

    recover(trial)
    lines = 3 * EXPIRY_BYTES // 2 // LINE_BYTES // len(trial.storms)
    goals = {storm: len(storm.ledger.accepted) + lines for storm in trial.storms}
    set_quota(trial, EXPIRY_BYTES)
    for storm in trial.storms:
        storm.may_expire = True
    trial.cluster.cli("expire", STORMS, "--above", f"{EXPIRY_BYTES}B", "--yes")
    trial.expect("expiry keeps the logs going at their quota", have_continued)
    trial.cluster.cli("expire", STORMS, "--above", "off")
    trial.await_bursts()
    for storm in trial.storms:
        storm.stored()
        storm.may_expire = False


def fill_servers(
    trial: Trial, leave: Callable[[Disk, int], None], field: str, near: int, left: int
) -> None:
    """Stops below `near` first: no mount can foresee a disk that fills within a heartbeat."""
    def is_reported() -> bool:
        reports = trial.cluster.json("admin", "disks", check=False)
        return sum(report[field] <= near for report in reports) >= len(disks)

    def df_agrees() -> bool:
        usage = shutil.disk_usage(trial.cluster.m)
        return usage.free <= usage.total / 10 or trial.are_served(trial.services)

    disks = [trial.fleet.disks[name] for name in SERVERS[:trial.draw.choice((1, 2, 2, 3))]]
    for disk in disks:
        leave(disk, near // 2)
    wait_until(is_reported, PATIENCE, "the master knows the free space")
    trial.limit(servers=sum(trial.fleet.disks[name].has_ballast for name in SERVERS) > 1)
    trial.storm(SMALL_STORM)
    for disk in disks:
        leave(disk, left)
    trial.storm(LARGE_STORM)
    if not trial.limits.quota and not trial.limits.master:
        trial.expect("df shows no room while appends are refused", df_agrees)


@event
def server_bytes(trial: Trial) -> None:
    left = trial.draw.choice((0, 4, 8)) * CHUNK_BYTES
    fill_servers(trial, lambda disk, count: disk.leave_bytes(SERVER_RESERVE + count),
                 "available_bytes", 160 * MIB, left)


@event
def server_inodes(trial: Trial) -> None:
    left = trial.draw.choice((0, 10, 100))
    fill_servers(trial, Disk.leave_inodes, "available_inodes", 400, left)
    # Journals hide the shortage until a checkpoint, so the warning cannot wait for a refusal.
    trial.expect("admin status warns of the chunkservers' space", lambda: any(
        "add a disk" in text for text in trial.cluster.admin_status()["reasons"]))


def storm_with_full_master(trial: Trial) -> None:
    trial.limit(master=True)
    trial.expect("admin status names the master's disk", lambda: any(
        one["kind"].startswith("master-disk") for one in trial.cluster.admin_status()["problems"]))
    trial.storm(SMALL_STORM)


@event
def master_bytes(trial: Trial) -> None:
    """Part of the reserve stays, because a master that cannot write at all exits by design."""
    trial.fleet.disks["master"].leave_bytes(8 * MIB)
    storm_with_full_master(trial)


@event
def master_inodes(trial: Trial) -> None:
    trial.fleet.disks["master"].leave_inodes(16)
    storm_with_full_master(trial)


@event
def host_bytes(trial: Trial) -> None:
    trial.limit(host=True)
    left = trial.draw.choice((0, SPOOL_BYTES * 3 // 4))
    trial.has_ballast_filled_host |= not left
    trial.fleet.disks["host"].leave_bytes(left)
    trial.storm(LARGE_STORM if trial.limits.quota else SMALL_STORM)


@event
def host_inodes(trial: Trial) -> None:
    trial.limit(host=True)
    trial.fleet.disks["host"].leave_inodes(trial.draw.choice((0, 4)))
    trial.storm(LARGE_STORM if trial.limits.quota else SMALL_STORM)


@contextlib.contextmanager
def storming_in_outage(trial: Trial) -> Iterator[None]:
    trial.limit(outage=True)
    trial.are_servers_paused = True
    with trial.cluster.servers_paused(), trial.storming(LARGE_STORM * 2 // 3):
        trial.await_bursts()
        yield
    trial.are_servers_paused = False
    # A mount's outage ends when it has noticed the master again, and a change waits for that.
    os.utime(trial.fleet.mounts["logger"])
    trial.await_bursts()
    trial.limit(outage=False)


def kill_daemons(trial: Trial) -> None:
    for keeper in trial.fleet.keepers:
        kill_daemon(keeper)


@event
def outage(trial: Trial) -> None:
    with storming_in_outage(trial):
        pass


@event
def kill_in_outage(trial: Trial) -> None:
    with storming_in_outage(trial):
        kill_daemons(trial)


@event
def kill(trial: Trial) -> None:
    with trial.storming(4 * SMALL_STORM):
        kill_daemons(trial)


@event
def upgrade(trial: Trial) -> None:
    with trial.storming(4 * SMALL_STORM):
        for point in trial.fleet.mounts.values():
            trial.cluster.cli("mount-restart", point)


@event
def restart(trial: Trial) -> None:
    """The new master knows no refusals. A server whose disk is full need not start."""
    names = ("master", trial.draw.choice(SERVERS))
    with trial.storming(4 * SMALL_STORM):
        for name in names:
            if not trial.fleet.disks[name].has_ballast:
                trial.cluster.restart(name)
    trial.cluster.settle()


def rotate_now(trial: Trial, storm: Service) -> None:
    # A new leader refuses until all clients have reported their open files.
    trial.expect("rotate --now succeeds", lambda: not storm.observed.stat().st_size
                 or trial.cluster.cli("rotate", storm.path, "--now"))


@event
def purge(trial: Trial) -> None:
    """The operator frees the storms' space, while their writers keep their descriptors."""
    def is_freed() -> bool:
        left = [file for name in SERVERS
                for file in trial.fleet.disks[name].point.glob("chunks/*/*")
                if int(file.name.partition(".")[0], 16) in handles]
        assert not left, f"{len(left)} files remain, such as {left[0]}"
        return True

    paths = []
    for storm in trial.storms:
        rotate_now(trial, storm)
        paths += [f"{STORMS}/{file.name}" for file in rotated_files(storm.observed)]
        storm.stored()
    handles = {one["handle"] for path in paths for one in trial.cluster.admin_file(path)["chunks"]}
    if paths:
        trial.cluster.cli("rm", *paths)
    # A purge may fail while a file is open, but one that succeeds must be complete.
    trial.expect("trash purge succeeds", lambda: trial.cluster.cli("trash", "purge", "--all"))
    trial.expect("rotate, rm and trash purge free the space", is_freed)
    trial.storm(SMALL_STORM)


def drop_backlog(trial: Trial, storm: Service) -> None:
    storm.ledger.discarded |= storm.ledger.missing(storm.stored())
    result = trial.cluster.cli("spool", "drop", storm.mount, storm.path, "--yes", check=False)
    # The command fails for a log that was never spooled, so only its effect is checked.
    left = trial.cluster.cli("spool", "ls", trial.fleet.spool).stdout
    if storm.path in left or bytes_below(trial.fleet.spool / "refused"):
        trial.differs("drop", f"spool drop leaves records: {result.stderr}{left}")


@event
def drop(trial: Trial) -> None:
    for storm in trial.storms:
        if storm.has_spool:
            drop_backlog(trial, storm)
    trial.storm(SMALL_STORM)


@event
def removal(trial: Trial) -> None:
    """The operator removes the current files, and the writers continue without noticing."""
    trial.fleet.disks["master"].remove_ballast()  # the logs must be created again
    trial.cluster.cli("rm", *(storm.path for storm in trial.storms))
    trial.limit(removed=True)
    trial.storm(LARGE_STORM * 2 // 3)
    for storm in trial.storms:
        if storm.has_spool:
            drop_backlog(trial, storm)
        storm.ledger.discarded |= storm.ledger.missing(storm.stored())
        storm.reopen()
        wait_until(lambda: trial.cluster.cli("append", storm.path, input=""), PATIENCE)
    trial.limit(removed=False)
    trial.storm(SMALL_STORM)
    for storm in trial.storms:
        rotate_now(trial, storm)


@event
def recovery(trial: Trial) -> None:
    recover(trial)
    trial.storm(SMALL_STORM)

"""What goes wrong. The chaos injector does most of it; a fault lasts while the next steps run."""

import json
import random
import shutil
import signal
import time

from archive.buckets import EXPIRATION, NO_LIFECYCLE, lifecycle_of, lifecycle_rule
from chaos.plan import Fault
from cluster import mounts_below
from explore.model import require
from explore.oracle import verify
from explore.plan import DIRECTORIES, action
from explore.world import NotApplicable, World
from harness.disks import move
from harness.rollback import copy_contents
from tools import run, wait_until

# All permanent damage hits one server, because the cluster promises to survive no more.
DAMAGED_SERVER = "cs1"
# A lost write is detected only if the master has logged the server's position since.
LOST_WRITE_WINDOW_SECONDS = 1.5


def faults(kind: str, names: list[str], seconds: int, other: str = "") -> list[Fault]:
    return [Fault(at=time.time(), kind=kind, name=name, lasts=seconds, salt=seconds, other=other)
            for name in names]


def server_of(world: World, path: str, server: int) -> str:
    """The primary of the file if it has one, because a fault matters most there."""
    said = "" if world.faults else world.cluster.cli(
        "admin", "file", "--json", world.path(path), check=False
    ).stdout
    chunks = json.loads(said)["chunks"] if said else []
    primaries = [one["address"] for chunk in chunks[-1:] for one in chunk["replicas"]
                 if one["primary"]]
    names = [name for name, host in world.cluster.hosts.items() if host.address in primaries]
    return str(names[0]) if names else f"cs{server}"


@action(weight=0.7)
def server_down(world: World, path: str, server: int, seconds: int, variant: int) -> None:
    kind = ("kill", "pause", "unplug", "slow disk")[variant % 4]
    world.inject(faults(kind, [server_of(world, path, server)], seconds), is_tolerated=True)


@action(weight=2)
def broken_link(
    world: World, host: int, path: str, server: int, seconds: int, variant: int
) -> None:
    target = server_of(world, path, server)
    peers = [name for name in world.cluster.servers if name != target]
    names = ([world.mount_of(host)], peers[:1], peers)[variant % 3]
    kind = "partition" if variant < 9 else "one-way partition"
    world.inject(faults(kind, names, seconds, other=target), is_tolerated=True)


@action(weight=0.7)
def master_down(world: World, seconds: int, variant: int) -> None:
    masters = world.cluster.masters
    name = masters[variant % len(masters)]
    if len(masters) > 1 and not world.faults and variant < 9:
        name = world.cluster.leader_host()
    kind = ("kill", "pause", "unplug", "restart")[variant % 4]
    world.inject(faults(kind, [name], seconds), is_tolerated=len(masters) > 1)


@action(weight=1.5)
def outage(world: World, seconds: int, variant: int) -> None:
    cluster = world.cluster
    names = (cluster.masters, cluster.servers, cluster.masters + cluster.servers)[variant % 3]
    world.inject(faults("kill" if variant % 2 else "pause", names, seconds))


@action(needs="spool", weight=1.5)
def outage_with_spool(world: World, seconds: int, variant: int) -> None:
    """A spool does nothing without an outage, so such episodes get more of them."""
    outage(world, seconds, variant)


@action(weight=0.7)
def host_unplugged(world: World, host: int, seconds: int) -> None:
    world.inject(faults("unplug", [world.mount_of(host)], seconds))


@action(weight=0.5)
def connections_reset(world: World, host: int) -> None:
    world.disturb(is_tolerated=True)
    world.cluster.network.reset_connections(world.mount_of(host))


@action()
def daemon_killed(world: World, host: int) -> None:
    world.disturb(is_tolerated=True)
    world.cluster.signal_daemon(world.mount_of(host), signal.SIGKILL)


@action(weight=0.7)
def host_restarted(world: World, host: int, variant: int) -> None:
    """By a shutdown, which may end the login session too, or by a crash."""
    cluster, name = world.cluster, world.mount_of(host)
    point = cluster.hosts[name].place
    signals = ([signal.SIGTERM], [signal.SIGTERM, signal.SIGHUP], [signal.SIGKILL])[variant % 3]
    was_well = world.promises_service
    slots = [slot for slot, writer in world.writers.items() if writer.opening.host == host]
    world.disturb()
    for number in signals:
        cluster.signal(name, number)
    cluster.wait_ended(name)
    # A shutdown waits until each written record is durable, refused, or has reached its timeout.
    has_waited = signal.SIGKILL not in signals and "quota" not in world.features
    not_timed_out = time.time() - (3 if "short_timeout" in world.features else 25)
    for slot in slots:
        writer = world.writers[slot]
        world.drop_writer(slot)
        for record in writer.unsynced if has_waited and not writer.opening.log.is_sealed else ():
            record.is_acknowledged = record.written_at > not_timed_out
    for record in list(world.model.records.values()):
        record.is_under_lock &= record.opening.host != host
    world.has_dead_session |= signal.SIGKILL in signals or not was_well
    if mounts_below(point):
        run("umount", "-l", point)
    cluster.start(name)
    wait_until(lambda: mounts_below(point) or not cluster.hosts[name].alive())


@action(weight=0.4)
def bytes_flipped(world: World, variant: int) -> None:
    verify(world)
    time.sleep(LOST_WRITE_WINDOW_SECONDS)
    kind = "flip in chunk" if variant % 2 else "flip in journal"
    world.inject([Fault(at=0, kind=kind, name=DAMAGED_SERVER, lasts=1, salt=variant)])


@action(weight=0.7)
def disk_rolled_back(world: World) -> None:
    """Copies a server's disk. If there is a copy, starts the server on it."""
    place, copy = world.cluster.hosts[DAMAGED_SERVER].place, world.scratch / "old-disk"
    verify(world)
    time.sleep(LOST_WRITE_WINDOW_SECONDS)
    world.disturb(is_tolerated=True)
    world.kill(DAMAGED_SERVER)
    copy_contents(*((copy, place) if copy.exists() else (place, copy)))
    world.cluster.start(DAMAGED_SERVER)


@action(weight=0.3)
def disk_lost(world: World) -> None:
    host = world.cluster.hosts[DAMAGED_SERVER]
    verify(world)
    world.lost_servers |= {one["server_id"] for one in world.cluster.json("admin", "servers")
                           if one["address"] == host.address}
    world.disturb(is_tolerated=True)
    world.kill(host.name)
    shutil.rmtree(host.place)
    shutil.rmtree(world.scratch / "old-disk", ignore_errors=True)
    world.cluster.start(host.name)


@action(needs="three_masters", weight=0.4)
def master_file_lost(world: World, variant: int) -> None:
    """One of three masters lacks a small file, until the operator puts it back."""
    if len(world.cluster.masters) == 1:
        raise NotApplicable("one master")
    verify(world)
    name = world.cluster.leader_host()
    files = sorted(path for path in world.cluster.hosts[name].place.iterdir()
                   if path.is_file() and path.suffix not in (".jsonl", ".pem"))
    file, aside = files[variant % len(files)], world.scratch / "lost-file"

    def put_back() -> None:
        world.kill(name)
        if not file.exists():
            move(aside, file)
        world.cluster.start(name)

    world.say(f"    {name} loses {file.name}")
    world.disturb(put_back, is_tolerated=True)
    world.kill(name)
    move(file, aside)
    world.cluster.start(name)


@action(needs="quota")
def quota_exhausted(world: World, directory: str, variant: int) -> None:
    def lift() -> None:
        result = world.cluster.cli("quota", "rm", path, check=False)
        assert result.returncode in (0, 3, 4), result.stderr

    path = world.path(directory)
    world.disturb(lift)
    world.operate("quota", "set", path, *(("--files", "2"), ("--bytes", "4K"))[variant % 2])


def add_lifecycle_rule(world: World) -> None:
    """Until the next check. A file that is first uploaded under the rule must not become cold."""
    def check_and_remove() -> None:
        status = world.cluster.cli("archive", "status", "--timeout", "5s", check=False).stdout
        require("lifecycle rule 'old'" in status, "lifecycle rule is not reported", status)
        for directory in DIRECTORIES:
            listing = world.cluster.cli("ls", "--json", world.path(directory), check=False).stdout
            for entry in json.loads(listing or "[]"):
                is_new = f"/data/{entry['inode']:016x}/" not in earlier_keys
                if is_new and entry["type"] == "regular file":
                    path = world.path(f"{directory}/{entry['name']}")
                    tiers = {chunk["tier"] for chunk in world.cluster.admin_file(path)["chunks"]}
                    require("cold" not in tiers, "data is cold despite a lifecycle rule", path)
        world.bucket.lifecycle = NO_LIFECYCLE

    if world.bucket.lifecycle != NO_LIFECYCLE:
        raise NotApplicable("the bucket has the rule")
    world.disturb(check_and_remove)
    world.bucket.lifecycle = 200, lifecycle_of(lifecycle_rule(EXPIRATION))
    earlier_keys = " ".join([*world.objects, *world.damaged_objects])


@action(needs="archive")
def bucket_down(world: World, seconds: int, variant: int) -> None:
    """The bucket fails, hangs, or is unfit for cold data."""
    def end() -> None:
        bucket.is_failing = False
        bucket.responds.set()

    if variant % 3 == 2:
        return add_lifecycle_rule(world)
    bucket = world.bucket
    world.disturb()
    if variant % 2:
        bucket.is_failing = True
    else:
        bucket.responds.clear()  # the requests take effect late
    world.after(seconds / 2, end)


@action(needs="archive", weight=0.7)
def objects_damaged(world: World, variant: int) -> None:
    """Until the next check, which puts them back."""
    keys = sorted(key for key in set(world.objects) - set(world.damaged_objects) if "/data/" in key)
    if not keys:
        raise NotApplicable("no objects")
    world.disturb()
    for key in keys if variant < 6 else random.Random(variant).sample(keys, 1):
        world.damaged_objects[key] = world.objects.pop(key)
        if variant % 2:
            world.objects[key] = b""

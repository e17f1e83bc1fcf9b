"""What operators do: rules, the trash, drains, backups and restores."""

import json
import os
import re
import shutil
import time
from datetime import datetime
from pathlib import Path

from explore.model import lines_of, require
from explore.oracle import (
    RECOVERY_SECONDS, apply_rules, check_rules, eventually, repair_bucket, require_archived,
    require_mounts, restorable_time, survey, verify,
)
from explore.plan import DIRECTORIES, action
from explore.world import NotApplicable, World
from harness.disks import move


def change_rule(world: World, kind: str, directory: str, options: str) -> None:
    world.operate(kind, world.path(directory), *options.split())
    world.is_in_doubt = True  # until the listing has succeeded
    world.model.rules = world.read_rules()
    world.is_in_doubt = False


@action(needs="expiry")
def expiry_rule(world: World, directory: str, variant: int) -> None:
    options = ("--above 300K", "--above 20K", "--after 5s", "--never", "--never", "--lift",
               "--after off --above 300K", "--after 5s --above off")
    change_rule(world, "expire", directory, options[variant % len(options)] + " --yes")


@action(needs="many_rules")
def neighbours_rule(world: World, variant: int) -> None:
    """Overfills several directories beside the model's at once. Their rules stay active."""
    if world.faults or world.has_dead_session:
        raise NotApplicable("expiry may be suspended")
    directories = [f"neighbour{number}" for number in range(4 + variant % 4)]
    for directory in directories:
        world.operate("mkdir", "-p", world.path(directory))
        change_rule(world, "expire", directory, "--above 1K --yes")
        if "rotation" in world.features:
            world.operate("rotate", world.path(directory), "--every", "1s", "--above", "1K")
    for directory in directories:
        world.cluster.cli("append", world.path(f"{directory}/data"), input="line\n" * 400)

    def require_empty() -> None:
        with world.program(1) as root:
            left = [name for name in directories if root.call("listdir", name)]
        require(not left, "size limit does not act", left)

    eventually(require_empty, RECOVERY_SECONDS)


@action(needs="expiry")
def pattern_rule(world: World, variant: int) -> None:
    """Limits one service of two hosts beside the model's directories. One host comes later."""
    if world.faults or world.has_dead_session:
        raise NotApplicable("expiry may be suspended")
    top = f"fleet{time.monotonic_ns()}"
    world.operate("mkdir", "-p", world.path(f"{top}/first/debug"))
    change_rule(world, "expire", f"{top}/*/debug", ("--above 1K", "--after 1s")[variant % 2])
    directories = [f"{top}/{host}/{service}" for service in ("debug", "shop")
                   for host in ("first", "later")]
    for directory in directories:
        world.operate("mkdir", "-p", world.path(directory))
        world.cluster.cli("append", world.path(f"{directory}/data"), input="line\n" * 400)

    def require_only_shop() -> None:
        with world.program(1) as root:
            left = [name for name in directories if root.call("listdir", name)]
        require(left == directories[2:], "a pattern's rule misses or exceeds its matches", left)

    eventually(require_only_shop, RECOVERY_SECONDS)


@action(needs="expiry")
def import_logs(world: World, variant: int) -> None:
    """Imports three daily files beside the model's, and catches one up. A size limit then deletes
    the oldest, and refuses an older one."""
    if world.faults or world.has_dead_session:
        raise NotApplicable("expiry may be suspended")
    directory = f"import{time.monotonic_ns()}"
    local, top, grown = world.scratch / directory, world.path(directory), str(1 + variant % 3)
    local.mkdir()
    for day in "123":
        (local / day).write_text("\n" * 1000)
        os.utime(local / day, (time.time() - int(day) * 24 * 3600,) * 2)
    world.operate("put", "-r", local, top)
    (local / grown).write_text("\n" * 1100)
    world.operate("put", "-r", "--append", f"{local}/.", top)
    world.operate("seal", *(f"{top}/{day}" for day in "123"))
    change_rule(world, "expire", directory, "--above 2200B --yes")

    def require_newest() -> None:
        with world.program(1) as root:
            left = sorted(root.call("listdir", directory))
        require(left == ["1", "3" if grown == "3" else "2"], "the oldest import stays", left)

    eventually(require_newest, RECOVERY_SECONDS)
    (local / "4").write_text("\n" * 1000)
    os.utime(local / "4", (time.time() - 4 * 24 * 3600,) * 2)
    late = world.cluster.cli("put", "-p", local / "4", top, check=False)
    require(late.returncode, "a copy that the size limit deletes at once succeeds", top)


@action(needs="archive")
def archive_rule(world: World, directory: str, variant: int) -> None:
    usual = "--cold-after 1s" if "cold" in world.features else "--cold-after off"
    options = (usual, usual, usual, "--cold-after off", "--never", "--lift")
    change_rule(world, "archive", directory, options[variant % len(options)])


@action(needs="retention", weight=0.1)
def retention_rule(world: World) -> None:
    change_rule(world, "retain", "audit", "1d")


@action(needs="compression")
def compression_rule(world: World, directory: str, variant: int) -> None:
    world.operate("compress", world.path(directory), "off" if variant % 2 else "on")


@action()
def seal(world: World, path: str) -> None:
    world.operate("seal", world.path(path))
    log = world.model.log(path)
    log.is_sealed = not log.may_be_gone


@action(needs="trash", weight=2)
def restore_from_trash(world: World, directory: str) -> None:
    """A directory that returns has its rules again, or the command says what is missing."""
    verify(world)
    with world.program(1) as root:
        absent = [name for name in DIRECTORIES if not root.exists(name)]
    for follower in world.followers.values():
        follower.may_repeat = True
    world.is_in_doubt = True  # the model does not know which files return
    result = world.cluster.cli("trash", "restore", world.path(directory), check=False)
    rules, said = world.read_rules(), result.stdout + result.stderr
    for name in absent:
        if world.cluster.cli("stat", world.path(name), check=False).returncode == 0:
            lost = world.removed_rules.pop(name, {}).items() - rules.items()
            require(not lost or "rule" in said, "directory has lost its rules silently", lost)


@action()
def drain(world: World, server: int) -> None:
    if world.faults:
        raise NotApplicable("the cluster is not well")
    address = world.cluster.hosts[f"cs{server}"].address
    if sum(one["alive"] for one in world.cluster.json("admin", "servers")) < 4:
        raise NotApplicable("too few servers")
    world.operate_as_root("admin", "drain", address)
    world.disturb(lambda: world.operate_as_root("admin", "drain", address, "--cancel"), True)


@action(needs="archive", weight=2)
def archive_sync(world: World) -> None:
    began = time.time()
    said = world.cluster.cli("archive", "sync", "--timeout", "10s", check=False)
    due = world.model.archived(up_to=began)
    if said.returncode == 0 and due and not world.damaged_objects:
        require_archived(due, dict(world.objects), "archive sync")


@action(needs="archive", weight=2)
def drill(world: World) -> None:
    status = world.cluster.cli("admin", "status", "--json", check=False).stdout
    shown = status and json.loads(status)["archive"]["data_as_of"]
    objects = dict(world.objects)
    lists = [key.replace("/names/", "/catalogues/") for key in objects if "/names/" in key]
    if not lists:
        raise NotApplicable("nothing is archived")
    if shown and not world.damaged_objects:
        due = world.model.archived(datetime.fromisoformat(shown).timestamp())
        require_archived(due, objects, "the status")

    # The list of names is written after its catalogue.
    objects = {key: data for key, data in objects.items()
               if "/catalogues/" not in key or key <= max(lists)}
    shutil.rmtree(world.scratch / "drill", ignore_errors=True)
    with world.offline_bucket(objects) as file:
        result = world.master_tool(
            "--data-dir", world.scratch / "drill", "--archive", file, "--restore-archive",
            "--servers-lost", "--read-only", check=False,
        )
    require(result.returncode == 0 or world.damaged_objects or "DAMAGED" in result.stdout,
            "drill fails", result.stdout + result.stderr)
    if result.returncode == 0:
        require_archived(world.model.archived(restorable_time(result.stdout)), objects, "the drill")


def restart_on_site(world: World) -> None:
    """Starts a cluster on the directories in `world.site`. A restore gives one master."""
    def move_in(top: Path) -> None:
        for directory in list(world.site.iterdir()):
            move(directory, top)

    world.stop()
    (world.scratch / "backup").unlink(missing_ok=True)
    shutil.rmtree(world.scratch / "old-disk", ignore_errors=True)
    world.faults.clear()
    world.removed_rules.clear()
    world.has_dead_session = False
    world.start(masters=1, prepare=move_in)
    eventually(lambda: require_mounts(world), RECOVERY_SECONDS)


def adopt_restored_files(world: World) -> None:
    """Before the operator resumes the expiry rules and deletes the orphaned chunks."""
    survey(world)
    check_rules(world)
    apply_rules(world)
    verify(world)


@action(needs="archive", weight=0.5)
def lose_site(world: World) -> None:
    if not any("/names/" in key for key in list(world.objects)):
        raise NotApplicable("nothing is archived")
    world.stop()
    repair_bucket(world)
    world.lost_servers.clear()
    with world.offline_bucket(world.objects) as file:
        result = world.master_tool("--data-dir", world.site / "master", "--archive", file,
                                   "--restore-archive", "--servers-lost", check=False)
    require(result.returncode == 0 or "DAMAGED" in result.stdout, "restore fails", result.stderr)
    up_to = restorable_time(result.stdout) if result.returncode == 0 else 0
    world.model.go_back(world.model.archived(up_to))
    restart_on_site(world)
    adopt_restored_files(world)


def restore_backup(world: World, backup: Path) -> None:
    world.cluster.stop()
    with world.offline_bucket(world.objects) as file:
        archive = ("--archive", file) if "archive" in world.features else ()
        world.master_tool("--data-dir", world.site / "master", "--restore", backup, *archive)
    for name in world.cluster.servers:
        move(world.cluster.hosts[name].place, world.site / name)
    world.model.go_back(world.model.due())
    restart_on_site(world)
    world.cluster.wait_safe_mode_left()


@action(weight=0.7)
def back_up_or_restore(world: World) -> None:
    """Takes a backup. If there is one, restores it as docs/operations/backup-restore.md says."""
    backup = world.scratch / "backup"
    if not backup.exists():
        world.operate("admin", "backup", backup)
        return
    kept = {file.inode for path, file in verify(world).items()
            if not world.model.log(path).may_expire}
    world.end_followers()
    for slot in list(world.writers):
        world.drop_writer(slot)
    restore_backup(world, backup)
    # The master is lost again before the operator has saved the newer data.
    if "archive" not in world.features and len(world.model.records) % 2 == 0:
        world.operate("admin", "backup", backup)
        restore_backup(world, backup)

    # A file that was removed after the backup is back without its data, and is removed again.
    for directory in DIRECTORIES:
        listing = world.cluster.cli("ls", "--json", world.path(directory), check=False).stdout
        for entry in json.loads(listing or "[]"):
            if entry["type"] != "directory" and entry["inode"] not in kept:
                world.cluster.cli("rm", world.path(f"{directory}/{entry['name']}"), check=False)
        if "quota" in world.features:  # the backup may have one that a check has lifted since
            world.cluster.cli("quota", "rm", world.path(directory), check=False)
    world.cluster.cli("trash", "purge", "--all")
    save_newer_data(world)
    adopt_restored_files(world)


def save_newer_data(world: World) -> None:
    saved = world.scratch / "saved"
    shutil.rmtree(saved, ignore_errors=True)
    said = world.cluster.cli("admin", "restored", "--save-to", saved, check=False).stdout
    saved.mkdir(exist_ok=True)
    if advice := re.search(r"--at (\S+) --extract", said):
        with world.offline_bucket(world.objects) as file:
            world.master_tool("--archive", file, "--at", advice[1], "--extract", "/",
                              "--to", saved / "extracted", check=False)
    for path in saved.rglob("*"):
        if path.is_file():
            content = path.read_bytes()
            is_compressed = content.startswith(b"\x1f\x8b")
            world.model.report(b"".join(lines_of(".gz" if is_compressed else "", content)))

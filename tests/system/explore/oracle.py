"""The check: ends all faults, waits for health, and compares every file with the model."""

import errno
import json
import re
import stat
import time
from collections import defaultdict
from collections.abc import Callable
from datetime import datetime
from pathlib import Path

from archive.buckets import rebuild_files
from cluster import mounts_below
from explore.model import NEVER, File, Log, Record, lines_of, require
from explore.plan import DIRECTORIES, action
from explore.program import Program
from explore.world import REFUSALS, World, Writer
from tools import run

RECOVERY_SECONDS = 90
NOTICE_SECONDS = 20


def eventually(check: Callable[[], None], seconds: float) -> None:
    """Unlike wait_until, this raises the last failure itself, which names the promise."""
    began = time.monotonic()
    while True:
        try:
            return check()
        except AssertionError:
            waited = time.monotonic() - began
            if waited > seconds:
                raise
        time.sleep(min(0.5 + waited / 5, 2))


# --- acknowledgements ----------------------------------------------------------------------------

def acknowledge(world: World, writer: Writer) -> None:
    """A call that waits for durability has succeeded."""
    is_stored = "ack_spool" not in world.features and not writer.opening.is_unresolved
    for record in writer.unsynced:
        record.is_acknowledged = True
        record.stored_at = min(record.stored_at, time.time() if is_stored else NEVER)
    writer.unsynced.clear()


def sync(world: World, writer: Writer, call: str = "fsync") -> None:
    try:
        writer.program.call(call, writer.descriptor)
    except OSError as error:
        if error.errno in REFUSALS and len(writer.unsynced) == 1 and "spool" not in world.features:
            writer.unsynced[0].is_refused = error.errno == errno.EDQUOT
        writer.unsynced.clear()
        raise
    acknowledge(world, writer)


# --- health --------------------------------------------------------------------------------------

def forget_unknown(world: World) -> None:
    (name,) = world.cluster.masters
    world.kill(name)
    world.master_tool("--data-dir", world.cluster.hosts[name].place, "--forget-unknown")
    world.cluster.start(name)


def follow_advice(world: World, reason: str) -> None:
    """Does what a reason in `admin status` advises, if the advice is meant for this case."""
    cli = world.cluster.cli
    lost = re.search(r"admin forget (\d+)", reason)
    if lost and int(lost[1]) in world.lost_servers:
        world.operate_as_root("admin", "forget", lost[1])
    elif "admin restored" in reason:
        forget_unknown(world)
    elif "expire --resume" in reason:
        cli("expire", "--resume", "--yes")
    elif paused := re.search(r"rotation of (/\S+) is paused", reason):
        cli("rotate", paused[1], "--lift")
    elif "archive take-over" in reason:
        world.operate_as_root("archive", "take-over")
    elif limited := re.search(r"(/\S+) cannot meet its limit", reason):
        cli("expire", limited[1], "--above", "1G", "--yes")
        world.model.are_rules_known = False
    elif "undo any" in reason:
        cli("archive", "verify" if "archive verify" in reason else "check")


def require_health(world: World) -> None:
    for name in (*world.cluster.masters, *world.cluster.servers):
        process = world.cluster.hosts[name].process
        require(process.poll() is None, "server has exited", f"{name}, with {process.returncode}")
    result = world.cluster.cli("admin", "status", "--json", "--timeout", "5s", check=False)
    require(result.stdout, "no master answers", result.stderr)
    reasons = json.loads(result.stdout)["reasons"]
    for reason in reasons:
        follow_advice(world, reason)
    require(not reasons, "health does not return", reasons)


def require_mounts(world: World) -> None:
    cluster = world.cluster
    for number, name in enumerate(cluster.mounts, 1):
        point = cluster.hosts[name].place
        cluster.start(name)  # unless a restart in an outage has succeeded
        require(mounts_below(point), "host cannot mount", name)
        try:
            with world.program(number) as program:
                program.call("listdir", "")
        except OSError as error:
            require(False, "mount does not recover", f"{name}: {error}")
        spool = cluster.json("mount-stats", point)["spool"] if cluster.spool else {}
        require(not spool.get("bytes") and not spool.get("files"), "spool does not drain", spool)


def check_damage_is_noticed(world: World) -> None:
    """The cluster need not know of damage in the bucket until a read has failed."""
    def require_alarm() -> None:
        require(world.cluster.admin_status()["health"] != "ok", "health is ok after a failed read",
                result.stderr)

    for path in world.files:
        command = ("cat", "--timeout", "3s", world.path(path))
        result = world.cluster.cli(*command, check=False, errors="replace")
        if "from the archive" in result.stderr and result.returncode != 0:
            return eventually(require_alarm, NOTICE_SECONDS)


def repair_bucket(world: World) -> None:
    world.objects.update(world.damaged_objects)
    world.damaged_objects.clear()


# --- files ---------------------------------------------------------------------------------------

def list_files(program: Program, directory: str) -> list[str]:
    try:
        names = [f"{directory}/{name}" for name in program.call("listdir", directory)]
    except FileNotFoundError:
        return []
    return [name for name in names if name not in DIRECTORIES]


def survey(world: World) -> dict[str, File]:
    """Reads all files as root on the first host, and has the model account for every record."""
    files = {}
    with world.program(1) as root:
        for directory, mode in DIRECTORIES.items():
            if root.exists(directory):
                found = stat.S_IMODE(root.call("lstat", directory).st_mode)
                require(found == mode, "directory has another mode", f"{directory} has {found:o}")
            for path in list_files(root, directory):
                try:
                    info, content = root.read(path)
                except FileNotFoundError:  # it has just expired
                    continue
                except OSError as error:
                    require(False, "file cannot be read", f"{path}: {error}")
                files[path] = File(info.st_ino, info.st_uid, stat.S_IMODE(info.st_mode), content)
    for refused in world.cluster.dir.glob("spool-*/refused/*"):
        world.model.report(refused.read_bytes())
    world.model.account(files)
    return files


def check_rules(world: World) -> None:
    model, rules = world.model, world.read_rules()
    require(rules == model.rules or not model.are_rules_known, "rules have changed by themselves",
            f"from {model.rules} to {rules}")
    model.rules, model.are_rules_known = rules, True


def check_trash(world: World) -> None:
    """A removed file reaches the trash when its last descriptor is closed."""
    if "trash" not in world.features or world.followers or world.has_dead_session:
        return
    openings = [writer.opening for writer in world.writers.values()]
    held = {log for opening in openings for log in (opening.log, *opening.earlier_logs)}
    listed = {file["id"] for file in world.cluster.json("trash", "ls")["files"]}
    for log in world.model.logs:
        require(not log.is_in_trash or log in held or log.inode in listed,
                "removed file is not in the trash", log.former_names)


def check_followers(world: World, files: dict[str, File]) -> None:
    for path, follower in world.followers.items():
        world.resume_follower(follower)
        require(bool(follower.process and follower.process.poll() is None),
                "follower has exited", path)
        cursor = Path(f"{follower.output}.cursor")
        require(cursor.exists() and cursor.stat().st_size > 0, "follower has no cursor", path)
        output = follower.output.read_bytes()
        lines = lines_of("", output[:output.rfind(b"\n") + 1])
        if not follower.may_repeat:
            world.model.parse(f"the output of tail -F {path}", lines, is_one_file=False)
        due = world.model.stored(world.model.log(path)) + [
            record for record in follower.rotated if record.log and not record.log.may_be_gone
            and any(re.fullmatch(rf"{path}\.\d+(T\d+Z)?", name) for name in record.log.names)
        ]
        missed = set(due) - {world.model.records.get(line) for line in lines}
        require(not missed, "follower misses a record", f"{len(missed)} of {path}")
        follower.is_attached = path in files


def resolve_writers(world: World) -> None:
    """Finds the file of each open descriptor, which the survey may have met for the first time."""
    for slot, writer in list(world.writers.items()):
        try:
            inode = writer.program.call("fstat", writer.descriptor).st_ino
        except OSError:
            world.drop_writer(slot)
            continue
        known = next((log for log in world.model.logs if log.inode == inode), None)
        if known is None and writer.opening.is_unresolved:
            known = Log(set(), removed_at=time.time())
        *earlier, writer.opening.log = (known or writer.opening.log).chain
        writer.opening.earlier_logs += earlier
        writer.opening.is_unresolved = False


def apply_rules(world: World) -> None:
    openings = (writer.opening for writer in world.writers.values())
    world.model.apply_rules(
        opening.log for opening in openings if "offline" not in world.features
    )


def recover(world: World) -> None:
    world.end_faults()
    for writer in world.writers.values():
        writer.end_stream()
    for undo in world.take_undos():
        eventually(undo, RECOVERY_SECONDS)
    if world.damaged_objects:
        check_damage_is_noticed(world)
        repair_bucket(world)
    eventually(lambda: require_health(world), RECOVERY_SECONDS)
    for slot, writer in list(world.writers.items()):
        try:
            sync(world, writer)
        except OSError:
            world.drop_writer(slot)
    eventually(lambda: require_mounts(world), RECOVERY_SECONDS)


def verify(world: World) -> dict[str, File]:
    recover(world)
    files = survey(world)
    resolve_writers(world)
    check_rules(world)
    apply_rules(world)
    eventually(lambda: check_trash(world), NOTICE_SECONDS)
    eventually(lambda: check_followers(world, files), NOTICE_SECONDS)
    world.faults.clear()
    world.is_in_doubt = False
    return files


@action(is_basic=True)
def check(world: World) -> None:
    verify(world)


# --- the archive ---------------------------------------------------------------------------------

def restorable_time(restore_output: str) -> float:
    """The time up to which a restore says that it has all appends; 0 if it does not say so."""
    said = re.search(r"have all appends up to (\S+ [\d:]+)", restore_output)
    return datetime.fromisoformat(said[1] + "Z").timestamp() if said else 0


def require_archived(due: list[Record], objects: dict[str, bytes], claim: str) -> None:
    """Rebuilds the files as the runbook does. A missing or empty object adds no bytes."""
    nothing = run("zstd", "-c", input=b"", text=False).stdout
    files = rebuild_files(defaultdict(lambda: nothing, {key: data for key, data in objects.items()
                                                        if data}))
    there = {line for path, content in files.items() for line in lines_of(path, content)}
    missing = [record for record in due if record.line not in there]
    require(not missing, f"{claim} says restorable, but the bucket lacks a record",
            f"{missing[:1]}, {len(missing)} in all")

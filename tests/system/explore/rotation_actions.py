"""Rotation by the cluster, and conditional appends, which must stay exact across it."""

import json
import re
import time
from pathlib import PurePosixPath

from explore.model import Opening, require
from explore.oracle import list_files, recover, verify
from explore.plan import action
from explore.world import NO_ENTRY, REJECTED, NotApplicable, World

RULE_SECONDS = 2.5


def note_rotation(world: World, path: str, rotated: str, began: float) -> None:
    openings = [writer.opening for writer in world.writers.values()]
    stored = world.model.cut(path, rotated, began, openings)
    follower = world.followers.get(path)
    if follower and follower.is_attached and not follower.may_repeat:
        follower.rotated += stored


def adopt_rotations(world: World, directory: str, began: float) -> None:
    """Learns from the names in the directory which of its logs were rotated."""
    recover(world)
    known = {name for log in world.model.logs for name in log.former_names}
    with world.program(1) as root:
        names = set(list_files(root, directory)) - known
    for name in sorted(names):
        if stamped := re.fullmatch(r"(.*)\.\d{8}T\d{6}Z", name):
            note_rotation(world, stamped[1], name, began)
    world.is_in_doubt = True  # a rotated file may have expired before the listing


@action(needs="rotation", weight=6)
def cluster_rotates_file(world: World, path: str) -> None:
    began = time.time()
    command = ("rotate", world.path(path), "--now", "--json", "--timeout", "5s")
    result = world.cluster.cli(*command, check=False)
    if result.returncode in (NO_ENTRY, REJECTED) or "have not reported" in result.stderr:
        raise NotApplicable(result.stderr.strip())
    if result.returncode != 0:
        require(world.faults, "rotation fails in a healthy cluster", result.stderr)
        world.has_dead_session = True  # a paused master opens it after the command has exited
        return adopt_rotations(world, str(PurePosixPath(path).parent), began)
    if rotated := json.loads(result.stdout).get("rotated_path"):
        note_rotation(world, path, rotated.removeprefix(world.path("")), began)


@action(needs="rotation", weight=2)
def cluster_rotates_directory(world: World, directory: str, variant: int) -> None:
    """A rule applies for a few seconds, while streams go on."""
    if world.faults or directory == "web" and any(
        name.startswith("web/keep/") for log in world.model.logs for name in log.former_names
    ):
        raise NotApplicable("the model could not follow the rule")
    began, limit = time.time(), (("--every", "1s"), ("--above", "100B"))[variant % 2]
    world.operate("rotate", world.path(directory), *limit, "--match", "[ab]")
    time.sleep(RULE_SECONDS)
    world.operate("rotate", world.path(directory), "--lift")
    adopt_rotations(world, directory, began)


@action(needs="rotation")
def append_if_at_end(world: World, path: str, size: int, variant: int) -> None:
    files = verify(world)
    log = world.model.log(path)
    if path not in files or log.may_be_gone or log.is_sealed:
        raise NotApplicable("no such log")
    record = world.model.write(Opening(0, 0, path, log, is_unresolved=False), size)
    offset = len(files[path].content) + variant % 2
    result = world.cluster.cli("append", "--whole", "--at", offset, world.path(path),
                               input=record.line.decode(), check=False)
    record.is_refused = bool(variant % 2)
    require((result.returncode != 0) == record.is_refused or "sealed" in result.stderr,
            "conditional append has the wrong outcome", f"{record} at {offset}: {result.stderr}")
    if result.returncode == 0:
        record.is_acknowledged, record.stored_at = True, time.time()

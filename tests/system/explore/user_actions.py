"""What programs on the hosts do, with the promises that hold for each call."""

import contextlib
import errno
import fcntl
import gzip
import itertools
import os
import re
import subprocess
import threading
import time
from collections.abc import Iterator
from pathlib import PurePosixPath

from explore.model import NEVER, Log, Opening, lines_of, require
from explore.oracle import acknowledge, list_files, sync, verify
from explore.plan import DIRECTORIES, action
from explore.program import Program
from explore.world import REFUSALS, Follower, NotApplicable, World, Writer

LOCK_SECONDS = 3
STOP_SECONDS = 15
STREAM_RECORDS, STREAM_PAUSE_SECONDS = 400, 0.02
# The margin around a time range: it has whole seconds, and is rounded outwards.
RANGE_SLACK_SECONDS = 1

follower_numbers = itertools.count()


# --- appending -----------------------------------------------------------------------------------

def open_writer(world: World, program: Program, host: int, path: str, mode: int) -> Writer:
    is_unresolved = "offline" in world.features and bool(world.faults)
    opening = Opening(host, program.user, path, world.model.log(path), is_unresolved)
    flags = os.O_WRONLY | os.O_APPEND | os.O_CREAT
    return Writer(program, program.call("open", path, flags, int(str(mode), 8)), opening)


def write_records(world: World, writer: Writer, count: int, size: int) -> None:
    log = writer.opening.log
    for _ in range(count):
        record, was_sealed = world.model.write(writer.opening, size), log.is_sealed
        record.is_under_lock = writer.has_lock
        # A fault may end a record inside a line, as a stop of the host does.
        is_split = "lines" in world.features and world.promises_service and not writer.is_streaming
        parts = (record.line[:9], record.line[9:]) if is_split else (record.line,)
        try:
            written = sum(writer.program.call("write", writer.descriptor, part) for part in parts)
        except OSError as error:
            record.is_refused = error.errno in REFUSALS and "spool" not in world.features
            writer.unsynced.clear()  # the error may be theirs
            raise
        require(written == len(record.line), "short write", record)
        writer.unsynced.append(record)
        if "ack_commit" in world.features:
            acknowledge(world, writer)
        record.is_refused = was_sealed and not log.may_be_gone and record.log is log


def held(world: World, slot: int) -> Writer:
    if slot not in world.writers:
        raise NotApplicable("no open file")
    world.writers[slot].end_stream()
    return world.writers[slot]


@action(weight=5, is_basic=True)
def append(world: World, host: int, user: int, path: str, mode: int, count: int, size: int) -> None:
    with world.program(host, user) as program:
        writer = open_writer(world, program, host, path, mode)
        write_records(world, writer, count, size)
        sync(world, writer, "close")


@action(weight=4)
def hold_open(
    world: World, slot: int, host: int, user: int, path: str, mode: int, size: int
) -> None:
    """A logger. It opens its file once, looks at the size before each write, and does not sync."""
    if slot not in world.writers:
        program = world.program(host, user)
        try:
            world.writers[slot] = open_writer(world, program, host, path, mode)
        except OSError:
            program.kill()
            raise
    writer = held(world, slot)
    now = writer.program.call("fstat", writer.descriptor).st_size
    require(now >= writer.size, "file has shrunk", f"{path} from {writer.size} to {now} bytes")
    writer.size = 0 if writer.opening.is_unresolved else now
    write_records(world, writer, 1, size)


@action(weight=2)
def stream(world: World, slot: int, host: int, user: int, path: str, mode: int, size: int) -> None:
    """Like hold_open, but it goes on writing and syncing during the following steps."""
    def work() -> None:
        with contextlib.suppress(OSError, EOFError):
            for number in range(STREAM_RECORDS):
                if not writer.is_streaming:
                    return
                write_records(world, writer, 1, size)
                if number % 3 == 0:
                    sync(world, writer)
                time.sleep(STREAM_PAUSE_SECONDS)

    hold_open(world, slot, host, user, path, mode, size)
    writer = world.writers[slot]
    writer.is_streaming, writer.stream = True, threading.Thread(target=work)
    writer.stream.start()


@action(weight=0.5, is_basic=True)
def close(world: World, slot: int) -> None:
    writer = held(world, slot)
    try:
        sync(world, writer, "close")
    finally:
        world.drop_writer(slot)


def take_lock(world: World, writer: Writer) -> None:
    """Data written under a lock is visible to the next holder."""
    deadline = time.monotonic() + LOCK_SECONDS  # a lock is released shortly after the last close
    while not writer.has_lock:
        try:
            writer.program.call("flock", writer.descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
            writer.has_lock = True
        except BlockingIOError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.1)
    log = writer.opening.log
    if writer.opening.is_unresolved or log.may_be_gone or not log.names:
        return
    others = [one for one in world.writers.values() if one is not writer and one.has_lock
              and one.opening.log is log and not one.opening.is_unresolved]
    require(not others, "two programs hold one lock", log.names)
    due = [one for one in world.model.due()
           if one.log is log and one.is_under_lock and one.opening is not writer.opening]
    with world.program(writer.opening.host) as root:
        content = root.read(min(log.names))[1]
    missed = [record for record in due if record.line not in content]
    require(not missed, "next holder of a lock misses a record", missed[:1])


@action()
def lock(world: World, slot: int) -> None:
    take_lock(world, held(world, slot))


@action(weight=3)
def append_under_lock(world: World, host: int, path: str, size: int) -> None:
    with world.program(host) as program:
        writer = open_writer(world, program, host, path, 666)
        take_lock(world, writer)
        write_records(world, writer, 1, size)
        sync(world, writer, "close")


# --- reading -------------------------------------------------------------------------------------

def read_checked(world: World, program: Program, path: str) -> bytes:
    log = world.model.log(path)
    due = world.model.stored(log)
    try:
        content = program.read(path)[1]
    except FileNotFoundError:
        # An offline host reports a name that it does not remember as missing.
        may_guess = "offline" in world.features and world.faults
        require(not due or may_guess, "file is missing", path)
        raise
    is_private = path.startswith("private/") and program.user != 0
    require(not is_private and (log.may_be_gone or log.allows(program.user, 0o004)),
            "read without permission", f"{path} by user {program.user}")
    missed = set(due) - set(world.model.parse(path, lines_of(path, content)))
    require(not missed, "read misses a stored record", f"{len(missed)} of {path}")
    return content


@action(weight=3)
def read(world: World, host: int, user: int, path: str) -> None:
    with world.program(host, user) as program:
        read_checked(world, program, path)


@action()
def follow(world: World, path: str) -> None:
    if path in world.followers:
        raise NotApplicable("already followed")
    # Half of the logs are followed by a pattern that matches only their name.
    target = world.path(f"{path[:-1]}[{path[-1]}]" if ord(path[-1]) % 2 else path)
    verify(world)
    world.followers[path] = Follower(target, world.scratch / f"follower-{next(follower_numbers)}")
    verify(world)


@action(weight=2)
def stop_followers(world: World) -> None:
    """The next check resumes them from their cursors, and they must neither skip nor repeat."""
    running = [(one, one.process) for one in world.followers.values() if one.process]
    if not running:
        raise NotApplicable("no follower runs")
    for follower, process in running:
        process.terminate()
        try:
            status = process.wait(STOP_SECONDS)
        except subprocess.TimeoutExpired:
            process.kill()
            status = process.wait()
        # During a fault, the command may fail to save its last position.
        follower.may_repeat |= status != 0 and bool(world.faults)
        follower.process, follower.was_stopped = None, True


def search_files(world: World, *options: str) -> tuple[dict[str, list[bytes]], str]:
    """The lines that grep prints for each file, and its warnings."""
    directories = [name for name in DIRECTORIES if "/" not in name]
    result = world.cluster.cli("grep", "-rH", *options, *map(world.path, directories), check=False)
    found: dict[str, list[bytes]] = {}
    for line in result.stdout.splitlines(keepends=True):
        path, _, text = line.removeprefix(world.path("")).partition(":")
        found.setdefault(path, []).append(text.encode())
    warnings = [line for line in result.stderr.splitlines() if "such file" not in line.lower()]
    return found, "\n".join(warnings)


@action()
def search(world: World, variant: int) -> None:
    files, digit = verify(world), str(variant % 10)
    found, warnings = search_files(world, "-E", f"^[0-9]+{digit} ")
    for path, file in files.items():
        due = [line for line in lines_of(path, file.content) if line[5:6] == digit.encode()]
        is_excused = world.model.log(path).may_be_gone or path in warnings
        require(found.get(path, []) == due or is_excused, "grep disagrees with the file", path)
    # The filter can leave out files only for a pattern with a fixed string, such as a line's start.
    lines = [line for path, file in files.items() for line in lines_of(path, file.content)]
    start = lines[variant % len(lines)][:6].decode() if lines else "000000"
    found, warnings = search_files(world, f"^{start}")
    for path, file in files.items():
        due = [line for line in lines_of(path, file.content) if line.startswith(start.encode())]
        is_excused = world.model.log(path).may_be_gone or path in warnings
        require(found.get(path, []) == due or is_excused, "the filter has hidden a line", path)
    # If each line starts an entry, reading around the matches must add and drop nothing.
    found, warnings = search_files(world, "--entries=^", f"^{start}")
    for path, file in files.items():
        due = [line for line in lines_of(path, file.content) if line.startswith(start.encode())]
        is_excused = world.model.log(path).may_be_gone or path in warnings
        require(found.get(path, []) == due or is_excused, "an entry differs from its line", path)


@action()
def read_by_time(world: World, variant: int) -> None:
    files, records = verify(world), list(world.model.records.values())
    if not records:
        raise NotApplicable("no records")
    since = int(records[len(records) * variant // 12].written_at)
    until = since + (1, 3, 10)[variant % 3]
    found, warnings = search_files(world, "--since", f"@{since}", "--until", f"@{until}", "^")
    # With a range, grep prints each line once, under one of the paths of its log.
    printed = {line for path, lines in found.items() if not path.endswith(".gz") for line in lines}
    for path, file in files.items():
        # A compressed copy has the time at which it was made.
        if path.endswith(".gz") or path in warnings or world.model.log(path).may_be_gone:
            continue
        for record in world.model.parse(path, lines_of(path, file.content)):
            is_printed = record.line in printed
            is_inside = since <= record.written_at and record.stored_at < until
            is_outside = (record.stored_at < since - RANGE_SLACK_SECONDS
                          or record.written_at > until + RANGE_SLACK_SECONDS)
            require(is_printed or not is_inside, "time range misses a record", record)
            require(not is_printed or not is_outside, "time range has a wrong record", record)


# --- names ---------------------------------------------------------------------------------------

@contextlib.contextmanager
def changing_names(world: World, victim: str = "") -> Iterator[None]:
    """Around a call that changes a name, and that may take the name `victim` from its file."""
    try:
        yield
    except OSError as error:
        if error.errno in REFUSALS:
            raise
        world.is_in_doubt = True
        if victim:
            world.model.log(victim).removed_at = time.time()
        # For a minute, an offline host protects the names that it has wrongly reported as missing.
        if "offline" in world.features and error.errno == errno.EIO and world.last_fault_at:
            world.disturb()
        raise


def check_removal(world: World, host: int, program: Program, path: str, log: Log) -> None:
    """The program has taken the name from the file."""
    if log.may_be_gone or not world.model.stored(log):
        return
    require(not world.is_guest(host), "guest has removed a file", path)
    require(not world.model.rule("retain", path), "retained file was removed", path)
    require(log.allows(program.user, 0), "removal without permission",
            f"{path} of user {log.owner} by user {program.user}")


def note_kept_file(world: World, program: Program, path: str) -> None:
    """A guest's mount gives a file a rotated name, instead of removing or replacing it."""
    directory, _, name = path.rpartition("/")
    known = {former for log in world.model.logs for former in log.former_names}
    with changing_names(world):
        names = program.call("listdir", directory)
    kept = {f"{directory}/{one}" for one in names
            if re.fullmatch(re.escape(name) + r"\.\d{8}T\d{6}Z", one)} - known
    if kept:
        note_new_name(world, path)
        world.model.rename(path, max(kept))


def unlink(world: World, host: int, program: Program, path: str) -> None:
    with changing_names(world, victim=path):
        program.call("unlink", path)
    if world.is_guest(host):
        note_kept_file(world, program, path)
    log = world.model.log(path)
    check_removal(world, host, program, path, log)
    world.model.remove(path, "trash" in world.features)


def note_new_name(world: World, path: str) -> None:
    if path in world.followers:
        world.followers[path].may_repeat = True


@action(weight=2)
def remove(world: World, host: int, user: int, path: str) -> None:
    with world.program(host, user) as program:
        unlink(world, host, program, path)


@action(weight=2)
def rename(world: World, host: int, user: int, path: str, target: str) -> None:
    model = world.model
    note_new_name(world, target)
    with world.program(host, user) as program:
        with changing_names(world, victim=target):
            program.call("rename", path, target)
        if model.log(path) is model.log(target) and not model.log(path).may_expire:
            return
        if world.is_guest(host):
            note_kept_file(world, program, target)
        check_removal(world, host, program, target, model.log(target))
        if model.rule("retain", path) and not model.rule("retain", target):
            check_removal(world, host, program, path, model.log(path))
    model.remove(target, "trash" in world.features)
    model.rename(path, target)


@action(weight=2)
def link(world: World, host: int, path: str, target: str) -> None:
    note_new_name(world, target)
    with world.program(host) as program, changing_names(world):
        program.call("link", path, target)
    world.model.link(path, target)


def move_aside(world: World, program: Program, path: str, target: str) -> None:
    """A rename to a name that the program takes to be unused, so it gives up no data."""
    with changing_names(world):
        program.call("rename", path, target)
    world.model.rename(path, target)


@action(weight=3)
def rotate(world: World, host: int, path: str) -> None:
    """As logging libraries do: shifts the generations that exist, and keeps them all."""
    world.rotations += 1
    with world.program(host) as program:
        for number in range(world.rotations, 0, -1):
            if program.exists(f"{path}.{number}"):
                move_aside(world, program, f"{path}.{number}", f"{path}.{number + 1}")
        stored = world.model.stored(world.model.log(path))
        move_aside(world, program, path, f"{path}.1")
    follower = world.followers.get(path)
    if follower and follower.is_attached and not follower.may_repeat:
        follower.rotated += stored


@action(weight=2)
def rotate_and_gzip(world: World, host: int, path: str) -> None:
    """As logrotate does with `dateext` and `compress`."""
    world.rotations += 1
    model, rotated = world.model, f"{path}-{world.rotations}"
    with world.program(host) as program:
        move_aside(world, program, path, rotated)
        content, copy = read_checked(world, program, rotated), model.log(f"{rotated}.gz")
        flags = os.O_WRONLY | os.O_CREAT | os.O_EXCL
        descriptor = program.call("open", f"{rotated}.gz", flags, 0o644)
        program.call("write", descriptor, gzip.compress(content))
        program.call("close", descriptor)
        original = model.log(rotated)
        archived_since = original.archived_since if len(original.names) == 1 else NEVER
        unlink(world, host, program, rotated)
    if not original.names:
        copy.archived_since = archived_since
        for record in model.parse(rotated, lines_of(rotated, content)):
            record.log = copy
            if "ack_spool" in world.features:  # the copy may still be in the spool
                record.stored_at = NEVER


@action()
def remove_tree(world: World, directory: str) -> None:
    with world.program(1) as root:
        for name in sorted(DIRECTORIES, reverse=True):
            if not PurePosixPath(name).is_relative_to(directory) or not root.exists(name):
                continue
            for path in list_files(root, name):
                unlink(world, 1, root, path)
            with changing_names(world):
                root.call("rmdir", name)
            rules = world.model.rules
            own = [key for key in rules if key[1] == name]
            world.removed_rules[name] = {key: rules.pop(key) for key in own}


@action(weight=0.3, is_basic=True)
def make_directories(world: World) -> None:
    with world.program(1) as root:
        for name, mode in DIRECTORIES.items():
            if not root.exists(name):
                world.removed_rules.pop(name, None)
                with changing_names(world):
                    root.call("mkdir", name, mode)


@action(is_basic=True)
def wait(world: World, variant: int) -> None:
    """Lets background jobs and the ends of faults fall between other steps."""
    time.sleep(1 + variant / 4)

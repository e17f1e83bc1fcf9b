"""With the option `offline`, a guess never authorises a change, and never blocks a logger.

docs/design/offline.md has the rules. OFFLINE_SEEDS=50 compares more random sequences."""

import contextlib
import fcntl
import os
import random
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import PATIENCE, Cluster
from harness.guests import invite
from harness.logs import APPEND, append, opened
from harness.offline_host import OfflineHost
from harness.outages import outage
from harness.processes import daemon_of
from tools import daemon, run, wait_until

SEEDS = int(os.environ.get("OFFLINE_SEEDS", "3"))
USER, OTHER_USER = 65534, 65533

# What a user may try with root's private file `log` in a sticky directory, after the kernel has
# been told that the file is the user's own.
FORBIDDEN = {
    "unlink": "unlink log",
    "rename": "mv -fT log moved",
    "replace": "echo x >>mine && mv -fT mine log",
    "link": "ln log linked",
    "read": "cat log",
    "chmod": "chmod 666 log",
    "chgrp": f"chgrp {USER} log",
    "utimens": "touch -d @1 log",
    "truncate": "truncate -s 0 log",
    "setxattr": """python3 -c 'import os; os.setxattr("log", "user.a", b"b")'""",
    "getxattr": """python3 -c 'import os; print(os.getxattr("log", "user.secret"))'""",
    "removexattr": """python3 -c 'import os; os.removexattr("log", "user.secret")'""",
}

REDIRECTED_LOGGER = """
import fcntl, os, sys
log = os.open(sys.argv[1], os.O_WRONLY | os.O_APPEND | os.O_CREAT)
os.write(log, b"during\\n")
print("opened", flush=True)
input()
fcntl.flock(log, fcntl.LOCK_EX)
print(os.fstat(log).st_size, os.lseek(log, 0, os.SEEK_END))
os.write(log, b"after\\n")
"""


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    one = Cluster(mounts=1)
    yield one
    one.close()


@pytest.fixture
def host(cluster: Cluster, tmp_path: Path) -> Iterator[OfflineHost]:
    one = OfflineHost(cluster, tmp_path / "host", options=",timeout=1h")
    one.mount()
    yield one
    one.unmount()


def start_as(user: int, directory: Path, script: str) -> "subprocess.Popen[str]":
    return subprocess.Popen(
        ["sh", "-c", script], cwd=directory, user=user, group=user, extra_groups=[], text=True,
        stdout=subprocess.PIPE, stderr=subprocess.PIPE, env={"PATH": "/usr/bin:/bin"},
    )


def make_directory(cluster: Cluster, host: OfflineHost, name: str, mode: int = 0o1777) -> Path:
    """Returns the real directory. The host remembers it, but none of the files made later."""
    (cluster.m / name).mkdir()
    (cluster.m / name).chmod(mode)
    append(host.point / name / "known", "")
    return cluster.m / name


def describe(directory: Path) -> dict[str, tuple[int, int, bytes]]:
    return {
        path.name: (path.stat().st_uid, path.stat().st_mode, path.read_bytes())
        for path in directory.iterdir()
    }


# A script that takes the existing `d/log` for a new file: its user, the real mode and owner of the
# file, and what they are afterwards. None means that the line is refused, and nothing changes.
CHANGES = {
    "chmod": ("chmod 600 d/log", USER, (0o644, USER), (0o600, USER)),
    "grant": ("chmod 660 d/log", USER, (0o644, USER), (0o660, USER)),
    "relative": ("chmod o-r d/log", USER, (0o600, USER), (0o600, USER)),
    "chown": (f"chown {USER} d/log && chmod 400 d/log", 0, (0o644, 0), (0o400, USER)),
    "nothing": ("true", USER, (0o666, USER), (0o666, USER)),
    "foreign": ("chmod 600 d/log", USER, (0o666, OTHER_USER), None),
    "directory": ("chmod 700 d", 0, (0o644, 0), (0o644, 0)),
    "foreign-directory": ("chmod 700 d", USER, (0o644, USER), None),
}


def test_chmod_in_an_outage_takes_effect_or_keeps_the_lines_out(
    cluster: Cluster, host: OfflineHost
) -> None:
    for name, (_, _, (mode, owner), _) in CHANGES.items():
        log = make_directory(cluster, host, f"change-{name}") / "d/log"
        log.parent.mkdir()
        log.write_text("old\n")
        log.chmod(mode)
        os.chown(log, owner, owner)
    with outage(cluster, host.point, kill=True):
        for name, (change, user, _, _) in CHANGES.items():
            script = f"umask 022 && mkdir -p d && : >>d/log && {change} && echo secret >>d/log"
            program = start_as(user, host.point / f"change-{name}", script)
            _, errors = program.communicate(timeout=PATIENCE)
            assert program.returncode == 0, errors
        host.crash()
        host.mount(during_outage=True)
    host.await_drained()
    for name, (_, _, before, after) in CHANGES.items():
        log = cluster.m / f"change-{name}/d/log"
        assert (log.stat().st_mode & 0o7777, log.stat().st_uid) == (after or before), name
        assert log.read_text() == ("old\nsecret\n" if after else "old\n"), name
    assert (cluster.m / "change-directory/d").stat().st_mode & 0o7777 == 0o700


@pytest.mark.slow
def test_no_operation_rests_on_a_guessed_owner(cluster: Cluster, host: OfflineHost) -> None:
    for name in FORBIDDEN:
        log = make_directory(cluster, host, name) / "log"
        log.write_text("private\n")
        log.chmod(0o600)
        os.setxattr(log, "user.secret", b"private")
    before = {name: (cluster.m / name / "log").stat() for name in FORBIDDEN}
    with outage(cluster, host.point, kill=True):
        programs = {
            name: start_as(USER, host.point / name, f"echo x >>log && echo appended && {script}")
            for name, script in FORBIDDEN.items()
        }
        for program in programs.values():
            assert program.stdout and program.stdout.readline() == "appended\n"
    for name, program in programs.items():
        output, _ = program.communicate(timeout=PATIENCE)
        # A new mode or group is only recorded, and the resolver then refuses the path.
        assert output == "" and (program.returncode != 0 or name in ("chmod", "chgrp")), name
        log = cluster.m / name / "log"
        assert log.read_text() == "private\n" and os.listxattr(log) == ["user.secret"]
        assert log.stat()[:7] == before[name][:7] and log.stat().st_mtime == before[name].st_mtime


@pytest.mark.slow
def test_refused_creation_does_not_decide_the_owner(cluster: Cluster, host: OfflineHost) -> None:
    real = make_directory(cluster, host, "claimed") / "roots"
    real.mkdir(0o755)
    directory = host.point / "claimed"
    with outage(cluster, host.point, kill=True):
        maker = start_as(USER, directory, "umask 0; mkdir roots && : >>roots/log")
        assert maker.wait(PATIENCE) == 0
        append(directory / "roots/log", "secret\n")
    host.await_drained()
    assert describe(real) == {"log": (0, 0o100600, b"secret\n")}


@pytest.mark.slow
def test_lock_holder_gets_no_remembered_size(cluster: Cluster, tmp_path: Path) -> None:
    host = OfflineHost(cluster, tmp_path / "host", options=",timeout=5s")
    host.mount()
    try:
        with opened(host.point / "counter", APPEND) as counter:
            assert os.fstat(counter).st_size == 0
            append(cluster.m / "counter", "1\n")
            cluster.lose_power("cs1", "cs2", "cs3")
            fcntl.flock(counter, fcntl.LOCK_EX)
            with pytest.raises(OSError, match="Input/output"):
                os.fstat(counter)
    finally:
        cluster.start()
        host.unmount()


@pytest.mark.slow
def test_new_symlink_can_be_followed(cluster: Cluster, host: OfflineHost) -> None:
    real = make_directory(cluster, host, "release")
    (host.point / "current").symlink_to("release")
    with outage(cluster, host.point, kill=True):
        append(host.point / "current/log", "line\n")
    host.await_drained()
    assert (real / "log").read_text() == "line\n"


def random_calls(seed: int) -> tuple[list[tuple[int, str]], list[tuple[int, str]]]:
    """Returns the users and scripts of appends, and of the calls of all kinds that follow them."""
    chance = random.Random(seed)

    def call(kinds: list[str]) -> tuple[int, str]:
        one, other = chance.sample("abcde", 2)
        script = chance.choice(kinds).format(one, other, chance.randrange(1000))
        return chance.choice([0, USER, OTHER_USER]), script

    appends = ["echo {2} >>{0}"]
    kinds = [*appends, "cat {0}", "unlink {0}", "mv -fT {0} {1}", "ln {0} {1}"]
    # The first call begins during the outage, when chmod would change only a file that is new.
    later = [call([*kinds, "chmod 666 {0}"]) for _ in range(25)]
    return [call(appends) for _ in range(6)], [call(kinds), *later]


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(SEEDS))
def test_results_are_those_without_an_outage(
    cluster: Cluster, host: OfflineHost, seed: int
) -> None:
    real, twin = (make_directory(cluster, host, f"{name}{seed}") for name in ("real", "twin"))
    for directory in real, twin:
        for name, user, mode in ("a", 0, 0o600), ("b", USER, 0o622), ("c", OTHER_USER, 0o644):
            (directory / name).write_text(f"{name}\n")
            (directory / name).chmod(mode)
            os.chown(directory / name, user, user)

    def result_of(program: "subprocess.Popen[str]") -> tuple[bool, str, str]:
        output, errors = program.communicate(timeout=PATIENCE)
        return program.returncode == 0, output, errors

    appends, others = random_calls(seed)
    directory = host.point / real.name
    with outage(cluster, host.point, kill=True):
        results = [result_of(start_as(user, directory, script)) for user, script in appends]
        waiting = start_as(others[0][0], directory, others[0][1])
    results.append(result_of(waiting))
    host.await_drained()
    results += [result_of(start_as(user, directory, script)) for user, script in others[1:]]

    # The manual lists two differences: a call may fail and change nothing, and an append may
    # succeed although its line is refused later.
    for (user, script), (succeeded, output, errors) in zip(appends + others, results):
        is_append = script.startswith("echo")
        may_differ = ("Input/output error", "File exists", *["Permission denied"] * is_append)
        if any(text in errors for text in may_differ):
            continue
        expected = result_of(start_as(user, twin, script))
        if not (is_append and succeeded):
            assert (succeeded, output) == expected[:2], (user, script, errors, expected)
    host.await_drained()
    assert describe(real) == describe(twin)


@pytest.mark.slow
def test_rotation_does_not_replace_a_name_that_seemed_missing(
    cluster: Cluster, host: OfflineHost
) -> None:
    real = make_directory(cluster, host, "rotated")
    (real / "known.1").write_text("older\n")
    directory = host.point / "rotated"
    with outage(cluster, host.point, kill=True):
        assert not (directory / "known.1").exists()
    wait_until(lambda: (directory / "known").read_text() == "")
    with pytest.raises(FileExistsError):
        os.rename(directory / "known", directory / "known.1")
    assert (real / "known.1").read_text() == "older\n"


@pytest.mark.slow
def test_loggers_and_the_root_do_not_wait_for_the_end_of_an_outage(
    cluster: Cluster, tmp_path: Path, request: pytest.FixtureRequest
) -> None:
    host = OfflineHost(cluster, tmp_path / "host")  # a rename would wait for an explicit timeout
    host.mount()
    request.addfinalizer(host.unmount)
    real = make_directory(cluster, host, "waiting")
    directory = host.point / "waiting"
    with opened(directory / "known", APPEND) as log, outage(cluster, host.point, kill=True):
        mover = start_as(0, directory, "exec python3 -c 'import os; os.rename(\"known\", \"old\")'")
        assert "Input/output error" in mover.communicate(timeout=PATIENCE)[1]
        os.write(log, b"held\n")
        append(directory / "new", "made\n")
        run("stat", host.point, timeout=PATIENCE)
    host.await_drained()
    assert sorted(path.read_text() for path in real.iterdir()) == ["held\n", "made\n"]


@pytest.mark.slow
def test_lines_below_a_directory_that_the_user_cannot_search_arrive(
    cluster: Cluster, host: OfflineHost
) -> None:
    make_directory(cluster, host, "private", 0o700)
    real = make_directory(cluster, host, "private/app", 0o777)
    with outage(cluster, host.point, kill=True):
        assert start_as(USER, host.point / "private/app", "echo during >>log").wait(PATIENCE) == 0
    host.await_drained()
    assert (real / "log").read_text() == "during\n"


@pytest.mark.slow
def test_descriptor_follows_its_path_after_a_rotation(cluster: Cluster, host: OfflineHost) -> None:
    real = make_directory(cluster, host, "redirected")
    # A descriptor in this process would block each fork while the host is paused.
    with contextlib.ExitStack() as stack:
        with outage(cluster, host.point, kill=True):
            logger = stack.enter_context(daemon(
                sys.executable, "-c", REDIRECTED_LOGGER, host.point / "redirected/known",
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
            ))
            assert logger.stdout.readline() == "opened\n"
            pause = stack.enter_context(contextlib.ExitStack())
            pause.enter_context(host.paused())
        (real / "known").unlink()
        (real / "known").touch()
        pause.close()
        host.await_drained()
        assert logger.communicate("\n", PATIENCE)[0] == "7 7\n"
    wait_until(lambda: (real / "known").read_text() == "during\nafter\n")


@pytest.mark.slow
def test_size_survives_a_restart_during_an_outage(cluster: Cluster, host: OfflineHost) -> None:
    make_directory(cluster, host, "sized")
    log = host.point / "sized/known"
    append(log, "before\n")
    host.await_remembered("sized", "known")
    with open(log, "rb", buffering=0) as follower:
        assert follower.read() == b"before\n" and log.stat().st_size == 7
        with outage(cluster, host.point, kill=True):
            host.upgrade()
            assert log.stat().st_size == 7


@pytest.mark.slow
def test_opens_write_a_bounded_amount_each(cluster: Cluster, host: OfflineHost) -> None:
    def written() -> int:
        counters = Path(f"/proc/{daemon_of(host.pid)}/io").read_text().split()
        return int(counters[counters.index("wchar:") + 1])

    make_directory(cluster, host, "many")
    with outage(cluster, host.point, kill=True):
        before = written()
        for number in range(600):
            append(host.point / "many" / f"log{number}", "line\n")
        assert written() - before < 600 * (16 << 10)
    host.await_drained()


@pytest.mark.slow
def test_spool_drains_from_a_full_disk(cluster: Cluster, tmp_path: Path) -> None:
    (tmp_path / "disk").mkdir()
    run("mount", "-t", "tmpfs", "-o", "size=16m,mode=755", "spool", tmp_path / "disk")
    (tmp_path / "disk/other").write_bytes(bytes(8 << 20))
    host = OfflineHost(cluster, tmp_path / "disk", options=",spool_size=10M,timeout=5s")
    try:
        host.mount()
        synced = 0
        with outage(cluster, host.point, kill=True), contextlib.suppress(OSError):
            with opened(host.point / "full.log", APPEND) as log:
                while synced < 2000:
                    os.write(log, b"x" * 7999 + b"\n")
                    os.fsync(log)
                    synced += 1
        assert 0 < synced < 2000
        host.await_drained()
        assert (cluster.m / "full.log").stat().st_size >= synced * 8000
    finally:
        host.unmount()
        run("umount", "-l", tmp_path / "disk")


@pytest.mark.slow
def test_users_of_a_guest_share_what_they_create(cluster: Cluster, tmp_path: Path) -> None:
    def log_as_both_users(name: str) -> None:
        for user in (USER, OTHER_USER):
            script = f"umask 027; mkdir -p {name}; echo x >>{name}/log; stat -c %u:%g {name}/log"
            assert start_as(user, host.point, script).communicate(timeout=PATIENCE) == (
                "33:34\n", "")

    invite(cluster, "owned", "--directory", "/owned", "--rights", "append", "--owner", "33:34")
    host, real = OfflineHost(cluster, tmp_path / "guest", identity="owned"), cluster.m / "owned"
    host.mount()
    append(host.point / "removed", "")
    host.await_remembered("removed")
    (real / "removed").unlink()
    with outage(cluster, host.point, kill=True):
        append(host.point / "removed", "x\n")
        log_as_both_users("running")
        host.kill_daemon()
        log_as_both_users("restarted")
        host.crash()
        host.mount(during_outage=True)
        log_as_both_users("booted")
        host.kill_daemon()
        log_as_both_users("both")
        (host.point / "both/log").chmod(0o666)  # grants nothing to group and others
        os.chown(host.point / "both/log", USER, USER)  # changes nothing
    host.await_drained()
    host.unmount()
    for name in ("running", "restarted", "booted", "both"):
        assert describe(real / name) == {"log": (33, 0o100640, b"x\nx\n")}
    assert (real / "removed").stat().st_mode & 0o022 == 0

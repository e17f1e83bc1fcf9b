"""Mounts as their owners control them: numbers, letting go of what waits, leaving."""

import contextlib
import fcntl
import json
import os
import select
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from cluster import APPENDFS, Cluster, environment, mounts_below
from harness.processes import pause
from tools import DIES_WITH_US, run, wait_until

PATIENCE = 90  # seconds until a test gives up; what is asserted is what happens

# Nothing in these tests ends by itself: the mounts wait for ten minutes.
STUBBORN = "timeout=10m"


def appendfs(*arguments, check=True):
    return run(APPENDFS, *arguments, check=check, timeout=PATIENCE * 2, env=environment())


def stats(mount):
    return json.loads(appendfs("mount-stats", mount, "--json").stdout)


def listed(mount):
    """What `appendfs mounts` says of one mount; None if it is not there."""
    said = appendfs("mounts", "--json", check=False)
    assert said.returncode in (0, 7), said.stderr
    return next((m for m in json.loads(said.stdout) if m["mountpoint"] == str(mount)), None)


def waiting(mount, call):
    return [w for w in stats(mount)["waiting"] if w["call"] == call]


def await_blocked(mount, *processes):
    """Requests of other processes do not count, such as the late release of a closed file."""
    pids = {process.pid for process in processes}
    wait_until(lambda: pids <= {one["pid"] for one in stats(mount)["waiting"]}, PATIENCE)


def start(script, *arguments, stdin=subprocess.DEVNULL):
    """A Python program of its own that says how it fared: nothing, or an errno's name."""
    body = "import errno, os, sys\ntry:\n" + "".join(
        f"    {line}\n" for line in script.splitlines()
    )
    body += "except OSError as error:\n    print(errno.errorcode[error.errno])\n"
    return subprocess.Popen(
        [*DIES_WITH_US, sys.executable, "-c", body, *(str(a) for a in arguments)],
        stdin=stdin, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
    )


def outcome(process):
    said, _ = process.communicate(timeout=PATIENCE)
    return said.strip()


# Not with O_APPEND: before such a write the kernel asks for the size, and waits there.
WRITE_TWICE = """
file = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_DSYNC)
os.write(file, b"before\\n")
print("ready", flush=True)
sys.stdin.readline()
os.write(file, b"blocked\\n")
"""


def writer(path, before=""):
    """A program that has written a line, and writes another one when told to."""
    process = start(before + WRITE_TWICE, path, stdin=subprocess.PIPE)
    assert process.stdout.readline() == "ready\n"
    return process


def write_on(process, mount):
    """Tells it to; what the mount says of the write that waits."""
    process.stdin.write("\n")
    process.stdin.flush()
    return wait_until(lambda: waiting(mount, "write"), PATIENCE)[0]


@contextlib.contextmanager
def no_quorum(cluster):
    """Two of three chunkservers do not answer while the block runs."""
    cluster.kill("cs1", "STOP")
    cluster.kill("cs2", "STOP")
    try:
        yield
    finally:
        cluster.kill("cs1", "CONT")
        cluster.kill("cs2", "CONT")


@contextlib.contextmanager
def no_master(cluster):
    cluster.kill("master", "STOP")
    try:
        yield
    finally:
        cluster.kill("master", "CONT")


@pytest.fixture(scope="module")
def stubborn():
    from cluster import Cluster

    shared = Cluster(mount_options=STUBBORN)
    yield shared
    shared.close()


@pytest.fixture
def unlisted(stubborn, request):
    """A directory of the first mount in which each new name is looked up at the master. A mount
    answers from its cache in a directory that it has made or listed, or looked into repeatedly."""
    (stubborn.m2 / request.node.name).mkdir()
    return stubborn.m / request.node.name


def gone(pid):
    """Ended, whether or not its parent has asked how."""
    try:
        return Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[0] in "ZX"
    except (FileNotFoundError, ProcessLookupError):
        return True


# --- numbers ------------------------------------------------------------------


def test_stats_of_a_healthy_mount(stubborn):
    path = stubborn.m / "numbers"
    with open(path, "ab", buffering=0) as file:
        for _ in range(10):
            file.write(b"line\n")
            os.fsync(file.fileno())
        said = stats(stubborn.m)
    assert said["mountpoint"] == str(stubborn.m)
    assert said["source"] == stubborn.master
    assert said["calls"]["fsync"]["count"] >= 10
    assert said["calls"]["write"]["count"] >= 10
    fsync = said["calls"]["fsync"]
    assert 0 < fsync["p50_us"] <= fsync["p99_us"] <= fsync["max_us"]
    assert said["file_handles"] >= 1
    assert said["queued_bytes"] == 0
    assert said["resident_bytes"] > 1 << 20
    assert "timeout=10m" in said["options"]
    # What was closed is let go.
    wait_until(lambda: stats(stubborn.m)["file_handles"] == 0, PATIENCE)
    text = appendfs("mount-stats", stubborn.m).stdout
    assert "fsync" in text and str(stubborn.m) in text


def test_stats_watched_end_when_nobody_reads(stubborn):
    watching = subprocess.Popen(
        [
            *DIES_WITH_US, APPENDFS, "mount-stats", "--watch", "--interval", "10ms", "--json",
            stubborn.m,
        ],
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        text=True,
        env=environment(),
    )
    for _ in range(3):
        assert json.loads(watching.stdout.readline())["mountpoint"] == str(stubborn.m)
    watching.stdout.close()
    watching.wait(PATIENCE)


def test_mounts_are_listed_and_others_are_named_as_unknown(stubborn):
    for point in stubborn.mount_points:
        one = listed(point)
        assert one["state"] == "serving"
        assert one["source"] == stubborn.master
        assert one["pid"] > 0
    for verb in ("mount-stats", "abort", "umount"):
        refused = appendfs(verb, stubborn.dir, check=False)
        assert refused.returncode == 3
        assert str(stubborn.dir) in refused.stderr and "appendfs mounts" in refused.stderr


def test_link_to_a_mount_is_not_followed(stubborn, tmp_path):
    (tmp_path / "link").symlink_to(stubborn.m)
    for verb in ("mount-stats", "abort", "umount"):
        refused = appendfs(verb, tmp_path / "link", check=False)
        assert refused.returncode == 3 and "symbolic link" in refused.stderr
    assert listed(stubborn.m)["state"] == "serving"


# --- letting go -----------------------------------------------------------------


def test_stats_answer_while_the_mount_is_stuck(stubborn):
    path = stubborn.m / "stuck"
    blocked = writer(path)
    with no_quorum(stubborn):
        write = write_on(blocked, stubborn.m)
        assert write["pid"] == blocked.pid
        said = wait_until(
            lambda: (s := stats(stubborn.m)) and s["queues"] and s["queues"][0]["reason"] and s,
            PATIENCE,
        )
        assert said["queued_records"] == 1
        assert said["queues"][0]["inode"] == write["inode"]
        assert listed(stubborn.m)["waiting"] >= 1
    assert outcome(blocked) == ""
    assert path.read_bytes() == b"before\nblocked\n"


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL, signal.SIGTERM])
def test_signal_releases_a_blocked_writer(stubborn, number):
    path = stubborn.m / f"signal-{number.name}"
    blocked = writer(path, "import signal\nsignal.signal(signal.SIGINT, signal.SIG_DFL)\n")
    with no_quorum(stubborn):
        write_on(blocked, stubborn.m)
        blocked.send_signal(number)
        assert blocked.wait(PATIENCE) == -number
        blocked.communicate()
    appendfs("abort", stubborn.m)  # the record may still be under way
    assert path.read_bytes() in (b"before\n", b"before\nblocked\n")


def test_signal_that_is_caught_ends_the_write_with_an_error(stubborn):
    catching = """
import signal
def catch(*_):
    os.write(1, b"caught\\n")
    os._exit(17)
signal.signal(signal.SIGINT, catch)
"""
    blocked = writer(stubborn.m / "caught", catching)
    with no_quorum(stubborn):
        write_on(blocked, stubborn.m)
        blocked.send_signal(signal.SIGINT)
        # Python runs its handler when the call has returned.
        wait_until(lambda: select.select([blocked.stdout], [], [], 0)[0], PATIENCE)
        # It exits, which closes the file; that waits, as always, for what was sent.
        appendfs("abort", stubborn.m)
        assert outcome(blocked) == "caught"
        assert blocked.returncode == 17


def test_signal_releases_who_waits_for_the_master(stubborn):
    (stubborn.m2 / "there").write_bytes(b"x")  # the first mount would have it cached
    with no_master(stubborn):
        looking = start('os.stat(sys.argv[1] + "/there")', stubborn.m)
        opening = start('os.open(sys.argv[1] + "/new", os.O_CREAT | os.O_WRONLY)', stubborn.m)
        await_blocked(stubborn.m, looking, opening)
        for process in (looking, opening):
            process.kill()
            process.wait(PATIENCE)
            process.communicate()
        wait_until(lambda: not stats(stubborn.m)["waiting"], PATIENCE)
    assert (stubborn.m / "there").read_bytes() == b"x"


def test_programs_wait_for_the_master_side_by_side(stubborn, unlisted):
    """Not one behind the other, though they look up names of the same directory."""
    look = 'print("ready", flush=True)\nsys.stdin.readline()\nos.stat(sys.argv[1])'
    looking = [
        start(look, unlisted / f"missing-{i}", stdin=subprocess.PIPE) for i in range(5)
    ]
    assert [process.stdout.readline() for process in looking] == ["ready\n"] * 5
    os.stat(unlisted)  # what the directory is like need not be asked for, if it goes quickly
    with no_master(stubborn):
        for process in looking:
            process.stdin.write("\n")
            process.stdin.flush()
        await_blocked(stubborn.m, *looking)
        looking[4].kill()
        assert looking[4].wait(PATIENCE) == -signal.SIGKILL
        looking[4].communicate()
    assert [outcome(process) for process in looking[:4]] == ["ENOENT"] * 4


def test_abort_frees_an_append_and_who_waits_behind_it(stubborn):
    path = stubborn.m / "renamed"
    blocked = writer(path)
    with no_quorum(stubborn):
        write_on(blocked, stubborn.m)
        behind = start("os.rename(sys.argv[1], sys.argv[1] + '.1')", path)
        # In the kernel, behind the append, or in the mount, for the queue it stands in.
        wait_until(
            lambda: Path(f"/proc/{behind.pid}/stat").read_text().rsplit(")", 1)[1].split()[0] == "D"
            or [w for w in stats(stubborn.m)["waiting"] if w["pid"] == behind.pid],
            PATIENCE,
        )
        freed = json.loads(appendfs("abort", stubborn.m, "--json").stdout)
        assert freed["records"] == 1 and freed["calls"] >= 1
        assert outcome(blocked) == "EIO"
        assert outcome(behind) in ("", "EIO")
        said = stats(stubborn.m)
        assert said["queued_records"] == 0 and not waiting(stubborn.m, "write")
    # The mount lives on.
    renamed = path if path.exists() else Path(f"{path}.1")
    with open(renamed, "ab", buffering=0) as file:
        file.write(b"after\n")
        os.fsync(file.fileno())
    assert renamed.read_bytes() in (b"before\nafter\n", b"before\nblocked\nafter\n")
    assert stubborn.m2.joinpath(renamed.name).read_bytes() == renamed.read_bytes()


def test_abort_frees_an_fsync(stubborn):
    def abort_the_blocked_call():
        blocked = start(
            "file = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT | os.O_APPEND)\n"
            "os.write(file, b'first')\nos.fsync(file)\n"
            "print('ready', flush=True)\nsys.stdin.readline()\n"
            "os.write(file, b'blocked')\nos.fsync(file)",
            stubborn.m / "fsynced", stdin=subprocess.PIPE,
        )
        assert blocked.stdout.readline() == "ready\n"
        with no_quorum(stubborn):
            blocked.stdin.write("\n")
            blocked.stdin.flush()
            calls = wait_until(
                lambda: waiting(stubborn.m, "fsync") or waiting(stubborn.m, "write"), PATIENCE)
            appendfs("abort", stubborn.m)
            assert outcome(blocked) == "EIO"
        return calls[0]["call"]

    # The write itself waits if stopping the servers has taken more than half a second.
    assert any(abort_the_blocked_call() == "fsync" for _ in range(20))


def test_abort_frees_who_waits_for_the_master(stubborn, unlisted):
    with no_master(stubborn):
        looking = start('os.stat(sys.argv[1] + "/nothing")', unlisted)
        wait_until(lambda: waiting(stubborn.m, "lookup"), PATIENCE)
        appendfs("abort", stubborn.m)
        assert outcome(looking) == "EIO"


def test_abort_is_not_hidden_by_the_last_attributes_of_the_root(stubborn):
    """A path walk would go on with them, and block in its next request."""
    look = 'print("ready", flush=True)\nsys.stdin.readline()\nos.stat(sys.argv[1])'

    def abort_a_stat_of_the_root():
        with stubborn.mounted(STUBBORN) as point:
            looking = start(look, point, stdin=subprocess.PIPE)
            assert looking.stdout.readline() == "ready\n"
            os.stat(point)
            os.utime(stubborn.m2)  # invalidates the cached attributes
            with no_master(stubborn):
                looking.stdin.write("\n")
                looking.stdin.flush()
                wait_until(lambda: waiting(point, "getattr") or looking.poll() is not None)
                appendfs("abort", point)
                return outcome(looking)

    # The stat succeeds if the abort comes more than a second after it began.
    wait_until(lambda: abort_a_stat_of_the_root() == "EIO", PATIENCE)


# --- leaving ----------------------------------------------------------------------


def lines(count):
    return b"".join(b"line %d\n" % i for i in range(count))


def test_dead_mount_is_listed_and_taken_away_and_lost_nothing_that_was_fsynced(stubborn):
    with stubborn.mounted(STUBBORN) as point:
        with open(point / "fsynced-before", "ab", buffering=0) as file:
            file.write(lines(100))
            os.fsync(file.fileno())
            pid = stats(point)["pid"]
            os.kill(pid, signal.SIGKILL)
            wait_until(lambda: gone(pid), PATIENCE)
            with contextlib.suppress(OSError):
                file.close()
        assert wait_until(lambda: listed(point)["state"] == "dead", PATIENCE)
        for verb in ("mount-stats", "abort"):
            refused = appendfs(verb, point, check=False)
            assert refused.returncode == 5 and "appendfs umount" in refused.stderr
        said = json.loads(appendfs("umount", "--json", point).stdout)
        assert said == {
            "mountpoint": str(point), "unmounted": True, "was_dead": True, "places": [],
            "delivered": False, "spooled_bytes": 0, "refused_bytes": 0,
        }
        assert listed(point) is None and not mounts_below(point)
        assert not list(point.iterdir())
    assert (stubborn.m / "fsynced-before").read_bytes() == lines(100)


def test_umount_waits_until_all_is_durable(stubborn):
    with stubborn.mounted(STUBBORN) as point:
        pid = stats(point)["pid"]
        # Killed, so that nobody has waited for what it wrote.
        blocked = start(
            "file = os.open(sys.argv[1], os.O_WRONLY | os.O_APPEND | os.O_CREAT)\n"
            "for i in range(2000): os.write(file, b'line %d\\n' % i)\n"
            "os.kill(os.getpid(), 9)",
            point / "left",
        )
        assert blocked.wait(PATIENCE) == -signal.SIGKILL
        blocked.communicate()
        appendfs("umount", point)
        assert gone(pid) and not mounts_below(point)
    assert (stubborn.m / "left").read_bytes() == lines(2000)


def test_umount_of_a_mount_in_use_is_refused_and_lazily_done(stubborn):
    with stubborn.mounted(STUBBORN) as point:
        pid = stats(point)["pid"]
        with open(point / "in-use", "ab", buffering=0) as file:
            refused = appendfs("umount", point, check=False)
            assert refused.returncode == 4
            assert str(point) in refused.stderr and "--lazy" in refused.stderr
            left = json.loads(appendfs("umount", "--json", "--dead", point).stdout)
            assert not left["unmounted"] and not left["was_dead"]
            appendfs("umount", "--lazy", point)
            assert not mounts_below(point)
            file.write(lines(10))  # who has it open goes on
            os.fsync(file.fileno())
        wait_until(lambda: gone(pid), PATIENCE, "the daemon to end with its last user")
    assert (stubborn.m / "in-use").read_bytes() == lines(10)


def test_umount_of_a_mount_that_is_in_use_elsewhere_says_where(stubborn, tmp_path):
    with stubborn.mounted(STUBBORN) as point:
        pid = stats(point)["pid"]
        bound = tmp_path / "bound"
        bound.mkdir()
        run("mount", "--bind", point, bound)
        try:
            said = appendfs("umount", point).stdout
            assert str(bound) in said and str(pid) in said and "kill" not in said
            assert not mounts_below(point)
            (bound / "goes-on").write_bytes(b"x")
        finally:
            run("umount", bound)
        wait_until(lambda: gone(pid), PATIENCE, "the daemon to end with the last mount")


def test_umount_of_a_mount_that_a_container_has_names_it(stubborn):
    with stubborn.mounted(STUBBORN) as point:
        pid = stats(point)["pid"]
        container = subprocess.Popen(
            [*DIES_WITH_US, "unshare", "--mount", "sh", "-c", "echo ready; read line"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
        )
        assert container.stdout.readline() == "ready\n"
        said = appendfs("umount", point).stdout
        assert f"{point} of sh (pid {container.pid})" in said
        assert not mounts_below(point) and not gone(pid)
        container.communicate("\n", timeout=PATIENCE)
        wait_until(lambda: gone(pid), PATIENCE, "the daemon to end with the container")


@pytest.mark.alone  # another test's mount could take the device number
def test_daemon_that_exits_late_keeps_the_socket_of_the_next_mount(stubborn: Cluster) -> None:
    with stubborn.mounted("nokeeper") as first:
        pid, device = stats(first)["pid"], first.stat().st_dev
        pause(pid)
        with contextlib.ExitStack() as stack:
            try:
                run("umount", "--lazy", "--no-canonicalize", first)
                # The kernel assigns the lowest free number, and lower ones may be free by now.
                mounts = (stack.enter_context(stubborn.mounted()) for _ in range(10))
                second = next(mount for mount in mounts if mount.stat().st_dev == device)
            finally:
                os.kill(pid, signal.SIGCONT)
            wait_until(lambda: gone(pid), PATIENCE, "the first daemon to exit")
            assert stats(second)["pid"] != pid


@pytest.mark.alone
@pytest.mark.slow
def test_wait_for_a_lock_ends_before_the_kernel_aborts_the_mount(stubborn):
    setting = Path("/proc/sys/fs/fuse/max_request_timeout")
    if not setting.exists():
        pytest.skip("the kernel knows no such bound")
    with contextlib.ExitStack() as stack:
        before = setting.read_text()
        setting.write_text("15\n")
        try:
            point = stack.enter_context(stubborn.mounted(STUBBORN))
        finally:
            setting.write_text(before)
        held = stack.enter_context(open(stubborn.m / "lock", "w"))
        fcntl.flock(held, fcntl.LOCK_EX)
        for _ in range(2):
            waiting = start(
                "import fcntl\nfcntl.flock(os.open(sys.argv[1], 0), fcntl.LOCK_EX)", point / "lock"
            )
            assert outcome(waiting) == "EIO"
        (point / "lives").touch()


def test_sigterm_flushes_what_is_queued_and_leaves(stubborn):
    with stubborn.mounted(STUBBORN) as point:
        pid = stats(point)["pid"]
        with open(point / "flushed", "ab", buffering=0) as file:
            for i in range(2000):
                file.write(b"line %d\n" % i)
            os.kill(pid, signal.SIGTERM)
            wait_until(lambda: gone(pid), PATIENCE)
            with contextlib.suppress(OSError):
                file.close()
        assert not mounts_below(point)
    assert (stubborn.m / "flushed").read_bytes() == lines(2000)


# Not by the tests' own process: it starts programs, which close what they inherit, and
# such a close waits.
QUEUE_ONE = """
file = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT | os.O_APPEND)
os.write(file, b"before\\n")
os.fsync(file)
print("ready", flush=True)
sys.stdin.readline()
os.write(file, b"queued\\n")
print("queued", flush=True)
sys.stdin.readline()
"""


@contextlib.contextmanager
def queued(cluster, path, and_no_master=False):
    """A program has written a line that cannot be made durable while the block runs."""
    while True:
        process = start(QUEUE_ONE, path, stdin=subprocess.PIPE)
        assert process.stdout.readline() == "ready\n"
        with no_quorum(cluster), no_master(cluster) if and_no_master else contextlib.nullcontext():
            process.stdin.write("\n")
            process.stdin.flush()
            said = process.stdout.readline()
            if said == "queued\n":
                yield
                break
            # The servers were stopped too slowly: the mount had not heard of them for a while,
            # and did not take the line on trust.
            assert said == "EIO\n"
        process.wait(PATIENCE)
    process.communicate("\n", timeout=PATIENCE)


@pytest.mark.slow
def test_sigterm_leaves_within_its_bound_though_nothing_answers(stubborn):
    with stubborn.mounted("timeout=3s") as point:
        pid = stats(point)["pid"]
        with queued(stubborn, point / "bounded", and_no_master=True):
            os.kill(pid, signal.SIGTERM)
            wait_until(lambda: gone(pid), PATIENCE)


def test_second_sigterm_gives_up_what_is_queued(stubborn):
    with stubborn.mounted(STUBBORN) as point:
        pid = stats(point)["pid"]
        with queued(stubborn, point / "given-up"):
            os.kill(pid, signal.SIGTERM)
            wait_until(lambda: listed(point) is None or stats(point)["leaving"], PATIENCE)
            os.kill(pid, signal.SIGTERM)
            wait_until(lambda: gone(pid), PATIENCE)

"""The mount option `offline`: hosts boot, open files and create them while the cluster is away.

APPENDFS_OUTAGE_SECONDS=120 makes the outage in the loggers' test last that long.
OFFLINE_KILL_ROUNDS=20 repeats the outage with random kills of the daemon."""

import contextlib
import os
import random
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from cluster import PATIENCE, Cluster
from harness.logs import append
from harness.offline_host import OfflineHost
from software.numbered import complete, lines
from spool.outage_loggers import Loggers, compile_java_logger, numbers_of, running_loggers
from tools import HERE, bash, daemon, run, wait_until

OUTAGE_SECONDS = float(os.environ.get("APPENDFS_OUTAGE_SECONDS", "0"))
ROUNDS = int(os.environ.get("OFFLINE_KILL_ROUNDS", "1"))
LINES_PER_ROUND = 10
NOBODY = ("setpriv", "--reuid=65534", "--regid=65534", "--clear-groups")

# Writes until its input is closed, and prints the number of lines.
OFFLINE_WRITER = """
import os, select, sys
os.chdir(sys.argv[1])
held = open("held", "ab", buffering=0)
print(flush=True)
count = 0
while not select.select([sys.stdin], [], [], 0.002)[0]:
    line = b"line number %d\\n" % count
    held.write(line)
    with open("reopened", "ab") as file:
        file.write(line)
    if count % 20 == 0:
        os.mkdir(f"directory{count}")
    count += 1
held.close()
print(count)
"""

MakeHost = Callable[..., OfflineHost]


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    one = Cluster(mounts=1)
    yield one
    one.close()


@pytest.fixture
def make_host(cluster: Cluster, tmp_path: Path) -> Iterator[MakeHost]:
    hosts: list[OfflineHost] = []

    def make(name: str, **options: str) -> OfflineHost:
        hosts.append(OfflineHost(cluster, tmp_path / name, **options))
        return hosts[-1]

    yield make
    cluster.start()
    for host in hosts:
        host.unmount()


def disturb_daemons(hosts: list[OfflineHost]) -> None:
    """Runs during the outage, while the loggers write. They must notice nothing."""
    for host in hosts:
        host.kill_daemon()
        host.upgrade()


@pytest.mark.slow
@pytest.mark.seconds(400 + OUTAGE_SECONDS)
def test_loggers_go_on_through_an_outage_and_a_reboot(
    cluster: Cluster, make_host: MakeHost, tmp_path: Path
) -> None:
    (cluster.m / "logs").mkdir()
    compile_java_logger(tmp_path)
    hosts = [make_host("first"), make_host("second")]
    written = 0

    def start_loggers(stack: contextlib.ExitStack) -> list[Loggers]:
        return [
            stack.enter_context(
                running_loggers(host.directory.name, host.point / "logs", host.directory, tmp_path)
            )
            for host in hosts
        ]

    def log(loggers: list[Loggers], day: str, seconds: float = 0) -> None:
        nonlocal written
        deadline = time.monotonic() + seconds
        while True:
            numbers = range(written, written + LINES_PER_ROUND)
            with ThreadPoolExecutor() as threads:
                for done in [threads.submit(one.log, numbers, day) for one in loggers]:
                    done.result()
            written = numbers.stop
            if time.monotonic() >= deadline:
                return

    def log_during(action: Callable[[], None], loggers: list[Loggers], day: str) -> None:
        with ThreadPoolExecutor() as threads:
            acting = threads.submit(action)
            while not acting.done():
                log(loggers, day)
            acting.result()

    for host in hosts:
        host.mount()
        wait_until((host.point / "logs").is_dir)
    with contextlib.ExitStack() as stack:
        loggers = start_loggers(stack)
        log(loggers, "day1")
        for host in hosts:
            host.await_remembered("python.log", "shell.log", "java.log", "messages.log")
        cluster.lose_power()
        log(loggers, "day2", OUTAGE_SECONDS / 4)
        assert all("offline" in host.spool_stats()["trouble"] for host in hosts)
        log_during(lambda: disturb_daemons(hosts), loggers, "day2")
        log(loggers, "day2", OUTAGE_SECONDS / 4)
    for host in hosts:
        host.crash()
        host.mount(during_outage=True)
    with contextlib.ExitStack() as stack:
        loggers = start_loggers(stack)
        log(loggers, "day2", OUTAGE_SECONDS / 2)
        log_during(lambda: disturb_daemons(hosts), loggers, "day3")
        log_during(cluster.start, loggers, "day3")

        def log_until_online() -> bool:
            log(loggers, "day3")
            return not any("offline" in host.spool_stats()["trouble"] for host in hosts)

        wait_until(log_until_online, PATIENCE)
        log(loggers, "day3")
    for host in hosts:
        host.await_drained()
        assert host.spool_stats()["refused_files"] == 0
    logs = cluster.m / "logs"
    days = [logs / "syslog" / day / "messages.log" for day in ("day1", "day2", "day3")]
    files = [[logs / name] for name in ("python.log", "shell.log", "java.log", "access.log")]
    for paths in [*files, days]:
        text = "".join(path.read_text() for path in paths)
        for host in hosts:
            assert numbers_of(host.directory.name, text) == list(range(written)), paths
    assert (days[1].stat().st_uid, days[1].stat().st_gid) == (1, 4)


@pytest.mark.slow
@pytest.mark.seconds(240 + 20 * ROUNDS)
@pytest.mark.seeded
def test_daemons_are_killed_while_paths_are_pending_and_resolved(
    cluster: Cluster, make_host: MakeHost
) -> None:
    seed = random.randrange(1 << 32)
    print(f"seed {seed}")
    pauses = random.Random(seed)
    host = make_host("host")
    host.mount()

    def kill_daemons_until(is_done: Callable[[], bool]) -> None:
        while not is_done():
            time.sleep(pauses.uniform(0, 0.5))
            host.kill_daemon()

    for number in range(ROUNDS):
        cluster.lose_power("master")
        host.crash()
        host.mount(during_outage=True)
        top = f"killed{number}"
        (host.point / top).mkdir()
        with daemon(
            sys.executable, "-c", OFFLINE_WRITER, host.point / top, stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, text=True,
        ) as writer:
            assert writer.stdout.readline()
            kills = iter(range(5))
            kill_daemons_until(lambda: next(kills, None) is None)
            cluster.start()
            kill_daemons_until((cluster.m / top / "reopened").exists)
            kills = iter(range(5))
            kill_daemons_until(lambda: next(kills, None) is None)
            count = int(writer.communicate(timeout=PATIENCE)[0])
            assert writer.returncode == 0
        host.await_drained()
        for name in ("held", "reopened"):
            assert (cluster.m / top / name).read_text() == lines(0, count), name
        wait_until(lambda: len(os.listdir(cluster.m / top)) == 2 + (count + 19) // 20, PATIENCE)
        assert host.spool_stats()["refused_files"] == 0


@pytest.mark.slow
def test_paths_are_resolved_when_the_cluster_is_back(cluster: Cluster, make_host: MakeHost) -> None:
    there = cluster.m / "web"
    for directory in (there, there / "limited", there / "gone", there / "shared"):
        directory.mkdir()
    (there / "shared").chmod(0o777)
    (there / "current").symlink_to("same.log")
    cluster.cli("trash", "keep", "7d")
    cluster.cli("quota", "set", "/web/limited", "--files", "2")
    host = make_host("host", subdirectory="/web", options=",inotify")
    host.mount()
    here = host.point
    # If a slow master makes the mount go offline for a moment, it must know these names already.
    wait_until(lambda: all((here / name).is_dir() for name in ("limited", "gone", "shared")))
    wait_until(lambda: (here / "current").readlink())
    known = ("current", "rotated.log", "removed.log", "sealed.log", "gone/a.log", "limited/a.log")
    for name in known:
        append(here / name, lines(0, 1))
    append(here / "shared" / "own.log", lines(0, 1))
    host.await_remembered("own.log")
    host.await_drained()
    inode = (there / "same.log").stat().st_ino
    cluster.lose_power("master")
    host.crash()
    host.mount(during_outage=True)

    assert os.statvfs(here).f_bavail > 0  # an unknown capacity must not look full
    assert (here / "current").stat().st_ino == inode
    for name in known:
        append(here / name, lines(1, 2))
    run("mkdir", "-p", here / "new" / "empty")  # opens "new", unlike Path.mkdir
    for name in ("new/a.log", "both.log", "limited/b.log", "limited/c.log"):
        append(here / name, lines(1, 2))
    assert (here / "new" / "a.log").stat().st_size == len(lines(1, 2))
    # The mount point's parents are private, so the other user starts inside it.
    as_nobody = [*NOBODY, "sh", "-c", 'echo intruder >> "$0"']
    assert "denied" in run(*as_nobody, "own.log", cwd=here / "shared", check=False).stderr
    run(*as_nobody, "private.log", cwd=here / "shared")
    listed = cluster.json("spool", "ls", host.spool)["files"]
    assert ("/web/new/a.log", True) in [(one["path"], one["provisional"]) for one in listed]
    assert cluster.cli("spool", "cat", host.spool, "/web/new/a.log").stdout == lines(1, 2)

    # Another process holds this file, because children of the test would close it on the paused
    # mount. Its lock waits until the path is resolved.
    script = 'exec 3>> "$0"; echo line number 0 >&3; echo; read; flock 3; echo; read; cat >&3'
    with daemon(
        "bash", "-ec", script, here / "new" / "held.log", stdin=subprocess.PIPE,
        stdout=subprocess.PIPE, text=True, bufsize=1,
    ) as holder:
        assert holder.stdout.readline()
        with host.paused():
            cluster.start()
            (there / "rotated.log").rename(there / "rotated.log.1")
            (there / "removed.log").unlink()
            shutil.rmtree(there / "gone")
            cluster.cli("seal", "/web/sealed.log")
            append(there / "both.log", lines(0, 1))
            (there / "shared" / "private.log").touch(mode=0o600)
        holder.stdin.write("\n")
        assert holder.stdout.readline()
        assert bash(f"flock -n {there}/new/held.log true", check=False).returncode == 1
        holder.stdin.write("\n" + lines(1, 2))
        holder.communicate(timeout=PATIENCE)
    wait_until(lambda: "quota" in host.spool_stats()["trouble"], PATIENCE)
    append(here / "limited" / "c.log", lines(2, 3))
    cluster.cli("quota", "set", "/web/limited", "--files", "100")
    host.await_drained()

    for name in ("same.log", "both.log", "limited/a.log", "new/held.log"):
        assert complete((there / name).read_text(), 2), name
    for name in ("rotated.log", "removed.log", "gone/a.log", "new/a.log", "limited/b.log"):
        assert (there / name).read_text() == lines(1, 2), name
    assert (there / "limited" / "c.log").read_text() == lines(1, 3)
    assert (there / "rotated.log.1").read_text() == lines(0, 1)
    assert (there / "new" / "empty").is_dir()
    assert (there / "shared" / "private.log").read_text() == ""
    assert {
        path.name.rpartition(".inode-")[0]: path.read_text()
        for path in (host.spool / "refused").iterdir()
    } == {"web%2Fsealed.log": lines(1, 2), "web%2Fshared%2Fprivate.log": "intruder\n"}
    wait_until(lambda: "spool-refused" in cluster.cli("admin", "events").stdout, PATIENCE)


@pytest.mark.slow
def test_clones_that_boot_during_an_outage_keep_their_own_lines(
    cluster: Cluster, make_host: MakeHost
) -> None:
    original, clone, stranger = make_host("original"), make_host("clone"), make_host("stranger")
    original.mount()
    with open(original.point / "cloned.log", "a", encoding="ascii") as file:
        original.await_remembered("cloned.log")
        cluster.lose_power()
        file.write("inherited line number 0\n")
    original.crash()
    shutil.copytree(original.spool, clone.spool)
    assert "no answer" in stranger.try_mount("offline,connect_timeout=100ms")
    for host in (original, clone):
        for number in range(2):
            host.mount(during_outage=True)
            bash(f"echo {host.directory.name} line number {number} >> {host.point}/cloned.log")
            host.crash()
    cluster.start()
    assert "option offline" in original.try_mount("connect_timeout=60s")
    for host in (original, clone):
        host.mount()
        host.await_drained()
    text = (cluster.m / "cloned.log").read_text()
    assert text.startswith("inherited") and numbers_of("inherited", text) == [0]
    assert numbers_of("original", text) == numbers_of("clone", text) == [0, 1]


def test_records_of_an_unresolved_path_are_appended_by_one_copy(
    cluster: Cluster, make_host: MakeHost
) -> None:
    """The original writes more after the copies were made, and keeps its file open."""
    original, early, late = make_host("original"), make_host("early"), make_host("late")
    name = "claimed.log"
    original.mount()
    cluster.lose_power("master")
    original.crash()
    original.mount(during_outage=True)
    # Closing a second descriptor waits until the line is in the spool.
    script = 'exec 3>> "$0"; while read -r line; do echo "$line" >&3; : >> "$0"; echo; done'
    with daemon(
        "bash", "-ec", script, original.point / name,
        stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1,
    ) as writer:
        def write(start: int, end: int) -> None:
            writer.stdin.write(lines(start, end))
            assert all(writer.stdout.readline() for _ in range(start, end))

        write(0, 20)
        shutil.copytree(original.spool, early.spool)
        write(20, 23)
        shutil.copytree(original.spool, late.spool)
        write(23, 25)
        with original.paused():
            cluster.start()
            early.mount()
            early.await_drained()
        original.await_drained()
        write(25, 30)
        writer.communicate(timeout=PATIENCE)
    late.mount()
    for host in (original, late):
        host.await_drained()
    assert (cluster.m / name).read_text() == lines(0, 30)
    assert [
        [path.read_text() for path in host.spool.glob("refused/*")]
        for host in (early, original, late)
    ] == [[], [lines(0, 20)], [lines(0, 23)]]


def test_stored_spool_with_pending_paths_is_delivered(
    cluster: Cluster, make_host: MakeHost
) -> None:
    """The archive has a spool in journal format 2, which a mount wrote during an outage."""
    host = make_host("host")
    run("tar", "-C", host.directory, "-xJf", HERE / "promises" / "offline_spool.tar.xz")
    assert cluster.cli("spool", "cat", host.spool, "/late/b").stdout == lines(1, 2)
    identity = host.spool / "spool"
    uuid = cluster.admin_status()["cluster_uuid"]
    identity.write_text(re.sub("cluster .*", f"cluster {uuid}", identity.read_text()))
    host.mount()
    host.await_drained()
    assert (cluster.m / "a").read_text() == (cluster.m / "late" / "b").read_text() == lines(1, 2)

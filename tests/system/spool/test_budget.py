"""A log that floods its host pays for that alone, and an operator can drop its backlog."""

import contextlib
import errno
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import BinaryIO

import pytest

from cluster import PATIENCE, Cluster
from harness.offline_host import OfflineHost
from tools import run, wait_until

MIB = 1 << 20
BLOCK = b"storm".ljust(8191, b".") + b"\n"

# More writers than the mount has request threads. They need a process of their own, because the
# test's children would close their descriptors, and wait for the blocked writes.
THREADED_STORM = """
import sys, threading
def flood(log):
    for _ in range(1000):
        log.write(bytes(8192))
logs = [open(f"{sys.argv[1]}/thread{n}.log", "ab", buffering=0) for n in range(270)]
print("open", flush=True)
sys.stdin.read()
for log in logs:
    threading.Thread(target=flood, args=(log,)).start()
"""


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    one = Cluster(mounts=1)
    one.cli("mkdir", "/full")
    one.cli("append", "/full/ballast", input="x" * 4095 + "\n")
    one.cli("seal", "/full/ballast")
    one.cli("quota", "set", "/full", "--bytes", 1024)
    # Until the ballast is counted, the first log would still get a chunk.
    wait_until(lambda: one.json("quota", "ls")[0]["used_bytes"] == 4096)
    yield one
    one.close()


@pytest.fixture
def host(cluster: Cluster, tmp_path: Path) -> Iterator[OfflineHost]:
    disk = tmp_path / "disk"
    disk.mkdir()
    run("mount", "-t", "tmpfs", "-o", "size=40m,mode=755", "spool", disk)
    one = OfflineHost(cluster, disk, options=",spool_size=24M,queue=2M,timeout=10m")
    try:
        one.mount()
        yield one
        one.crash()  # an unmount would wait for the backlog
    finally:
        run("umount", "-l", disk)


def open_log(host: OfflineHost, path: str) -> BinaryIO:
    return open(f"{host.point}{path}", "ab", buffering=0)


def flood(log: BinaryIO) -> int:
    """Returns the number of bytes that were accepted before the quota's error."""
    accepted = 0
    with pytest.raises(OSError) as refusal:
        while accepted < 64 * MIB:
            accepted += log.write(BLOCK * 4)
    assert refusal.value.errno == errno.EDQUOT
    os.fsync(log)
    return accepted


def spool_files(host: OfflineHost) -> Iterator[bytes]:
    for path in host.spool.rglob("*"):
        with contextlib.suppress(FileNotFoundError, IsADirectoryError):
            yield path.read_bytes()


def audit_log(cluster: Cluster) -> str:
    files = cluster.dir.glob("master*/audit.clients.jsonl")
    return "".join(path.read_text() for path in files)


def await_text(cluster: Cluster, path: str, text: str) -> None:
    wait_until(lambda: cluster.cli("cat", path, check=False).stdout == text, PATIENCE)


def test_storms_leave_disk_space_and_a_share(cluster: Cluster, host: OfflineHost) -> None:
    (host.directory / "system").write_bytes(bytes(24 * MIB))
    accepted = 0
    for number in range(3):
        with open_log(host, f"/full/storm{number}.log") as log:
            accepted += flood(log)
    host.kill_daemon()
    with open_log(host, "/full/storm0.log") as log:
        accepted += flood(log)
    assert host.spool_stats()["bytes"] == accepted > 6 * MIB
    assert shutil.disk_usage(host.directory).free > MIB
    for path in ("/full/quiet.log", "/quiet.log"):
        with open_log(host, path) as log:
            log.write(b"quiet\n")
    await_text(cluster, "/quiet.log", "quiet\n")


def test_removed_log_stays_in_the_budget_until_it_is_dropped(
    cluster: Cluster, host: OfflineHost
) -> None:
    with open_log(host, "/full/removed.log") as log:
        accepted = flood(log)
        assert accepted > 12 * MIB
        cluster.cli("rm", "/full/removed.log")
        host.await_drained()
        assert host.spool_stats()["refused_bytes"] == accepted
        wait_until(lambda: sum(map(len, spool_files(host))) <= 24 * MIB)
    with open_log(host, "/full/removed.log") as log:
        more = flood(log)
    assert accepted + more < 20 * MIB

    drop = ("spool", "drop", host.point, "/full/removed.log")
    dry_run = cluster.cli(*drop, check=False)
    assert dry_run.returncode != 0 and "--yes" in dry_run.stdout
    assert cluster.cli("spool", "drop", host.point, "/other", "--yes", check=False).returncode == 3
    dropped = cluster.json(*drop, "--yes")
    assert (dropped["bytes"], dropped["refused_bytes"]) == (more, accepted)
    assert not any(BLOCK in data for data in spool_files(host))


def test_restored_log_continues_although_it_has_filled_refused(
    cluster: Cluster, host: OfflineHost
) -> None:
    cluster.cli("trash", "keep", "1h")
    try:
        with open_log(host, "/full/restored.log") as log:
            flood(log)
            cluster.cli("rm", "/full/restored.log")
            host.await_drained()
            cluster.cli("trash", "restore", "/full/restored.log", "--to", "/")
            wait_until(lambda: log.write(BLOCK * 64))
    finally:
        cluster.cli("trash", "keep", "off")
    await_text(cluster, "/restored.log", BLOCK.decode() * 64)


def test_sealed_log_does_not_wait_for_its_quota(cluster: Cluster, host: OfflineHost) -> None:
    with open_log(host, "/full/sealed.log") as log:
        log.write(BLOCK)
    cluster.cli("seal", "/full/sealed.log")
    wait_until(lambda: host.spool_stats()["refused_bytes"] == len(BLOCK))


def test_drop_frees_a_disk_that_another_program_has_filled(
    cluster: Cluster, host: OfflineHost
) -> None:
    with open_log(host, "/full/small.log") as quiet, open_log(host, "/full/large.log") as log:
        quiet.write(BLOCK * 4)
        os.fsync(quiet)
        flood(log)
    with pytest.raises(OSError):
        (host.directory / "system").write_bytes(bytes(40 * MIB))
    cluster.cli("spool", "drop", host.point, "/full/large.log", "--yes")
    assert shutil.disk_usage(host.directory).free > 10 * MIB
    assert cluster.cli("spool", "cat", host.spool).stdout == BLOCK.decode() * 4


def test_drop_counts_the_records_that_arrive_meanwhile(cluster: Cluster, host: OfflineHost) -> None:
    with open_log(host, "/full/busy.log") as log, ThreadPoolExecutor() as pool:
        written = log.write(b"line\n")
        os.fsync(log)
        drop = pool.submit(cluster.json, "spool", "drop", host.point, "/full/busy.log", "--yes")
        while not drop.done() and written < MIB:
            written += log.write(b"line\n")
        dropped = drop.result()["bytes"]
        wait_until(lambda: host.spool_stats()["bytes"] == written - dropped)


def test_drop_knows_the_path_after_daemon_restarts(cluster: Cluster, host: OfflineHost) -> None:
    with open_log(host, "/full/early.log") as log:
        host.upgrade()
        host.kill_daemon()
        log.write(b"line\n")
        os.fsync(log)
        assert cluster.json("spool", "drop", host.point, "/full/early.log", "--yes")["bytes"] == 5


def test_drop_refuses_the_old_path_of_a_renamed_file(cluster: Cluster, host: OfflineHost) -> None:
    for name in ("first", "second"):
        with open_log(host, "/full/app.log") as log:
            log.write(b"line\n")
        os.rename(host.point / "full" / "app.log", host.point / "full" / name)
    wait_until(lambda: host.spool_stats()["bytes"] == 10)
    refused = cluster.cli("spool", "drop", host.point, "full//app.log", "--yes", check=False)
    inode = (host.point / "full" / "second").stat().st_ino
    assert refused.returncode == 2 and "by its inode" in refused.stderr
    assert cluster.json("spool", "drop", host.point, inode, "--yes")["records"] == 1
    wait_until(lambda: host.spool_stats()["bytes"] == 5)
    refused = cluster.cli("spool", "drop", host.point, "/full/app.log", "--yes", check=False)
    assert "has been renamed" in refused.stderr and host.spool_stats()["bytes"] == 5
    refused = cluster.cli("spool", "drop", host.point, "/full/first", "--yes", check=False)
    assert refused.returncode == 2 and "under another path" in refused.stderr


@pytest.mark.slow
def test_drop_in_an_outage_is_audited_afterwards(cluster: Cluster, host: OfflineHost) -> None:
    with contextlib.ExitStack() as stack:
        logs = {path: stack.enter_context(open_log(host, path)) for path in ("/old", "/kept")}
        inode = os.fstat(logs["/old"].fileno()).st_ino
        cluster.lose_power()
        try:
            logs["/new"] = stack.enter_context(open_log(host, "/new"))
            for path, log in logs.items():
                log.write(b"before\n" if path == "/kept" else b"password\n")
            # Another host may have renamed the file.
            refused = cluster.cli("spool", "drop", host.point, "/old", "--yes", check=False)
            assert refused.returncode == 2 and f"by its inode, {inode} " in refused.stderr
            for file in (inode, "/new"):
                dropped = cluster.json("spool", "drop", host.point, file, "--yes")
                assert (dropped["records"], dropped["audited"]) == (1, False)
            os.fsync(logs["/kept"])
            assert not any(b"password" in data for data in spool_files(host))
            host.kill_daemon()
            for log in logs.values():
                log.write(b"after\n")
        finally:
            cluster.start()
    await_text(cluster, "/kept", "before\nafter\n")
    for path in ("/old", "/new"):
        await_text(cluster, path, "after\n")
        wait_until(lambda: f"path={path}" in audit_log(cluster), PATIENCE)


@pytest.mark.slow
def test_storm_of_many_threads_in_an_outage_spares_a_quiet_log(
    cluster: Cluster, host: OfflineHost
) -> None:
    def is_storm_blocked() -> bool:
        stats = cluster.json("mount-stats", host.point)
        blocked = sum(one["waiting_ms"] > 1000 for one in stats["waiting"])
        return bool(blocked >= 64 and stats["spool"]["bytes"] > 16 * MIB)

    command = [sys.executable, "-c", THREADED_STORM, str(host.point / "full")]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as storm:
        assert storm.stdin and storm.stdout and storm.stdout.readline() == b"open\n"
        cluster.lose_power()
        try:
            storm.stdin.close()
            wait_until(is_storm_blocked, PATIENCE)
            script = 'for i in $(seq 20); do echo calm >> "$0"; done'
            run("sh", "-ec", script, host.point / "calm.log")
        finally:
            storm.kill()
            cluster.start()
    await_text(cluster, "/calm.log", "calm\n" * 20)

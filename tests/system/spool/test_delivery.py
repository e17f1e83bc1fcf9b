"""Lines that are only on a host fail `appendfs umount`, and the cluster names that host."""

import contextlib
import json
import shutil
import socket
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from cluster import PATIENCE, Cluster, mounts_below
from explore.program import Program
from harness.logs import APPEND, append
from harness.offline_host import OfflineHost
from harness.processes import daemon_of, kill_mount
from operations.scrape import get
from tools import run, wait_until

HOST = socket.gethostname()
LINES = "".join(f"line {number}\n" for number in range(100))
REFUSED, UNAVAILABLE, IN_DOUBT = 4, 5, 6
WAIT = ("--wait", "60s")

MakeHost = Callable[[str], OfflineHost]


@pytest.fixture
def cluster(make_cluster: Callable[..., Cluster]) -> Cluster:
    return make_cluster(mounts=0, closed=False, settings={"APPENDFS_SESSION_TIMEOUT": "10"})


@pytest.fixture
def make_host(cluster: Cluster, tmp_path: Path) -> Iterator[MakeHost]:
    hosts: list[OfflineHost] = []

    def make(name: str) -> OfflineHost:
        hosts.append(OfflineHost(cluster, tmp_path / name, ",lines"))
        hosts[-1].mount()
        return hosts[-1]

    yield make
    for host in hosts:
        host.unmount()


def umount(host: OfflineHost, *flags: str) -> tuple[int, dict[str, Any]]:
    said = host.cluster.cli("umount", "--json", *flags, host.point, check=False)
    return said.returncode, json.loads(said.stdout or said.stderr)


def mount_state(host: OfflineHost) -> str:
    mounts = host.cluster.json("mounts", check=False)
    return str(next(one["state"] for one in mounts if one["mountpoint"] == str(host.point)))


def await_states(cluster: Cluster, *expected: str) -> None:
    def are_reached() -> bool:
        spools = cluster.json("admin", "sessions", "--spools")
        assert tuple(one["state"] for one in spools) == expected, spools
        return True

    wait_until(are_reached, PATIENCE)


def spool_problems(cluster: Cluster) -> dict[str, str]:
    problems = cluster.admin_status()["problems"]
    return {one["kind"]: one["text"] for one in problems if one["kind"].startswith("spools-")}


def use_up_quota(cluster: Cluster) -> None:
    cluster.cli("mkdir", "/web")
    cluster.cli("put", "-", "/web/old", input=LINES * 2)
    cluster.cli("seal", "/web/old")
    cluster.cli("quota", "set", "/web", "--bytes", "1k")
    wait_until(lambda: cluster.json("quota", "ls", check=False)[0]["used_bytes"] > 1024)


@pytest.mark.slow
def test_reboot_in_an_outage_reports_its_lines_and_delivers_them_later(
    cluster: Cluster, make_host: MakeHost
) -> None:
    host, idle = make_host("web"), make_host("idle")
    cluster.lose_power()
    append(host.point / "created.log", LINES)
    code, said = umount(host, "--wait", "0s")
    assert (code, said["unmounted"]) == (UNAVAILABLE, False) and mounts_below(host.point)
    code, said = umount(host)
    assert (code, said["unmounted"], said["spooled_bytes"]) == (UNAVAILABLE, True, len(LINES))
    assert umount(idle)[0] == 0

    host.mount(during_outage=True)
    assert mount_state(host) == "offline"
    with ThreadPoolExecutor() as pool:
        hook = pool.submit(umount, host, *WAIT)
        cluster.start()
        code, said = hook.result()
    assert code == 0 and said["delivered"], said
    assert cluster.cli("cat", "/created.log").stdout == LINES
    idle.mount()
    wait_until(lambda: mount_state(idle) == "serving")
    await_states(cluster, "dismissed", "dismissed", "empty")


def test_wait_covers_a_busy_mount_and_an_incomplete_line(
    cluster: Cluster, make_host: MakeHost
) -> None:
    host = make_host("web")
    with ThreadPoolExecutor() as pool, open(host.point / "log", "ab", buffering=0) as file:
        wait_until(lambda: umount(host, "--wait", "0s")[0] == REFUSED)
        hook = pool.submit(umount, host, *WAIT)
        file.write(b"no newline")
    assert hook.result()[0] == 0
    assert cluster.cli("cat", "/log").stdout == "no newline"
    await_states(cluster)


def test_wait_covers_a_writer_in_a_bind_mount(make_host: MakeHost, tmp_path: Path) -> None:
    host, container = make_host("web"), tmp_path / "container"
    container.mkdir()
    run("mount", "--bind", host.point, container)
    try:
        with open(container / "log", "a"):
            assert umount(host, "--wait", "0s")[0] in (REFUSED, IN_DOUBT)
            assert mounts_below(host.point)
    finally:
        run("umount", "-l", container)


@pytest.mark.parametrize("mode, expected", [("rw", IN_DOUBT), ("ro", 0)])
def test_wait_covers_an_idle_bind_mount(
    make_host: MakeHost, tmp_path: Path, mode: str, expected: int
) -> None:
    host, container = make_host("web"), tmp_path / "container"
    container.mkdir()
    run("mount", "-o", f"bind,{mode}", host.point, container)
    try:
        code, said = wait_until(lambda: (
            result if (result := umount(host, "--wait", "0s"))[1].get("unmounted") else None))
        assert code == expected, said
    finally:
        run("umount", "-l", container)


def test_wait_ignores_the_copy_of_a_sandboxed_service(make_host: MakeHost, tmp_path: Path) -> None:
    """systemd gives such a service slave mounts, to which an unmount propagates."""
    host, sandbox = make_host("web"), tmp_path / "sandbox"
    host.unmount()
    root, host.point = host.point, host.point / "logs"
    with contextlib.ExitStack() as stack:
        run("mount", "-t", "tmpfs", "--make-shared", "root", root)
        stack.callback(run, "umount", "-l", root)
        for directory in host.point, sandbox:
            directory.mkdir()
        host.mount()
        run("mount", "--rbind", "--make-rslave", root, sandbox)
        stack.callback(run, "umount", "-l", sandbox)
        append(sandbox / "logs" / "log", LINES)
        assert umount(host, *WAIT)[0] == 0


def test_wait_for_a_bind_mount_notices_a_kill(make_host: MakeHost, tmp_path: Path) -> None:
    host, container = make_host("web"), tmp_path / "container"
    container.mkdir()
    run("mount", "--bind", host.point, container)
    try:
        with ThreadPoolExecutor() as pool:
            hook = pool.submit(umount, host, *WAIT)
            wait_until(lambda: not mounts_below(host.point), PATIENCE)
            kill_mount({"pid": host.pid, "daemon_pid": daemon_of(host.pid)})
        assert hook.result()[0] == IN_DOUBT
    finally:
        run("umount", "-l", container)


@pytest.mark.parametrize("end", [OfflineHost.crash, OfflineHost.unmount])
def test_wait_covers_the_spool_of_an_earlier_mount(
    cluster: Cluster, make_host: MakeHost, end: Callable[[OfflineHost], None]
) -> None:
    use_up_quota(cluster)
    host = make_host("web")
    append(host.point / "web" / "log", LINES)
    end(host)
    assert host.try_mount(f"spool={host.spool}2,connect_timeout=60s") == ""
    code, said = umount(host, *WAIT)
    assert (code, said["spooled_bytes"]) == (UNAVAILABLE, len(LINES))
    cluster.cli("quota", "set", "/web", "--bytes", "1G")
    host.mount()
    assert umount(host, *WAIT)[0] == 0
    assert cluster.cli("cat", "/web/log").stdout == LINES


def test_last_bind_mount_covers_the_spool_of_an_earlier_mount(
    cluster: Cluster, make_host: MakeHost, tmp_path: Path
) -> None:
    use_up_quota(cluster)
    host, bound = make_host("web"), tmp_path / "bound"
    append(host.point / "web" / "log", LINES)
    host.crash()
    assert host.try_mount(f"spool={host.spool}2,connect_timeout=60s") == ""
    bound.mkdir()
    run("mount", "--bind", host.point, bound)
    run("umount", host.point)
    host.point = bound
    code, said = umount(host)
    assert (code, said["delivered"], said["spooled_bytes"]) == (UNAVAILABLE, False, len(LINES))


def test_wait_covers_a_lazily_unmounted_daemon(make_host: MakeHost) -> None:
    host = make_host("web")
    with Program(host.point, 0) as service:
        log = service.call("open", "log", APPEND)
        run("umount", "-l", host.point)
        assert host.try_mount(f"spool={host.spool}2,connect_timeout=60s") == ""
        assert umount(host, *WAIT)[0] == IN_DOUBT
        # Not earlier: after a second the spool has this text, and the verdict is another.
        service.call("write", log, b"half a line")
    wait_until(lambda: host.cluster.cli("cat", "/log").stdout == "half a line")


@pytest.mark.parametrize("damage", ["overwritten", "truncated", "removed"])
def test_damage_at_the_end_of_the_journal_is_reported(
    cluster: Cluster, make_host: MakeHost, damage: str
) -> None:
    host = make_host("web")
    with cluster.servers_paused():
        append(host.point / "log", LINES)
        host.crash()
    with open(host.spool / "extent", "ab") as extent:
        extent.write(b"garbage" if damage == "truncated" else b"")
    segment = max(host.spool.glob("journal-*"))
    if damage == "removed":
        segment.unlink()
    else:
        segment.write_bytes(segment.read_bytes()[:-2] + (b"??" if damage == "overwritten" else b""))
    assert "corrupt" in cluster.cli("spool", "ls", host.spool, check=False).stderr
    host.mount()
    assert umount(host, *WAIT)[0] == REFUSED
    (host.spool / "refused" / "lost").unlink()
    host.mount()
    assert umount(host, *WAIT)[0] == 0


def test_killed_daemon_with_an_unknown_spool_fails_the_unmount(make_host: MakeHost) -> None:
    host = make_host("web")
    kill_mount({"pid": host.pid, "daemon_pid": daemon_of(host.pid)})
    wait_until(lambda: mount_state(host) == "dead")
    for link in Path("/run/appendfs").glob("spool-*"):  # as if the daemon could not create it
        with contextlib.suppress(FileNotFoundError):
            if link.readlink() == host.spool:
                link.unlink()
    assert umount(host)[0] == IN_DOUBT


@pytest.mark.slow
def test_snapshot_with_a_part_of_the_backlog_dismisses_nothing(
    cluster: Cluster, make_host: MakeHost, tmp_path: Path
) -> None:
    use_up_quota(cluster)
    host = make_host("web")
    append(host.point / "web" / "log", LINES)
    with host.paused():
        shutil.copytree(host.spool, tmp_path / "snapshot", ignore=shutil.ignore_patterns("*.tmp"))
    append(host.point / "web" / "log", LINES)
    wait_until(lambda: cluster.admin_status()["spools"]["bytes"] == 2 * len(LINES))
    await_states(cluster, "stuck")
    host.crash()
    shutil.rmtree(host.spool)
    (tmp_path / "snapshot").rename(host.spool)
    cluster.cli("quota", "set", "/web", "--bytes", "1G")
    host.mount()
    wait_until(lambda: "earlier" not in (host.spool / "spool").read_text(), PATIENCE)
    assert cluster.cli("cat", "/web/log").stdout == LINES
    await_states(cluster, "silent", "empty")


def test_killed_daemon_fails_the_unmount(cluster: Cluster, make_host: MakeHost) -> None:
    use_up_quota(cluster)
    host, idle = make_host("web"), make_host("idle")
    append(host.point / "web" / "log", LINES)
    for one in (host, idle):
        kill_mount({"pid": one.pid, "daemon_pid": daemon_of(one.pid)})
        wait_until(lambda: mount_state(one) == "dead")
    assert umount(idle, *WAIT)[0] == IN_DOUBT
    code, said = umount(host)
    assert (code, said["was_dead"], said["spooled_bytes"]) == (UNAVAILABLE, True, len(LINES))


def test_refused_records_count_until_they_are_removed(
    cluster: Cluster, make_host: MakeHost
) -> None:
    use_up_quota(cluster)
    host = make_host("web")
    append(host.point / "web" / "log", LINES)
    wait_until(lambda: cluster.cli("seal", "/web/log", check=False).returncode == 0)
    code, said = umount(host, *WAIT)
    assert (code, said["refused_bytes"]) == (REFUSED, len(LINES))
    wait_until(
        lambda: cluster.json("admin", "sessions", "--spools")[0]["refused_bytes"] == len(LINES))
    host.mount()
    for saved in (host.spool / "refused").iterdir():
        saved.unlink()
    assert umount(host)[0] == 0
    await_states(cluster)


@pytest.mark.slow
def test_lost_hosts_are_named_until_dismissed_and_still_deliver(
    cluster: Cluster, make_host: MakeHost
) -> None:
    use_up_quota(cluster)
    host, idle = make_host("web"), make_host("idle")
    append(host.point / "web" / "log", LINES)
    idle.crash()
    await_states(cluster, "stuck", "silent")
    wait_until(lambda: HOST in spool_problems(cluster).get("spools-stuck", ""))
    host.crash()
    cluster.restart("master")

    await_states(cluster, "silent", "silent")
    lost, _ = cluster.json("admin", "sessions", "--undelivered")
    assert (lost["host"], lost["spooled_bytes"]) == (HOST, len(LINES)) and lost["waiting_since"]
    assert f"{HOST} ({len(LINES)} B), {HOST}:" in spool_problems(cluster)["spools-silent"]
    assert HOST in cluster.cli("admin", "sessions", "--undelivered").stdout
    assert f"<bdi>{HOST}</bdi>" in get(cluster.master, "/clients")[1]
    metrics = get(cluster.master, "/metrics")[1]
    assert 'appendfs_spools{state="silent"} 2\n' in metrics
    assert f'appendfs_spools_host_bytes{{host="{HOST}",state="silent"}} {len(LINES)}\n' in metrics

    assert cluster.cli("admin", "sessions", "dismiss", "unknown", check=False).returncode == 3
    assert cluster.json("admin", "sessions", "dismiss", HOST)["dismissed"] == 2
    assert not spool_problems(cluster)
    cluster.cli("quota", "set", "/web", "--bytes", "1G")
    host.mount()
    assert host.spool_stats()["client_id"] == lost["client_id"]
    assert umount(host, *WAIT)[0] == 0
    assert cluster.cli("cat", "/web/log").stdout == LINES

"""An incident on the fleet of README.md: when lines were written, and whose lines are missing."""

import contextlib
import os
import random
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from archive.sites import MakeCluster
from cluster import APPENDFS, Cluster, environment
from harness.fleet import TOP, Fleet, readme_fleet
from harness.console import console_of
from harness.here import Here
from harness.joined_host import JoinedHost, invite_by_name, invite_hosts, problems
from harness.logs import append_synced, opened, rotate
from harness.processes import paused
from harness.timeline import at, now_ms, read_times, to_ms
from harness.whole_logs import app_log, rotated
from tools import daemon, run, wait_until

FOLLOWERS = {"grep": ("grep", "-r", "--follow", "started", TOP),
             "tail": ("tail", "-F", f"{TOP}/*/app.log")}


@pytest.fixture(name="fleet", scope="module")
def make_fleet() -> Iterator[tuple[Cluster, Fleet]]:
    with readme_fleet() as both:
        yield both


def test_requests_are_merged_in_their_order_across_hosts(fleet: tuple[Cluster, Fleet]) -> None:
    cluster, hosts = fleet
    written = []
    with contextlib.ExitStack() as stack:
        mounts = [stack.enter_context(hosts.host(name)) for name in ("web1", "pay1", "db1")]
        logs = [stack.enter_context(opened(mount.point / "app.log")) for mount in mounts]
        for request in range(30):
            for step, log in enumerate(logs):
                written.append(f"id={request} step={step}")
                os.write(log, f"{written[-1]}\n".encode())
                time.sleep(0.003)  # the time that the request takes to the next host
        for log in logs:
            os.fsync(log)
    for form in ("--since", "24h", "--merge"), ("--last", "100"):
        found = cluster.cli("grep", "-rh", *form, "id=", TOP)
        assert (found.stdout.splitlines(), found.stderr) == (written, "")


def test_append_command_stamps_its_lines(here: Here) -> None:
    before = now_ms()
    log = app_log(here, "one\n")
    (line,) = read_times(here.cluster, "one", log)
    ms = to_ms(line["time"])
    assert before <= ms <= now_ms() and abs(to_ms(line["arrival"]) - ms) < 90_000
    for since, until, text in (ms, ms + 1, "one\n"), (ms - 1, ms, ""), (ms + 1, ms + 2, ""):
        assert here.cluster.cli("cat", "--since", at(since), "--until", at(until),
                                log).stdout == text


@pytest.mark.parametrize("form", [(), ("--merge",), ("--last", "5"), ("--since", "30d")])
def test_imported_line_has_the_time_of_its_file(
    here: Here, tmp_path: Path, form: tuple[str, ...]
) -> None:
    mtime = int(time.time()) - 7 * 24 * 3600
    for number in range(10):
        (tmp_path / f"app.log.{number}").write_text("ERROR last week\n")
        os.utime(tmp_path / f"app.log.{number}", (mtime, mtime))
    here.cluster.cli("put", "-rp", tmp_path, f"{here.name}/old")
    found = here.cluster.cli("grep", "-r", "--timestamps", *form, "ERROR", here.name)
    assert {to_ms(line.split()[0]) for line in found.stdout.splitlines()} == {mtime * 1000}
    (warning,) = found.stderr.splitlines()
    assert "is imported" in warning and "9 other files" in warning


@pytest.mark.parametrize("count", ["1", "100"])
def test_last_names_a_gap_however_many_lines_match(here: Here, count: str) -> None:
    app_log(here, "ERROR 1\n", "ERROR 2\n", "ERROR 3\n", "")
    rotated(here)[-1].unlink()
    found = here.cluster.cli("grep", "-rh", "--last", count, "ERROR", here.name)
    assert found.stdout.endswith("ERROR 2\n") and "lines may be missing" in found.stderr


@pytest.mark.parametrize("form", [(), ("--merge",), ("--last", "5"), ("--since", "1h"), ("-c",)])
def test_file_in_an_unknown_format_is_named(here: Here, form: tuple[str, ...]) -> None:
    append_synced(here.m / "app.log.1.br", b"\x1b" + random.Random(1).randbytes(20_000))
    append_synced(here.m / "app.log", "fine\n")
    found = here.cluster.cli("grep", "-r", *form, "9f86d081884c", here.name, check=False)
    (warning,) = found.stderr.splitlines()
    assert found.returncode == 1 and "app.log.1.br: is neither text nor" in warning


def test_denied_files_are_summed_up_by_every_search(
    fleet: tuple[Cluster, Fleet], tmp_path: Path
) -> None:
    cluster = fleet[0]
    (cluster.m / "mixed").mkdir()
    for number in range(7):
        append_synced(cluster.m / "mixed" / f"{number}.log", "started\n")
        (cluster.m / "mixed" / f"{number}.log").chmod(0o600 if number else 0o644)
    invite = ("admin", "invite", "mount", "--directory", "/mixed", "--rights", "read")
    cluster.join(cluster.cli(*invite).stdout, "reader")
    variables = environment(APPENDFS_MASTER=cluster.master, **cluster.identity("reader"))
    for command in ("grep", "started"), ("grep", "--last", "9", "started"), ("tail",):
        done = run(APPENDFS, *command, "--since", "1h", "/*.log", env=variables, check=False)
        (error,) = done.stderr.splitlines()
        assert "likewise for 5 other paths" in error and done.returncode != 0
    with open(tmp_path / "errors", "wb") as file, daemon(
        APPENDFS, "grep", "-r", "--follow", "started", "/", env=variables, stderr=file
    ):
        wait_until(lambda: "likewise for 5 other paths" in (tmp_path / "errors").read_text())


@contextlib.contextmanager
def following(cluster: Cluster, output: Path, *command: str) -> Iterator[Path]:
    variables = environment(APPENDFS_MASTER=cluster.master, **cluster.identity())
    with open(output, "wb") as file, daemon(
        APPENDFS, *command, "--since", "1h", env=variables, stdout=file, stderr=file
    ):
        wait_until(lambda: "started" in output.read_text())
        yield output


@pytest.mark.slow
def test_search_names_a_silent_host(make_cluster: MakeCluster, tmp_path: Path) -> None:
    cluster = make_cluster(mounts=1, settings={"APPENDFS_SESSION_TIMEOUT": "6s"})
    hosts = Fleet(cluster)
    reader = cluster.cli("admin", "invite", "mount", "--directory", TOP, "--rights", "read").stdout
    cluster.join(reader, "reader")

    def said(*arguments: str) -> str:
        return str(cluster.cli("grep", "-r", "ERROR", *arguments, check=False).stderr)

    hosts.enrol("web1")
    web2 = JoinedHost(cluster, "web2").start(hosts.token)
    try:
        web2.log("started\n")
        wait_until(lambda: cluster.cli("grep", "-r", "started", TOP))
        with contextlib.ExitStack() as stack:
            followers = [stack.enter_context(following(cluster, tmp_path / name, *command))
                         for name, command in FOLLOWERS.items()]
            stack.enter_context(paused(cluster.json("mount-stats", web2.point)["daemon_pid"]))
            wait_until(lambda: "missing from web2" in problems(cluster, "spools-silent"))
            for form in ("--since", "10m", TOP), ("--last", "5", TOP), (f"{TOP}/*/app.log",):
                assert "missing from host web2, which is silent" in said(*form), form
            assert "web2" not in said(f"{TOP}/web1") + said("--until", "1h ago", TOP)
            found = run(APPENDFS, "grep", "-r", "ERROR", "/", check=False, env=environment(
                APPENDFS_MASTER=cluster.master, **cluster.identity("reader")))
            assert "appendfs: /web2: lines may be missing from host web2" in found.stderr
            with console_of(cluster.master, cluster.identity()) as console:
                for page in "matches", "download":
                    assert "missing from host web2" in console.get(page, q="ERROR", path=TOP)[1]
            for output in followers:
                wait_until(lambda: output.read_text().count("missing from host web2") == 1)
        wait_until(lambda: said(TOP) == "")
    finally:
        web2.run_hook(check=False)


@pytest.mark.slow
def test_retired_host_that_returns_counts_as_undelivered(make_cluster: MakeCluster) -> None:
    cluster = make_cluster(mounts=1)
    host = JoinedHost(cluster, "web3").start(invite_hosts(cluster, TOP, 10, "--retire-after", "2s"))
    host.log("friday\n")
    host.run_hook()
    wait_until(lambda: "retired" in cluster.cli("admin", "events").stdout)
    host.mount()
    try:
        host.log("monday\n")
        wait_until(lambda: "missing from web3" in problems(cluster, "credentials"))
        assert cluster.admin_status()["health"] == "degraded"
        assert "web3 is refused" in cluster.cli("admin", "events").stdout
        found = cluster.cli("grep", "-r", "--since", "1h", "monday", TOP, check=False)
        assert "host web3, which the cluster refuses" in found.stderr
        host.join(invite_by_name(cluster, "web3"))
        wait_until(lambda: cluster.cli("grep", "-r", "monday", TOP).stderr == "")
        wait_until(lambda: cluster.admin_status()["health"] == "ok")
    finally:
        host.run_hook(check=False)


@pytest.mark.slow
def test_damaged_times_cost_no_line(make_cluster: MakeCluster) -> None:
    cluster = make_cluster(mounts=1)
    with opened(cluster.m / "app.log") as log:
        for number in range(4200):
            os.write(log, f"line {number}\n".encode())
            time.sleep(0.001)  # gives each line a stamp of its own
    path = rotate(cluster, "/app.log")
    cluster.sync_chunks()
    lines = read_times(cluster, "line", path)
    times = ("--since", at(to_ms(lines[2000]["time"])), "--until", at(to_ms(lines[2010]["time"])))
    exact = cluster.cli("cat", *times, path).stdout
    assert "line 2005\n" in exact and exact.count("\n") < 20
    first, second, third = cluster.dir.glob("cs?/chunks/*/*.times")
    first.unlink()
    second.write_bytes(b"damaged")
    # Each client picks its own first replica, and skips one that responds too slowly.
    wait_until(lambda: all(cluster.cli("cat", *times, path).stdout == exact for _ in range(8)))
    third.write_bytes(bytes(third.stat().st_size))
    for command in ("cat",), ("grep", "line"), ("grep", "--merge", "line"):
        done = cluster.cli(*command, *times, path)
        assert set(exact.splitlines()) <= set(done.stdout.splitlines())
        assert "times of some lines are" in done.stderr
    assert cluster.cli("grep", "--merge", "line", path).stdout.count("\n") == len(lines)
    assert cluster.admin_status()["health"] == "ok"

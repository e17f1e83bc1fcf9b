"""Any one of three masters may fail, so every subcommand and every background job works without it.

The leader is killed before the cluster has used any feature. So each first use, and each job, is up
to a leader that cannot ask the dead master what it supports. Only a change of CAs that would lock
that master out waits for it.
"""

import contextlib
import re
import shlex
import shutil
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from archive.buckets import FakeBucket, rebuild_files, write_archive_file
from archive.sites import await_tier
from cluster import PATIENCE, Cluster, environment
from harness.console import console_of
from harness.here import Here
from harness.logger_mount import logger_mount
from harness.logs import append_synced, opened, rotated_files, write_synced
from harness.master_data import MASTER
from promises.commands import PROGRAMS, options_below
from tools import daemon, run, wait_until

pytestmark = pytest.mark.several_masters

UNHEALTHY = 7
LINE = "a line\n"
KEPT_REVOKED = 1000  # kKeepRevoked in master/state/identity_table.h

# Each row runs in a new directory {dir} with the file {log}, and undoes what would disturb others.
# {root} is the option for the leader's local socket.
COMMANDS = [
    "append {log}",
    "cat {log}; getrange {log} 0 1; grep -r line {dir}; tail {log}",
    "df {dir}; du {dir}; ls -l {dir}; stat {log}",
    "get {log} {local}; put {local} {dir}/copy",
    "mkdir {dir}/new; mv {log} {dir}/new; rm -r {dir}/new",
    "quota set {dir} --files 9; quota get {dir}; quota ls; quota rm {dir}",
    "trash keep 1d; rm {log}; trash ls; trash restore {log}; trash purge --all; trash keep off",
    "compress {dir} on",
    "seal {log}",
    "retain {dir} 1s; {root} retain {dir} off",
    "expire {dir} --after 30d --above 500G",
    "expire {dir} --above 20G --each",
    "rotate {dir} --every 1d --above 1G",
    "archive {dir}; archive sync; archive verify",
    "archive check; archive status; archive accept-loss --yes-lose-data",
    "{root} archive take-over",
    "admin backup {local}",
    "admin balance; admin disks; admin pressure; admin repair; admin safe-mode; admin servers",
    "admin config set scrub-rate 10M; admin config get; admin config reset scrub-rate",
    "admin events; admin top --once",
    "admin file {log}; admin trace {log}; admin fsck --read {dir}; admin scrub --now",
    "admin maintenance 1 --for 1m; admin maintenance 1 --end",
    "admin quarantine; admin restored",
    "admin sessions; admin sessions dismiss --all",
    "admin masters; admin masters add",
    "admin authority; admin close; admin identities; admin invites",
    "admin invite operator; admin invite server; admin invite mount",
    "admin invite mount --directory {dir} --rights append",
    "admin invite mount --directory {dir} --rights read --read-as 65534:4",
    "admin invite mount --directory {dir} --rights append --per-host --retire-after 1d",
]
EXCLUDED = {
    "only groups other subcommands": [
        "admin", "admin config", "cluster", "cluster-name", "quota", "spool", "trash"],
    "edits a local file": ["cluster-name add", "cluster-name list", "cluster-name remove"],
    "manages local processes": [
        "cluster env", "cluster kill", "cluster start", "cluster status", "cluster stop"],
    "asks only the kernel or a local spool": ["abort", "mounts", "spool cat", "spool drop",
                                              "spool ls"],
    "only appends to a file on a mount": ["copy-journal"],
}
WITH_OWN_TEST: set[str] = set()


def covers(*subcommands: str) -> Callable[[Callable[..., None]], Callable[..., None]]:
    """Marks a test of subcommands that need more preparation than a row of COMMANDS has."""
    WITH_OWN_TEST.update(subcommands)
    return lambda test: test


@contextlib.contextmanager
def without_first_leader(**arguments: Any) -> Iterator[Cluster]:
    with contextlib.closing(Cluster(masters=3, **arguments)) as cluster:
        wait_until(lambda: cluster.all_masters_vote(3), PATIENCE)
        first = wait_until(cluster.leader, PATIENCE)
        cluster.kill(cluster.name_of_server(first))
        cluster.disturbed = False  # or the next test would wait for that master
        wait_until(lambda: cluster.leader() not in (None, first), PATIENCE, "another master leads")
        wait_until(lambda: not cluster.master_states()[first]["reachable"], PATIENCE)
        cluster.wait_safe_mode_left()
        yield cluster


@pytest.fixture(scope="module", name="bucket")
def fixture_bucket() -> Iterator[FakeBucket]:
    bucket = FakeBucket()
    with bucket.running():
        yield bucket


@pytest.fixture(scope="module", name="cluster")
def fixture_cluster(bucket: FakeBucket,
                    tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    archive = tmp_path_factory.mktemp("archive") / "archive.conf"
    bucket.objects.clear()  # of the cluster that a failed test has ended
    write_archive_file(archive, bucket.settings())
    settings = {"APPENDFS_ARCHIVE": str(archive), "APPENDFS_GRANT_KEY_PERIOD": "3"}
    with without_first_leader(settings=settings) as cluster:
        cluster.cli("admin", "config", "set", "park-after", "1s")  # jobs wait for idle chunks
        yield cluster


def dead_master(cluster: Cluster) -> str:
    (dead,) = [address for address, one in cluster.master_states().items() if not one["reachable"]]
    return str(dead)


def as_root(cluster: Cluster) -> list[str]:
    leader = cluster.process(cluster.name_of_server(cluster.leader()))
    return ["--master", f"unix:{leader['data_dir']}/admin.sock"]


def invite_guest(cluster: Cluster, directory: str, *options: str) -> str:
    return str(cluster.cli("admin", "invite", "mount", "--directory", directory, "--rights",
                           "append", *options).stdout)


def identities(cluster: Cluster) -> dict[str, dict[str, Any]]:
    return {one["name"]: one for one in cluster.json("admin", "identities")["identities"]}


def spools(cluster: Cluster) -> set[int]:
    return {one["client_id"] for one in cluster.json("admin", "sessions", "--spools")}


def test_every_subcommand_is_tested_or_excluded() -> None:
    lines = options_below(PROGRAMS["appendfs"], ())
    subcommands = {found[1] for line in lines
                   if (found := re.fullmatch(r"appendfs((?: [a-z][a-z-]*)+)", line))}
    subcommands = {one.strip() for one in subcommands}
    steps = [f"{step} ".removeprefix("{root} ") for row in COMMANDS for step in row.split("; ")]
    tested = WITH_OWN_TEST | {
        max((one for one in subcommands if step.startswith(f"{one} ")), key=len) for step in steps}
    excluded = {one for group in EXCLUDED.values() for one in group}
    assert subcommands - tested == excluded
    assert tested <= subcommands


@pytest.mark.parametrize("row", COMMANDS)
def test_command_works(here: Here, tmp_path: Path, row: str) -> None:
    append_synced(here.m / "log", LINE)
    root = shlex.join(as_root(here.cluster)) if "{root}" in row else ""
    for step in row.split("; "):
        line = step.format(dir=here.name, log=f"{here.name}/log", local=tmp_path / "f", root=root)
        here.cluster.cli(*shlex.split(line), input=LINE)


@covers("admin status", "console")
def test_status_names_the_dead_master(cluster: Cluster) -> None:
    dead = dead_master(cluster)
    wait_until(lambda: any(dead in reason for reason in cluster.admin_status()["reasons"]))
    assert cluster.cli("admin", "status", check=False).returncode == UNHEALTHY
    with console_of(cluster.master, cluster.identity()) as console:
        status, page = console.get("")
        assert status == 200 and dead in page


@covers("join", "admin identities rm", "admin invites rm")
def test_host_joins_and_is_revoked(cluster: Cluster) -> None:
    cluster.join(cluster.cli("admin", "invite", "mount").stdout, "revoked")
    cluster.cli("admin", "identities", "rm", "revoked")
    assert identities(cluster)["revoked"]["state"] == "ended"
    cluster.cli("admin", "invites", "rm", cluster.json("admin", "invite", "mount")["invitation"])


@covers("admin identities change")
def test_guest_gets_other_rights(here: Here) -> None:
    here.cluster.join(invite_guest(here.cluster, here.name), "guest")
    here.cluster.cli("admin", "identities", "change", "guest", "--rights", "write")


@covers("mount-restart", "mount-stats", "umount")
def test_host_mounts_and_logs(here: Here) -> None:
    cluster = here.cluster
    with logger_mount(cluster, "host", here.name) as host:
        append_synced(host.point / "log", LINE)
        cluster.cli("mount-restart", host.point)
        append_synced(host.point / "log", LINE)
        cluster.cli("umount", "--wait", "1m", host.point)
    assert (here.m / "log").read_text() == LINE * 2


@covers("admin sessions end-spool")
def test_session_of_a_spool_is_ended(cluster: Cluster) -> None:
    known = spools(cluster)
    with cluster.mounted(f"spool={cluster.dir}/ended-spool"):
        (spool,) = wait_until(lambda: spools(cluster) - known)
        cluster.cli("admin", "sessions", "end-spool", spool, "--yes")


def test_logs_are_rotated(here: Here) -> None:
    here.cluster.cli("rotate", here.name, "--above", "1B")
    with opened(here.m / "app.log") as log:
        write_synced(log, LINE.encode())
        wait_until(lambda: rotated_files(here.m / "app.log"), PATIENCE)


def test_files_expire(here: Here) -> None:
    here.cluster.cli("append", f"{here.name}/old", input=LINE)
    here.cluster.cli("expire", here.name, "--after", "1s", "--yes")
    wait_until(lambda: not list(here.m.iterdir()), PATIENCE)


@pytest.mark.slow
def test_trash_is_emptied(here: Here) -> None:
    cluster, path = here.cluster, f"{here.name}/log"
    cluster.cli("append", path, input=LINE)
    cluster.cli("trash", "keep", "4s")
    cluster.cli("rm", path)
    assert path in cluster.cli("trash", "ls").stdout
    wait_until(lambda: path not in cluster.cli("trash", "ls").stdout, PATIENCE)
    cluster.cli("trash", "keep", "off")


@pytest.mark.slow
def test_files_are_archived(here: Here, bucket: FakeBucket) -> None:
    cluster, path = here.cluster, f"{here.name}/log"
    cluster.cli("archive", here.name, "--cold-after", "1s")
    cluster.cli("admin", "config", "set", "archive-period", "1s")
    cluster.cli("append", path, input=LINE)
    await_tier(cluster, path, "cold")
    cluster.cli("admin", "config", "reset", "archive-period")
    cluster.cli("archive", "sync")
    assert rebuild_files(bucket.objects)[path] == LINE.encode()


def test_retained_files_get_digests(here: Here) -> None:
    cluster, path = here.cluster, f"{here.name}/log"
    cluster.cli("retain", here.name, "1h", "--yes")
    cluster.cli("append", path, input=LINE)
    cluster.cli("seal", path)
    wait_until(lambda: "sha256" in cluster.admin_file(path)["chunks"][0], PATIENCE)
    cluster.cli(*as_root(cluster), "retain", here.name, "off")


@pytest.mark.slow
def test_stopped_host_is_retired(here: Here) -> None:
    cluster = here.cluster
    cluster.join(invite_guest(cluster, here.name, "--per-host", "--retire-after", "1s"), "retired")
    with logger_mount(cluster, "retired", identity="retired") as host:
        append_synced(host.point / "log", LINE)
        cluster.cli("umount", "--wait", "1m", host.point)
    wait_until(lambda: identities(cluster)["retired"]["host_state"] == "retired", PATIENCE)


def test_grant_keys_are_rotated(here: Here) -> None:
    def grant_keys() -> list[str]:
        return re.findall(r"grant-keys: .*", (here.cluster.dir / "cs1/identity.pem").read_text())

    invite_guest(here.cluster, here.name)  # creates the first key
    before = wait_until(grant_keys, PATIENCE)
    wait_until(lambda: grant_keys() != before, PATIENCE, "the chunkserver has a new grant key")


def test_identity_keys_are_rotated(cluster: Cluster) -> None:
    def certificate(file: Path) -> str:
        return file.read_text().partition("BEGIN CERTIFICATE")[2].partition("END")[0]

    names = [cluster.name_of_server(cluster.leader()), "cs1"]
    files = [cluster.dir / name / "identity.pem" for name in names]
    before = {file: certificate(file) for file in (*files, cluster.dir / "identities/mount1.pem")}
    cluster.cli("admin", "config", "set", "key-period", "5s")
    wait_until(lambda: all(certificate(file) != old for file, old in before.items()), PATIENCE,
               "a master, a chunkserver and a mount have new keys")
    cluster.cli("admin", "config", "reset", "key-period")


@pytest.mark.slow
@pytest.mark.seconds(900)
def test_revoked_identities_are_forgotten() -> None:
    def join_and_revoke(name: str) -> None:
        cluster.join(token, name)
        cluster.cli("admin", "identities", "rm", name)

    with without_first_leader() as cluster, ThreadPoolExecutor(4) as pool:
        token = cluster.cli("admin", "invite", "mount", "--uses", KEPT_REVOKED + 1).stdout
        join_and_revoke("oldest")
        assert "oldest" in identities(cluster)
        list(pool.map(join_and_revoke, (f"host{number}" for number in range(KEPT_REVOKED))))
        assert "oldest" not in identities(cluster)


@pytest.mark.slow
@covers("admin authority replace")
def test_ca_rotation_begins() -> None:
    """It ends only when the dead master has learnt the new CA, or has been removed."""
    with without_first_leader() as cluster:
        cluster.cli("admin", "authority", "replace")
        assert cluster.json("admin", "authority", check=False)["step"] != "in-use"


@pytest.mark.slow
def test_first_ca_waits_for_the_master_that_it_would_lock_out() -> None:
    with without_first_leader(closed=False) as cluster:
        dead = dead_master(cluster)
        refused = cluster.cli("admin", "invite", "viewer", check=False)
        assert refused.returncode != 0 and f"could lock out master {dead}" in refused.stderr
        cluster.cli("admin", "masters", "remove", "--yes", dead)
        cluster.join(cluster.cli("admin", "invite", "viewer").stdout, "viewer")
        assert "viewer" in identities(cluster)


@pytest.mark.slow
def test_external_ca_waits_aloud_for_the_master_that_it_would_lock_out(tmp_path: Path) -> None:
    def issue(name: str, *options: str) -> None:
        (tmp_path / name).mkdir()
        run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
            "-nodes", "-subj", f"/CN={name}", "-keyout", "tls.key", "-out", "tls.crt", *options,
            cwd=tmp_path / name)
        shutil.copy(tmp_path / "ca/tls.crt", tmp_path / name / "ca.crt")

    issue("ca")
    with without_first_leader() as cluster, contextlib.ExitStack() as stack:
        uuid = (cluster.dir / "master1/cluster").read_text().strip()
        dead = dead_master(cluster)
        masters = [one for one in cluster.status()["processes"]
                   if one["role"] == "master" and one["state"] != "dead"]
        for master in masters:
            name = master["name"]
            issue(name, "-CA", "../ca/tls.crt", "-CAkey", "../ca/tls.key",
                  "-addext", "basicConstraints=CA:FALSE",
                  "-addext", f"subjectAltName=URI:appendfs://{uuid}/master/{name}")
            cluster.lose_power(name)
            stack.enter_context(daemon(
                MASTER, "--data-dir", master["data_dir"], "--listen", master["address"],
                "--http", "none", "--identity", tmp_path / name, env=environment()))

        def ask_leader(*arguments: str) -> str:
            return "".join(cluster.cli("--master", f"unix:{one['data_dir']}/admin.sock", "admin",
                                       *arguments, check=False).stdout for one in masters)

        wait_until(lambda: f"could lock out master {dead}" in ask_leader("status"), PATIENCE)
        ask_leader("masters", "remove", "--yes", dead)
        wait_until(lambda: "authority-added" in ask_leader("events", "--json"), PATIENCE)


@pytest.mark.slow
@covers("admin masters lead", "admin masters remove", "archive forget")
def test_leader_changes_and_the_dead_master_is_removed() -> None:
    with without_first_leader() as cluster:
        cluster.cli("archive", "forget")  # needs a cluster that runs without --archive
        leader, states, dead = cluster.leader(), cluster.master_states(), dead_master(cluster)
        cluster.cli("admin", "masters", "lead")
        wait_until(lambda: cluster.leader() not in (None, leader), PATIENCE)
        cluster.cli("admin", "masters", "remove", "--yes", dead)
        assert set(cluster.master_states()) == set(states) - {dead}


@pytest.mark.slow
@covers("admin drain", "admin forget", "admin force-seal", "cluster restart")
def test_chunkservers_are_replaced_and_lost() -> None:
    with without_first_leader(chunkservers=4) as cluster:
        cluster.restart("cs1")
        leaving = cluster.process("cs4")["address"]
        cluster.cli("admin", "drain", leaving, "--wait")
        cluster.kill("cs4", "TERM")
        wait_until(lambda: cluster.admin_status()["servers_alive"] == 3, PATIENCE)
        cluster.cli("admin", "forget", leaving)

        cluster.cli("append", "/log", input=LINE)
        cluster.lose_power("cs1", "cs2")
        wait_until(lambda: cluster.admin_status()["servers_alive"] == 1, PATIENCE)
        wait_until(lambda: cluster.cli("admin", "force-seal", "/log", "--yes-lose-data"), PATIENCE)
        assert cluster.cli("cat", "/log").stdout == LINE

"""The hosts that a release left behind continue with today's programs, and take the steps of
docs/operations/upgrade.md (make_stored_hosts.py)."""

import contextlib
from pathlib import Path

import pytest

from cluster import APPENDFS, PATIENCE, environment
from harness.fleet import WWW_DATA, Fleet
from harness.joined_host import problems
from harness.logger_mount import logger_mount
from harness.logs import contents
from promises.make_stored_hosts import (
    DELIVERED, EACH_BYTES, KILLED, POOL, POOL_HOST, POOL_READER, RETIRED, ROTATED_AT, SERVICE,
    SERVICE_BYTES, SERVICE_DAYS, STOPPED, WRITTEN, log_lines,
)
from promises.make_stored_rotated import lines
from promises.stored_cluster import MADE_AT, RELEASES, StoredCluster, private_network
from tools import run, wait_until

pytestmark = pytest.mark.several_masters

ARCHIVES = [path for release in RELEASES for path in release.glob("hosts.tar.xz")]
WITH_POOL = [path for path in ARCHIVES if path.parent.name != "0.5.0"]
WITH_PATTERN = [path for path in WITH_POOL if path.parent.name != "0.6.0"]


@pytest.mark.parametrize("stored", ARCHIVES, ids=lambda path: path.parent.name)
def test_hosts_keep_their_directories_and_lines(stored: Path) -> None:
    with private_network(), contextlib.closing(StoredCluster(stored, MADE_AT)) as cluster:
        wait_until(lambda: cluster.all_masters_vote(3), PATIENCE)
        assert all(name in problems(cluster, "unsafe-guests") for name in (KILLED, STOPPED))
        quotas = [10**6] * (4 if stored in WITH_POOL else 3)
        wait_until(lambda: [one["max_files"] for one in cluster.json("quota", "ls")] == quotas)
        ends = {KILLED: WRITTEN, STOPPED: DELIVERED, RETIRED: DELIVERED}
        for name in KILLED, STOPPED:
            with logger_mount(cluster, name, identity=name, options="local_lock") as host:
                log_lines(host, ends[name], ends[name] + 1)
                host.await_drained()
                cluster.cli("admin", "identities", "change", name, "--owner", "none")
                wait_until(lambda: run("chown", "root:root", host.point)
                           and (cluster.m / "hosts" / name).stat().st_uid == 0, PATIENCE)
                log_lines(host, ends[name] + 1, ends[name] + 2)
                cluster.cli("umount", "--wait", "1m", host.point)
            ends[name] += 2
        assert not problems(cluster, "unsafe-guests")

        for name, end in ends.items():
            log = cluster.m / "hosts" / name / "app.log"
            assert contents(log) == [lines(name, 0, ROTATED_AT).encode(),
                                     lines(name, ROTATED_AT, end).encode()]
            assert log.stat().st_uid == WWW_DATA
        found = cluster.cli("grep", "-rh", "--since", "2020-01-01", "line 99 ", "/hosts").stdout
        assert found == "".join(lines(name, 99, 100) for name in sorted(ends))
        assert not list(cluster.dir.glob("spool*/refused/*"))

        with Fleet(cluster).host("web4") as host:  # also sets today's rules
            assert not list(host.point.glob("app.log*"))
        assert cluster.json("admin", "fsck", "--read")["well"]


@pytest.mark.parametrize("stored", WITH_POOL, ids=lambda path: path.parent.name)
def test_pool_keeps_its_limit_its_host_and_its_reader(stored: Path) -> None:
    with private_network(), contextlib.closing(StoredCluster(stored, MADE_AT)) as cluster:
        wait_until(lambda: cluster.all_masters_vote(3), PATIENCE)
        rules = cluster.json("expire", POOL)["directories"]
        assert [one["each_bytes"] for one in rules if one["path"] == POOL] == [EACH_BYTES]
        identities = {one["name"]: one for one in cluster.json("admin", "identities")["identities"]}
        assert identities[POOL_HOST]["host_state"] == "stopped"  # and not yet retired
        with logger_mount(cluster, POOL_HOST, identity=POOL_HOST) as host:
            assert (host.point / "auth.log").read_text() == lines("auth.log", 0, 1)
            log_lines(host, DELIVERED, WRITTEN)
            cluster.cli("umount", "--wait", "1m", host.point)

        reader = environment(APPENDFS_MASTER=cluster.master, **cluster.identity(POOL_READER))
        log = run(APPENDFS, "cat", f"/{POOL_HOST}/app.log", env=reader)
        assert log.stdout == lines(POOL_HOST, 0, WRITTEN)
        private = run(APPENDFS, "cat", f"/{POOL_HOST}/auth.log", env=reader, check=False)
        assert not private.stdout and "permission denied" in private.stderr.lower()


@pytest.mark.parametrize("stored", WITH_PATTERN, ids=lambda path: path.parent.name)
def test_pattern_keeps_its_rules_and_spooled_lines_their_times(stored: Path) -> None:
    with private_network(), contextlib.closing(StoredCluster(stored, MADE_AT)) as cluster:
        made = max(path.stat().st_mtime for path in cluster.dir.glob(f"spool-{KILLED}/*"))
        wait_until(lambda: cluster.all_masters_vote(3), PATIENCE)
        later = f"{POOL}/later/{SERVICE}"
        cluster.cli("mkdir", "-p", later)
        for directory in f"{POOL}/{POOL_HOST}/{SERVICE}", later:
            expiry, retention = (
                {one["path"]: one for one in cluster.json(verb, directory)["directories"]}
                [f"{POOL}/*/{SERVICE}"] for verb in ("expire", "retain"))
            assert expiry["each_bytes"] == SERVICE_BYTES
            assert retention["keep_seconds"] == SERVICE_DAYS * 86400

        with logger_mount(cluster, KILLED, identity=KILLED) as host:
            host.await_drained()
        found = cluster.cli("grep", "-h", "--until", f"@{int(made) + 2}", "line",
                            f"/hosts/{KILLED}/app.log")
        assert found.stdout == lines(KILLED, 0, WRITTEN)

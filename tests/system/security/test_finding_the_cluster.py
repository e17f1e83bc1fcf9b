"""A host finds its cluster by the cluster's id, through new names, new masters and a restore."""

import contextlib
import fcntl
import json
import re
import shutil
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from cluster import APPENDFS, PATIENCE, STAGE, Cluster, environment, mounts_below
from harness.logs import append_synced
from harness.master_data import lose_the_disk
from harness.processes import has_exited
from tools import daemon, run, wait_until

MASTER = STAGE / "sbin" / "appendfs-master"
MakeCluster = Callable[..., Cluster]
Result = subprocess.CompletedProcess[str]


class Host:
    """A client machine with its own saved identities and spool."""

    def __init__(self, directory: Path) -> None:
        self.point, self.spool, self.config = (directory / x for x in ("mnt", "spool", "config"))
        self.point.mkdir(parents=True)
        self.env = environment(
            XDG_CONFIG_HOME=f"{self.config}/own", APPENDFS_CONFIG_DIR=f"{self.config}/shared"
        )

    def cli(self, *arguments: object, check: bool = True, stdin: str = "") -> Result:
        result: Result = run(APPENDFS, *arguments, env=self.env, check=check, input=stdin)
        return result

    def join(self, cluster: Cluster, role: str = "mount", name: str = "web7") -> None:
        self.cli("join", "--name", name, stdin=cluster.cli("admin", "invite", role).stdout)

    def mount(self, masters: str, check: bool = True) -> Result:
        options = f"logger,spool={self.spool},spool_size=64M,connect_timeout=40s"
        result: Result = run(
            STAGE / "sbin" / "mount.appendfs", masters, self.point, "-o", options, env=self.env,
            check=check,
        )
        return result

    def unmount(self) -> None:
        if mounts_below(self.point):
            pid = json.loads(self.cli("mount-stats", self.point, "--json").stdout)["pid"]
            run("umount", self.point)
            wait_until(lambda: has_exited(pid), PATIENCE)

    def log(self, line: str) -> None:
        append_synced(self.point / "app.log", f"{line}\n".encode())


@pytest.fixture
def host(make_cluster: MakeCluster, tmp_path: Path) -> Iterator[Host]:
    """Depends on `make_cluster`, so that it unmounts before the clusters stop."""
    made = Host(tmp_path / "host")
    yield made
    made.unmount()


def await_lines(cluster: Cluster, *lines: str) -> None:
    def have_arrived() -> bool:
        assert tuple(cluster.cli("cat", "/app.log").stdout.split()) == lines
        return True

    wait_until(have_arrived, PATIENCE)


@contextlib.contextmanager
def foreign_master(address: str, directory: Path) -> Iterator[Callable[..., str]]:
    """Runs a new open cluster at `address`, and yields a function that runs commands there."""

    def cli(*arguments: str) -> str:
        env = environment(APPENDFS_IDENTITY="none", APPENDFS_MASTER=address)
        return str(run(APPENDFS, *arguments, env=env).stdout)

    with daemon(MASTER, "--data-dir", directory, "--listen", address, "--closed=false",
                env=environment()):
        wait_until(lambda: cli("admin", "identities"))
        yield cli


@pytest.mark.slow
@pytest.mark.several_masters
@pytest.mark.parametrize("closed", [True, False])
def test_host_outlives_the_only_master_that_it_names(
    make_cluster: MakeCluster, host: Host, tmp_path: Path, closed: bool
) -> None:
    cluster = make_cluster(mounts=0, closed=closed)
    old, laptop = cluster.master, Host(tmp_path / "laptop")
    if closed:
        host.join(cluster)
        laptop.join(cluster, "operator", "anna")
        old_token = cluster.cli("admin", "invite", "mount").stdout
    host.mount(old)
    host.log("one")
    cluster.grow_masters(3)
    wait_until(lambda: cluster.all_masters_vote(3))
    new = [address for address in cluster.master.split(",") if address != old]
    wait_until(lambda: all(one in (host.spool / "masters").read_text() for one in new))
    laptop.cli("--master", old, "admin", "identities")
    host.unmount()
    name = cluster.name_of_server(old)
    cluster.cli("admin", "masters", "remove", "--yes", old)
    wait_until(lambda: not cluster.process(name)["pid"], what="the removed master exits")
    cluster.master = ",".join(new)
    await_lines(cluster, "one")

    if closed:
        Host(tmp_path / "late").cli("--master", new[0], "join", stdin=old_token)
        wait_until(lambda: "anna" in laptop.cli("--master", old, "admin", "identities").stdout)
        wait_until(lambda: laptop.cli("--master", old, "cat", "/app.log").stdout == "one\n")
    with foreign_master(old, tmp_path / "foreign") as foreign:
        host.mount(old)
        host.log("two")
        await_lines(cluster, "one", "two")
        with open(host.point / "app.log", "ab") as log:
            wait_until(lambda: fcntl.flock(log, fcntl.LOCK_EX) is None)
        if closed:  # The user may mean either cluster, so a command must use neither.
            for command in (["mkdir", "/meant"], ["admin", "identities"]):
                result = laptop.cli("--master", old, "--timeout", "1s", *command, check=False)
                assert result.returncode != 0, result
        assert foreign("ls", "/") == ""
    host.unmount()
    http = ("--data-dir", tmp_path / "foreign", "--listen", "127.0.0.1:0", "--http", old)
    plain_ls = ("--master", old, "--identity", "none", "ls", "/")
    with daemon(MASTER, *http, env=environment()):
        wait_until(lambda: "HTTP" in cluster.cli(*plain_ls, check=False).stderr)
        host.mount(old)
        host.log("three")
        await_lines(cluster, "one", "two", "three")


@pytest.mark.slow
def test_running_mount_ignores_another_cluster_at_its_address(
    make_cluster: MakeCluster, host: Host, tmp_path: Path
) -> None:
    cluster = make_cluster(mounts=0, closed=False)
    host.mount(cluster.master)
    host.log("one")
    await_lines(cluster, "one")
    cluster.kill("master")
    with foreign_master(cluster.master, tmp_path / "foreign") as foreign:
        (host.point / "new").mkdir()
        host.log("two")
        host.unmount()
        assert "separate spool" in host.mount(cluster.master, check=False).stderr
        assert foreign("ls", "/") == ""
    cluster.restart("master")
    host.mount(cluster.master.replace("127.0.0.1", "localhost"))
    await_lines(cluster, "one", "two")


@pytest.mark.slow
def test_host_spools_through_a_restore_but_not_through_its_revocation(
    make_cluster: MakeCluster, host: Host, tmp_path: Path
) -> None:
    cluster = make_cluster(mounts=0)
    rebooted = Host(tmp_path / "rebooted")
    with contextlib.ExitStack() as stack:
        stack.callback(rebooted.unmount)
        for one, name in ((host, "web7"), (rebooted, "web8")):
            one.join(cluster, name=name)
            one.mount(cluster.master)
        rebooted.unmount()
        host.log("before")
        await_lines(cluster, "before")
        stats = ("mount-stats", host.point, "--json")
        wait_until(lambda: json.loads(host.cli(*stats).stdout)["spool"]["bytes"] == 0)
        cluster.cli("admin", "backup", tmp_path / "backup")
        cluster.lose_power("cs1", "cs2", "cs3")
        data = lose_the_disk(cluster, tmp_path / "lost")
        host.log("outage")

        run(MASTER, "--data-dir", data, "--restore", tmp_path / "backup", env=environment())
        # The master is not ready before the chunkservers are back.
        cluster.cli("cluster", "restart", "master", "--dir", cluster.dir, "--wait=1s", check=False)
        invite = ("--master", f"unix:{data}/admin.sock", "admin", "invite", "operator")
        cluster.join(wait_until(lambda: host.cli(*invite).stdout))
        rebooted.mount(cluster.master)
        rebooted.log("rebooted")
        for server in ("cs1", "cs2", "cs3"):
            (cluster.dir / server / "identity.pem").unlink()
        cluster.start()
        host.log("restored")

        host.join(cluster)
        await_lines(cluster, "before", "outage", "restored")
        rebooted.join(cluster, name="web8")
        await_lines(cluster, "before", "outage", "restored", "rebooted")

    cluster.cli("admin", "identities", "rm", "web7", check=False)
    wait_until(lambda: "denied" in run("ls", host.point, check=False).stderr)
    host.unmount()
    assert "revoked" in host.mount(cluster.master, check=False).stderr
    # Without its identity, the host could not tell its cluster from an impostor.
    shutil.rmtree(host.config)
    assert "no identity any more" in host.mount(cluster.master, check=False).stderr


def test_revocation_names_the_identity_of_a_reinstalled_host(cluster: Cluster, host: Host) -> None:
    for name in ("twice-7", "twice", "twice"):
        token = cluster.cli("admin", "invite", "mount").stdout
        host.cli("join", "--replace", "--name", name, stdin=token)
    refusal = cluster.cli("admin", "identities", "rm", "twice", check=False).stderr
    assert "twice-2" in refusal and "twice-7" not in refusal
    (number,) = re.findall(r" twice \(number (\d+)\)", refusal)
    first = cluster.cli("admin", "identities", "rm", number)
    assert "no longer" not in first.stdout and "twice-2" in first.stdout
    assert "twice-2" in cluster.cli("admin", "identities", "rm", "twice", check=False).stderr
    assert cluster.json("admin", "identities", "rm", "twice-2", check=False)["same_name"] == []
    assert "revoked" in host.cli("--master", cluster.master, "ls", "/", check=False).stderr


NAMES_AND_DEFAULTS = """
ip link set lo up
echo '127.0.0.1 localhost files.example admin.example' > hosts
mount --bind hosts /etc/hosts
start() {
  appendfs-master --data-dir "$1" --listen "127.0.0.1:$2" $3 2>> masters.log &
  until appendfs --master "unix:$1/admin.sock" admin identities &> /dev/null; do sleep 0.1; done
}
enrol() {
  appendfs --master "unix:$1/admin.sock" admin invite operator | appendfs join --name "$1"
}
stop() { kill -9 "$1"; wait "$1" || true; }
fails() { ! appendfs --timeout 1s "$@" || exit 1; }

start first 9500 --closed
first=$!
enrol first
appendfs mkdir /in-first
appendfs admin identities | grep 'operator  *first'

start trial 9400 --closed=false
test "$(appendfs ls / && echo empty)" = empty
stop $!

start second 9600
enrol second
fails ls /
appendfs --master files.example:9500 stat /in-first
appendfs --master admin.example:9500 admin identities | grep 'operator  *first'
appendfs --master admin.example:9600 admin identities | grep 'operator  *second'

# A name that has led to a closed cluster is never used without authentication again.
stop $first
start trial 9500 --closed=false
fails --master files.example:9500 ls /
fails --master admin.example:9500 admin identities
"""


@pytest.mark.slow
def test_commands_accept_any_name_of_the_master_or_none(host: Host, tmp_path: Path) -> None:
    run(
        "unshare", "--net", "--pid", "--kill-child", "--mount-proc", "bash", "-exc",
        NAMES_AND_DEFAULTS, cwd=tmp_path, timeout=150,
        env={**host.env, "PATH": f"{STAGE}/bin:{STAGE}/sbin:{host.env['PATH']}"},
    )

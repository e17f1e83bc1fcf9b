"""The fault matrix for masters: each file of a data directory, with each kind of damage.

A cluster is built once per setup and crashed. Each cell starts it again from a copy of that state.
"""

import re
import shutil
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest

from chaos import network
from chaos.hosts import Hosts
from faults.cells import DAMAGES, damage, sample
from harness.master_data import replace_directory
from tools import wait_until

ROCKSDB = ("CURRENT", "IDENTITY", "LOCK", "MANIFEST-N", "N.log", "N.sst", "OPTIONS-N", "newest-log")
COMMON = ("audit.jsonl", "cluster", "events.jsonl", "identity.pem", "master.lock", *ROCKSDB)
# The files of a master that joined. The top directory keeps a database without tables.
REPLICATED = (
    *COMMON, "member", "tables",
    *(f"{directory}/{name}" for directory in ("consensus", "tables-N") for name in ROCKSDB),
)
KINDS = {"current": REPLICATED, "lagging": REPLICATED, "standalone": COMMON}
# Whole directories, which can only be missing or older. "." is the data directory.
DIRECTORY_CELLS = (("consensus", "missing"), ("consensus", "older"), (".", "older"))

CELLS = [
    (setup, kind, how)
    for setup, kinds in KINDS.items()
    for kind, how in (*((kind, how) for kind in kinds for how in DAMAGES), *DIRECTORY_CELLS)
    if kind != "consensus" or setup != "standalone"
]
SAMPLE = [
    ("current", "member", "missing"),
    ("current", "tables", "missing"),
    ("current", "consensus/N.log", "zeroed"),
    ("current", ".", "older"),
    ("lagging", "member", "missing"),
    ("lagging", "consensus/N.log", "truncated"),
    ("standalone", "N.log", "zeroed"),
    ("standalone", "MANIFEST-N", "flipped"),
]
# Damage to these can shorten the Raft log in a way that the master cannot notice by itself.
RAFT_LOG = ("consensus/N.log", "consensus", ".")
OLD_NAMES = [f"old{number}" for number in range(3)]
NEW_NAMES = [f"new{number}" for number in range(3)]


def files_by_kind(directory: Path) -> dict[str, Path]:
    """Returns the newest file of each kind. Numbers in file names have a fixed width."""
    return {
        re.sub(r"\d+", "N", str(path.relative_to(directory))): path
        for path in sorted(directory.rglob("*"))
        if path.is_file()
    }


class CrashedCluster:
    """Builds a cluster, crashes it, and keeps a copy of its directories."""

    def __init__(self, setup: str) -> None:
        self.setup = setup
        count = 1 if setup == "standalone" else 3
        self.hosts = Hosts(1, 0, 64 << 20, masters=count, closed=True)
        self.victim = self.hosts.masters[-1]
        self.intact = self.hosts.masters[:-1]
        self.directory: Path = self.hosts.hosts[self.victim].place
        self.older: Path = self.hosts.dir / "older"

    def build(self) -> None:
        hosts = self.hosts
        # Only a leader writes an audit log.
        wait_until(lambda: self.setup == "standalone" or self.make_victim_lead())
        hosts.cli("admin", "invite", "viewer")
        hosts.cli("mkdir", *(f"/{name}" for name in OLD_NAMES))
        # A restart makes RocksDB write table files.
        hosts.stop()
        self.start(*hosts.hosts)
        wait_until(lambda: self.names() == OLD_NAMES and self.all_are_current())
        hosts.signal(self.victim, signal.SIGSTOP)
        replace_directory(self.directory, self.older)
        hosts.signal(self.victim, signal.SIGCONT)
        if self.setup == "lagging":
            self.kill(self.intact[-1])
        for name in NEW_NAMES:
            hosts.cli("mkdir", f"/{name}")
            # A master saves what the victim has acknowledged only with its next entry.
            if self.setup == "current":
                wait_until(self.all_are_current)
        # The chunkserver learns the newest metadata position when it registers, and saves it when
        # it stops.
        (server,) = hosts.servers
        self.kill(server)
        registrations = self.log_of(server).count("registered as server")
        self.start(server)
        wait_until(lambda: self.log_of(server).count("registered as server") > registrations)
        hosts.signal(server, signal.SIGTERM)
        hosts.wait_ended(server)
        self.kill(*hosts.masters)
        for name, host in hosts.hosts.items():
            replace_directory(host.place, hosts.dir / f"crashed-{name}")

    def reset(self) -> None:
        self.kill(*self.hosts.hosts)
        for name, host in self.hosts.hosts.items():
            replace_directory(self.hosts.dir / f"crashed-{name}", host.place)
            (self.hosts.dir / "log" / f"{name}.log").write_bytes(b"")

    def damage(self, kind: str, how: str) -> None:
        if (kind, how) not in DIRECTORY_CELLS:
            path = files_by_kind(self.directory)[kind]
            damage(path, how, self.older / path.relative_to(self.directory))
        elif how == "missing":
            shutil.rmtree(self.directory / kind)
        else:
            replace_directory(self.older / kind, self.directory / kind)

    def start(self, *names: str) -> None:
        for name in names:
            self.hosts.start(name)

    def kill(self, *names: str) -> None:
        for name in names:
            self.hosts.signal(name, signal.SIGKILL)
        for name in names:
            self.hosts.wait_ended(name)

    def log_of(self, name: str) -> str:
        return str((self.hosts.dir / "log" / f"{name}.log").read_text(errors="replace"))

    def all_are_current(self) -> bool:
        states = self.hosts.master_states().values()
        return all(one["reachable"] and one["entries_behind"] == 0 for one in states)

    def make_victim_lead(self) -> bool:
        address = self.hosts.hosts[self.victim].address
        # The command would keep retrying for a master that has exited.
        if not self.hosts.master_states()[address]["reachable"]:
            return False
        self.hosts.cli("admin", "masters", "lead", address)
        return bool(self.hosts.leader() == address)

    def names(self) -> list[str] | None:
        """Returns the names in the root directory, or None if the cluster is unavailable."""
        listed = self.hosts.cli("ls", "--timeout", "1s", "/", check=False)
        return None if listed.returncode else sorted(listed.stdout.split())

    def has_problem(self, *kinds: str) -> bool:
        return any(one["kind"] in kinds for one in self.hosts.admin_status()["problems"])

    def lacks_a_leader_because_of_victim(self) -> bool:
        said = self.hosts.cli("admin", "status", check=False).stderr
        return f"master {self.hosts.hosts[self.victim].address} is refused" in said

    def victim_has_exited(self) -> bool:
        """Also checks that it has exited with an error that names its directory or its Raft log."""
        process = self.hosts.hosts[self.victim].process
        if process.poll() is None:
            return False
        errors = re.findall(r"^appendfs-master: .*", self.log_of(self.victim), re.MULTILINE)
        if process.returncode != 1 or not re.search(f"{self.directory}|Raft log", "".join(errors)):
            pytest.fail(f"exit status {process.returncode} without a cause: {errors}")
        return True

    def is_whole(self) -> bool:
        """Returns False while the cluster is unavailable. Fails if it serves without some names."""
        names = self.names()
        if names not in (None, sorted(OLD_NAMES + NEW_NAMES)):
            pytest.fail(f"the cluster serves only {names}")
        return names is not None


@pytest.fixture(name="crashed", scope="module")
def fixture_crashed() -> Iterator[dict[str, CrashedCluster]]:
    if reason := network.available():
        pytest.skip(reason)
    clusters: dict[str, CrashedCluster] = {}
    yield clusters
    for cluster in clusters.values():
        cluster.hosts.close()


def cluster_for(crashed: dict[str, CrashedCluster], setup: str) -> CrashedCluster:
    """Returns the setup's cluster in its crashed state, and stops the other clusters."""
    for other in crashed.values():
        other.kill(*other.hosts.hosts)
    if setup not in crashed:
        crashed[setup] = CrashedCluster(setup)
        crashed[setup].build()
    crashed[setup].reset()
    return crashed[setup]


def check_standalone(cluster: CrashedCluster) -> None:
    cluster.start(*cluster.hosts.hosts)
    wait_until(
        lambda: cluster.victim_has_exited()
        or cluster.is_whole()
        or cluster.has_problem("metadata-rolled-back", "metadata-missing"),
        30, "the metadata is whole, or unavailable with a cause",
    )


def check_replicated(cluster: CrashedCluster, kind: str) -> None:
    hosts, victim = cluster.hosts, cluster.victim
    if cluster.setup == "lagging":
        # The worst order: the damaged master and the lagging one are a quorum by themselves.
        cluster.start(victim, cluster.intact[-1], *hosts.servers)
        # Without its identity, it needs the master that has invited it.
        started = re.compile("serving on|waiting for a master of the inviting cluster")
        wait_until(lambda: cluster.victim_has_exited() or started.search(cluster.log_of(victim)))
        if hosts.hosts[victim].alive():
            cluster.is_whole()
    cluster.start(*cluster.intact, *hosts.servers)
    if cluster.setup == "current":
        cluster.start(victim)

    # The lagging master cannot know what the damaged one had acknowledged, so the two may elect a
    # leader that lacks changes (docs/design/masters.md#rollback-detection).
    may_lose = cluster.setup == "lagging" and kind in RAFT_LOG

    def victim_is_accounted_for() -> bool:
        if may_lose and cluster.lacks_a_leader_because_of_victim():
            return True
        if cluster.victim_has_exited() or cluster.has_problem("master-refused"):
            return True
        # Only a leader shows its own metadata.
        return cluster.make_victim_lead()

    def is_halted() -> bool:
        return may_lose and (
            cluster.lacks_a_leader_because_of_victim()
            or cluster.has_problem("metadata-rolled-back")
        )

    wait_until(victim_is_accounted_for, 30, "the damaged master leads, or is out with a cause")
    outcome = wait_until(
        lambda: "whole" if cluster.is_whole() else is_halted(), 30, "the metadata is whole"
    )
    if outcome == "whole":
        hosts.cli("mkdir", "/later")
    assert [name for name in cluster.intact if not hosts.hosts[name].alive()] == []


@pytest.mark.slow
@pytest.mark.several_masters
@pytest.mark.parametrize("setup", ["current", "standalone"])
def test_the_matrix_has_every_kind_of_file(crashed: dict[str, CrashedCluster], setup: str) -> None:
    assert sorted(files_by_kind(cluster_for(crashed, setup).directory)) == sorted(KINDS[setup])


@pytest.mark.slow
@pytest.mark.several_masters
def test_status_without_a_leader_names_the_refused_master(
    crashed: dict[str, CrashedCluster]
) -> None:
    cluster = cluster_for(crashed, "current")
    cluster.damage(".", "older")
    cluster.start(cluster.victim, cluster.intact[0])
    wait_until(cluster.lacks_a_leader_because_of_victim, 60, "the status names the master")


@pytest.mark.several_masters
@pytest.mark.parametrize(("setup", "kind", "how"), sample(CELLS, SAMPLE))
def test_damaged_file_leaves_the_metadata_whole_or_unavailable_with_a_cause(
    crashed: dict[str, CrashedCluster], setup: str, kind: str, how: str
) -> None:
    cluster = cluster_for(crashed, setup)
    cluster.damage(kind, how)
    if setup == "standalone":
        check_standalone(cluster)
    else:
        check_replicated(cluster, kind)

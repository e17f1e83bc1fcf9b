"""While files are retained, only root on the leading master changes which machines store them."""

import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import APPENDFS, STAGE, Cluster, environment
from tools import run, wait_until

pytestmark = pytest.mark.several_masters

PAGE = Path(__file__).resolve().parents[3] / "docs" / "design" / "retention.md"
REFUSED = 4

# For each RPC that the page reserves for root, commands that an operator is refused.
COMMANDS = {
    "Archive/TakeOverArchive": ["archive take-over"],
    "Fleet/Drain": ["admin drain 1"],
    "Fleet/ForgetServer": ["admin forget 1", "admin forget 1 --yes-lose-data"],
    "Identities/EndIdentity": ["admin identities rm {server}", "admin identities rm {master}"],
    "Identities/Invite": ["admin invite master", "admin invite server"],
    "Identities/ReplaceAuthority": [
        "admin authority replace --leaked", "admin authority replace --yes",
    ],
    "Admin/ForceSeal": ["admin force-seal +{handle} --yes-lose-data"],
    "Masters/Lead": ["admin masters lead", "admin masters lead {follower}"],
    "Masters/Remove": ["admin masters remove {follower}"],
    "Retention/SetRetention": ["retain /audit off", "retain /audit 1d"],
    "Settings/ChangeSetting": ["admin config set quarantine-keep 0s"],
}


@pytest.fixture(name="cluster", scope="module")
def _cluster() -> Iterator[Cluster]:
    """Three masters and four chunkservers that retain /audit/log. `early.join` has an invitation
    that an operator made before retention began."""
    cluster = Cluster(chunkservers=4, mounts=0, masters=3)
    wait_until(lambda: cluster.all_masters_vote(3))
    early = cluster.dir / "early.join"
    early.touch(0o600)
    early.write_text(cluster.cli("admin", "invite", "server").stdout)
    cluster.cli("mkdir", "/audit")
    cluster.cli("retain", "/audit", "365d")
    cluster.cli("append", "/audit/log", input="evidence\n")
    yield cluster
    cluster.close()


def as_root(cluster: Cluster, *command: str) -> subprocess.CompletedProcess[str]:
    """Through the socket of the leading master only, as `--local` does."""
    leader = cluster.process(cluster.name_of_server(wait_until(cluster.leader)))
    socket = f"unix:{leader['data_dir']}/admin.sock"
    return run(APPENDFS, *command, env=environment(APPENDFS_MASTER=socket))


def follower(cluster: Cluster) -> str:
    return next(address for address, one in cluster.master_states().items() if not one["leads"])


def test_an_operator_is_refused_what_the_table_reserves_for_root(cluster: Cluster) -> None:
    assert set(re.findall(r"^\| `(\w+/\w+)` \| root", PAGE.read_text(), re.M)) == set(COMMANDS)
    identities = cluster.json("admin", "identities")["identities"]
    names = {one["role"]: one["name"] for one in identities}
    [chunk] = cluster.admin_file("/audit/log")["chunks"]
    for commands in COMMANDS.values():
        for command in commands:
            typed = command.format(follower=follower(cluster), handle=chunk["handle"], **names)
            said = cluster.cli(*typed.split(), check=False)
            assert said.returncode == REFUSED and "--local" in said.stderr, (typed, said.stderr)


def test_an_operator_still_does_the_daily_work(cluster: Cluster) -> None:
    cluster.join(cluster.cli("admin", "invite", "mount").stdout, "web7")
    for command in (
        "admin identities rm web7", "admin config set quarantine-keep 7d", "retain /audit 366d",
        "admin drain 1 --cancel", "admin config set repair-rate 50M", "quota set /audit --files 9",
    ):
        cluster.cli(*command.split())
    assert cluster.cli("admin", "config", "reset", "quarantine-keep", check=False).returncode


def test_an_invitation_from_before_retention_adds_no_server(
    cluster: Cluster, tmp_path: Path
) -> None:
    said = run(
        STAGE / "sbin" / "appendfs-chunkserver", "--data-dir", tmp_path, "--listen", "127.0.0.1:0",
        "--http", "none", "--join", cluster.dir / "early.join", env=environment(), check=False,
    )
    assert said.returncode != 0 and "--local invite server" in said.stderr, said.stderr


@pytest.mark.slow
def test_root_changes_masters_and_chunkservers(cluster: Cluster) -> None:
    assert "APPENDFS_JOIN" in as_root(cluster, "admin", "invite", "master").stdout
    successor = follower(cluster)
    as_root(cluster, "admin", "masters", "lead", successor)
    wait_until(lambda: cluster.leader() == successor)
    assert cluster.cli("admin", "invite", "server", check=False).returncode == REFUSED
    as_root(cluster, "admin", "drain", "1")
    as_root(cluster, "admin", "drain", "1", "--cancel")
    as_root(cluster, "admin", "masters", "remove", follower(cluster))
    as_root(cluster, "admin", "masters", "remove", follower(cluster))
    assert cluster.cli("cat", "/audit/log").stdout == "evidence\n"
    assert cluster.cli("rm", "/audit/log", check=False).returncode == REFUSED

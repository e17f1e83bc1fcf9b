"""Commands that destroy data, typed with a local path, a wildcard or no unit, and commands
whose secret goes to a file."""

import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from cluster import APPENDFS, Cluster, environment
from harness.guests import guest
from harness.here import Here
from harness.logs import append_synced
from harness.terminal import on_terminal
from tools import bash, daemon, wait_until

USAGE, REFUSED = 2, 4


def typed(
    cluster: Cluster, line: str, answer: str = "", cwd: Path | None = None
) -> subprocess.CompletedProcess[str]:
    return on_terminal(APPENDFS, "--master", cluster.master, *line.split(), answer=answer, cwd=cwd,
                       env=environment(**cluster.identity()))


CHANGES_OF_DOT = [
    "expire . --after 7d --yes", "retain . 1d", "rotate . --every 1d", "quota set . --bytes 1M",
    "archive .", "compress . off", "admin invite mount --directory .", "put /etc/hostname .",
    "trash purge ./", "rm -r ./", "seal ./", "mv ./ /x", "trash restore 1 --to .",
]


@pytest.mark.parametrize("line", CHANGES_OF_DOT)
def test_dot_in_a_mount_is_refused_with_the_right_path(
    cluster: Cluster, here: Here, line: str
) -> None:
    refused = cluster.cli(*line.split(), cwd=here.m, check=False)
    assert refused.returncode == USAGE and refused.stderr.endswith(f"write /{here.m.name}\n")


@pytest.mark.parametrize("line", CHANGES_OF_DOT + ["mkdir ../new", "append ./a.log"])
def test_dot_outside_a_mount_is_refused_for_a_change(
    cluster: Cluster, tmp_path: Path, line: str
) -> None:
    refused = cluster.cli(*line.split(), cwd=tmp_path, check=False, input="")
    assert refused.returncode == USAGE and "which is in no mount" in refused.stderr


@pytest.mark.parametrize("line", [
    "rm NAME", "cat NAME", "cat /NAME NAME", "grep line NAME", "grep -e line NAME",
    "get /NAME NAME LOCAL", "put /etc/hostname NAME", "mv /NAME NAME",
])
def test_relative_name_of_two_files_is_refused(
    cluster: Cluster, here: Here, tmp_path: Path, line: str
) -> None:
    name = f"{here.m.name}.log"
    for directory in cluster.m, here.m:
        append_synced(directory / name, "line\n")
    words = line.replace("NAME", name).replace("LOCAL", str(tmp_path)).split()
    refused = cluster.cli(*words, cwd=here.m, check=False)
    assert (refused.returncode, refused.stdout) == (USAGE, "")
    assert f"write /{name};" in refused.stderr
    assert refused.stderr.endswith(f"write /{here.m.name}/{name}\n")
    assert (here.m / name).exists()
    for directory in cluster.m, tmp_path:
        assert cluster.cli("cat", name, cwd=directory).stdout == "line\n"


def test_relative_path_into_a_mount_is_refused(cluster: Cluster, here: Here) -> None:
    path = here.m.relative_to(cluster.m.parent)
    refused = cluster.cli("rm", "-rf", path, cwd=cluster.m.parent, check=False)
    assert refused.returncode == USAGE and refused.stderr.endswith(f"write /{here.m.name}\n")


def test_root_of_another_directory_is_not_the_clusters_root(cluster: Cluster, here: Here) -> None:
    top = f"/{here.m.name}"
    with cluster.mounted(subdirectory=top) as point:
        assert f"write {top}\n" in cluster.cli("expire", ".", cwd=point, check=False).stderr
    with guest(cluster, "dots", "write", top) as point:
        assert "absolute path" in cluster.cli("expire", ".", cwd=point, check=False).stderr
        own = cluster.identity("dots")["APPENDFS_IDENTITY"]
        assert cluster.cli("--identity", own, "mkdir", "./new", cwd=point).stderr == ""
    assert (here.m / "new").is_dir()


def test_root_of_another_cluster_is_not_this_ones(
    cluster: Cluster, make_cluster: Callable[..., Cluster]
) -> None:
    refused = make_cluster(mounts=0).cli("rm", "-f", "a.log", cwd=cluster.m, check=False)
    assert refused.returncode == USAGE and "is ambiguous" in refused.stderr


def test_local_path_gets_the_right_one(cluster: Cluster, here: Here) -> None:
    refused = cluster.cli("expire", here.m, "--after", "1y", check=False)
    assert refused.returncode == USAGE and refused.stderr.endswith(f"write /{here.m.name}\n")
    rules = cluster.json("expire", f"/{here.m.name}", "--after", "1y")["directories"]
    assert rules[0]["after_seconds"] == 365 * 24 * 3600


def test_local_path_that_the_cluster_has_too_takes_two_slashes(
    cluster: Cluster, here: Here
) -> None:
    assert cluster.cli("mkdir", "-p", here.m, check=False).returncode == USAGE
    cluster.cli("mkdir", "-p", f"/{here.m}")
    refused = cluster.cli("rm", "-r", here.m, check=False)
    assert refused.returncode == USAGE and f"write /{here.m};" in refused.stderr
    cluster.cli("rm", "-r", f"/{here.m}")
    assert here.m.is_dir()


@pytest.mark.parametrize("line", [
    "trash purge --older-than 30", "trash keep 30", "retain DIR 30", "retain DIR --seal-after 30",
    "admin config set keep-merged 30", "admin config set trash-keep 30",
    "archive DIR --cold-after 30", "admin maintenance 1 --for 30", "admin invite mount --for 30",
    "admin invite mount --directory DIR --per-host --retire-after 30", "expire DIR --after 30",
])
def test_bare_number_is_refused(cluster: Cluster, here: Here, line: str) -> None:
    line = line.replace("DIR", f"/{here.m.name}")
    for refused in cluster.cli(*line.split(), check=False), typed(cluster, line, "y"):
        assert refused.returncode == USAGE and "give a unit" in refused.stderr


def test_zero_needs_no_unit(cluster: Cluster, here: Here) -> None:
    cluster.cli("trash", "purge", f"/{here.m.name}", "--older-than", "0")


@pytest.mark.parametrize("line", [
    "mkdir DIR/*", "mkdir -p DIR/new/web?/shop", "put -r LOCAL DIR/web[12]", "mv DIR/web1 DIR/*",
    "admin invite mount --directory DIR/*/shop", "trash restore 1 --to DIR/*/a.log",
])
def test_wildcard_in_a_new_directory_is_refused(
    cluster: Cluster, here: Here, tmp_path: Path, line: str
) -> None:
    (here.m / "web1").mkdir()
    words = line.replace("DIR", f"/{here.m.name}").replace("LOCAL", str(tmp_path)).split()
    refused = cluster.cli(*words, check=False)
    assert refused.returncode == USAGE and "a wildcard is not expanded" in refused.stderr
    assert [path.name for path in here.m.iterdir()] == ["web1"]


@pytest.mark.parametrize("line", [
    "expire DIR --after 1y", "rotate DIR --every 1d", "retain DIR 1d", "quota set DIR --bytes 1G",
    "compress DIR off",
])
def test_rule_for_a_pattern_creates_no_directory(cluster: Cluster, here: Here, line: str) -> None:
    (here.m / "web1").mkdir()
    assert cluster.cli(*line.replace("DIR", f"/{here.m.name}/*").split(), check=False).returncode
    assert [path.name for path in here.m.iterdir()] == ["web1"]


@pytest.mark.parametrize("options", ["", "--json"])
def test_file_of_a_token_is_private(cluster: Cluster, tmp_path: Path, options: str) -> None:
    bash(f"umask 022; {APPENDFS} admin invite mount {options} > token", cwd=tmp_path,
         env=environment(APPENDFS_MASTER=cluster.master, **cluster.identity()))
    assert "APPENDFS_JOIN=" in (tmp_path / "token").read_text()
    assert (tmp_path / "token").stat().st_mode & 0o777 == 0o600


def test_file_of_the_consoles_address_is_private(cluster: Cluster, tmp_path: Path) -> None:
    file = tmp_path / "url"
    file.touch()
    file.chmod(0o644)
    env = environment(APPENDFS_MASTER=cluster.master, **cluster.identity())
    with file.open("w") as output, daemon(APPENDFS, "console", stdout=output, env=env):
        wait_until(file.read_text)
    assert file.stat().st_mode & 0o777 == 0o600


def test_retention_of_existing_files_is_confirmed(cluster: Cluster, here: Here) -> None:
    top = f"/{here.m.name}"
    append_synced(here.m / "a.log", "line\n")
    refused = typed(cluster, f"retain {top} 1h")
    assert refused.returncode == REFUSED and "appendfs expire" in refused.stderr
    assert cluster.json("retain", top)["directories"] == []
    assert typed(cluster, f"retain {top} 1h", "yes").returncode == 0
    assert cluster.cli("retain", top, "1h").stderr == ""
    assert "cannot be deleted" in cluster.cli("retain", top, "2h").stderr
    assert cluster.cli("retain", top, "3h", "--yes").stderr == ""
    assert "'expire', which deletes" in cluster.cli("retention", top, "7d", check=False).stderr


def test_expiry_asks_before_it_deletes(cluster: Cluster, here: Here) -> None:
    top = f"/{here.m.name}"
    append_synced(here.m / "a.log", "line\n" * 1000)
    cluster.cli("seal", f"{top}/a.log")
    refused = typed(cluster, f"expire {top} --above 1K", "n")
    assert refused.returncode == REFUSED and f"{top}/a.log" in refused.stdout
    assert cluster.json("expire", top)["directories"] == []
    assert typed(cluster, f"expire {top} --above 1K", "y").returncode == 0
    wait_until(lambda: not (here.m / "a.log").exists())

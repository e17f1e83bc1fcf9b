"""Commands that destroy data, typed with a local path or without a unit."""

import subprocess
from pathlib import Path

import pytest

from cluster import APPENDFS, Cluster, environment
from harness.guests import guest
from harness.here import Here
from harness.logs import append_synced
from harness.terminal import on_terminal
from tools import wait_until

USAGE, NOT_FOUND, REFUSED = 2, 3, 4


def typed(
    cluster: Cluster, line: str, answer: str = "", cwd: Path | None = None
) -> subprocess.CompletedProcess[str]:
    return on_terminal(APPENDFS, "--master", cluster.master, *line.split(), answer=answer, cwd=cwd,
                       env=environment(**cluster.identity()))


@pytest.mark.parametrize("line", [
    "expire . --after 7d --yes", "retain . 1d", "rotate . --every 1d", "quota set . --bytes 1M",
    "archive .", "compress . off", "admin invite mount --directory .", "put /etc/hostname .",
    "trash purge ./", "rm -r ./", "seal ./", "mv ./ /x", "trash restore 1 --to .",
])
def test_dot_in_a_mount_is_refused_with_the_right_path(
    cluster: Cluster, here: Here, line: str
) -> None:
    refused = cluster.cli(*line.split(), cwd=here.m, check=False)
    assert refused.returncode == USAGE and refused.stderr.endswith(f"write /{here.m.name}\n")


def test_relative_name_stops_a_person_and_warns_a_script(cluster: Cluster, here: Here) -> None:
    name = f"{here.m.name}.log"
    for directory in cluster.m, here.m:
        append_synced(directory / name, "line\n")
    refused = typed(cluster, f"rm {name}", cwd=here.m)
    assert refused.returncode == USAGE and f"write /{here.m.name}/{name}" in refused.stderr
    assert cluster.cli("cat", name, cwd=cluster.m).stderr == ""
    assert f"means /{name}" in cluster.cli("rm", name, cwd=here.m).stderr
    assert (here.m / name).exists()


def test_root_of_another_directory_is_not_the_clusters_root(cluster: Cluster, here: Here) -> None:
    top = f"/{here.m.name}"
    with cluster.mounted(subdirectory=top) as point:
        assert f"write {top}\n" in cluster.cli("expire", ".", cwd=point, check=False).stderr
    with guest(cluster, "dots", "write", top) as point:
        assert "absolute path" in cluster.cli("expire", ".", cwd=point, check=False).stderr
        own = cluster.identity("dots")["APPENDFS_IDENTITY"]
        assert cluster.cli("--identity", own, "mkdir", "./new", cwd=point).stderr == ""
    assert (here.m / "new").is_dir()


def test_local_path_gets_the_right_one(cluster: Cluster, here: Here) -> None:
    refused = cluster.cli("expire", here.m, "--after", "1y", check=False)
    assert refused.returncode == NOT_FOUND and refused.stderr.endswith(f"write /{here.m.name}\n")
    rules = cluster.json("expire", f"/{here.m.name}", "--after", "1y")["directories"]
    assert rules[0]["after_seconds"] == 365 * 24 * 3600


@pytest.mark.parametrize("line", [
    "trash purge --older-than 30", "trash keep 30", "retain DIR 30", "retain DIR --seal-after 30",
    "admin config set keep-merged 30",
])
def test_bare_number_is_confirmed(cluster: Cluster, here: Here, line: str) -> None:
    line = line.replace("DIR", f"/{here.m.name}")
    refused = typed(cluster, line, "n")
    assert refused.returncode == REFUSED and "means 30 seconds: write 30d" in refused.stderr
    assert typed(cluster, line, "y").returncode == 0
    assert "means 30 seconds" in cluster.cli(*line.split()).stderr
    assert cluster.cli(*f"{line}s".split()).stderr == ""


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

"""Saved clusters: `appendfs cluster-name` and --cluster."""

import json
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from cluster import APPENDFS, STAGE, environment
from harness.here import Here
from tools import run

Run = Callable[..., subprocess.CompletedProcess[str]]
MOUNT = STAGE / "sbin" / "mount.appendfs"


@pytest.fixture
def appendfs(tmp_path: Path) -> Run:
    """The command for a user with an empty home."""

    def command(*arguments: object, **settings: str) -> subprocess.CompletedProcess[str]:
        return run(
            APPENDFS, *arguments, check=False,
            env=environment(XDG_CONFIG_HOME=str(tmp_path / "config"), **settings),
        )

    return command


def test_a_saved_name_stands_for_the_master(here: Here, appendfs: Run, tmp_path: Path) -> None:
    master = here.cluster.master
    assert appendfs("cluster-name", "add", "prod", master).returncode == 0
    assert appendfs("cluster-name", "add", "gone", "127.0.0.1:1").returncode == 0
    file = tmp_path / "config" / "appendfs" / "clusters.conf"
    assert f"prod = {master}\n" in file.read_text()
    saved = json.loads(appendfs("cluster-name", "list", "--json").stdout)
    assert saved[1] == {"name": "prod", "master": master, "file": str(file)}

    (here.m / "f").write_text("f\n")
    ls = ["ls", here.name]
    for options, settings in (
        (["--cluster", "prod"], {}),
        (["--cluster=prod"], {"APPENDFS_MASTER": "127.0.0.1:1"}),
        (["--master", master], {"APPENDFS_CLUSTER_NAME": "gone"}),
        ([], {"APPENDFS_CLUSTER_NAME": "prod"}),
        ([], {"APPENDFS_CLUSTER_NAME": "gone", "APPENDFS_MASTER": master}),
    ):
        said = appendfs(*ls, *options, **settings)
        assert said.stdout == "f\n", (options, settings, said.stderr)
    both = appendfs(*ls, "--cluster", "prod", "--master", master)
    assert both.returncode == 2 and "one of them" in both.stderr


def test_a_name_that_is_not_saved_lists_those_that_are(appendfs: Run) -> None:
    unknown = appendfs("ls", "--cluster", "prdo")
    assert unknown.returncode == 3 and "cluster-name add" in unknown.stderr
    appendfs("cluster-name", "add", "prod", "m1,m2,m3")
    appendfs("cluster-name", "add", "test", "t1")
    unknown = appendfs("df", "--cluster", "prdo")
    assert unknown.returncode == 3 and "prod, test" in unknown.stderr
    again = appendfs("cluster-name", "add", "prod", "m4")
    assert again.returncode == 4 and "m1:9400,m2:9400,m3:9400" in again.stderr
    assert appendfs("cluster-name", "remove", "prod").returncode == 0
    assert appendfs("cluster-name", "remove", "prod").returncode == 3
    assert appendfs("cluster-name", "add", "two words", "m1").returncode == 2
    assert appendfs("cluster-name", "add", "x").returncode == 2


def test_the_cluster_is_told_before_something_is_removed(here: Here, appendfs: Run) -> None:
    appendfs("cluster-name", "add", "prod", here.cluster.master)
    (here.m / "f").touch()
    told = f"cluster prod at {here.cluster.master}\n"
    assert appendfs("rm", f"{here.name}/f", "--cluster", "prod").stderr == told
    operator = here.cluster.identity()
    purge = appendfs("trash", "purge", here.name, "--cluster", "prod", **operator)
    assert purge.stderr.startswith(f"{told}appendfs: the trash has nothing at")
    assert appendfs("ls", here.name, "--cluster", "prod").stderr == ""


def test_mount_takes_a_saved_name(here: Here, appendfs: Run, tmp_path: Path) -> None:
    (here.m / "f").write_text("f\n")
    appendfs("cluster-name", "add", "prod", here.cluster.master)
    point = tmp_path / "mnt"
    point.mkdir()

    def mount(source: str) -> subprocess.CompletedProcess[str]:
        return run(
            MOUNT, source, point, "-o", "connect_timeout=1s", check=False,
            env=environment(XDG_CONFIG_HOME=str(tmp_path / "config")),
        )

    assert mount(f"prod{here.name}").returncode == 0
    try:
        assert (point / "f").read_text() == "f\n"
        assert f" prod{here.name} " in Path("/proc/self/mountinfo").read_text(encoding="utf-8")
        for same in (f"prod{here.name}", here.cluster.master + here.name):
            assert "already mounted" in mount(same).stderr
    finally:
        run("umount", point)
    unknown = mount("prdo.invalid")
    assert unknown.returncode != 0 and "prdo.invalid" in unknown.stderr

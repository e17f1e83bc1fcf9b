"""A size limit for each host, and rules that hide a part of an inherited one."""

import shlex
from collections.abc import Callable
from typing import Any

import pytest

from cluster import PATIENCE, Cluster
from harness.here import Here
from tools import wait_until

KIB = "x" * 1023 + "\n"


def add_log(here: Here, name: str, kib: int) -> None:
    path = f"{here.name}/{name}"
    here.cluster.cli("mkdir", "-p", path.rpartition("/")[0])
    here.cluster.cli("append", path, input=KIB * kib)
    here.cluster.cli("seal", path)


def rule_of(here: Here, verb: str, path: str) -> dict[str, Any]:
    return next(one for one in here.cluster.json(verb)["directories"] if one["path"] == path)


def test_flood_displaces_only_its_own_files(here: Here) -> None:
    add_log(here, "quiet/old", 1)
    here.cluster.cli("expire", here.name, "--above", "100K", "--each", "--yes")
    for number in range(4):
        add_log(here, f"later/shop/{number}", 48)
    wait_until(lambda: sorted(one.name for one in (here.m / "later/shop").iterdir()) == ["2", "3"],
               PATIENCE)
    assert (here.m / "quiet/old").exists()
    rule = rule_of(here, "expire", here.name)
    assert (rule["each_bytes"], rule["above_bytes"]) == (100 << 10, 0)
    assert rule["at_limit"] == [{"path": f"{here.name}/later"}]
    assert f"{here.name}/later is at its limit" in here.cluster.cli("expire", here.name).stdout
    here.cluster.cli("expire", here.name, "--lift", "--yes")


def test_forgotten_each_does_not_limit_all_hosts_together(here: Here) -> None:
    here.cluster.cli("expire", here.name, "--above", "20G", "--each")
    refused = here.cluster.cli("expire", here.name, "--above", "30G", "--yes", check=False)
    assert refused.returncode and "--each" in refused.stderr
    here.cluster.cli("expire", here.name, "--after", "30d")
    assert rule_of(here, "expire", here.name)["each_bytes"] == 20 << 30
    here.cluster.cli("expire", here.name, "--lift", "--yes")


@pytest.mark.parametrize("verb, inherited, field, value", [
    ("expire", "--after 30d", "after_seconds", 30 * 86400),
    ("rotate", "--every 1d", "every_seconds", 86400),
])
def test_nearer_rule_prints_the_command_that_keeps_the_inherited_limit(
    here: Here, verb: str, inherited: str, field: str, value: int
) -> None:
    host = f"{here.name}/web 1"
    here.cluster.cli("mkdir", host)
    here.cluster.cli(verb, here.name, *inherited.split())
    preview = here.cluster.cli(verb, host, "--above", "10G", "--dry-run").stderr
    warning = here.cluster.cli(verb, host, "--above", "10G").stderr
    assert preview == warning and "--above 10G" in warning
    assert rule_of(here, verb, host)[field] == 0
    here.cluster.cli(*shlex.split(warning.rpartition("appendfs ")[2]))
    rule = rule_of(here, verb, host)
    assert (rule[field], rule["above_bytes"]) == (value, 10 << 30)
    for path in host, here.name:
        here.cluster.cli(verb, path, "--lift", *["--yes"] * (verb == "expire"))


def test_quota_of_one_host_warns_of_the_limit_for_each(here: Here) -> None:
    host = f"{here.name}/web1"
    here.cluster.cli("mkdir", host)
    here.cluster.cli("expire", here.name, "--above", "4M", "--each")
    assert "can stop appends" in here.cluster.cli("quota", "set", host, "--bytes", "4M").stderr
    assert not here.cluster.cli("quota", "set", host, "--bytes", "5M").stderr
    here.cluster.cli("quota", "rm", host)
    here.cluster.cli("expire", here.name, "--lift", "--yes")


def test_trash_gives_way_at_a_quota(make_cluster: Callable[..., Cluster]) -> None:
    cluster = make_cluster(mounts=0, closed=False)
    for command in ("mkdir -p /hosts/web1", "trash keep 7d", "quota set /hosts --bytes 400K",
                    "expire /hosts --above 200K --each"):
        cluster.cli(*command.split())
    for _ in range(4):
        cluster.cli("put", "-", "/hosts/web1/old", input=KIB * 99)
        cluster.cli("seal", "/hosts/web1/old")
        cluster.cli("rm", "/hosts/web1/old")
    wait_until(lambda: len(cluster.json("trash", "ls")["files"]) < 4, PATIENCE)

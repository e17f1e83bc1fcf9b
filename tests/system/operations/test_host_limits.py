"""Size limits over hosts, and the limits that a nearer rule inherits."""

from collections.abc import Callable
from typing import Any

import pytest

from cluster import PATIENCE, Cluster
from harness.fleet import TOP, readme_fleet
from harness.here import Here
from harness.logs import append_synced, rotated_files
from harness.whole_logs import add_log
from tools import wait_until

KIB = "x" * 1023 + "\n"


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


@pytest.mark.parametrize("verb, option, field, value", [
    ("expire", "--after", "after_seconds", 86400),
    ("rotate", "--every", "every_seconds", 86400),
])
def test_nearer_rule_keeps_the_limit_that_it_does_not_mention(
    here: Here, verb: str, option: str, field: str, value: int
) -> None:
    host = f"{here.name}/web 1"
    here.cluster.cli("mkdir", host)
    here.cluster.cli(verb, here.name, option, "1d")
    assert not here.cluster.cli(verb, host, "--above", "10G").stderr
    rule = rule_of(here, verb, host)
    assert (rule[field], rule["above_bytes"]) == (value, 10 << 30)
    here.cluster.cli(verb, host, option, "off")
    assert rule_of(here, verb, host)[field] == 0
    for path in host, here.name:
        here.cluster.cli(verb, path, "--lift", *["--yes"] * (verb == "expire"))


def test_nearer_age_limit_counts_towards_the_total_above(here: Here) -> None:
    audit = f"{here.name}/audit"
    add_log(here, "audit/old", 60)
    here.cluster.cli("expire", here.name, "--above", "100K")
    shown = here.cluster.cli("expire", audit, "--after", "1y").stdout
    assert f"{audit} counts towards the size limit of {here.name}\n" in shown
    rule = rule_of(here, "expire", audit)
    assert (rule["inherits_after"], rule["inherits_above"]) == (False, True)
    add_log(here, "shop/new", 60)
    wait_until(lambda: not (here.m / "audit/old").exists(), PATIENCE)
    assert (here.m / "shop/new").exists()
    for path in audit, here.name:
        here.cluster.cli("expire", path, "--lift", "--yes")


def test_total_takes_from_the_host_that_floods_whatever_its_log_is_called() -> None:
    with readme_fleet() as (cluster, fleet), fleet.host("quiet") as quiet, fleet.host(
        "noisy"
    ) as noisy:
        cluster.cli("expire", TOP, "--above", "1M")
        append_synced(quiet.point / "auth.log", "the only line\n")
        wait_until(lambda: cluster.cli("grep", "-q", "line", f"{TOP}/quiet/auth.log"))
        cluster.cli("rotate", f"{TOP}/quiet/auth.log", "--now")
        flood = cluster.m / TOP[1:] / "noisy" / "catalina.out"
        with open(noisy.point / flood.name, "a") as log:
            for _ in range(4):
                before = rotated_files(flood) if flood.exists() else []
                log.write(KIB * 400)
                log.flush()
                wait_until(lambda: set(rotated_files(flood)) - set(before), PATIENCE)
        wait_until(lambda: cluster.admin_status()["expiry"]["removed_files"] > 0, PATIENCE)
        assert "the only line" in cluster.cli("grep", "-r", "line", f"{TOP}/quiet").stdout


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

"""Rules for a service on all hosts, such as '/hosts/*/auth'."""

import errno
import os
from collections.abc import Iterator
from typing import Any

import pytest

from cluster import APPENDFS, PATIENCE, STAGE, environment
from harness.here import Here
from harness.logs import append_synced, rotated_files
from harness.whole_logs import add_log
from tools import fails_with, run, wait_until


def rules(here: Here, verb: str, *path: str) -> dict[str, dict[str, Any]]:
    return {one["path"].removeprefix(here.name): one
            for one in here.cluster.json(verb, *path)["directories"]
            if one["path"].startswith(here.name)}


def names(here: Here) -> set[str]:
    return {str(path.relative_to(here.m)) for path in here.m.rglob("*") if path.is_file()}


def await_names(here: Here, *expected: str) -> None:
    wait_until(lambda: names(here) <= set(expected), PATIENCE)
    assert names(here) == set(expected)


@pytest.fixture
def auth(here: Here) -> Iterator[str]:
    yield f"{here.name}/*/auth"
    for verb, options in ("expire", ["--yes"]), ("rotate", []):
        for path in sorted(rules(here, verb), key=len):
            here.cluster.cli(verb, here.name + path, "--lift", *options)


def test_age_limit_applies_to_present_and_later_hosts(here: Here, auth: str) -> None:
    for name in "old/auth/sub/a", "old/shop/a", "old/shop/auth/a", "auth/a":
        add_log(here, name, 1)
    here.cluster.cli("expire", auth, "--after", "1s", "--yes")
    add_log(here, "later/auth/a", 1)
    await_names(here, "old/shop/a", "old/shop/auth/a", "auth/a")
    assert list(rules(here, "expire")) == ["/*/auth"]
    assert list(rules(here, "expire", f"{here.name}/later/auth")) == ["/*/auth"]
    assert not rules(here, "expire", f"{here.name}/old/shop")
    assert sorted(os.listdir(here.m)) == ["auth", "later", "old"]


def test_longer_age_protects_from_the_rules_above(here: Here, auth: str) -> None:
    here.cluster.cli("expire", auth, "--after", "1y")
    for name in "web1/auth/a", "web2/auth/a", "web3/auth/a", "web1/shop/a", "web2/shop/a":
        add_log(here, name, 1)
    # A rule that does not mention the age keeps that of the pattern.
    here.cluster.cli("expire", f"{here.name}/web1/auth", "--above", "1G")
    assert rules(here, "expire")["/web1/auth"]["after_seconds"] == 365 * 86400
    for path in "/web2", "", "/web3/auth":
        here.cluster.cli("expire", here.name + path, "--after", "1s", "--yes")
    await_names(here, "web1/auth/a", "web2/auth/a")
    refused = here.cluster.cli("expire", auth, "--lift", check=False)
    assert refused.returncode == 4
    assert all(f"{here.name}/{host}/auth/a" in refused.stdout for host in ("web1", "web2"))
    here.cluster.cli("expire", auth, "--lift", "--yes")
    await_names(here)


def test_each_match_has_the_size_limit_to_itself(here: Here, auth: str) -> None:
    for name in "quiet/auth/0", "noisy/auth/1", "noisy/auth/2", "noisy/auth/3", "noisy/shop/4":
        add_log(here, name, 48)
    preview = here.cluster.json("expire", auth, "--above", "100K", "--dry-run")
    assert [one["path"] for one in preview["changes"][0]["files"]] == [f"{here.name}/noisy/auth/1"]
    assert not rules(here, "expire")
    here.cluster.cli("expire", auth, "--above", "100K", "--yes")
    await_names(here, "quiet/auth/0", "noisy/auth/2", "noisy/auth/3", "noisy/shop/4")
    assert rules(here, "expire")["/*/auth"]["each_bytes"] == 100 << 10


def test_rename_into_a_pattern_restarts_the_age(here: Here, auth: str) -> None:
    for name in "web1/audit/a", "web2/auth/a":
        add_log(here, name, 1)

    def due() -> list[str]:
        (change,) = here.cluster.json("expire", auth, "--after", "3s", "--dry-run")["changes"]
        return [one["path"].removeprefix(here.name) for one in change["files"]]

    here.cluster.cli("expire", auth, "--after", "1y")
    wait_until(due)
    (here.m / "web1/audit").rename(here.m / "web1/auth")
    assert due() == ["/web2/auth/a"]


def test_rotation(here: Here, auth: str) -> None:
    here.cluster.cli("rotate", here.name, "--every", "1d", "--match", "*.txt")
    here.cluster.cli("rotate", auth, "--above", "10B")
    assert rules(here, "rotate")["/*/auth"]["match"] == ["*.txt"]
    logs = [here.m / "web1" / service / "a.txt" for service in ("shop", "auth")]

    def is_rotated() -> bool:
        for log in logs:
            log.parent.mkdir(parents=True, exist_ok=True)
            append_synced(log, "a longer line\n")
        return bool(rotated_files(logs[1]))

    wait_until(is_rotated, PATIENCE)
    assert not rotated_files(logs[0])
    assert sorted(rules(here, "rotate")) == ["", "/*/auth"]


def test_retention_covers_every_way_to_match(here: Here) -> None:
    top, auth = here.m / "hosts", f"{here.name}/hosts/*/auth"
    for name in "hosts/old/auth", "hosts/own/auth", "hosts/renamed/new", "moved/auth", "hosts/x/y":
        add_log(here, f"{name}/a", 1)
    here.cluster.cli("retain", f"{here.name}/hosts/own/auth", "30h", "--yes")
    here.cluster.cli("retain", auth, "1d", "--yes")
    add_log(here, "hosts/later/auth/a", 1)
    (top / "renamed/new").rename(top / "renamed/auth")
    (here.m / "moved").rename(top / "moved")
    here.cluster.cli("retain", auth, "2d", "--yes")
    hosts = "old", "own", "later", "renamed", "moved"
    for host in hosts:
        with fails_with(errno.EPERM):
            (top / host / "auth/a").unlink()
        with fails_with(errno.EPERM):
            (top / host / "auth").rename(top / host / "other")
    (top / "x/y/a").unlink()
    assert {path: one["keep_seconds"] // 3600 for path, one in rules(here, "retain").items()} == {
        "/hosts/*/auth": 48, "/hosts/own/auth": 30}
    assert list(rules(here, "retain", f"{here.name}/hosts/later/auth/a")) == ["/hosts/*/auth"]
    assert "--local" in here.cluster.cli("retain", auth, "1d", check=False).stderr
    socket = f"unix:{here.cluster.process('master')['data_dir']}/admin.sock"
    run(APPENDFS, "retain", auth, "off", env=environment(APPENDFS_MASTER=socket))
    assert list(rules(here, "retain")) == ["/hosts/own/auth"]
    (top / "later/auth/a").unlink()
    with fails_with(errno.EPERM):
        (top / "own/auth/a").unlink()


def test_pattern_for_a_file_is_refused(here: Here) -> None:
    add_log(here, "web1/auth.log", 1)
    for verb, *options in ("expire", "--after=1d"), ("rotate", "--every=1d"), ("retain", "1d"):
        refused = here.cluster.cli(verb, f"{here.name}/*/auth.log", *options, check=False)
        assert refused.returncode and "rules are set on directories" in refused.stderr


@pytest.mark.parametrize("pattern", ["*", "*/auth/sub", "web*/auth", "*/*", "*/a*"])
def test_other_patterns_are_refused(here: Here, pattern: str) -> None:
    for verb, *options in ("expire", "--after=1d"), ("rotate", "--every=1d"), ("retain", "1d"):
        refused = here.cluster.cli(verb, f"{here.name}/{pattern}", *options, check=False)
        assert refused.returncode and "'/hosts/*/auth'" in refused.stderr


def test_pattern_keeps_its_directory_and_survives_a_backup(here: Here, auth: str) -> None:
    here.cluster.cli("expire", auth, "--after", "1y")
    here.cluster.cli("rotate", auth, "--every", "1h")
    here.cluster.cli("expire", auth, "--lift")
    with fails_with(errno.EPERM):
        here.m.rmdir()
    backup = here.cluster.dir / "pattern-backup"
    here.cluster.cli("admin", "backup", backup)
    run(STAGE / "sbin" / "appendfs-master", "--data-dir", f"{backup}.restored", "--restore", backup)
    here.cluster.cli("rotate", auth, "--lift")
    here.m.rmdir()

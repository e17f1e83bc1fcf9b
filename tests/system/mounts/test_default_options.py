"""The options that a mount has without asking: `lines`, `keep_removed` and `inotify`."""

import os
from pathlib import Path

import pytest

from cluster import STAGE, Cluster, environment, mounts_below
from harness.here import Here
from harness.logs import APPEND, opened
from harness.processes import has_exited
from mounts.inotify_watcher import Watcher, find_notifiers
from tools import run, wait_until

MOUNT = STAGE / "sbin" / "mount.appendfs"
DEFAULTS = {"lines", "keep_removed", "inotify"}


def defaults_of(cluster: Cluster, point: Path) -> set[str]:
    return DEFAULTS.intersection(cluster.json("mount-stats", point)["options"].split(","))


@pytest.mark.parametrize("options, missing", [
    ("", set()), ("ro", set()), ("nokeeper", set()), ("ack=commit", {"lines"}), ("sync", {"lines"}),
    ("defaults,_netdev,lines,inotify,keep_removed,local_lock", set()),
    *((f"no{name}", {name}) for name in sorted(DEFAULTS)),
])
def test_defaults_yield_to_given_options(
    cluster: Cluster, options: str, missing: set[str]
) -> None:
    with cluster.mounted(options) as point:
        assert defaults_of(cluster, point) == DEFAULTS - missing
        if options != "nokeeper":
            cluster.cli("mount-restart", point)
            assert defaults_of(cluster, point) == DEFAULTS - missing


def test_mount_that_becomes_writable_keeps_lines_whole(here: Here) -> None:
    with here.cluster.mounted("ro", here.name) as point:
        run(MOUNT, here.cluster.master, point, "-o", "remount,rw")
        with opened(point / "log", APPEND) as log:
            os.write(log, b"one\ntwo ")
            wait_until(lambda: (here.m / "log").read_bytes())
            with opened(here.m / "log", APPEND) as other:
                os.write(other, b"other\n")
            os.write(log, b"ends\n")
    assert (here.m / "log").read_bytes() == b"one\nother\ntwo ends\n"


def test_events_do_not_keep_the_mount_busy(here: Here) -> None:
    with here.cluster.mounted("", here.name) as point:
        processes = [here.cluster.json("mount-stats", point)["pid"], *find_notifiers(point)]
        with Watcher(point) as watcher:
            watcher.await_discovery(here.m)
            run("umount", point)
            wait_until(lambda: all(map(has_exited, processes)))


@pytest.mark.parametrize("wrapper, arguments", [
    ("setpriv --bounding-set -setgid", ""), ("setpriv --bounding-set -fowner", ""),
    ("", "-N /proc/self/ns/mnt"),
], ids=["setgid", "fowner", "namespace"])
def test_mount_that_cannot_notify_works_without_events(
    here: Here, tmp_path: Path, wrapper: str, arguments: str
) -> None:
    cluster = here.cluster
    mounted = run(*wrapper.split(), MOUNT, *arguments.split(), cluster.master + here.name, tmp_path,
                  env=environment(**cluster.identity("mount1")))
    try:
        assert mounted.stderr == "" and not find_notifiers(tmp_path)
        assert defaults_of(cluster, tmp_path) == DEFAULTS - {"inotify"}
        (tmp_path / "log").write_text("line\n")
    finally:
        run("umount", tmp_path)
    assert (here.m / "log").read_text() == "line\n"


def test_user_namespace_refuses_inotify_only_if_it_is_given(here: Here, tmp_path: Path) -> None:
    script = '"$0" "$1" "$2" -o "$3" && echo line >> "$2/log" && umount "$2"'

    def log_in_namespace(options: str) -> str:
        return str(run(
            "unshare", "--map-root-user", "--mount", "sh", "-c", script, MOUNT,
            here.cluster.master + here.name, tmp_path, options, check=False,
            env=environment(**here.cluster.identity("mount1"))).stderr)

    assert "option inotify needs root outside a user namespace" in log_in_namespace("inotify")
    assert log_in_namespace("rw") == "" and not mounts_below(tmp_path)
    assert (here.m / "log").read_text() == "line\n"

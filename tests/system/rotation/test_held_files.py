"""Who keeps a removed file from being purged."""

import os
import signal
from typing import Any

import pytest

from harness.here import Here
from harness.logger_mount import logger_mount
from harness.logs import opened, rotate, write_synced
from tools import wait_until

REFUSED = 4


def held(here: Here) -> dict[str, Any]:
    listing = here.cluster.json("trash", "ls", here.name)
    assert listing["open_bytes"] == sum(file["bytes"] for file in listing["open_files"])
    return {file["path"]: file for file in listing["open_files"]}


@pytest.mark.slow
@pytest.mark.parametrize("restarts", [False, True])
def test_removed_rotated_file_stays_for_a_reader_and_not_for_a_writer(
    here: Here, restarts: bool,
) -> None:
    cluster, names = here.cluster, ("read.log", "unread.log")
    cluster.cli("trash", "keep", "off")
    with logger_mount(cluster, f"held{restarts}", here.name) as mount, \
            opened(mount.point / names[0]) as first, opened(mount.point / names[1]) as second:
        for log in (first, second):
            write_synced(log, b"one\n")
        mount.await_drained()
        with opened(mount.point / names[0], os.O_RDONLY) as reader:
            if restarts:
                os.kill(cluster.json("mount-stats", mount.point)["daemon_pid"], signal.SIGKILL)
                os.statvfs(mount.point)
            read, unread = (rotate(cluster, f"{here.name}/{name}") for name in names)
            cluster.cli("rm", read)
            cluster.cli("rm", unread)
            wait_until(lambda: unread not in held(here))
            assert held(here)[read]["bytes"] == 4
            assert str(mount.point) in cluster.cli("trash", "ls", read).stdout
            assert os.read(reader, 100) == b"one\n"
        wait_until(lambda: not held(here))
        for log in (first, second):
            write_synced(log, b"two\n")
        mount.await_drained()
    assert [(here.m2 / name).read_bytes() for name in names] == [b"two\n"] * 2


@pytest.mark.slow
@pytest.mark.parametrize("keep", ["off", "7d"])
def test_purge_takes_an_open_rotated_file_and_reports_a_current_one(here: Here, keep: str) -> None:
    cluster, path = here.cluster, f"{here.name}/app.log"
    cluster.cli("trash", "keep", keep)
    with opened(here.m / "app.log") as log, opened(here.m2 / "app.log", os.O_RDONLY):
        write_synced(log, b"one\n")
        old = rotate(cluster, path)
        cluster.cli("rm", old)
        assert cluster.json("trash", "purge", old) == {"purged": 1}
        assert cluster.cli("trash", "restore", old, check=False).returncode != 0

        write_synced(log, b"two\n")
        cluster.cli("rm", path)
        refused = cluster.cli("trash", "purge", path, check=False)
        assert refused.returncode == REFUSED and str(cluster.m) in refused.stderr
        assert f"not purged: {path}" in cluster.cli("trash", "purge", "--all").stderr
        write_synced(log, b"three\n")
        wait_until(lambda: held(here)[path]["bytes"] == 10)
    wait_until(lambda: not held(here))


def test_purge_warns_of_an_open_file_whose_directory_is_gone(here: Here) -> None:
    cluster = here.cluster
    cluster.cli("trash", "keep", "off")
    (here.m / "web").mkdir()
    with cluster.mounted("nokeep_removed", here.name) as point, opened(point / "web/app.log"):
        cluster.cli("rm", "-r", f"{here.name}/web")
        assert "path is unknown" in cluster.cli("trash", "purge", here.name).stderr
        assert "?/app.log" in cluster.cli("trash", "ls").stdout


def test_purge_warns_if_its_path_selects_nothing(here: Here) -> None:
    here.cluster.cli("trash", "keep", "off")
    (here.m / "web").mkdir()
    with here.cluster.mounted("nokeep_removed", here.name) as point, opened(point / "web/app.log"):
        here.cluster.cli("rm", f"{here.name}/web/app.log")
        (here.m / "web").rename(here.m / "old")
        purge = here.cluster.cli("trash", "purge", f"{here.name}/web/app.log")
        assert "appendfs trash ls" in purge.stderr

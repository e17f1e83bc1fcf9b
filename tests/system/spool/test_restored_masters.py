"""A host stays mounted while the masters are restored from a backup that lacks its log."""

import contextlib
import itertools
import os
from collections.abc import Callable
from pathlib import Path

import pytest

from cluster import PATIENCE, Cluster
from harness.logger_mount import logger_mount
from harness.logs import opened, write_synced
from harness.master_data import lose_the_disk, master
from tools import wait_until


@pytest.mark.slow
def test_every_accepted_line_is_saved(make_cluster: Callable[..., Cluster], tmp_path: Path) -> None:
    cluster = make_cluster(mounts=1, closed=False)
    refused, accepted, numbers = cluster.dir / "spool-web1" / "refused", set(), itertools.count()
    with logger_mount(cluster, "web1") as host:
        cluster.cli("admin", "backup", tmp_path / "backup")
        with contextlib.suppress(OSError), opened(host.point / "app.log") as log:
            write_synced(log, b"before\n")
            data_dir = lose_the_disk(cluster, tmp_path / "lost")
            master("--data-dir", data_dir, "--restore", tmp_path / "backup")
            cluster.restart("master")
            for name in "cs1", "cs2", "cs3":
                cluster.restart(name)
            failures = 0

            def has_failed_often() -> bool:
                nonlocal failures
                line = f"line {next(numbers)}"
                try:
                    os.write(log, f"{line}\n".encode())
                    accepted.add(line)
                except OSError:
                    failures += 1
                # A record that has reached the spool is refused after its write has returned.
                saved = sum(file.read_text().count("\n") for file in refused.glob("app.log*"))
                return failures >= 6 or saved >= 20

            wait_until(has_failed_often)
        wait_until(lambda: not cluster.json("admin", "restored", check=False)["silent"])
        cluster.cli("admin", "restored", "--save-to", tmp_path / "saved", check=False)

        def has_all_lines() -> bool:
            files = [*refused.glob("app.log*"), *(tmp_path / "saved").iterdir()]
            found = {line for file in files for line in file.read_text().splitlines()}
            assert found >= {"before", *accepted}
            return True

        wait_until(has_all_lines)


@pytest.mark.slow
def test_merged_chunk_with_the_only_copy_is_saved(
    make_cluster: Callable[..., Cluster], tmp_path: Path
) -> None:
    def chunks() -> list[str]:
        return [chunk["state"] for chunk in cluster.admin_file("/app.log")["chunks"]]

    cluster, text = make_cluster(mounts=0, closed=False), ""
    for setting in "park-after 1s", "repair-after 2s", "keep-merged 15s":
        cluster.cli("admin", "config", "set", *setting.split())
    for number in 1, 2, 3:  # a rolling restart under a writer leaves small chunks
        cluster.cli("append", "/app.log", input=f"before {number}\n")
        cluster.kill(f"cs{number}")
        cluster.cli("append", "/app.log", input=f"during {number}\n")
        text += f"before {number}\nduring {number}\n"
        wait_until(lambda: chunks().count("sealed") >= number)
        cluster.cli("admin", "backup", tmp_path / f"backup{number}")
        cluster.restart(f"cs{number}")
        wait_until(lambda: cluster.cli("admin", "status"))
    wait_until(lambda: not list(cluster.dir.glob(f"cs?/chunks/01/{1:016x}.*")), PATIENCE,
               "the first chunk is merged and deleted")
    master("--data-dir", lose_the_disk(cluster, tmp_path / "lost"), "--restore",
           tmp_path / "backup3")
    cluster.restart("master")
    wait_until(lambda: cluster.json("admin", "restored", check=False)["chunks"])
    cluster.cli("admin", "restored", "--save-to", tmp_path / "saved", check=False)
    (saved,) = (tmp_path / "saved").iterdir()
    assert saved.read_text().startswith("before 1\n") and text.startswith(saved.read_text())

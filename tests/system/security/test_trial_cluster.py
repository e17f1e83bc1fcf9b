"""A new cluster is closed, and the user who has started it needs only its address."""

import contextlib
import json
import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import APPENDFS, PATIENCE, STAGE, environment
from ports import first_port, free_port, give_back
from tools import daemon, run, wait_until

MASTER = STAGE / "sbin" / "appendfs-master"


def user(home: Path) -> dict[str, str]:
    return dict(environment(XDG_CONFIG_HOME=f"{home}/own", APPENDFS_CONFIG_DIR=f"{home}/shared"))


@pytest.fixture(name="port")
def fixture_port() -> Iterator[int]:
    port = first_port()
    yield port
    give_back(port)


@contextlib.contextmanager
def trial(home: Path, port: int, *options: str, name: str = "c") -> Iterator[str]:
    """Yields the cluster's address."""
    at = ("--dir", home / name)
    try:
        started = run(APPENDFS, "cluster", "start", *at, "--port", str(port), "--json", *options,
                      env=user(home), timeout=150)
        yield json.loads(started.stdout)["master"]
    finally:
        run(APPENDFS, "cluster", "stop", *at, env=user(home), timeout=150)


def is_closed(master: str, home: Path) -> bool:
    status = run(APPENDFS, "--master", master, "admin", "status", "--json", env=user(home),
                 check=False)
    assert status.stdout, status.stderr
    return bool(json.loads(status.stdout)["closed"])


def test_only_its_user_gets_in_with_the_address(tmp_path: Path, port: int) -> None:
    point = tmp_path / "mnt"
    point.mkdir()
    with trial(tmp_path, port) as master:
        run(APPENDFS, "--master", master, "append", "/a.log", input="line\n", env=user(tmp_path))
        run(STAGE / "sbin" / "mount.appendfs", master, point, "-o",
            f"logger,spool={tmp_path}/spool", env=user(tmp_path))
        try:
            with open(point / "a.log", "a", encoding="ascii") as log:
                log.write("more\n")
            assert (point / "a.log").read_text() == "line\nmore\n"
        finally:
            run("umount", point)
        other = run(APPENDFS, "--master", master, "cat", "/a.log", env=user(tmp_path / "other"),
                    check=False)
        assert other.returncode and "closed" in other.stderr, other


def test_each_cluster_keeps_its_mode_and_leaves_no_identity(tmp_path: Path, port: int) -> None:
    for name, options in (("a", ()), ("b", ("--closed=false",)), ("a", ()), ("b", ())):
        with trial(tmp_path, port, *options, name=name) as master:
            assert is_closed(master, tmp_path) == (name == "a")
        assert not os.listdir(tmp_path / "own/appendfs/identities")


def test_prepared_open_cluster_stays_open(tmp_path: Path, port: int) -> None:
    with trial(tmp_path, port, "--closed=false") as master:
        run(APPENDFS, "--master", master, "admin", "backup", tmp_path / "backup",
            env=user(tmp_path))
    (tmp_path / "restored").mkdir(0o700)
    run(MASTER, "--data-dir", tmp_path / "restored/master", "--restore", tmp_path / "backup",
        env=environment())
    with trial(tmp_path, port, name="restored") as master:
        assert not is_closed(master, tmp_path)


def test_new_key_reaches_the_clusters_own_file(tmp_path: Path, port: int) -> None:
    own = tmp_path / "c/identities/operator.pem"
    with trial(tmp_path, port) as master:
        admin, before = (APPENDFS, "--master", master, "admin"), own.read_text()
        run(*admin, "authority", "replace", env=user(tmp_path))
        wait_until(lambda: run(*admin, "authority", env=user(tmp_path))
                   and own.read_text() != before, PATIENCE)
        (saved,) = (tmp_path / "own/appendfs/identities").iterdir()
        assert saved.samefile(own)


def test_directory_too_deep_for_the_socket_is_refused(tmp_path: Path) -> None:
    refused = run(APPENDFS, "cluster", "start", "--dir", tmp_path / ("d" * 100), "--port", "0",
                  env=user(tmp_path), check=False)
    assert refused.returncode and "shorter --dir" in refused.stderr, refused


def test_master_by_hand_creates_a_closed_cluster(tmp_path: Path) -> None:
    with daemon(MASTER, "--data-dir", tmp_path / "m", "--listen", f"127.0.0.1:{free_port()}",
                "--http", "none", env=environment()):
        assert wait_until(lambda: [is_closed(f"unix:{tmp_path}/m/admin.sock", tmp_path)]) == [True]

"""A mount's daemon is upgraded from the previous release while programs have rotated logs open.

The new daemon inherits the nodes that the old one has given to the kernel.
APPENDFS_RELEASED_STAGE names the release's installed tree.
"""

import contextlib
import os
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from cluster import STAGE, Cluster, environment
from explore.habits.events import copy_with_sendfile
from explore.habits.programs import APPEND, REDIRECT
from explore.habits.writers import bound
from harness.logger_mount import logger_mount
from harness.logs import contents, opened, rotate, write_synced
from harness.processes import daemon_of, kill_daemon
from harness.versions import install
from tools import run, wait_until

MAX_LINES = 100_000


@pytest.mark.parametrize("is_listed", [False, True], ids=["unlisted", "listed"])
def test_writers_of_rotated_logs_go_on(
    make_cluster: Callable[..., Cluster], tmp_path: Path, is_listed: bool
) -> None:
    """A listing shows the old daemon that the files behind the descriptors are sealed."""
    def write_line(*names: str) -> None:
        for name in names:
            line = b"line %d\n" % len(written[name])
            if name in descriptors:
                write_synced(descriptors[name], line)
            else:
                with opened(tmp_path / name) as descriptor:
                    write_synced(descriptor, line)
            written[name].append(line)

    def stream() -> None:
        while not is_upgraded.is_set() and len(written["append.log"]) < MAX_LINES:
            write_line(*written)

    def rotate_all() -> list[str]:
        host.await_drained()
        return [rotate(cluster, f"/{name}") for name in written]

    cluster, program = make_cluster(mounts=1), tmp_path / "mount.appendfs"
    written: dict[str, list[bytes]] = {"append.log": [], "redirect.log": [], "bound.log": []}
    is_upgraded = threading.Event()
    install(Path(os.environ["APPENDFS_RELEASED_STAGE"]), program)
    with logger_mount(cluster, "host", program=program) as host, contextlib.ExitStack() as stack:
        descriptors = {name: stack.enter_context(opened(host.point / name, flags))
                       for name, flags in (("append.log", APPEND), ("redirect.log", REDIRECT))}
        (host.point / "bound.log").touch()
        stack.enter_context(bound(host.point / "bound.log", tmp_path / "bound.log"))
        write_line(*written)
        rotated = host.point / rotate_all()[0].lstrip("/")
        reader = stack.enter_context(opened(rotated, os.O_RDONLY))
        assert os.read(reader, 5) == b"line "
        if is_listed:
            run("ls", "-l", host.point)

        install(STAGE, program)
        with ThreadPoolExecutor(1) as pool:
            streaming = pool.submit(stream)
            try:
                wait_until(lambda: len(written["redirect.log"]) > 3 or streaming.done())
                cluster.cli("mount-restart", host.point)
            finally:
                is_upgraded.set()
            streaming.result()
        assert program.samefile(f"/proc/{daemon_of(host.keeper)}/exe")

        write_line(*written)
        assert os.read(reader, 100) == b"0\n"
        with opened(rotated, os.O_RDONLY) as source:
            assert os.path.samestat(os.fstat(source), os.fstat(reader))
            write_line(*written)
            assert copy_with_sendfile(source) == b"line 0\n"
        rotate_all()
        write_line(*written)
        kill_daemon(host.keeper)
        write_line(*written)
        host.await_drained()
    for name, lines in written.items():
        files = contents(cluster.m / name)
        assert files == [lines[0], b"".join(lines[1:-2]), b"".join(lines[-2:])], name


def test_mount_without_options_keeps_its_defaults(
    make_cluster: Callable[..., Cluster], tmp_path: Path
) -> None:
    def behavior(log: int) -> tuple[str, bool]:
        before = os.fstat(log).st_size
        os.write(log, b"unfinished")
        holds_back = os.fstat(log).st_size == before
        os.write(log, b"\n")
        return cluster.json("mount-stats", point)["options"], holds_back

    cluster, program, point = make_cluster(mounts=1), tmp_path / "mount.appendfs", tmp_path / "m"
    install(Path(os.environ["APPENDFS_RELEASED_STAGE"]), program)
    point.mkdir()
    run(program, cluster.master, point, env=environment(**cluster.identity("mount1")))
    try:
        with opened(point / "app.log") as log:
            released = behavior(log)
            install(STAGE, program)
            cluster.cli("mount-restart", point)
            assert program.samefile(f"/proc/{cluster.json('mount-stats', point)['daemon_pid']}/exe")
            assert behavior(log) == released
    finally:
        run("umount", point)
    assert (cluster.m / "app.log").read_text() == "unfinished\n" * 2

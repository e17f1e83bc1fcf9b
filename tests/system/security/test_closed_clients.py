"""Mounts and programs in a closed cluster, and while their cluster is being closed."""

import errno
import fcntl
import os
import pty
import shutil
import threading
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from cluster import APPENDFS, STAGE, Cluster, environment
from harness.c_library import examples, flags
from harness.go_module import Module
from harness.here import Here
from harness.python_package import appendfs
from tools import daemon, run, wait_until

MOUNT = STAGE / "sbin" / "mount.appendfs"


@pytest.fixture(scope="module")
def closed() -> Iterator[Here]:
    cluster = Cluster()
    yield Here(cluster, "closed")
    cluster.close()


class Waiter:
    """Waits for a lock that somebody else has."""

    def __init__(self, path: Path) -> None:
        self._file = open(path, "a")
        self.has_it = threading.Event()
        threading.Thread(target=self._wait, daemon=True).start()

    def _wait(self) -> None:
        fcntl.flock(self._file, fcntl.LOCK_EX)
        self.has_it.set()


class Writer:
    """Appends numbered lines while the block runs, and syncs each."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.written = 0
        self._ends = threading.Event()
        self._thread = threading.Thread(target=self._write)
        self._error: BaseException | None = None

    def _write(self) -> None:
        try:
            with open(self.path, "a", encoding="ascii") as log:
                while not self._ends.is_set():
                    log.write(f"{self.written}\n")
                    log.flush()
                    os.fsync(log.fileno())
                    self.written += 1
        except BaseException as error:
            self._error = error

    def __enter__(self) -> "Writer":
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._ends.set()
        self._thread.join()
        assert self._error is None, self._error

    def wait_for_more(self) -> None:
        before = self.written
        wait_until(lambda: self.written > before + 20 or not self._thread.is_alive())


@pytest.mark.parametrize(
    "masters", [1, pytest.param(3, marks=pytest.mark.several_masters)],
)
@pytest.mark.slow
def test_mounts_in_use_notice_nothing_when_their_cluster_is_closed(
    make_cluster: Callable[..., Cluster], masters: int,
) -> None:
    cluster = make_cluster(masters=masters, closed=False)
    (cluster.m / "old").write_text("old\n")
    with open(cluster.m / "locked", "a") as locked, open(cluster.m / "old") as old, \
            Writer(cluster.m / "log") as writer, Writer(cluster.m2 / "other") as other:
        fcntl.flock(locked, fcntl.LOCK_EX)
        waiter = Waiter(cluster.m2 / "locked")
        writer.wait_for_more()
        cluster.cli("admin", "close")
        writer.wait_for_more()
        other.wait_for_more()
        assert old.read() == "old\n"
        assert sorted(os.listdir(cluster.m2)) == ["locked", "log", "old", "other"]
        with open(cluster.m2 / "locked", "a") as same, pytest.raises(BlockingIOError):
            fcntl.flock(same, fcntl.LOCK_EX | fcntl.LOCK_NB)
        assert not waiter.has_it.is_set()
        fcntl.flock(locked, fcntl.LOCK_UN)
        assert waiter.has_it.wait(30)
    for one, there in ((writer, cluster.m2 / "log"), (other, cluster.m / "other")):
        assert there.read_text() == "".join(f"{number}\n" for number in range(one.written))

    # Mounted again, and after a restart of all, they are known.
    cluster.stop()
    cluster.start()
    assert (cluster.m / "old").read_text() == "old\n"


def test_who_has_no_identity_is_told_what_to_do(closed: Here, tmp_path: Path) -> None:
    nobody = environment(APPENDFS_MASTER=closed.cluster.master, APPENDFS_IDENTITY="none")
    for command, code in (
        ((MOUNT, closed.cluster.master, tmp_path), 32),
        ((APPENDFS, "ls", "/"), 4),
        ((APPENDFS, "cat", "/closed/log"), 4),
    ):
        said = run(*command, env=nobody, check=False, timeout=20)
        assert said.returncode == code, said
        assert "appendfs join" in said.stderr and said.stderr.count("\n") == 1, said.stderr
    with pytest.raises(PermissionError, match="appendfs join") as refused:
        appendfs.connect(closed.cluster.master, identity="none")
    assert refused.value.errno == errno.EACCES


def invitation(cluster: Cluster) -> str:
    return str(cluster.cli("admin", "invite", "mount").stdout)


def test_join_by_standard_input(closed: Here, tmp_path: Path) -> None:
    mine = environment(
        APPENDFS_MASTER=closed.cluster.master, XDG_CONFIG_HOME=str(tmp_path / "own"),
        APPENDFS_CONFIG_DIR=str(tmp_path / "shared"),
    )
    line = invitation(closed.cluster)
    said = run(APPENDFS, "join", "--name", "web7", input=line, env=mine)
    assert said.stdout.startswith("joined as mount web7") and said.stdout.count("\n") == 1
    assert "closed" in run(APPENDFS, "ls", "/", env=mine).stdout
    assert [path.stat().st_mode & 0o777 for path in tmp_path.glob("*/identities/*")] == [0o600]

    again = run(APPENDFS, "join", "--replace", input=line, env=mine, check=False)
    assert again.returncode != 0 and again.stderr.count("\n") == 1
    typed = run(APPENDFS, "join", line.strip(), env=mine, check=False)
    assert typed.returncode == 2 and "standard input" in typed.stderr
    secret = line.strip().rsplit("/", 1)[1]
    assert secret not in again.stderr + typed.stderr


def test_terminal_does_not_show_the_invitation(closed: Here, tmp_path: Path) -> None:
    line = invitation(closed.cluster)
    outside, inside = pty.openpty()
    file = tmp_path / "identity.pem"
    with daemon(
        APPENDFS, "join", "--identity", file, stdin=inside, stdout=inside, stderr=inside,
        env=environment(),
    ) as joining:
        os.close(inside)
        shown = os.read(outside, 1000)
        assert b"invitation" in shown
        os.write(outside, line.strip().encode() + b"\n")
        assert joining.wait(20) == 0
    shown += os.read(outside, 10_000)
    os.close(outside)
    assert b"joined as" in shown and line.strip().encode() not in shown
    assert file.exists()


def test_python_in_a_closed_cluster(closed: Here) -> None:
    identity = closed.cluster.identity("mount1")["APPENDFS_IDENTITY"]
    with appendfs.connect(closed.cluster.master, identity=identity) as client:
        with client.open(f"{closed.name}/python", "a") as log:
            log.write("from Python\n")
    assert (closed.m / "python").read_text() == "from Python\n"


def test_c_in_a_closed_cluster(closed: Here, tmp_path: Path) -> None:
    source, program = tmp_path / "appending.c", tmp_path / "appending"
    source.write_text(examples()[0])
    run("cc", source, "-o", program, *flags("appendfs"))
    env = environment(
        APPENDFS_MASTER=closed.cluster.master, LD_LIBRARY_PATH=str(STAGE / "lib"),
        **closed.cluster.identity("mount1"),
    )
    run(program, f"{closed.name}/c", input="from C\n", env=env)
    assert (closed.m / "c").read_text() == "from C\n"


@pytest.mark.slow
def test_go_in_a_closed_cluster(closed: Here, tmp_path: Path) -> None:
    if not shutil.which("go"):
        pytest.skip("no Go here: run ./dev setup")
    module = Module(closed.cluster, tmp_path)
    module.environment.update(closed.cluster.identity("mount1"))
    module.go("test", "-vet=off", "appendfs")

"""Commands and mounts that run as root do not trust what other users control: local files and
directories, and the names that they print."""

import contextlib
import json
import os
import pty
import re
import stat
import subprocess
import tty
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import APPENDFS, STAGE, Cluster, environment
from tools import run

OTHER = 65534
MOUNT = STAGE / "sbin" / "mount.appendfs"

# ESC, BEL, CR, DEL, CSI as UTF-8, a right-to-left override, and a line of its own.
HOSTILE = "evil\x1b]0;x\x07\r\x7f\x9b\u202e\nFORGED"
HOSTILE_BYTES = HOSTILE + os.fsdecode(b"\x9b\xff")
CONTROL = re.compile("[\x00-\x09\x0b-\x1f\x7f-\x9f\u202a-\u202e]|^FORGED", re.MULTILINE)


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    one = Cluster(mounts=1)
    yield one
    one.close()


@pytest.fixture
def directory(cluster: Cluster, tmp_path: Path) -> tuple[str, Path]:
    """The test's directory, in the namespace and on the mount."""
    (cluster.m / tmp_path.name).mkdir()
    return f"/{tmp_path.name}", cluster.m / tmp_path.name


def environment_of(cluster: Cluster) -> dict[str, str]:
    variables: dict[str, str] = environment(
        APPENDFS_MASTER=cluster.master, NO_COLOR="1", **cluster.identity()
    )
    variables.pop("SUDO_UID", None)
    return variables


def make_directory(path: Path, mode: int, owner: int = 0) -> Path:
    path.mkdir()
    path.chmod(mode)
    os.chown(path, owner, owner)
    return path


def refusal(cluster: Cluster, *command: object) -> str:
    result = run(*command, check=False, env=environment_of(cluster))
    assert result.returncode != 0, result
    return str(result.stderr)


# --- local files ---------------------------------------------------------------------------------


def test_get_follows_no_link_below_its_target(
    cluster: Cluster, directory: tuple[str, Path], tmp_path: Path
) -> None:
    name, mounted = directory
    outside, copy = tmp_path / "outside", tmp_path / "copy"
    outside.mkdir()
    (outside / "file").write_text("mine\n")
    os.mkfifo(outside / "fifo")
    links = {"a": outside / "file", "b": outside / "fifo", "c": "/dev/stdout", "d": outside}
    for link, target in links.items():
        (mounted / link).symlink_to(target)
    cluster.cli("get", "-r", name, copy)
    for link in links:
        (mounted / link).unlink()
    (mounted / "d").mkdir()
    for file in ("a", "b", "c", "d/file", "pipe"):
        (mounted / file).write_text("theirs\n")
    os.mkfifo(copy / "pipe")

    with contextlib.ExitStack() as stack:
        fifos = [os.open(p, os.O_RDWR | os.O_NONBLOCK) for p in (outside / "fifo", copy / "pipe")]
        for fifo in fifos:
            stack.callback(os.close, fifo)
        # The user has named only the directory, not the link in it.
        for arguments in ([f"{name}/a"], ["-r", "-f", f"{name}/d"]):
            assert "is a symbolic link" in refusal(cluster, APPENDFS, "get", *arguments, copy)
        result = cluster.cli("get", "-r", "-f", f"{name}/.", copy, check=False)
        for fifo in fifos:
            with pytest.raises(BlockingIOError):
                os.read(fifo, 100)
    assert (result.returncode, result.stdout) == (4, "")
    assert f"{copy}/d: is a symbolic link" in result.stderr
    assert f"{copy}/pipe: already exists and is a FIFO" in result.stderr
    assert (outside / "file").read_text() == "mine\n"
    assert sorted(os.listdir(outside)) == ["fifo", "file"]
    for file in "abc":
        assert stat.S_ISREG((copy / file).lstat().st_mode)
        assert (copy / file).read_text() == "theirs\n"

    assert cluster.cli("get", f"{name}/a", "/dev/stdout").stdout == "theirs\n"
    cluster.cli("get", "-r", "-f", f"{name}/d/.", copy / "d")
    assert (outside / "file").read_text() == "theirs\n", "a link that is named is followed"


def test_backups_are_private(cluster: Cluster, tmp_path: Path) -> None:
    shared = make_directory(tmp_path / "tmp", 0o1777)
    for file in ("older", "redirected", "planted"):
        (shared / file).touch()
        (shared / file).chmod(0o644)
    os.chown(shared / "planted", OTHER, OTHER)
    for file in ("new", "older", "planted"):
        cluster.cli("admin", "backup", shared / file)
    with open(shared / "redirected", "wb") as output:
        command = [str(APPENDFS), "admin", "backup", "-"]
        subprocess.run(command, stdout=output, env=environment_of(cluster), check=True, timeout=60)
    for path in shared.iterdir():
        status = path.stat()
        assert (stat.S_IMODE(status.st_mode), status.st_uid) == (0o600, 0), path
        assert status.st_size > 0

    (tmp_path / "victim").write_text("mine\n")
    (shared / "link").symlink_to(tmp_path / "victim")
    os.lchown(shared / "link", OTHER, OTHER)
    assert "another user" in refusal(cluster, APPENDFS, "admin", "backup", shared / "link")
    assert (tmp_path / "victim").read_text() == "mine\n"


def test_files_of_servers_are_closed_to_other_users(cluster: Cluster) -> None:
    (cluster.m / "some.log").write_text("a line\n")
    paths = [cluster.dir / "master", cluster.dir / "cs1"]
    for part in ("master", "cs1", "log", "identities"):
        paths += (cluster.dir / part).rglob("*")
    modes = {}
    for path in paths:
        with contextlib.suppress(FileNotFoundError):  # the servers are running
            modes[path] = path.lstat().st_mode
    assert cluster.dir / "master" / "audit.jsonl" in modes
    assert [path for path, mode in modes.items() if mode & 0o007] == []


def test_spool_that_another_user_controls_is_refused(cluster: Cluster, tmp_path: Path) -> None:
    point = make_directory(cluster.dir / "refused", 0o755)
    shared = make_directory(tmp_path / "tmp", 0o1777)
    theirs = make_directory(shared / "theirs", 0o700, OTHER)
    (shared / "link").symlink_to(make_directory(tmp_path / "roots", 0o700))
    os.lchown(shared / "link", OTHER, OTHER)
    taken_over = make_directory(shared / "taken-over", 0o700)
    (taken_over / "room").symlink_to(tmp_path / "victim")
    causes = {
        theirs: f"{theirs} is owned by another user (uid {OTHER})",
        theirs / "below": f"{theirs} is owned by another user (uid {OTHER})",
        shared: f"chmod go-w {shared}",
        make_directory(shared / "group", 0o770): "is writable by other users",
        shared / "link": "symbolic link that another user can change",
        taken_over: f"{taken_over}/room is a symbolic link",
    }
    for spool, cause in causes.items():
        options = f"spool={spool},spool_size=16M"
        assert cause in refusal(cluster, MOUNT, cluster.master, point, "-o", options)
    assert os.listdir(theirs) == os.listdir(tmp_path / "roots") == []
    assert not (tmp_path / "victim").exists()

    with cluster.mounted(f"spool={shared}/own,spool_size=16M,ack=spool") as mounted:
        (mounted / "spooled.log").write_text("a line\n")
        assert stat.S_IMODE((shared / "own" / "spool").stat().st_mode) == 0o600


def test_cluster_directory_of_another_user_is_refused(cluster: Cluster, tmp_path: Path) -> None:
    theirs = make_directory(tmp_path / "theirs", 0o755, OTHER)
    (theirs / "cluster.json").write_text('{"format": 1, "processes": []}')
    for verb in (["start", "--port", "0"], ["stop"], ["restart", "cs1"], ["kill", "cs1"], ["env"]):
        said = refusal(cluster, APPENDFS, "cluster", *verb, "--dir", theirs)
        assert f"{theirs} is owned by another user" in said
    assert os.listdir(theirs) == ["cluster.json"]
    run(APPENDFS, "cluster", "env", "--dir", theirs, env=environment(SUDO_UID=str(OTHER)))


def test_control_socket_of_another_user_is_not_asked(cluster: Cluster, tmp_path: Path) -> None:
    theirs = make_directory(tmp_path / "run", 0o755, OTHER)
    for verb in ("mount-stats", "abort"):
        said = refusal(cluster, "env", f"APPENDFS_RUN_DIR={theirs}", APPENDFS, verb, cluster.m)
        assert f"{theirs} is owned by another user" in said


def test_lock_file_of_a_data_directory_is_not_followed(cluster: Cluster, tmp_path: Path) -> None:
    data = make_directory(tmp_path / "data", 0o750, OTHER)
    (tmp_path / "victim").write_text("mine\n")
    (data / "master.lock").symlink_to(tmp_path / "victim")
    cluster.cli("admin", "backup", tmp_path / "backup")
    master = STAGE / "sbin" / "appendfs-master"
    result = run(master, "--data-dir", data, "--restore", tmp_path / "backup", check=False)
    assert result.returncode != 0 and "master.lock" in result.stderr, result
    assert (tmp_path / "victim").read_text() == "mine\n"


# --- terminals -----------------------------------------------------------------------------------


def on_terminal(cluster: Cluster, *command: object) -> bytes:
    """What a program writes when its standard output and error are a terminal."""
    ours, theirs = pty.openpty()
    tty.setraw(theirs)  # no CR before each newline
    with subprocess.Popen(
        [str(part) for part in command], stdin=subprocess.DEVNULL, stdout=theirs, stderr=theirs,
        env=environment_of(cluster),
    ):
        os.close(theirs)
        shown = b""
        with contextlib.suppress(OSError):  # EIO when the program has ended
            while more := os.read(ours, 1 << 16):
                shown += more
    os.close(ours)
    return shown


def assert_escaped(shown: bytes, what: object) -> None:
    text = shown.decode()  # fails on invalid UTF-8
    assert "evil" in text, (what, text)
    assert not CONTROL.search(text), (what, text)


@pytest.mark.slow
def test_names_reach_a_terminal_only_escaped(
    cluster: Cluster, directory: tuple[str, Path], tmp_path: Path
) -> None:
    name, mounted = directory
    sub, file = f"{name}/{HOSTILE}", f"{name}/{HOSTILE}/{HOSTILE_BYTES}"
    (mounted / HOSTILE).mkdir()
    for one in (HOSTILE_BYTES, f"{HOSTILE}.removed", f"{HOSTILE}.sealed"):
        (mounted / HOSTILE / one).write_text("line\n")
    (mounted / "link").symlink_to(HOSTILE_BYTES)
    cluster.cli("trash", "keep", "1d")
    (mounted / HOSTILE / f"{HOSTILE}.removed").unlink()
    os.mkfifo(tmp_path / HOSTILE_BYTES)
    cluster.cli("quota", "set", sub, "--bytes", "1G")
    cluster.cli("retain", sub, "1d")
    cluster.cli("compress", sub, "3")
    commands: list[list[object]] = [
        ["ls", name], ["ls", "-lR", name], ["stat", file], ["du", name], ["tail", file, file],
        ["grep", "-r", "line", name], ["grep", "-rl", "line", name], ["grep", "-rc", "line", name],
        ["quota", "get", sub], ["quota", "ls"], ["trash", "ls"], ["retain", sub], ["compress", sub],
        ["admin", "file", file], ["admin", "events"], ["admin", "sessions"], ["mounts"],
        ["cat", f"{file}.missing"], ["rm", sub], ["mkdir", sub], ["mv", file, f"{file}/below"],
        ["get", file, tmp_path / HOSTILE / "missing"], ["put", "-r", tmp_path, f"{name}/put"],
    ]
    point = make_directory(cluster.dir / "mnt" / HOSTILE, 0o755)
    run(MOUNT, cluster.master, point, env=environment(**cluster.identity("mount1")))
    try:
        for command in [*commands, ["mount-stats", point]]:
            assert_escaped(on_terminal(cluster, APPENDFS, *command), command)
            assert_escaped(on_terminal(cluster, APPENDFS, "--json", *command), command)
    finally:
        run("umount", point)
    for command in (
        [APPENDFS, "trash", "restore", f"{sub}/{HOSTILE}.removed"],
        [APPENDFS, "seal", f"{sub}/{HOSTILE}.sealed"],
        [APPENDFS, HOSTILE_BYTES],
        [MOUNT, f"{cluster.master}{file}", point],
        [STAGE / "sbin" / "appendfs-master", "--check", "--data-dir", tmp_path / HOSTILE],
        [STAGE / "sbin" / "appendfs-chunkserver", "--check", tmp_path / HOSTILE],
    ):
        assert_escaped(on_terminal(cluster, *command), command)
    assert_escaped((cluster.dir / "log" / "master.log").read_bytes(), "the master's log")
    listed = json.loads(on_terminal(cluster, APPENDFS, "--json", "ls", name))
    assert HOSTILE in [entry["name"] for entry in listed]


def test_contents_and_pipes_stay_raw(cluster: Cluster, directory: tuple[str, Path]) -> None:
    name, mounted = directory
    line, file = b"\x1b[31mred\xff\n", f"{name}/a\u202e.log"
    (mounted / "a\u202e.log").write_bytes(line)
    for command in (["cat", file], ["tail", file], ["grep", "red", file], ["get", file, "-"]):
        assert on_terminal(cluster, APPENDFS, *command) == line, command
    assert cluster.cli("ls", name).stdout == "a\u202e.log\n"
    assert cluster.cli("grep", "-rl", "red", name).stdout == f"{file}\n"

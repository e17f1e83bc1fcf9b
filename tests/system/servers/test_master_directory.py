"""What a master does with a data directory that is not what it should be."""

import errno
import os
import pwd
import shlex
import shutil
import subprocess
from pathlib import Path

import pytest

from cluster import APPENDFS, STAGE, environment
from ports import free_port
from tools import daemon, run, wait_until

pytestmark = pytest.mark.real_disk

MASTER = STAGE / "sbin" / "appendfs-master"
UNIT = STAGE / "lib" / "systemd" / "system" / "appendfs-master.service"


def serving(data_dir, listen, **settings):
    return daemon(
        MASTER, "--data-dir", data_dir, "--listen", listen, "--http", "none", "--closed=false",
        env=environment(**settings), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
    )


def refusal(data_dir, *options, **settings):
    """Why a master does not start there."""
    result = run(
        MASTER, "--data-dir", data_dir, "--listen", "127.0.0.1:0", *options, check=False,
        env=environment(**settings),
    )
    assert result.returncode == 1, result
    return result.stderr.splitlines()[-1]


@pytest.fixture(scope="module")
def stopped(tmp_path_factory):
    """The data directory of a master that served, and its cluster."""
    data_dir = tmp_path_factory.mktemp("master") / "data"
    with serving(data_dir, f"127.0.0.1:{free_port()}"):
        uuid = wait_until(lambda: (data_dir / "cluster").read_text()).strip()
    return data_dir, uuid


@pytest.mark.slow
def test_master_without_its_disk_is_noticed(make_cluster, tmp_path):
    cluster = make_cluster(mounts=1, closed=False)  # or the new master would know nobody
    (cluster.m / "log").write_text("line\n")
    uuid = cluster.admin_status()["cluster_uuid"]
    cluster.kill("master")
    with serving(tmp_path / "empty", cluster.master):

        def told():
            status = cluster.admin_status()
            assert status["health"] == "critical" and status["cluster_uuid"] != uuid
            reason = " ".join(r for r in status["reasons"] if uuid in r)
            assert "mounted?" in reason
            servers = [p for p in cluster.status()["processes"] if p["role"] == "chunkserver"]
            assert len(servers) == 3 and all(p["address"] in reason for p in servers)
            return all(p["state"] == "running" for p in servers)

        wait_until(told)
    cluster.restart("master")
    cluster.wait_healthy()
    assert (cluster.m / "log").read_text() == "line\n"


def test_named_cluster_is_the_only_one_served(stopped, tmp_path):
    data_dir, uuid = stopped
    other = "00000000-0000-4000-8000-000000000000"
    said = refusal(data_dir, "--cluster", other)
    assert uuid in said and other in said and str(data_dir) in said
    said = refusal(tmp_path / "none", "--cluster", uuid)
    assert uuid in said and "mounted?" in said and "--join" in said and "--restore" in said
    assert not (tmp_path / "none").exists()


def test_empty_join_file_begins_no_cluster(stopped: tuple[Path, str], tmp_path: Path) -> None:
    join_file = tmp_path / "master.join"
    for text in ("", "\n", "appendfs: no answer from the master\n"):
        join_file.write_text(text)
        result = run(
            MASTER, "--data-dir", tmp_path / "new", "--listen", "127.0.0.1:0", check=False,
            env=environment(APPENDFS_DEFAULT_JOIN=str(join_file)),
        )
        assert result.returncode == 2 and "appendfs admin invite" in result.stderr
        assert not (tmp_path / "new").exists()

    # A master that has its metadata does not depend on the file.
    join_file.write_text("")
    address = f"127.0.0.1:{free_port()}"
    with serving(stopped[0], address, APPENDFS_DEFAULT_JOIN=str(join_file)):
        wait_until(lambda: run(APPENDFS, "ls", "/", env=environment(APPENDFS_MASTER=address)))


def test_unit_names_the_cluster_from_the_second_start_on(stopped, tmp_path):
    """Also if only the configuration file says where its data is."""
    data_dir, uuid = stopped
    lines = UNIT.read_text(encoding="utf-8").splitlines()
    after = next(line for line in lines if line.startswith("ExecStartPost=-"))
    (tmp_path / "appendfs-cluster").mkdir()
    command = after.removeprefix("ExecStartPost=-").replace("%S", str(tmp_path))
    (tmp_path / "conf").write_text(f"data-dir = {data_dir}\nlisten = 127.0.0.1:{free_port()}\n")
    configured = environment(APPENDFS_CONFIG=str(tmp_path / "conf"))
    with daemon(MASTER, env=configured) as master:
        post = shlex.split(command.replace("$$", "$"))
        wait_until(lambda: run(*post, env={**configured, "MAINPID": str(master.pid)}))
    files = [line.removeprefix("EnvironmentFile=-") for line in lines if "EnvironmentFile=" in line]
    name, value = Path(files[0].replace("%S", str(tmp_path))).read_text().strip().split("=")
    assert value == uuid
    assert uuid in refusal(tmp_path / "empty", **{name: value})


def test_directory_of_something_else_is_left_alone(make_cluster, tmp_path):
    cluster = make_cluster(chunkservers=1, mounts=0)
    cluster.stop()
    server = Path(cluster.process("cs1")["data_dir"])
    before = sorted(server.iterdir())
    assert "of a chunkserver" in refusal(server)
    assert sorted(server.iterdir()) == before
    (tmp_path / "thesis.txt").write_text("x")
    assert "thesis.txt" in refusal(tmp_path)
    assert [path.name for path in tmp_path.iterdir()] == ["thesis.txt"]


def test_chunkserver_leaves_a_masters_directory_alone(stopped, tmp_path):
    data_dir, _ = stopped
    before = sorted(data_dir.iterdir())
    for directories in ([data_dir], [tmp_path / "new", data_dir]):
        options = [option for one in directories for option in ("--data-dir", one)]
        result = run(
            STAGE / "sbin" / "appendfs-chunkserver", *options, "--listen", "127.0.0.1:0", "--http",
            "none", "--master", f"127.0.0.1:{free_port()}", check=False, env=environment(),
        )
        assert result.returncode == 1, result
        said = result.stderr.splitlines()[-1]
        assert f"{data_dir} is the data directory of a master" in said and "CURRENT" in said
    assert sorted(data_dir.iterdir()) == before


def check(data_dir, *enter):
    return run(*enter, MASTER, "--data-dir", data_dir, "--check", check=False, env=environment())


def test_check_only_reads(stopped, tmp_path):
    data_dir, uuid = stopped

    def state():
        return sorted((path.name, path.stat().st_mtime_ns) for path in data_dir.iterdir())

    (data_dir / "master.lock").unlink()  # as a backup of the directory may lack it
    before = state()
    result = check(data_dir)
    assert result.returncode == 0, result.stderr
    assert uuid in result.stdout and "all is well" in result.stdout
    assert state() == before

    run("mount", "--bind", data_dir, data_dir)
    try:
        run("mount", "-o", "remount,bind,ro", data_dir)
        result = check(data_dir)
        assert result.returncode == 0, result.stderr
    finally:
        run("umount", data_dir)

    nobody = pwd.getpwnam("nobody")
    data_dir.chmod(0o750)
    result = check(data_dir, "setpriv", f"--reuid={nobody.pw_uid}", "--clear-groups")
    assert result.returncode == 1
    last = result.stderr.splitlines()[-1]
    assert str(data_dir) in last and "Permission denied" in last


@pytest.mark.slow
def test_check_of_a_running_master_names_it(cluster):
    result = check(cluster.process("master")["data_dir"])
    assert result.returncode == 1
    assert f"process {cluster.process('master')['pid']}" in result.stderr


def test_files_of_root_are_given_to_the_owner(stopped, tmp_path):
    """A master that runs as another user must be able to open what --restore has made."""
    data_dir, _ = stopped
    nobody = pwd.getpwnam("nobody")
    backup, restored = tmp_path / "backup", tmp_path / "restored"
    listen = f"127.0.0.1:{free_port()}"
    with serving(data_dir, listen):
        command = [STAGE / "bin" / "appendfs", "admin", "backup", backup, "--master", listen]
        wait_until(lambda: run(*command, check=False, env=environment()).returncode == 0)
    restored.mkdir()
    os.chown(restored, nobody.pw_uid, nobody.pw_gid)
    run(MASTER, "--data-dir", restored, "--restore", backup, env=environment())
    assert {path.stat().st_uid for path in restored.iterdir()} == {nobody.pw_uid}


def fill(directory):
    """To the last block: what a disk says to be free it may need for itself."""
    room = os.statvfs(directory)
    size = room.f_bavail * room.f_frsize
    with open(directory / "more", "wb") as file:
        while size >= room.f_frsize:
            try:
                os.posix_fallocate(file.fileno(), os.fstat(file.fileno()).st_size, size)
            except OSError as error:
                if error.errno != errno.ENOSPC:
                    raise
                size //= 2


# One that copies on write needs room for what is written over, too.
@pytest.mark.slow
@pytest.mark.parametrize("kind", [
    "tmpfs",
    pytest.param("btrfs", marks=pytest.mark.skipif(
        not shutil.which("mkfs.btrfs"), reason="needs mkfs.btrfs (btrfs-progs)")),
])
def test_full_disk_refuses_new_names_and_heals(make_cluster, kind):
    def small_disk(directory):
        (directory / "master").mkdir()
        if kind == "tmpfs":
            run("mount", "-t", "tmpfs", "-o", "size=200m", "tmpfs", directory / "master")
            return
        with open(directory / "image", "wb") as file:
            file.truncate(300 << 20)
        run("mkfs.btrfs", "-q", directory / "image")
        run("mount", "-o", "loop", directory / "image", directory / "master")

    cluster = make_cluster(mounts=1, prepare=small_disk)
    master = Path(cluster.process("master")["data_dir"])
    if kind == "btrfs":
        of_names = list(master.glob("*.log"))
        assert of_names and all("C" in run("lsattr", one).stdout.split()[0] for one in of_names)
    log = cluster.m / "log"
    log.write_text("before\n")
    room = os.statvfs(master)
    ballast = master / "ballast"
    with open(ballast, "wb") as file:
        os.posix_fallocate(file.fileno(), 0, room.f_bavail * room.f_frsize - (4 << 20))

    def refused():
        try:
            (cluster.m / "new").mkdir()
            (cluster.m / "new").rmdir()
        except OSError as error:
            return error.strerror == "No space left on device"
        return False

    wait_until(refused)
    with open(log, "a", encoding="utf-8") as file:
        file.write("while it is full\n")
    assert log.read_text() == "before\nwhile it is full\n"
    status = cluster.admin_status()
    assert status["health"] == "critical"
    assert any("the master's disk is full" in r and str(master) in r for r in status["reasons"])

    # Not even a start has room now, and the next one finds everything.
    cluster.kill("master")
    fill(master)
    said = refusal(master)
    assert "its disk is full" in said and str(master) in said
    ballast.unlink()
    cluster.restart("master")
    wait_until(lambda: log.read_text() == "before\nwhile it is full\n")
    (cluster.m / "new").mkdir()

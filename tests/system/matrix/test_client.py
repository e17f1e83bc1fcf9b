"""The tarball and the wheel of `./dev dist`, on systems that have none of the dependencies."""

import os
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from cluster import Cluster, environment
from harness.checkout import CHECKOUT
from harness.go_module import MODULE_PATH, PROGRAM, git_environment
from harness.python_package import APPEND_AND_FOLLOW
from packages.machine import Machine
from tools import daemon, run

DIST = CHECKOUT / "build" / "dist"

pytestmark = pytest.mark.seconds(1200)

# The root directory has nothing but the two programs, /proc and two devices.
IN_EMPTY_ROOT = """
mkdir dev proc mnt run
mount -t proc none proc
for device in fuse null; do touch dev/$device; mount --bind /dev/$device dev/$device; done
chroot . /mount.appendfs "$APPENDFS_MASTER" /mnt
echo mounted >>mnt/empty
flock mnt/empty true
echo command | chroot . /appendfs append /empty
cat mnt/empty
umount mnt
"""


@pytest.fixture(scope="module")
def tree(tmp_path_factory: pytest.TempPathFactory) -> Path:
    directory = tmp_path_factory.mktemp("client")
    run("tar", "-C", directory, "--strip-components=1", "-xf", *DIST.glob("*.tar.gz"))
    return directory


def test_programs_mount_in_an_empty_root(
    make_cluster: Callable[..., Cluster], tree: Path, tmp_path: Path
) -> None:
    cluster = make_cluster(mounts=0, closed=False)
    shutil.copy(tree / "bin/appendfs", tmp_path)
    shutil.copy(tree / "sbin/mount.appendfs", tmp_path)
    result = run("unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "bash",
                 "-ec", IN_EMPTY_ROOT, cwd=tmp_path,
                 env=environment(APPENDFS_MASTER=cluster.master))
    assert result.stdout == "mounted\ncommand\n"


@pytest.mark.parametrize("suite", ["bullseye", "bookworm", "trixie"])
def test_tarball_and_wheel_work_in_a_closed_cluster(
    make_cluster: Callable[..., Cluster], boot: Callable[..., Machine], suite: str
) -> None:
    cluster = make_cluster(mounts=0, closed=True)
    master = cluster.master.replace("127.0.0.1", "localhost")
    machine = boot(suite, network_of=os.getpid())
    machine.shell(f"""
        tar -C /usr/local --strip-components=1 -xf {machine.upload(*DIST.glob("*.tar.gz"))}
        ln -s /usr/local/sbin/mount.* /sbin/
        # A module of the host's glibc, which a static program must not load.
        sed -i 's/^passwd:.*/passwd: compat/' /etc/nsswitch.conf
    """)
    machine.run("appendfs", "join", input=cluster.cli("admin", "invite", "mount").stdout)
    machine.shell(f"mount -t appendfs {master} /mnt; echo first >>/mnt/log")
    assert " root " in machine.shell(f"appendfs --master {master} ls -l /")
    assert machine.shell(f"""
        coproc appendfs --master {master} tail -f /log
        head -n 1 <&"${{COPROC[0]}}"
        exec 3>>/mnt/log
        appendfs mount-restart /mnt >&2 3>&-
        echo second >&3
        head -n 1 <&"${{COPROC[0]}}"
        kill $!
    """) == "first\nsecond\n"

    if suite != "bullseye":  # its glibc is older than the library's baseline
        machine.apt_install("python3-venv")
        wheel = machine.upload(*DIST.glob("*.whl"))
        machine.shell(f"rm -r /usr/local/lib/*appendfs*; python3 -m venv /venv;"
                      f"/venv/bin/pip install --no-index {wheel}")
        machine.run("/venv/bin/python", "-c", APPEND_AND_FOLLOW, master, "/python")
        assert machine.run("cat", "/mnt/python") == "direct\nlogged\n"


def test_pip_compiles_the_library_from_a_git_url(cluster: Cluster, tmp_path: Path) -> None:
    run("/usr/bin/python3", "-m", "venv", tmp_path)
    run(tmp_path / "bin/pip", "install", "--no-index", f"git+file://{CHECKOUT}", timeout=1100)
    run(tmp_path / "bin/python", "-c", APPEND_AND_FOLLOW, cluster.master, "/pip", env=environment())
    assert (cluster.m / "pip").read_text() == "direct\nlogged\n"


def test_go_module_links_with_the_tarball(cluster: Cluster, tree: Path, tmp_path: Path) -> None:
    variables = environment(APPENDFS_MASTER=cluster.master, PKG_CONFIG_PATH=f"{tree}/lib/pkgconfig",
                            **git_environment(CHECKOUT, tmp_path / "modules"))
    source = PROGRAM.read_text().replace('\t"appendfs"', f'\t"{MODULE_PATH}"')
    (tmp_path / "main.go").write_text(source)
    for command in (("mod", "init", "program"), ("get", f"{MODULE_PATH}@HEAD"), ("build",)):
        run("go", *command, cwd=tmp_path, env=variables, timeout=200)
    (cluster.m / "go").mkdir()
    with daemon(tmp_path / "program", "well", "/go", env=variables, stdout=subprocess.PIPE,
                text=True) as program:
        assert "last\n" in program.stdout
        with open(cluster.m / "go/log", "a", encoding="ascii") as log:
            log.write("from a mount\nenough\n")
        assert program.stdout.read() == "from a mount\n"
        assert program.wait(60) == 0

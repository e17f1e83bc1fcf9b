"""What systemd is told by the programs, and what it thinks of the units."""

import contextlib
import os
import shutil
import signal
import socket
import subprocess
from pathlib import Path

import pytest

from cluster import STAGE, environment, mounts_below
from ports import free_port
from tools import DIES_WITH_US, run, wait_until

PATIENCE = 60
UNITS = sorted((STAGE / "lib" / "systemd" / "system").glob("*.service"))


@contextlib.contextmanager
def notified(tmp_path, *command):
    """A program that believes that systemd has started it, and what it tells."""
    path = str(tmp_path / f"notify-{Path(command[0]).name}")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as listening:
        listening.bind(path)
        listening.settimeout(PATIENCE)
        with open(tmp_path / "log", "ab") as log:
            process = subprocess.Popen(
                [*DIES_WITH_US, *(str(part) for part in command)], stdin=subprocess.DEVNULL,
                stdout=log, stderr=log, env=environment(NOTIFY_SOCKET=path),
            )
        try:
            yield process, listening
        finally:
            if process.poll() is None:
                process.kill()
            process.wait(PATIENCE)


def told(listening, state):
    """The message with this state; those before it ask for time."""
    while state not in (message := listening.recv(1000).decode()).splitlines():
        assert message.startswith("EXTEND_TIMEOUT_USEC=")
    return message


def stopped(process, listening):
    process.send_signal(signal.SIGTERM)
    said = told(listening, "STOPPING=1")
    assert process.wait(PATIENCE) == 0
    return said


def test_every_daemon_says_when_it_is_ready_and_when_it_stops(tmp_path):
    master = f"127.0.0.1:{free_port()}"
    server = f"127.0.0.1:{free_port()}"
    sbin = STAGE / "sbin"
    mountpoint = tmp_path / "mnt"
    mountpoint.mkdir()
    with notified(
        tmp_path, sbin / "appendfs-master", "--data-dir", tmp_path / "master", "--listen", master,
        "--closed=false",
    ) as (master_process, from_master):
        told(from_master, "READY=1")
        with notified(
            tmp_path, sbin / "appendfs-chunkserver", "--data-dir", tmp_path / "cs", "--listen",
            server, "--master", master,
        ) as (server_process, from_server):
            told(from_server, "READY=1")
            with notified(
                tmp_path, sbin / "mount.appendfs", "-F", master, mountpoint, "-o", "timeout=5m"
            ) as (mount_process, from_mount):
                try:
                    told(from_mount, "READY=1")
                    assert os.path.ismount(mountpoint)
                    # It may flush for longer than the unit's TimeoutStopSec.
                    assert "EXTEND_TIMEOUT_USEC=310000000" in stopped(mount_process, from_mount)
                    assert not mounts_below(tmp_path)
                finally:
                    for left in mounts_below(tmp_path):
                        run("umount", "-l", left)
            stopped(server_process, from_server)
        stopped(master_process, from_master)


@pytest.mark.skipif(not shutil.which("systemd-analyze"), reason="no systemd-analyze here")
@pytest.mark.parametrize("unit", UNITS, ids=lambda unit: unit.name)
def test_units_are_what_systemd_takes(unit):
    named = str(unit).replace("@.service", "@mnt-logs.service")
    said = run("systemd-analyze", "verify", "--man=no", named, check=False)
    about_ours = [line for line in said.stderr.splitlines() if "appendfs" in line]
    assert not about_ours, said.stderr


def test_units_and_their_directories_are_installed():
    assert {unit.name for unit in UNITS} == {
        "appendfs-master.service", "appendfs-chunkserver.service", "appendfs-mount@.service",
        "appendfs-journal@.service",
    }
    for unit in UNITS:
        text = unit.read_text(encoding="utf-8")
        assert "Type=notify" in text
        program = next(line for line in text.splitlines() if line.startswith("ExecStart="))
        assert os.access(program.removeprefix("ExecStart=").split()[0], os.X_OK)
    assert "/run/appendfs" in (STAGE / "lib" / "tmpfiles.d" / "appendfs.conf").read_text()
    assert "appendfs" in (STAGE / "lib" / "sysusers.d" / "appendfs.conf").read_text()


# --- what is ordered before what logs -----------------------------------------------

GENERATOR = Path("/usr/lib/systemd/system-generators/systemd-fstab-generator")
MANUAL = STAGE / "share" / "man" / "man8" / "mount.appendfs.8"


@pytest.mark.skipif(not GENERATOR.exists(), reason="no systemd here")
def test_the_manuals_line_for_fstab_is_mounted_before_what_logs(tmp_path):
    lines = MANUAL.read_text(encoding="utf-8").split("# /etc/fstab\n")[1].split("\n.fi")[0]
    (tmp_path / "fstab").write_text(lines + "\n")
    units = [tmp_path / kind for kind in ("normal", "early", "late")]
    for unit in units:
        unit.mkdir()
    run(GENERATOR, *units, env=environment(SYSTEMD_FSTAB=str(tmp_path / "fstab")))
    unit = (units[0] / "logs.mount").read_text(encoding="utf-8")
    assert "Before=remote-fs.target" in unit
    assert "Type=appendfs" in unit
    # The boot needs no such target: without the cluster it goes on.
    assert (units[0] / "remote-fs.target.requires" / "logs.mount").is_symlink()


def setting(unit, name):
    """What a unit says of it, as a command with the mount point where it is wanted."""
    lines = unit.read_text(encoding="utf-8").splitlines()
    return next(line.partition("=")[2] for line in lines if line.startswith(f"{name}="))


def test_unit_is_ordered_before_remote_file_systems_and_takes_away_only_what_is_dead(
    cluster, tmp_path
):
    unit = next(unit for unit in UNITS if "mount@" in unit.name)
    assert "remote-fs.target" in setting(unit, "Before")
    after = setting(unit, "ExecStopPost").removeprefix("-").split()

    def stop_post(point):
        run(STAGE / "bin" / Path(after[0]).name, *after[1:-1], point, env=environment())

    assert after[-1] == "%f"
    point = tmp_path / "mnt"
    point.mkdir()
    stop_post(point)
    command = [STAGE / "sbin" / "mount.appendfs", "-F", cluster.master, point]
    with subprocess.Popen(
        [*DIES_WITH_US, *command], stderr=subprocess.DEVNULL, env=environment()
    ) as process:
        wait_until(lambda: mounts_below(point))
        stop_post(point)
        assert mounts_below(point)
        process.kill()
    stop_post(point)
    assert not mounts_below(point)
    cluster.cli("umount", point, check=False)  # lifts the write protection, if there is one
    run("mount", "-t", "tmpfs", "none", point)
    stop_post(point)
    assert mounts_below(point)
    run("umount", point)

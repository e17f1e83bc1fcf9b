"""The client package on real kernels with systemd: reboots, power cuts, OOM kills and upgrades."""

import json
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from harness.checkout import CHECKOUT
from matrix.guest import MASTER, SECONDS, Guest
from tools import wait_until

pytestmark = pytest.mark.seconds(1800)

KERNELS = ("5.10", "6.1", "6.12")
FSTAB_OPTIONS = "_netdev,nosuid,connect_timeout=1m"
LOGGER_OPTIONS = "_netdev,nosuid,spool=/var/spool/appendfs,offline,ack=spool,timeout=1h"
# Logs through rsyslog, also while the machine shuts down.
SERVICE = """
[Unit]
After=rsyslog.service
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=logger -t app started
ExecStop=sh -c 'for n in 1 2 3 4 5; do sleep 1; logger -t app stopping; done; sleep 2'
[Install]
WantedBy=multi-user.target
"""
# Makes systemd refuse the property OOMPolicy, as a release does that does not know it.
OLD_BUSCTL = """#!/bin/bash
exec /usr/bin/busctl "${@/#OOMPolicy/UnknownPolicy}"
"""
StartGuest = Callable[..., Guest]


def client_package(build: str) -> Path:
    (package,) = CHECKOUT.glob(f"{build}/deb/appendfs_*.deb")
    return package


@pytest.fixture
def start_guest(tmp_path: Path) -> Iterator[StartGuest]:
    """Returns a guest that has the package and has joined, but has not mounted."""
    guests = []

    def start(kernel: str, build: str = "build") -> Guest:
        guest = Guest(tmp_path, kernel)
        guests.append(guest)
        guest.start_cluster()
        guest.boot()
        guest.install(client_package(build))
        guest.shell("appendfs join; mkdir /mnt/logs", input=guest.invite("mount"))
        return guest

    yield start
    for guest in guests:
        guest.close()


def set_fstab(guest: Guest, options: str) -> None:
    line = f"{MASTER} /mnt/logs appendfs {options} 0 0"
    guest.shell(f"sed -i /appendfs/d /etc/fstab; echo '{line}' >>/etc/fstab")
    guest.shell("systemctl daemon-reload")


def log_through_rsyslog(guest: Guest) -> None:
    guest.shell("cat >/etc/systemd/system/app.service", input=SERVICE)
    guest.shell("""
        echo ':programname, isequal, "app" /mnt/logs/app.log' >/etc/rsyslog.d/app.conf
        mkdir /etc/systemd/system/rsyslog.service.d; cd /etc/systemd/system/rsyslog.service.d
        printf '[Unit]\\nRequiresMountsFor=/mnt/logs\\n' >logs.conf
        systemctl daemon-reload; systemctl restart rsyslog; systemctl enable --now app; sync
    """)


def count(guest: Guest, word: str) -> int:
    return guest.cli("cat", "/app.log").count(f"app: {word}")


@pytest.mark.parametrize("kernel", KERNELS)
def test_no_line_is_lost_in_reboots_outages_and_power_cuts(
    start_guest: StartGuest, kernel: str
) -> None:
    guest = start_guest(kernel)
    said = guest.shell(f"mount -t appendfs -o ro,inotify,connect_timeout=1m {MASTER} /mnt/logs")
    assert ("delivers no events" in said) == (kernel == "5.10")
    guest.shell("umount /mnt/logs")

    # A mount that is made by hand outlives the login session.
    assert guest.shell(f"mount -t appendfs -o connect_timeout=1m {MASTER} /mnt/logs") == ""
    set_fstab(guest, LOGGER_OPTIONS)
    log_through_rsyslog(guest)
    guest.shut_down()
    assert (count(guest, "started"), count(guest, "stopping")) == (1, 5)

    guest.boot()
    wait_until(lambda: count(guest, "started") == 2, SECONDS)
    wait_until(lambda: guest.shell("grep -c =app.log /var/spool/appendfs/names"), SECONDS)
    guest.stop_cluster()
    guest.shell("echo 'none /srv tmpfs defaults 0 0' >>/etc/fstab; systemctl daemon-reload")
    assert guest.shell("systemctl show -P LoadState srv.mount") == "loaded\n"
    guest.shell("echo 'app: synced' | dd of=/mnt/logs/app.log oflag=append conv=notrunc,fsync")
    guest.cut_power()

    guest.boot()  # while the cluster is still away
    assert guest.shell("systemctl is-active mnt-logs.mount rsyslog app").split() == ["active"] * 3
    guest.start_cluster()
    wait_until(lambda: (count(guest, "synced"), count(guest, "started")) == (1, 3), SECONDS)
    guest.shut_down()
    assert count(guest, "stopping") == 10


def keeper_of(guest: Guest, point: str) -> int:
    return int(json.loads(guest.shell(f"appendfs mount-stats --json {point}"))["pid"])


def unit_of(guest: Guest, point: str) -> str:
    return Path(guest.shell(f"cat /proc/{keeper_of(guest, point)}/cgroup").strip()).name


def check_survives_oom_kill(guest: Guest, point: str) -> None:
    keeper, unit, log = keeper_of(guest, point), unit_of(guest, point), f"{Path(point).name}.log"
    # systemd gets the cgroup's event before the daemon is gone, and handles it before any request.
    state = guest.shell(f"""
        exec 3>>{point}/{log}; echo before >&3
        daemon=$(pgrep -P {keeper})
        echo 1000 >/proc/$daemon/oom_score_adj; echo f >/proc/sysrq-trigger
        while [ -e /proc/$daemon ]; do sleep 0.1; done
        echo after >&3; exec 3>&-
        systemctl show -P ActiveState {unit}
    """)
    assert state == "active\n" and keeper_of(guest, point) == keeper
    wait_until(lambda: guest.cli("cat", f"/{log}") == "before\nafter\n", SECONDS)


def test_every_kind_of_mount_survives_an_oom_kill(start_guest: StartGuest) -> None:
    guest = start_guest("6.1")
    mount = f"mount.appendfs -o connect_timeout=1m {MASTER}"
    guest.shell("mkdir /mnt/{hand,old,service}")
    assert guest.shell(f"{mount} /mnt/hand") == ""
    check_survives_oom_kill(guest, "/mnt/hand")

    guest.shell("install -D /dev/stdin /old/busctl", input=OLD_BUSCTL)
    assert guest.shell(f"PATH=/old:$PATH {mount} /mnt/old") == ""
    scope = unit_of(guest, "/mnt/old")
    assert scope.startswith("appendfs-mount-")
    assert guest.shell(f"systemctl show -P OOMPolicy {scope}") == "stop\n"

    guest.shell("install -D /dev/stdin /etc/appendfs/mounts/mnt-service",
                input=f"APPENDFS_SOURCE={MASTER}\n")
    guest.shell("systemctl start appendfs-mount@mnt-service")
    check_survives_oom_kill(guest, "/mnt/service")

    set_fstab(guest, f"{FSTAB_OPTIONS},logger")
    guest.shell("appendfs join --mount /mnt/logs", input=guest.invite("mount"))
    assert unit_of(guest, "/mnt/logs") == "mnt-logs.mount"
    check_survives_oom_kill(guest, "/mnt/logs")
    guest.shell("systemctl stop /mnt/logs")
    assert "not permitted" in guest.shell("echo lost >>/mnt/logs/app.log", check=False)


def test_first_access_mounts_an_automount(start_guest: StartGuest) -> None:
    guest = start_guest("6.1")
    set_fstab(guest, f"{FSTAB_OPTIONS},x-systemd.automount")
    guest.shell("systemctl start mnt-logs.automount; echo hello >>/mnt/logs/auto.log")
    assert guest.cli("cat", "/auto.log") == "hello\n"
    guest.shut_down()


def test_upgrade_by_dpkg_is_not_noticed_by_a_writer(start_guest: StartGuest) -> None:
    guest = start_guest("6.12", build="build-previous/build")
    set_fstab(guest, FSTAB_OPTIONS)
    writer = "exec >>/mnt/logs/log; n=0; until [ -e /stop ]; do echo $((n += 1)); sleep 0.1; done"
    guest.shell(f"""
        systemctl start mnt-logs.mount
        echo '{writer}; exec >&-; echo $n >/written' >/writer
        systemd-run sh -e /writer
    """)
    wait_until(lambda: guest.cli("cat", "/log"), SECONDS)
    guest.install(client_package("build"))
    release = (CHECKOUT / "VERSION").read_text().strip()
    assert release in guest.shell("appendfs mount-stats --json /mnt/logs")
    guest.shell("touch /stop")
    written = int(wait_until(lambda: guest.shell("cat /written"), SECONDS))
    assert guest.cli("cat", "/log").split() == [str(n) for n in range(1, written + 1)]

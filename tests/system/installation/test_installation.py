"""Runs the commands of docs/operations/install.md and autoscaling.md as written, under systemd."""

import json
import re
import shlex
import shutil
import textwrap
from collections.abc import Iterator

import pytest

from cluster import PATIENCE
from harness.fleet import INVITE, JOIN, PREPARE, RULES
from installation.machines import CHECKOUT, Machine, Machines, machines_named, own_cgroups
from tools import wait_until

pytestmark = [
    pytest.mark.slow, pytest.mark.several_masters, pytest.mark.seconds(600),
    pytest.mark.skipif(not shutil.which("systemd-nspawn") or not own_cgroups(),
                       reason="needs systemd-nspawn (run ./dev setup) and a writable cgroup"),
]

INSTALL, RECIPE = "docs/operations/install.md", "docs/operations/autoscaling.md"
MASTERS, SERVERS, WEBS = ([f"{kind}{n}" for n in (1, 2, 3)] for kind in ("m", "s", "web"))
UNPROTECTED = "root can write logs to the local disk"
APP = """
[Service]
Type=oneshot
RemainAfterExit=yes
User=www-data
ExecStart=sh -c 'echo started >>/srv/logs/shop/app.log'
ExecStop=sh -c 'echo stopped >>/srv/logs/shop/app.log'
[Install]
WantedBy=multi-user.target
"""


def commands(page: str, heading: str) -> str:
    section = (CHECKOUT / page).read_text().split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return textwrap.dedent("".join(re.findall(r"^    .*\n", section, re.MULTILINE)))


def fstab_options() -> str:
    section = (CHECKOUT / INSTALL).read_text().split("The line has these options:")[1]
    return ",".join(re.findall(r"^\| `(.*?)` \|", section.split("\n## ")[0], re.MULTILINE))


def ask(machines: Machines, arguments: str) -> str:
    return machines["m1"].shell(f"appendfs {arguments}").stdout


def spool_states(machines: Machines, host: Machine) -> list[str]:
    spools = json.loads(ask(machines, "admin sessions --spools --json"))
    return [spool["state"] for spool in spools if spool["host"] == host.name]


def await_ok(machines: Machines) -> None:
    wait_until(lambda: "3 of 3 alive" in ask(machines, "admin status"), PATIENCE, "health is ok")


@pytest.fixture(scope="module")
def machines(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Machines]:
    names = [*MASTERS, *SERVERS, *WEBS]
    later = ["spare", "guarded", "manual", "kept", "ramfs", "image", "auto1", "auto2", "auto3"]
    with machines_named(names + later, tmp_path_factory.mktemp("machines")) as made:
        for name in names:
            made.start(name)
        for name in MASTERS:  # so that a lost host is reported in seconds
            made[name].shell("install -D /dev/stdin /etc/default/appendfs-master",
                             input="APPENDFS_SESSION_TIMEOUT=5\n")
        made.type_on("m1", commands(INSTALL, "Start the cluster"))
        await_ok(made)
        for heading in "Mount the filesystem", "Rotate and expire the logs", "Prepare for failures":
            made.type_on("m1", commands(INSTALL, heading))
        yield made


@pytest.fixture(scope="module")
def token(machines: Machines) -> str:
    """Also builds the image."""
    image = machines.start("image")
    image.shell("cat >/etc/systemd/system/app.service; systemctl enable app", input=APP)
    image.shell(commands(RECIPE, "Build the image"))
    assert image.shell("echo early >>/srv/logs/app.log", check=False).returncode
    image.cut_power()
    return machines.type_on("m1", commands(RECIPE, "Create the token"))


def launch(machines: Machines, name: str, token: str) -> Machine:
    host = machines.start(name, "image")
    host.shell("chattr +i /srv/logs")  # unlike a disk image, cp does not keep the flag
    host.shell("umask 077; cat >/run/appendfs.join", input=token)
    # Like cloud-init, the script is a service, whose processes systemd kills at its end.
    host.shell("cat >/run/first-boot", input=commands(RECIPE, "Join at the first boot"))
    host.shell("cat >/run/systemd/system/first-boot.service",
               input="[Service]\nType=oneshot\nExecStart=sh /run/first-boot\n")
    host.shell("systemctl start first-boot || { journalctl; exit 1; }")
    wait_until(lambda: ask(machines, f"cat /hosts/{name}/shop/app.log") == "started\n", PATIENCE)
    return host


def test_installation_ends_in_the_setup_of_the_readme(machines: Machines) -> None:
    page = "".join(commands(INSTALL, heading)
                   for heading in ("Mount the filesystem", "Rotate and expire the logs"))
    for command in INVITE, *RULES, JOIN, PREPARE:
        assert shlex.join(command).replace("--uses 100", "--uses 3") in page
    masters, *rest = machines["web1"].shell("cat /etc/fstab").stdout.split()
    assert sorted(masters.split(",")) == [f"{name}:9400" for name in MASTERS]
    assert rest == ["/mnt/logs", "appendfs", fstab_options(), "0", "0"]

    for name in "web2", "s2", "m2":
        machines[name].begin_shutdown()
        machines[name].await_off()
        machines[name].boot()
    for name in WEBS:
        wait_until(lambda: machines[name].shell("ls /mnt/logs"))  # it may boot offline
        machines[name].shell("setpriv --reuid www-data sh -c 'echo up >>/mnt/logs/shop/app.log'")
    wait_until(lambda: sorted(machines["m3"].shell("appendfs grep -r up /hosts").stdout.split())
               == [f"/hosts/{name}/shop/app.log:up" for name in WEBS], PATIENCE)
    assert machines["web2"].shell("ls /mnt/logs").stdout == "shop\n"
    await_ok(machines)


def test_mistake_does_not_use_up_the_token(machines: Machines) -> None:
    host, before = machines.start("spare"), "# /x /srv/a\\040b ext4\nnone /srv/other tmpfs noauto"
    host.shell("cat >/etc/fstab; mkdir -p /srv/full; touch /srv/full/app.log", input=before)
    mount, server = (ask(machines, f"admin invite {role}") for role in ("mount", "server"))
    expired = ask(machines, "admin invite server --for 1s")
    wait_until(lambda: ask(machines, "admin invites --json").count('"server"') == 1)
    as_user = "setpriv --reuid www-data env HOME=/tmp"
    for machine, command, given, message in (
        (host, "appendfs join --mount /srv/full", mount, "is not empty"),
        (host, "appendfs join --mount /srv/other/", mount, "already mounts tmpfs"),
        (host, "appendfs join --mount /srv/new --identity /a.pem", mount, "omit --identity"),
        (host, f"{as_user} appendfs join --mount /tmp/new", mount, "needs root"),
        (host, "appendfs join --mount /srv/new", server, "invite mount"),
        (host, "appendfs join --start", mount, "invite server"),
        (host, "appendfs join --start", expired, "expired"),
        (host, "appendfs join --start", "", "standard input"),
        (machines["s1"], "appendfs join --start", server, "already running"),
    ):
        result = machine.shell(command, input=given, check=False)
        assert result.returncode and message in result.stderr, result
    host.shell("test ! -e /etc/appendfs")

    for given in mount, ask(machines, "admin invite mount"):  # the second time adds no line
        host.shell("appendfs join --mount '/srv/a b/'; test -d '/srv/a b/hosts'", input=given)
        *kept, added = host.shell("cat /etc/fstab").stdout.splitlines()
        assert kept == before.splitlines() and added.split()[1] == "/srv/a\\040b"

    host.shell("cat >>/etc/fstab", input=f"{added.split()[0]} /srv/b/plain appendfs _netdev\n")
    plain = host.shell("umask 077; appendfs join --mount /srv/b/plain", check=False,
                       input=ask(machines, "admin invite mount"))
    assert plain.returncode and "without the option logger" in plain.stderr, plain
    assert host.shell("stat -c %a /srv/b").stdout == "755\n"


def join_and_mount(machines: Machines, host: Machine, point: str) -> str:
    """Returns the warnings."""
    given = ask(machines, "admin invite mount")
    return host.shell(f"appendfs join --mount {point}", input=given).stderr


def error_while_unmounted(host: Machine, point: str, user: str = "root") -> str:
    host.shell(f"appendfs umount {point}")
    append = f"setpriv --reuid {user} --regid {user} --clear-groups tee -a {point}/app.log"
    return host.shell(append, input="lost\n", check=False).stderr


def test_write_to_an_unmounted_mount_point_fails(machines: Machines) -> None:
    host = machines.start("guarded")
    assert join_and_mount(machines, host, "/mnt/logs") == ""
    assert "not permitted" in error_while_unmounted(host, "/mnt/logs")

    # The host has mounted an unprotected directory before it joins again.
    host.shell("chattr -i /mnt/logs; mount /mnt/logs")
    assert UNPROTECTED not in join_and_mount(machines, host, "/mnt/logs")
    assert "not permitted" in error_while_unmounted(host, "/mnt/logs")

    host.shell("chattr -i /mnt/logs; touch /mnt/logs/app.log; mount /mnt/logs")
    assert "the local directory has files" in join_and_mount(machines, host, "/mnt/logs")

    # The protection after a crash would last only until the next mount.
    host.shell("mkdir /mnt/crashed; mount -t appendfs -o connect_timeout=1m m1:9400 /mnt/crashed")
    keeper = json.loads(host.shell("appendfs mount-stats --json /mnt/crashed").stdout)["pid"]
    host.shell(f"kill -KILL {keeper}")
    wait_until(lambda: "protected" in host.shell("appendfs umount --dead /mnt/crashed").stdout)
    assert UNPROTECTED not in join_and_mount(machines, host, "/mnt/crashed")
    assert "not permitted" in error_while_unmounted(host, "/mnt/crashed")
    host.shell("appendfs umount /mnt/logs")  # or the cluster would report a silent spool
    host.cut_power()


def test_mount_by_hand_hides_no_mistake(machines: Machines) -> None:
    def refusal(point: str) -> str:
        given = ask(machines, "admin invite mount")
        result = host.shell(f"appendfs join --mount {point}", input=given, check=False)
        assert result.returncode, result
        return result.stderr

    host = machines.start("manual")
    host.shell("appendfs join", input=ask(machines, "admin invite mount"))
    host.shell("mkdir -p /mnt/logs /mnt/stacked; mount -t tmpfs none /mnt/stacked")
    host.shell("mount -t appendfs -o connect_timeout=1m m1:9400 /mnt/stacked")
    assert "another filesystem" in refusal("/mnt/stacked")
    host.shell("mount -t appendfs -o logger,connect_timeout=1m m1:9400 /mnt/logs")
    for source, options, message in (
        ("spare:9400", "logger", "names spare:9400"), ("m1:9400", "rw", "lacks the option logger"),
    ):
        host.shell("cat >/etc/fstab", input=f"{source} /mnt/logs appendfs _netdev,{options}\n")
        assert message in refusal("/mnt/logs")
    host.shell("appendfs umount /mnt/logs")
    host.cut_power()


def test_kept_line_is_told_what_it_lacks(machines: Machines) -> None:
    host = machines.start("kept")
    host.shell("cat >/etc/fstab", input="m1:9400 /mnt/logs appendfs _netdev,logger,"
               "x-systemd.mount-timeout=1h,x-systemd.requires-mounts-for=/srv,"
               "spool=/var/spool/own\n")
    assert "add nosuid,x-systemd.requires-mounts-for=/var/spool/own\n" in join_and_mount(
        machines, host, "/mnt/logs")
    host.shell("appendfs umount /mnt/logs")
    host.cut_power()


def test_mount_point_without_the_immutable_attribute(machines: Machines) -> None:
    host = machines.start("ramfs")
    host.shell("mkdir -p /srv; mount -t ramfs none /srv; install -d -o www-data /srv/logs")
    assert UNPROTECTED in join_and_mount(machines, host, "/srv/logs")
    assert "Permission denied" in error_while_unmounted(host, "/srv/logs", "www-data")

    host.shell(commands(INSTALL, "Protect the mount point"))
    assert UNPROTECTED not in join_and_mount(machines, host, "/srv/appendfs/logs")
    assert host.shell("grep -c fuse.appendfs /proc/mounts").stdout == "1\n"
    host.shell("echo line >>/srv/appendfs/logs/ramfs.log")
    wait_until(lambda: ask(machines, "cat /ramfs.log") == "line\n", PATIENCE)
    assert "Read-only file system" in error_while_unmounted(host, "/srv/appendfs/logs")
    host.cut_power()


def test_units_override_the_defaults_that_would_end_them(machines: Machines) -> None:
    def settings(unit: str) -> set[str]:
        return set(machines["web1"].shell(f"systemctl show {unit}").stdout.splitlines())

    for unit in "appendfs-master", "appendfs-chunkserver", "appendfs-mount@srv":
        assert not {"StartLimitIntervalUSec=0", "TimeoutStartUSec=10min"} - settings(unit), unit
    for unit in "appendfs-master", "appendfs-mount@srv":  # a chunkserver has no child processes
        assert "OOMPolicy=continue" in settings(unit), unit
    assert "TimeoutUSec=10min" in settings("mnt-logs.mount")
    (needed,) = (one for one in settings("mnt-logs.mount") if one.startswith("RequiresMountsFor="))
    assert "/var/spool/appendfs-logger" in needed


def test_shutdown_waits_for_delivery(machines: Machines, token: str) -> None:
    host = launch(machines, "auto1", token)
    machines.network.unplug(host.name)
    host.begin_shutdown()
    wait_until(lambda: host.shell("systemctl show -P SubState deliver-logs").stdout == "stop\n")
    machines.network.plug(host.name)
    host.await_off()
    assert ask(machines, "cat /hosts/auto1/shop/app.log") == "started\nstopped\n"
    assert not spool_states(machines, host)


def test_host_can_be_destroyed_after_the_hook(machines: Machines, token: str) -> None:
    host = launch(machines, "auto2", token)
    host.shell(commands(RECIPE, "Terminate a host"))
    host.shell("appendfs umount --wait 10m /srv/logs")  # the platform repeats the hook
    assert host.shell("echo late >>/srv/logs/app.log", check=False).returncode
    host.cut_power()
    assert ask(machines, "cat /hosts/auto2/shop/app.log") == "started\nstopped\n"
    assert not spool_states(machines, host)


def test_lost_host_is_reported_and_may_return(machines: Machines, token: str) -> None:
    host = launch(machines, "auto3", token)
    machines.network.unplug(host.name)
    host.shell("systemctl stop app")
    host.cut_power()
    wait_until(lambda: spool_states(machines, host) == ["silent"], PATIENCE)
    assert host.name in machines.type_on("m1", commands(RECIPE, "Clear lost hosts"))
    await_ok(machines)
    machines.network.plug(host.name)
    host.boot()
    wait_until(lambda: ask(machines, "cat /hosts/auto3/shop/app.log")
               == "started\nstopped\nstarted\n", PATIENCE)

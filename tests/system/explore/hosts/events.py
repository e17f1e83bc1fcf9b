"""What happens to hosts and masters. A host stays in trouble, so that later events meet it."""

import threading
from collections.abc import Callable
from pathlib import Path

from cluster import PATIENCE
from explore.habits.fleet import EXPIRY_RULE, TOP
from explore.hosts.host import Host
from explore.hosts.oracle import Standing
from explore.hosts.remedies import bring_back, follow_status, run_hook, terminate_host
from explore.hosts.trial import Trial
from harness.logs import rotated_files
from tools import run, wait_until

Event = Callable[[Trial], None]
EVENTS: dict[str, Event] = {}
# None of these may leave an alarm.
ORDINARY = ("add", "reboot", "remount", "provision_again", "short_outage", "terminate",
            "terminate_in_outage", "rotate", "failover")
OUTAGE_SECONDS = 3


def event(function: Event) -> Event:
    EVENTS[function.__name__] = function
    return function


@event
def add(trial: Trial) -> None:
    trial.install()


@event
def reboot(trial: Trial) -> None:
    host = trial.pick(must_run=True)
    host.shut_down()
    host.boot()


@event
def crash(trial: Trial) -> None:
    host = trial.pick(must_run=True)
    host.cut_power()
    host.boot()


@event
def remount(trial: Trial) -> None:
    trial.pick(must_run=True).remount()


@event
def provision_again(trial: Trial) -> None:
    host = trial.pick_connected()
    identity = host.identity
    host.join()
    assert host.identity == identity, f"a second join gives {identity} the name {host.identity}"


@event
def short_outage(trial: Trial) -> None:
    host = trial.pick_connected()
    host.unplug()
    host.await_lines()
    bring_back(trial, host)


@event
def terminate_in_outage(trial: Trial) -> None:
    """The hook has nothing to deliver, but must use its time to sign off."""
    host = trial.pick_connected()
    host.stop_service()
    trial.check_lines()
    trial.site.network.unplug(host.machine)
    outage = threading.Timer(OUTAGE_SECONDS, host.reconnect)
    outage.start()
    try:
        terminate_host(trial, host)
    finally:
        outage.join()


@event
def cut_off(trial: Trial) -> None:
    trial.pick_connected().unplug()


@event
def cut_from_chunkservers(trial: Trial) -> None:
    """The leader still hears the host."""
    trial.pick_connected().block_chunkservers()


@event
def lose_acks(trial: Trial) -> None:
    """The host is cut off with lines in its spool that the cluster already has."""
    host = trial.pick_connected()
    host.block_chunkservers()
    host.await_lines()
    host.unplug()


@event
def power_off(trial: Trial) -> None:
    host = trial.pick(must_run=True)
    host.unplug()
    host.await_lines()
    host.cut_power()


@event
def boot_offline(trial: Trial) -> None:
    """The cluster cannot know that a host is back after a clean exit, so the host must report."""
    host = trial.pick_connected()
    host.stop_service()
    hook = host.cli("umount", "--wait", f"{PATIENCE}s", host.point)
    assert hook.returncode == 0, f"the hook of {host.name} fails: {hook.stderr}"
    host.cut_power()
    host.standing = Standing.UNSEEN
    host.unplug()
    host.boot()
    wait_until(lambda: any({str(host.point), "offline"} <= set(row.split())
                           for row in host.cli("mounts").stdout.splitlines()),
               PATIENCE, f"appendfs mounts shows that {host.name} is offline")


@event
def revoke(trial: Trial) -> None:
    """By the host's name. If that fits an earlier installation, the command names this one."""
    host = trial.pick(must_run=True)
    host.is_revoked = True
    host.mark_absent()
    (number,) = (one["number"] for one in trial.site.json("admin", "identities")["identities"]
                 if one["name"] == host.identity and one["state"] != "ended")
    result = trial.site.cli("admin", "identities", "rm", host.name, check=False)
    if result.returncode and not result.stdout:
        assert f"(number {number})" in result.stderr, result
        trial.site.cli("admin", "identities", "rm", str(number))
    else:
        assert host.identity == host.name, f"identities rm {host.name} hits another host: {result}"
    if not host.is_cut_off:
        wait_until(lambda: host.cli("--master", trial.site.master, "ls", TOP).returncode, PATIENCE,
                   f"the revoked {host.name} is refused")


@event
def terminate(trial: Trial) -> None:
    running = [host for host in trial.troubled if host.is_running]
    terminate_host(trial, trial.draw.choice(running) if running else trial.pick_connected())


def crash_with_backlog(trial: Trial) -> Host:
    """Returns a host that is off, and would reach the cluster again."""
    host = trial.pick_connected()
    host.unplug()
    host.await_lines()
    host.cut_power()
    host.reconnect()
    return host


@event
def change_spool(trial: Trial) -> None:
    """The hook must find the lines in the spool of the mount before."""
    host = crash_with_backlog(trial)
    host.mount(host.spool.with_name("other-spool"))
    run_hook(trial, host, PATIENCE)
    host.cut_power()


@event
def lose_journal(trial: Trial) -> None:
    """The disk loses the newest segment, and the hook must not claim that all is delivered."""
    host = crash_with_backlog(trial)
    max(host.spool.glob("journal-*")).unlink()
    host.mount(host.spool)
    run_hook(trial, host, PATIENCE)
    host.destroy()


@event
def leave_container(trial: Trial) -> None:
    """The hook must not succeed while a container can still write through its bind mount."""
    host = trial.pick_connected()
    host.stop_service()
    container = host.point.with_name(f"container-{host.machine}")
    container.mkdir(exist_ok=True)
    run("mount", "--bind", host.point, container)
    try:
        assert run_hook(trial, host, 2).returncode, f"the hook of {host.name} ignores a container"
    finally:
        run("umount", "--lazy", container)
    host.cut_power()
    host.boot()


@event
def destroy(trial: Trial) -> None:
    host = trial.pick()
    host.unplug()
    host.await_lines()
    host.destroy()


@event
def reinstall(trial: Trial) -> None:
    """The new installation must not clear the report of the lines that the old one has lost."""
    host = trial.pick()
    host.unplug()
    host.await_lines()
    host.destroy()
    trial.install(host.name)


@event
def come_back(trial: Trial) -> None:
    for host in trial.troubled:
        bring_back(trial, host)


@event
def dismiss(trial: Trial) -> None:
    follow_status(trial)


@event
def rotate(trial: Trial) -> None:
    for log in trial.logs:
        trial.site.cli("rotate", f"/{log.relative_to(trial.site.observer)}", "--now")


@event
def expire(trial: Trial) -> None:
    """Removes the files to which the lost hosts last wrote, after the oracle has read them."""
    for host in trial.connected:
        host.stop_service()
    trial.check_lines()
    rotate(trial)
    trial.stored()
    trial.site.cli("expire", TOP, "--after", "1s", "--yes")
    wait_until(lambda: not any(map(rotated_files, trial.logs)), PATIENCE, "the files expire")
    trial.site.cli(*EXPIRY_RULE)
    for host in trial.connected:
        host.start_service()


@event
def failover(trial: Trial) -> None:
    site = trial.site
    leader = wait_until(site.leader_host, PATIENCE)
    site.kill(leader)
    wait_until(lambda: site.leader_host() != leader, PATIENCE, "another master leads")
    site.start(leader)
    site.await_masters()


def replace_masters(trial: Trial, names: list[str]) -> None:
    """No fstab is updated."""
    observer = Path(trial.site.identity(trial.site.mounts[0])["APPENDFS_IDENTITY"])
    for name in names:
        new = trial.site.replace_master(name)
        wait_until(lambda: new in observer.read_text()
                   and all(host.has_saved(new) for host in trial.connected),
                   PATIENCE, "the mounts save the new master's address")


@event
def replace_leader(trial: Trial) -> None:
    replace_masters(trial, [wait_until(trial.site.leader_host, PATIENCE)])


@event
def replace_all_masters(trial: Trial) -> None:
    replace_masters(trial, list(trial.site.masters))

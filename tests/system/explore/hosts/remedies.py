"""What the operator does with a host that is in trouble, or no longer needed."""

import subprocess
from dataclasses import replace

from cluster import PATIENCE
from explore.hosts.host import Host
from explore.hosts.oracle import Standing, judge_lines
from explore.hosts.trial import Trial
from explore.storms.remedies import quoted_commands
from tools import wait_until


def bring_back(trial: Trial, host: Host) -> None:
    # Without DNS, a host that has missed the replacement of every master cannot find them.
    if not any(host.has_saved(master) for master in trial.site.master.split(",")):
        host.cut_power()
        host.fstab = trial.site.master
    host.reconnect()
    if host.is_revoked:
        host.cut_power()
        host.join(is_locked_out=True)
    if not host.is_running:
        host.boot()
    host.standing = Standing.CONNECTED


def check_delivered(trial: Trial, host: Host) -> None:
    differences = judge_lines(replace(host.account(), standing=Standing.LEFT), trial.stored())
    assert not differences, f"the hook of {host.name} exits with 0; {'; '.join(differences)}"


def run_hook(trial: Trial, host: Host, seconds: float) -> subprocess.CompletedProcess[str]:
    hook = host.cli("umount", "--wait", f"{seconds}s", host.point)
    if hook.returncode == 0:
        check_delivered(trial, host)
    return hook


def terminate_host(trial: Trial, host: Host) -> None:
    """Runs the shutdown hook, and destroys the host at once, whatever the exit status."""
    can_deliver = host.standing == Standing.CONNECTED
    host.stop_service()
    command = ("umount", "--wait", f"{PATIENCE if can_deliver else 2}s", host.point)
    hook = host.cli(*command)
    repeated = host.cli(*command) if hook.returncode == 0 else hook
    host.destroy()
    if hook.returncode == 0:
        assert repeated.returncode == 0, f"the repeated hook fails: {repeated.stderr}"
        host.standing = Standing.LEFT
        check_delivered(trial, host)
    else:
        assert not can_deliver, f"the hook of {host.name} fails: {hook.stderr}"


def follow_status(trial: Trial) -> None:
    """Runs the commands that `admin status` prints, until nothing more can be reported."""
    def is_ok() -> bool:
        status = trial.site.admin_status()
        for problem in status["problems"]:
            if problem["kind"] == "spools-silent":
                for command in quoted_commands(f"{problem['text']} '{problem['command']}'"):
                    trial.site.cli(*command)
        assert status["health"] == "ok", status["reasons"]
        spools = trial.spools("empty", "waiting", "stuck", "silent")
        assert sorted(one["host"] for one in spools) == sorted(
            host.name for host in trial.connected), spools
        return True

    for host in trial.troubled:
        if host.blocked:  # no command repairs a network
            bring_back(trial, host)
    wait_until(is_ok, PATIENCE, "the advice of admin status leads back to ok")
    for host in trial.hosts:
        if host.standing == Standing.ABSENT:
            host.standing = Standing.DISMISSED

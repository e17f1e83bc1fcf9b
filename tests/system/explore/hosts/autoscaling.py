"""The days of an autoscaled group. Its operator only dismisses lost hosts, and restores."""

import shutil

from cluster import PATIENCE
from explore.habits.fleet import TOP
from explore.hosts.events import event
from explore.hosts.host import Host
from explore.hosts.remedies import follow_status, terminate_host
from explore.hosts.trial import Trial
from harness.logs import append_synced, rotated_files
from tools import wait_until

DAYS = ("scale_out", "scale_in", "lose", "flood", "interrupted_import", "rotate")
EACH_BYTES = 2 << 20


def prepare_group(trial: Trial) -> None:
    trial.site.token_options = ("--retire-after", "2s")
    trial.site.cli("expire", TOP, "--above", f"{EACH_BYTES}B", "--each")


def await_retired(trial: Trial, host: Host) -> None:
    wait_until(lambda: all(one["state"] == "ended" or one["name"] != host.identity
                           for one in trial.site.json("admin", "identities")["identities"]),
               PATIENCE, f"{host.name} retires")


@event
def scale_out(trial: Trial) -> None:
    """The platform hands out the name of a host that has gone, if there is one."""
    gone = {host.name for host in trial.hosts} - {host.name for host in trial.connected}
    host = trial.install(min(gone, default=""))
    assert host.identity == host.name, f"the successor of {host.name} logs as {host.identity}"


@event
def scale_in(trial: Trial) -> None:
    terminate_host(trial, host := trial.pick_connected())
    await_retired(trial, host)


@event
def lose(trial: Trial) -> None:
    (host := trial.pick_connected()).destroy()
    follow_status(trial)
    await_retired(trial, host)


@event
def flood(trial: Trial) -> None:
    host = trial.pick_connected()
    log = trial.site.observer / TOP[1:] / host.identity / "flood"
    others = [file for one in trial.logs if one.parent != log.parent for file in rotated_files(one)]
    for _ in range(3):
        append_synced(host.point / log.name, b"debug\n" * (EACH_BYTES // 14))
        wait_until(lambda: log.stat().st_size >= EACH_BYTES // 14 * 6, PATIENCE)
        trial.site.cli("rotate", f"{TOP}/{host.identity}/{log.name}", "--now")
    wait_until(lambda: len(rotated_files(log)) < 3, PATIENCE, "the flood displaces its own files")
    assert all(file.exists() for file in others), "a flood has displaced another host's file"


@event
def interrupted_import(trial: Trial) -> None:
    host = trial.pick_connected()
    directory = trial.site.observer / TOP[1:] / host.identity
    host.interrupt_import(b"old\n" * EACH_BYTES)
    left = [file.name for file in directory.iterdir() if "import" in file.name]
    assert not left, f"an interrupted import leaves {left}"


@event
def restore(trial: Trial) -> None:
    """One host joins after the backup. All hosts stay mounted, and join again."""
    backup, saved = trial.site.dir / "backup", trial.site.dir / "saved"
    for host in trial.connected:
        host.stop_service()
    trial.check_lines()
    trial.site.cli("admin", "backup", backup)
    (newer := trial.install()).stop_service()
    trial.check_lines()
    logs = trial.keep_logs_of(newer)
    trial.site.restore(backup, saved)
    assert {file.read_bytes() for file in saved.rglob("*") if file.is_file()} >= set(logs)
    shutil.rmtree(saved)
    backup.unlink()
    for host in trial.connected:
        host.join()
        host.start_service()
        host.await_lines()
    trial.check_lines()
    follow_status(trial)

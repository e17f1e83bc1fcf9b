"""The days of an autoscaled group. Its operator only dismisses lost hosts, and restores."""

import shutil
from pathlib import Path

from cluster import PATIENCE
from explore.habits.fleet import TOP
from explore.hosts.events import event
from explore.hosts.host import Host
from explore.hosts.remedies import follow_status, terminate_host
from explore.hosts.trial import Trial
from harness.logs import opened, rotated_files, write_synced
from tools import wait_until

DAYS = ("scale_out", "scale_in", "lose", "flood", "interrupted_import", "rotate")
LIMIT_BYTES = 4 << 20


def prepare_group(trial: Trial) -> None:
    trial.site.token_options = ("--retire-after", "2s")
    limit_size(trial, LIMIT_BYTES, "--each")


def limit_size(trial: Trial, size: int, *each: str) -> None:
    trial.site.cli("expire", TOP, "--above", "off")
    trial.site.cli("expire", TOP, "--above", f"{size}B", *each, "--yes")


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
    """No rotation rule matches the name of the log. A total leaves it as much room as `--each`."""
    def sizes(directory: Path) -> int:
        return sum(file.stat().st_size for file in directory.rglob("*") if file.is_file())

    def rotated_inodes() -> set[int]:
        return {file.stat().st_ino for file in rotated_files(log)}

    host, top = trial.pick_connected(), trial.site.observer / TOP[1:]
    log = top / host.identity / "catalina.out"
    others = [file for one in trial.logs for file in rotated_files(one)
              if one.parent != log.parent and sizes(one.parent) < LIMIT_BYTES // 2]
    limit = LIMIT_BYTES
    if trial.draw.random() < 2 / 3:
        limit_size(trial, limit := limit + sizes(top))
    seen = wait_until(lambda: [rotated_inodes()])[0]  # a file may expire during the listing
    with opened(host.point / log.name) as descriptor:
        for _ in range(3):
            # A rotated file above the host's share expires at once, so watch for its successor.
            seen.add(wait_until(lambda: log.stat().st_ino, PATIENCE, "it exists"))
            write_synced(descriptor, b"debug\n" * (limit // 14))
            wait_until(lambda: log.stat().st_ino not in seen, PATIENCE, "it is rotated")
            trial.stored()  # the host's other rotated files may go next
    wait_until(lambda: seen - rotated_inodes(), PATIENCE, "it displaces its own files")
    assert all(file.exists() for file in others), "a flood has displaced another host's file"
    limit_size(trial, LIMIT_BYTES, "--each")


@event
def interrupted_import(trial: Trial) -> None:
    host = trial.pick_connected()
    directory = trial.site.observer / TOP[1:] / host.identity
    host.interrupt_import(b"old\n" * (LIMIT_BYTES // 2))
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
        host.join(is_locked_out=True)
        host.start_service()
        host.await_lines()
    trial.check_lines()
    follow_status(trial)

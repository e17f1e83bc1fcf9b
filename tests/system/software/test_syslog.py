"""syslogds: what they are sent reaches the mount, and what they follow is read once."""

import os
import subprocess
from pathlib import Path

import pytest

from harness.here import Here
from harness.log_software import SYSLOG_NG, rsyslogd, send, syslog_ng
from harness.logger_mount import logger_mount
from harness.logs import append, opened, rotate, write_synced
from software.numbered import complete, line, lines, numbers
from software.recipes import write_recipe
from tools import run, wait_until


def wait_complete(path, count):
    """Until the file holds exactly these lines."""
    wait_until(lambda: complete(path.read_text(), count), what=f"{count} lines in {path.name}")


def test_rsyslog_writes(here, tmp_path):
    socket = tmp_path / "log.sock"
    conf = write_recipe(
        tmp_path, "rsyslog-write.conf",
        {"/var/spool/rsyslog": tmp_path, "/run/appendfs-log.sock": socket, "/mnt/logs": here.m},
    )
    with rsyslogd(conf, tmp_path) as process:
        wait_until(socket.exists)
        send(socket, tmp_path, 0, 2000)
        wait_complete(here.m2 / "syslog.log", 2000)
        os.rename(here.m2 / "syslog.log", here.m2 / "syslog.1")  # on the other host
        process.send_signal(1)  # SIGHUP: reopen

        def reopened():
            send(socket, tmp_path, 2000, 2001)
            return (here.m2 / "syslog.log").exists()

        wait_until(reopened, what="rsyslogd reopens")
        run("logger", "-u", socket, "the last one")
        wait_until(lambda: "the last one" in (here.m2 / "syslog.log").read_text())
    assert numbers((here.m2 / "syslog.1").read_text())[:2000] == list(range(2000))


def test_rsyslog_reads(here, tmp_path):
    log, collected = here.m / "application.log", tmp_path / "collected.log"
    conf = write_recipe(
        tmp_path, "rsyslog-read.conf",
        {"/var/spool/rsyslog": tmp_path, "/mnt/logs": here.m2, "/var/log/collected.log": collected},
    )
    append(log, lines(0, 500))
    with rsyslogd(conf, tmp_path):
        wait_complete(collected, 500)
        append(log, lines(500, 1000))
        wait_complete(collected, 1000)
        os.rename(log, here.m / "application.log.1")
        append(log, lines(1000, 1500))
        wait_complete(collected, 1500)
    append(log, lines(1500, 2000))
    with rsyslogd(conf, tmp_path):  # it knows where it was
        wait_complete(collected, 2000)


def test_rsyslog_reads_with_inotify(here: Here, tmp_path: Path) -> None:
    """imfile in its default mode never polls, so each step needs an event."""
    log, collected = here.m / "application.log", tmp_path / "collected.log"
    append(log, lines(0, 100))
    with here.cluster.mounted("inotify") as point:
        places = {"/mnt/logs": point / here.m.name, "/var/log/collected.log": collected}
        conf = write_recipe(
            tmp_path, "rsyslog-inotify.conf", {"/var/spool/rsyslog": tmp_path, **places}
        )
        with rsyslogd(conf, tmp_path):
            wait_complete(collected, 100)
            append(log, lines(100, 200))
            wait_complete(collected, 200)
            for start in (200, 500):
                append(log, lines(start, start + 100))  # still unread when the file is renamed
                os.rename(log, here.m / f"application.log.{start}")
                append(log, lines(start + 100, start + 200))
                wait_until(lambda count=start + 200: len(numbers(collected.read_text())) >= count)
                append(log, lines(start + 200, start + 300))
                wait_until(lambda count=start + 300: len(numbers(collected.read_text())) >= count)
    assert sorted(numbers(collected.read_text())) == list(range(800))


def test_default_imfile_follows_rotations_on_a_logger_mount(here: Here, tmp_path: Path) -> None:
    log, collected = here.m / "application.log", tmp_path / "collected.log"
    with logger_mount(here.cluster, "imfile", here.name) as mount, opened(log) as writer:
        conf = write_recipe(tmp_path, "rsyslog-inotify.conf", {
            "/var/spool/rsyslog": tmp_path, "/mnt/logs": mount.point,
            "/var/log/collected.log": collected,
        })
        with rsyslogd(conf, tmp_path):
            for start in range(0, 400, 100):
                # A service on the shipper's host has the new file open before its event.
                with opened(mount.point / log.name):
                    write_synced(writer, lines(start, start + 100).encode())
                    wait_complete(collected, start + 100)
                rotate(here.cluster, f"{here.name}/{log.name}")


@pytest.mark.skipif(not SYSLOG_NG.exists(), reason="syslog-ng is not unpacked: run ./dev setup")
def test_syslog_ng_writes_and_reads(here, tmp_path):
    socket, collected = tmp_path / "log.sock", tmp_path / "collected.log"
    # It writes on the one mount and reads on the other.
    conf = write_recipe(
        tmp_path, "syslog-ng.conf",
        {
            "/run/appendfs-log.sock": socket,
            "/mnt/logs/messages.log": here.m / "messages.log",
            "/mnt/logs/application.log": here.m2 / "application.log",
            "/var/log/collected.log": collected,
        },
    )
    log = here.m / "application.log"
    append(log, lines(0, 500))
    with syslog_ng(conf, tmp_path):
        wait_until(socket.exists)
        send(socket, tmp_path, 0, 2000)
        wait_complete(here.m2 / "messages.log", 2000)
        append(log, lines(500, 1000))
        wait_until(lambda: line(999) in collected.read_text())
        os.rename(log, here.m / "application.log.1")
        append(log, lines(1000, 1500))
        wait_until(lambda: line(1499) in collected.read_text())
    append(log, lines(1500, 2000))
    with syslog_ng(conf, tmp_path):
        wait_until(lambda: line(1999) in collected.read_text())
    assert complete(collected.read_text(), 2000)


def test_shell_redirections_of_two_hosts(here, tmp_path):
    job = tmp_path / "some-job"
    job.write_text("#!/bin/sh\nfor i in 1 2 3 4 5; do echo line of a job; done\n")
    job.chmod(0o755)
    started = []
    for mount in (here.m, here.m2):
        directory = tmp_path / mount.parent.name
        directory.mkdir()
        script = write_recipe(directory, "append.sh", {"/mnt/logs": mount, "some-job": job})
        started += [
            subprocess.Popen(
                ["bash", str(script)], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL
            )
            for _ in range(10)
        ]
    assert [process.wait(60) for process in started] == [0] * 20
    written = (here.m2 / "jobs.log").read_text().splitlines()
    assert sorted(written) == ["backup done"] * 20 + ["line of a job"] * 200

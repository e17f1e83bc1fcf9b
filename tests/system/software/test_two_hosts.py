"""The setup and the writers' recipes, with two hosts on one file that the cluster rotates."""

import contextlib
import os
import re
import sys
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import pytest

from cluster import APPENDFS, STAGE, environment
from harness.here import Here
from harness.log_software import (
    JAVA_SAYS, SYSLOG_NG, apache, python_logger, rsyslogd, send, syslog_ng,
)
from harness.logs import contents, rotate
from software.nginx import load, nginx
from software.numbered import complete, numbers
from software.recipes import recipe, write_recipe
from tools import bash, daemon, run, wait_until

BURST = 3000


@dataclass
class Host:
    number: int
    m: Path  # the test's directory on this host's mount
    work: Path


@pytest.fixture
def hosts(here: Here, tmp_path: Path) -> Iterator[list[Host]]:
    with contextlib.ExitStack() as stack:
        made = []
        for number in range(2):
            work = tmp_path / f"host{number}"
            work.mkdir()
            point = stack.enter_context(here.cluster.mounted(f"logger,spool={work}/spool"))
            made.append(Host(number, point / here.m.name, work))
        yield made


def on_both(hosts: list[Host], work: Callable[[Host], object]) -> None:
    with ThreadPoolExecutor() as pool:
        list(pool.map(work, hosts))


def share_log(
    here: Here, hosts: list[Host], name: str, form: str, log_burst: Callable[[Host, int], object]
) -> str:
    """Both hosts log a burst before a rotation, and one after it. Returns all lines."""
    for burst in range(2):
        if burst:
            rotate(here.cluster, f"{here.name}/{name}")
        on_both(hosts, lambda host, burst=burst: log_burst(host, (2 * host.number + burst) * BURST))
        wait_until(lambda: (here.m / name).read_bytes().count(b"\n") >= 2 * BURST)
    files = contents(here.m / name)
    assert [data.count(b"\n") for data in files] == [2 * BURST] * 2
    text = b"".join(files).decode()
    assert [line for line in text.splitlines() if not re.fullmatch(form, line)] == []
    return text


def share_numbered_log(
    here: Here, hosts: list[Host], name: str, log_burst: Callable[[Host, int], object]
) -> None:
    found = numbers(share_log(here, hosts, name, r"[^\n]*?line number \d+", log_burst))
    assert sorted(found, key=lambda number: number // (2 * BURST)) == list(range(4 * BURST))


def send_burst(host: Host, start: int) -> None:
    send(host.work / "log.sock", host.work, start, start + BURST)


def test_setup(here: Here, tmp_path: Path) -> None:
    point = here.cluster.dir / "mnt" / "setup" / "logs"
    point.parent.mkdir()
    script = recipe("setup.sh", {
        "mount -t appendfs": STAGE / "sbin" / "mount.appendfs", "m1:9400": here.cluster.master,
        "/mnt/logs": point, "-o logger": f"-o logger,spool={tmp_path}/spool",
    })
    path = f"{APPENDFS.parent}:{os.environ['PATH']}"
    # The immutable mount point vanishes with the tmpfs.
    bash(f"""
        mount -t tmpfs -o mode=755 none {point.parent}
        trap 'umount --lazy {point.parent}' EXIT
        {script}
        echo line >> {point}/web/app.log; umount {point}
        if echo lost >> {point}/app.log; then exit 1; fi
    """, env=environment(
        PATH=path, APPENDFS_MASTER=here.cluster.master, **here.cluster.identity()
    ))
    wait_until(lambda: here.cluster.json("rotate", "/web")["directories"][0]["logs"] == 1)
    assert here.cluster.json("expire", "/web")["directories"][0]["after_seconds"] == 30 * 86400


@pytest.mark.parametrize("sync", ["off", "on"])
def test_rsyslog(here: Here, hosts: list[Host], sync: str) -> None:
    """In a burst, rsyslog syncs after each block, which ends inside a line."""
    with contextlib.ExitStack() as stack:
        for host in hosts:
            places = {"/var/spool/rsyslog": host.work, "/mnt/logs": host.m,
                      "/run/appendfs-log.sock": host.work / "log.sock",
                      'type="omfile"': f'type="omfile" sync="{sync}"'}
            conf = write_recipe(host.work, "rsyslog-write.conf", places)
            stack.enter_context(rsyslogd(conf, host.work))
            wait_until((host.work / "log.sock").exists)
        share_numbered_log(here, hosts, "syslog.log", send_burst)


@pytest.mark.slow
@pytest.mark.skipif(not SYSLOG_NG.exists(), reason="syslog-ng is not unpacked: run ./dev setup")
def test_syslog_ng(here: Here, hosts: list[Host]) -> None:
    with contextlib.ExitStack() as stack:
        for host in hosts:
            places = {"/run/appendfs-log.sock": host.work / "log.sock", "/mnt/logs": host.m,
                      "/var/log/collected.log": host.work / "collected.log"}
            recipe = write_recipe(host.work, "syslog-ng.conf", places)
            stack.enter_context(syslog_ng(recipe, host.work))
            wait_until((host.work / "log.sock").exists)
        share_numbered_log(here, hosts, "messages.log", send_burst)


def test_shell(here: Here, hosts: list[Host]) -> None:
    def run_job(host: Host, start: int) -> None:
        job = f"seq -f 'line number %g' {start} {start + BURST - 1}"
        script = recipe("append.sh", {"/mnt/logs": host.m, "some-job": job})
        bash(script.splitlines()[1 + host.number])

    share_numbered_log(here, hosts, "jobs.log", run_job)


@pytest.mark.slow
def test_python(here: Here, hosts: list[Host]) -> None:
    def run_logger(host: Host, start: int) -> None:
        script = python_logger(host.work, host.m)
        script.write_text(script.read_text().replace("(plain, rotating, watched)", "(plain,)"))
        run(sys.executable, script, start, start + BURST)

    share_numbered_log(here, hosts, "plain.log", run_logger)


@pytest.mark.slow
def test_nginx(here: Here, hosts: list[Host]) -> None:
    with contextlib.ExitStack() as stack:
        ports = [stack.enter_context(nginx(host.m, host.work))[1] for host in hosts]
        share_log(here, hosts, "access.log",
                  r'127\.0\.0\.1 - - \S+ \S+ "GET /a \S+" 200 2 "-" "\S+"',
                  lambda host, _: load(ports[host.number], BURST, "a"))


@pytest.mark.slow
def test_apache(here: Here, hosts: list[Host]) -> None:
    with contextlib.ExitStack() as stack:
        ports = [stack.enter_context(apache(host, host.work))[1] for host in hosts]
        share_log(here, hosts, "httpd.log", r'127\.0\.0\.1 - - \S+ \S+ "GET /a \S+" \d+ \d+',
                  lambda host, _: load(ports[host.number], BURST, "a"))


@pytest.mark.parametrize("name", ["svlogd.sh", "multilog.sh"])
def test_logger_with_a_lock_keeps_the_second_host_out(
    here: Here, hosts: list[Host], name: str
) -> None:
    def script_of(host: Host, service: str) -> str:
        return str(recipe(name, {"some-service": service, "/mnt/logs": host.m}))

    (here.m / "service").mkdir()
    done = hosts[0].work / "done"
    first = f"{{ echo first; until [ -e {done} ]; do sleep 0.1; done; }}"
    with daemon("bash", "-c", script_of(hosts[0], first)) as process:
        wait_until(lambda: "first" in (here.m / "service" / "current").read_text())
        second = bash(script_of(hosts[1], "echo second"), check=False)
        done.touch()
        assert process.wait(60) == 0
    assert second.returncode != 0 and "lock" in second.stderr


def test_java_gives_each_host_its_own_file(here: Here, hosts: list[Host], tmp_path: Path) -> None:
    def run_logger(host: Host) -> None:
        conf = write_recipe(host.work, "logging.properties", {"/mnt/logs": host.m})
        run("java", "-Xshare:auto", "-XX:TieredStopAtLevel=1", "-cp", tmp_path,
            f"-Djava.util.logging.config.file={conf}", "Says", 1000 * host.number,
            1000 * host.number + 1000, timeout=180)

    def has_all_lines() -> bool:
        lines = "".join(path.read_text() for path in here.m.glob("java-*.log")).splitlines()
        return bool(complete("\n".join(sorted(lines, key=numbers)), 2000))

    (tmp_path / "Says.java").write_text(JAVA_SAYS)
    run("javac", "-J-XX:TieredStopAtLevel=1", tmp_path / "Says.java", timeout=180)
    on_both(hosts, run_logger)
    wait_until(has_all_lines)


TAKEOVER = """
import subprocess, sys
command, path = sys.argv[1:]
old = WriteAheadLog(appendfs.connect(), path, b"a")
old.append(b"one\\n")
subprocess.run([command, "rotate", path, "--now"], check=True)
old.append(b"two\\n")
new = WriteAheadLog(appendfs.connect(), path, b"b")
assert new.records == b"two\\n", new.records
try:
    old.append(b"stale\\n")
    sys.exit("the old owner was not fenced")
except appendfs.NotAtEndError:
    new.append(b"three\\n")
"""


def test_new_owner_of_a_write_ahead_log_fences_the_old_one(here: Here) -> None:
    path = f"{here.name}/wal"
    run(sys.executable, "-c", recipe("wal.py", {}) + TAKEOVER, APPENDFS, path, env=environment(
        APPENDFS_MASTER=here.cluster.master, **here.cluster.identity(),
        PYTHONPATH=str(STAGE / "lib" / "python3" / "dist-packages"),
    ))
    for offset, status in ((17, 4), (18, 0)):
        command = ("append", "--whole", "--at", offset, path)
        assert here.cluster.cli(*command, input="four\n", check=False).returncode == status
    assert contents(here.m / "wal") == [b"owner a\none\n", b"two\nowner b\nthree\nfour\n"]

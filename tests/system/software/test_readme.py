"""The setup of README.md: its fleet setup as typed, the job that it is for, and its limits."""

import contextlib
import http.client
import os
import re
import signal
import subprocess
import textwrap
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from cluster import APPENDFS, STAGE, Cluster, environment
from harness.logger_mount import LoggerMount, logger_mount
from harness.logs import contents, opened, rotate
from software.nginx import nginx
from software.recipes import DOCS, blocks, write_recipe
from tools import bash, daemon, run, wait_until

WWW_DATA, SYSLOG = 33, 1003
ROTATIONS, BATCH = 3, 100
# Gives a mount namespace the mount helper and the empty directories of a newly installed host.
NEW_HOST = f"""
mount -t tmpfs -o mode=755 none /mnt
mount -t tmpfs -o mode=755 none /var/spool
mkdir /mnt/sbin
ln -s {STAGE}/sbin/mount.appendfs /mnt/sbin
mount -t overlay -o lowerdir=/mnt/sbin:/sbin none /sbin
trap '! grep -q " /mnt/logs " /proc/mounts || appendfs umount /mnt/logs' EXIT
"""

Sender = Callable[[list[str]], None]


def run_on_new_host(script: str, **variables: str) -> None:
    run("unshare", "--mount", "--uts", "sh", "-ec", NEW_HOST + script,
        env=environment(PATH=f"{APPENDFS.parent}:{os.environ['PATH']}", **variables))


def test_fleet_setup_lets_a_service_log_only_to_its_hosts_directory(
    make_cluster: Callable[..., Cluster], tmp_path: Path
) -> None:
    cluster = make_cluster(mounts=1)
    section = (DOCS.parent / "README.md").read_text().split("\n## Set up a fleet\n")[1]
    block = re.search(r"(^    .*\n)+", section, re.MULTILINE)
    assert block
    run_on_new_host(f"""
        cd {tmp_path}
        hostname web1
        mkdir /mnt/etc /mnt/work
        mount -t overlay -o lowerdir=/etc,upperdir=/mnt/etc,workdir=/mnt/work none /etc
        mount -t tmpfs -o mode=755 none /run
        {textwrap.dedent(block[0])}
        setpriv --reuid www-data --regid www-data --clear-groups \
            sh -c 'echo line >> /mnt/logs/shop/app.log'
        appendfs umount /mnt/logs
        sh -c 'echo lost >> /mnt/logs/app.log' 2>&1 | grep 'not permitted'
    """, APPENDFS_MASTER=cluster.master, APPENDFS_CONFIG_DIR=str(tmp_path / "etc"))
    assert cluster.cli("grep", "-r", "line", "/hosts").stdout == "/hosts/web1/shop/app.log:line\n"
    wait_until(lambda: cluster.json("rotate", "/hosts")["directories"][0]["logs"] == 1)
    assert cluster.json("expire", "/hosts")["directories"][0]["after_seconds"] == 30 * 86400


def home_of(user: int, host: LoggerMount) -> Path:
    """Only root may enter pytest's own temporary directories."""
    home = host.cluster.dir / f"home-{host.point.name}-{user}"
    home.mkdir()
    os.chown(home, user, user)
    return home


@contextlib.contextmanager
def web_server(host: LoggerMount) -> Iterator[Sender]:
    def send(messages: list[str]) -> None:
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, 60)) as connection:
            for message in messages:
                connection.request("GET", f"/{message}")
                assert connection.getresponse().read() == b"ok"

    with nginx(host.point / "web", home_of(WWW_DATA, host),
               user=WWW_DATA, group=WWW_DATA, extra_groups=[]) as (_, port):
        yield send


@contextlib.contextmanager
def syslog_daemon(host: LoggerMount) -> Iterator[Sender]:
    home = home_of(SYSLOG, host)
    conf = write_recipe(home, "rsyslog-write.conf", {
        "/var/spool/rsyslog": home, "/run/appendfs-log.sock": home / "socket",
        "/mnt/logs/syslog.log": host.point / "web" / "syslog.log",
    })
    with daemon("rsyslogd", "-n", "-f", conf, "-i", home / "pid",
                user=SYSLOG, group=SYSLOG, extra_groups=[]):
        wait_until((home / "socket").exists)
        yield lambda messages: run("logger", "-u", home / "socket", input="\n".join(messages))


def test_tail_prints_each_line_of_two_hosts_once(cluster: Cluster, tmp_path: Path) -> None:
    def send_batch() -> None:
        for (log, host), send in senders.items():
            messages = [f"{host}-message-{len(sent[log]) + number}" for number in range(BATCH)]
            send(messages)
            sent[log] += messages

    def await_printed() -> None:
        for log in services:
            wait_until(lambda: sorted(re.findall(r"\w+-message-\d+", (tmp_path / log).read_text()))
                       == sorted(sent[log]), what=f"tail has printed each line of {log} once")

    services = {"access.log": web_server, "syslog.log": syslog_daemon}
    sent: dict[str, list[str]] = {log: [] for log in services}
    run_on_new_host(blocks()["setup.sh"].replace("m1:9400", cluster.master)
                    + f"install -o {SYSLOG} -m 644 /dev/null /mnt/logs/web/syslog.log")
    with contextlib.ExitStack() as stack:
        hosts = [stack.enter_context(logger_mount(cluster, name)) for name in ("alpha", "beta")]
        senders = {(log, host.point.name): stack.enter_context(service(host))
                   for log, service in services.items() for host in hosts}
        for log in services:
            stack.enter_context(daemon(
                "tail", "-F", "-s", "0.1", "-n", "+1", cluster.m / "web" / log,
                stdout=stack.enter_context(open(tmp_path / log, "wb")),
            ))
        pool = stack.enter_context(ThreadPoolExecutor(1))
        for _ in range(ROTATIONS):
            send_batch()
            await_printed()  # tail skips a file that is rotated before tail has opened it
            sending = pool.submit(send_batch)
            for log in services:
                rotate(cluster, f"/web/{log}")
            sending.result()
        send_batch()
        await_printed()
    for log in services:
        files = contents(cluster.m / "web" / log)
        assert len(files) > ROTATIONS and all(data.endswith(b"\n") for data in files if data)
        assert b"".join(files) == (tmp_path / log).read_bytes()
    assert (cluster.m / "web" / "access.log").stat().st_uid == WWW_DATA
    assert (cluster.m / "web" / "error.log").read_text() == ""


def test_redirection_to_dev_stderr_is_a_truncation(cluster: Cluster) -> None:
    with logger_mount(cluster, "stderr") as host:
        bash("exec 2>> script.log; echo one >&2; echo lost > /dev/stderr && exit 1; "
             "echo two >> /dev/stderr", cwd=host.point, env=environment(LC_ALL="C"))
        assert re.fullmatch(r"one\n.*/dev/stderr: Operation not permitted\ntwo\n",
                            (host.point / "script.log").read_text())


@pytest.mark.parametrize("buffer, is_joined", [("4096", True), ("L", False)])
def test_half_line_of_a_killed_job(cluster: Cluster, buffer: str, is_joined: bool) -> None:
    line = b"x" * 99 + b"\n"
    with logger_mount(cluster, f"killed{buffer}") as host:
        log = host.point / f"job{buffer}.log"
        with opened(log) as output, daemon(
            "stdbuf", f"-o{buffer}", "grep", "x", stdin=subprocess.PIPE, stdout=output,
            stop_signal=signal.SIGKILL,
        ) as job:
            os.write(job.stdin.fileno(), line * 50)
            wait_until(lambda: log.read_bytes().count(line) == (40 if is_joined else 50))
        wait_until(lambda: log.stat().st_size == (4096 if is_joined else 5000))
        bash(f"echo next >> {log}")
        assert log.read_bytes().endswith(b"xnext\n" if is_joined else b"x\nnext\n")

"""Real loggers of three hosts share their files through 200 rotations and failures."""

import contextlib
import os
import re
import subprocess
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from cluster import APPENDFS, PATIENCE, Cluster, environment
from harness.logs import contents, opened, rotated_files
from harness.offline_host import OfflineHost
from spool.outage_loggers import compile_java_logger, numbers_of, running_loggers
from tools import daemon, wait_until

HOSTS = ("alpha", "beta", "gamma")
BATCH = 10
MESSAGE = r"(alpha|beta|gamma).line.number.\d+"
# Each log with the form of a whole line. Java's formatter puts a line with the time first.
LOGS = {
    "syslog/fleet/messages.log": rf"\S+ \S+ fleet: {MESSAGE}",
    "access.log": rf'127\.0\.0\.1 - - \[[^]]+\] "GET /{MESSAGE} HTTP/1\.1" 200 2 "-" "-"',
    "java.log": rf"INFO: {MESSAGE}|[\w ,:\u202f]+ Logs main",
    "python.log": rf"WARNING:root:{MESSAGE}",
    "shell.log": MESSAGE,
    "job.log": rf"{MESSAGE} x{{300}}",
}


class LoggingHost:
    """Logs in a loop, and never reopens a file or signals a logger."""

    def __init__(self, name: str, cluster: Cluster, directory: Path) -> None:
        self.name, self.lines, self.is_stopping = name, 0, False
        self.mount = OfflineHost(cluster, directory / name, ",logger", "/web")
        self.mount.mount()

    def run(self, classes: Path) -> None:
        point, work = self.mount.point, self.mount.directory
        # sed writes blocks of 4 KiB, because its output is not a terminal.
        with opened(point / "job.log") as output, daemon(
            "sed", f"s/$/ {'x' * 300}/", stdin=subprocess.PIPE, stdout=output, text=True
        ) as job, running_loggers(self.name, point, work, classes) as loggers:
            assert job.stdin
            while not self.is_stopping:
                numbers = range(self.lines, self.lines + BATCH)
                job.stdin.writelines(f"{self.name} line number {number}\n" for number in numbers)
                job.stdin.flush()
                loggers.log(numbers, "fleet")
                self.lines += BATCH
            job.communicate(timeout=PATIENCE)


@pytest.mark.slow
@pytest.mark.several_masters
@pytest.mark.seconds(600)
def test_no_line_is_lost_doubled_or_torn(
    make_cluster: Callable[..., Cluster], tmp_path: Path
) -> None:
    def await_more(rotations: int = 0) -> None:
        """Also waits until each host has logged more lines."""
        def has_progress() -> bool:
            for result in running:
                if result.done():
                    raise RuntimeError("a host has stopped") from result.exception()
            return all(host.lines > lines for host, lines in before.items()) and (
                not rotations or sum(len(rotated_files(web / log)) for log in LOGS) >= rotations
            )

        before = {host: host.lines + 2 * BATCH for host in hosts}
        wait_until(has_progress, 2 * PATIENCE, f"more lines, and {rotations} rotations")

    cluster = make_cluster(mounts=1, masters=3)
    web = cluster.m / "web"
    os.makedirs(web / "syslog" / "fleet")
    compile_java_logger(tmp_path)
    cluster.cli("rotate", "/web", "--every", "1s")
    hosts = [LoggingHost(name, cluster, tmp_path) for name in HOSTS]
    outputs = {log: tmp_path / f"followed-{Path(log).name}" for log in LOGS}
    with contextlib.ExitStack() as stack:
        for host in hosts:
            stack.callback(host.mount.unmount)
        for log, output in outputs.items():
            errors = output.with_name(f"{output.name}.errors")
            stack.enter_context(daemon(
                APPENDFS, "tail", "-F", "-n", "+1", f"/web/{log}",
                stdout=stack.enter_context(open(output, "wb")),
                stderr=stack.enter_context(open(errors, "wb")),
                env=environment(APPENDFS_MASTER=cluster.master),
            ))
            wait_until(lambda errors=errors: "waiting for it to appear" in errors.read_text())
            (web / log).touch()
        with ThreadPoolExecutor(len(hosts)) as pool:
            running = [pool.submit(host.run, tmp_path) for host in hosts]
            try:
                await_more(40)
                leader = cluster.name_of_server(cluster.leader())
                cluster.kill(leader)
                await_more(70)
                cluster.restart(leader)
                for number, host in enumerate(hosts):
                    host.mount.kill_daemon()
                    await_more(90 + 20 * number)
                cluster.lose_power()
                await_more()
                hosts[0].mount.kill_daemon()
                await_more()
                cluster.start()
                await_more(200)
                cluster.cli("rotate", "/web", "--lift")
            finally:
                for host in hosts:
                    host.is_stopping = True
        for host, result in zip(hosts, running):
            result.result()
            host.mount.await_drained()

        for log, form in LOGS.items():
            files = contents(web / log)
            assert all(data.endswith(b"\n") for data in files if data), log
            text = b"".join(files).decode()
            assert [line for line in text.splitlines() if not re.fullmatch(form, line)] == []
            for host in hosts:
                assert numbers_of(host.name, text) == list(range(host.lines)), (log, host.name)
            wait_until(lambda log=log, text=text: outputs[log].read_text() == text,
                       what=f"tail -F has printed {log}")

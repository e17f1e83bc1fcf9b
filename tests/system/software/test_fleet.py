"""The recipes of docs/log-software.md on README.md's fleet, run by the service's user.

Each writer must keep logging through a rotation by the cluster and an outage, on a host that may
remove nothing.
"""

import contextlib
import os
import re
import shlex
import subprocess
import sys
import urllib.error
import urllib.request
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from cluster import Cluster
from harness.fleet import AS_SERVICE, SERVICE, TOP, WWW_DATA, Fleet, service_path
from harness.log_software import JAVA_SAYS, SYSLOG_NG, syslog_ng
from harness.logger_mount import LoggerMount
from harness.logs import rotate
from harness.outages import outage
from ports import free_port
from software.nginx import nginx, wait_listening
from software.numbered import lines
from software.recipes import recipe, write_recipe
from software.terminal import on_terminal
from tools import daemon, run, wait_until

USER = {"user": WWW_DATA, "group": WWW_DATA, "extra_groups": []}
BATCH = 50
Say = Callable[[int], object]  # logs BATCH lines, from this number on


@dataclass
class Service:
    host: LoggerMount
    home: Path

    @property
    def logs(self) -> Path:
        return self.host.point / SERVICE

    def recipe(self, name: str, places: dict[str, object] | None = None) -> Path:
        return Path(write_recipe(self.home, name, {"/mnt/logs/shop": self.logs, **(places or {})}))

    def run(self, *command: object, text: str = "") -> str:
        return str(run(*AS_SERVICE, *command, input=text, cwd=self.home, timeout=180,
                       env={**os.environ, "HOME": str(self.home)}).stdout)

    def send_to(self, socket: Path) -> Say:
        wait_until(socket.exists)
        return lambda first: self.run("logger", "-u", socket, text=lines(first, first + BATCH))

    @contextlib.contextmanager
    def reading_lines(self, *command: object) -> Iterator[Say]:
        with daemon(*command, stdin=subprocess.PIPE, bufsize=0, cwd=self.home, **USER) as process:
            yield lambda first: process.stdin.write(lines(first, first + BATCH).encode())
            process.stdin.close()
            assert process.wait(60) == 0


def request_from(port: int) -> Say:
    def say(first: int) -> None:
        for number in range(first, first + BATCH):
            with contextlib.suppress(urllib.error.HTTPError):  # Apache has no documents
                urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
                    f"http://127.0.0.1:{port}/line_number_{number}", timeout=60).read()

    return say


def with_rsyslog(service: Service) -> Iterator[Say]:
    socket = service.home / "socket"
    conf = service.recipe("rsyslog-write.conf", {"/var/spool/rsyslog": service.home,
                                                 "/run/appendfs-log.sock": socket})
    with daemon("rsyslogd", "-n", "-f", conf, "-i", service.home / "pid", **USER):
        yield service.send_to(socket)


def with_syslog_ng(service: Service) -> Iterator[Say]:
    if not SYSLOG_NG.exists():
        pytest.skip("syslog-ng is not unpacked: run ./dev setup")
    socket = service.home / "socket"
    conf = service.recipe("syslog-ng.conf", {"/run/appendfs-log.sock": socket,
                                             "/var/log/collected.log": service.home / "collected"})
    with syslog_ng(conf, service.home, **USER):
        yield service.send_to(socket)


def with_shell(service: Service) -> Iterator[Say]:
    script = service.recipe("append.sh", {"some-job": "cat"})
    yield lambda first: service.run("bash", "-e", script, text=lines(first, first + BATCH))


def with_nginx(service: Service) -> Iterator[Say]:
    with nginx(service.logs, service.home, **USER) as (_, port):
        yield request_from(port)


def with_apache(service: Service) -> Iterator[Say]:
    port = free_port()
    conf = service.recipe("httpd.conf", {
        "127.0.0.1:8080": f"127.0.0.1:{port}", "/run/httpd.pid": service.home / "pid",
        "DefaultRuntimeDir /run/httpd": f"DefaultRuntimeDir {service.home}"})
    with daemon("apache2", "-d", service.home, "-f", conf, "-DFOREGROUND", **USER):
        wait_listening(port)
        yield request_from(port)


def with_svlogd(service: Service) -> Iterator[Say]:
    script = service.recipe("svlogd.sh", {"some-service": "cat"})
    service.run("bash", "-e", script)  # so that the test's run is a restart
    with service.reading_lines("bash", "-e", "-o", "pipefail", script) as say:
        yield say


def with_python(service: Service) -> Iterator[Say]:
    script = service.recipe("logging_setup.py").read_text()
    with service.reading_lines(
        sys.executable, "-c", f"{script}import sys\nfor line in sys.stdin: logging.info(line[:-1])"
    ) as say:
        yield say


def with_java(service: Service) -> Iterator[Say]:
    conf = service.recipe("logging.properties")
    (service.home / "Says.java").write_text(re.sub(
        r"for \(.*\n.*\n", "for (var in = new java.util.Scanner(System.in); in.hasNextLine();) {\n"
        'Logger.getLogger("says").info(in.nextLine());\n', JAVA_SAYS))
    with service.reading_lines("java", "-XX:TieredStopAtLevel=1",
                               f"-Djava.util.logging.config.file={conf}", "Says.java") as say:
        yield say


@pytest.fixture(scope="module")
def fleet(cluster: Cluster) -> Fleet:
    return Fleet(cluster)


@pytest.fixture
def service(cluster: Cluster, fleet: Fleet, request: pytest.FixtureRequest) -> Iterator[Service]:
    name = re.sub(r"[^a-z]", "", request.node.name)[-20:]
    home = cluster.dir / f"home-{name}"
    run("install", "-d", "-o", WWW_DATA, home)
    with fleet.host(name) as host:
        yield Service(host, home)
        host.await_drained()
        assert cluster.json("mount-stats", host.point)["spool"]["refused_files"] == 0


@pytest.mark.slow
@pytest.mark.parametrize("writer, logs", [
    pytest.param(writer, logs, id=writer.__name__) for writer, logs in (
        (with_rsyslog, ["syslog.log"]), (with_syslog_ng, ["messages.log"]),
        (with_shell, ["jobs.log"]), (with_nginx, ["access.log"]), (with_apache, ["httpd.log"]),
        (with_svlogd, ["service/current"]), (with_java, ["java-0.log"]),
        (with_python, ["plain.log", "rotating.log", "watched.log"]),
    )
])
def test_writer(
    cluster: Cluster, service: Service, writer: Callable[[Service], Iterator[Say]], logs: list[str]
) -> None:
    def await_lines(count: int) -> None:
        for path in paths:
            wait_until(lambda: sorted(map(int, re.findall(
                r"line.number.(\d+)", cluster.cli("cat", "--since", "1h", path).stdout
            ))) == list(range(count)), what=f"{path} has {count} lines, each once")

    paths = [service_path(service.host.point.name, log) for log in logs]
    with contextlib.contextmanager(writer)(service) as say:
        say(0)
        await_lines(BATCH)
        for path in paths:
            rotate(cluster, path)
        say(BATCH)
        await_lines(2 * BATCH)
        with outage(cluster, service.host.point):
            say(2 * BATCH)
        await_lines(3 * BATCH)
    assert all((cluster.m / path[1:]).stat().st_uid == WWW_DATA for path in paths)


def test_logrotate_that_deletes_nothing(cluster: Cluster, service: Service) -> None:
    conf = service.home / "logrotate.conf"
    conf.write_text(recipe("logrotate.conf", {
        "/mnt/logs": service.logs, "rotate 14": "rotate -1", "    compress\n": "",
        "0640 root root": "0640 www-data www-data", "kill -USR1 $(cat /run/nginx.pid)": ":"}))
    service.run("tee", "-a", service.logs / "access.log", text="old\n")
    service.run("logrotate", "--force", "--state", "state", conf)
    service.run("tee", "-a", service.logs / "access.log", text="new\n")
    service.host.await_drained()
    found = cluster.cli("grep", "-rh", "", f"{TOP}/{service.host.point.name}").stdout
    assert found.split() == ["new", "old"] and len(os.listdir(service.logs)) == 2


@pytest.mark.parametrize("program", ["tail", "less", "multitail", "lnav"])
def test_reader_on_the_host(cluster: Cluster, service: Service, program: str) -> None:
    def log(first: int) -> None:
        service.run("tee", "-a", service.logs / "app.log", text=lines(first, first + 1))

    (command,) = (line for line in service.recipe("follow.sh").read_text().splitlines()
                  if line.startswith(program))
    log(100)
    with on_terminal(*AS_SERVICE, *shlex.split(command), home=service.home) as screen:
        wait_until(lambda: screen.shows("number 100"))
        service.host.await_drained()
        rotate(cluster, service_path(service.host.point.name))
        log(777)
        wait_until(lambda: screen.shows("777"), what=f"{program} follows the rotation")

"""Starts the programs of the manual's recipes."""

import contextlib
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

from harness.here import Here
from ports import free_port
from software.nginx import wait_listening
from software.numbered import lines
from software.recipes import recipe, write_recipe
from tools import daemon, run

Running = contextlib.AbstractContextManager["subprocess.Popen[bytes]"]

SAYS = """
import sys
for number in range(int(sys.argv[1]), int(sys.argv[2])):
    logging.getLogger().info("line number %d", number)
"""
JAVA_SAYS = """
import java.util.logging.Logger;

class Says {
  public static void main(String[] arguments) {
    for (int i = Integer.parseInt(arguments[0]); i < Integer.parseInt(arguments[1]); i++) {
      Logger.getLogger("says").info("line number " + i);
    }
  }
}
"""

# Unpacked by ./dev setup: it cannot be installed beside rsyslog.
SYSLOG_NG = Path("/usr/local/lib/appendfs-dev/syslog-ng-core/usr")


def python_logger(tmp_path: Path, mount: Path) -> Path:
    script = tmp_path / f"{mount.parent.name}.py"
    # The recipe turns the handler's rotation off, but that must work too.
    places = {"/mnt/logs": mount, "maxBytes=0": "maxBytes=4_000, backupCount=50"}
    script.write_text(recipe("logging_setup.py", places) + SAYS)
    return script


def send(socket: Path, tmp_path: Path, start: int, end: int) -> None:
    messages = tmp_path / "messages"
    messages.write_text(lines(start, end))
    run("logger", "-u", socket, "-f", messages)


def rsyslogd(conf: Path, tmp_path: Path) -> Running:
    run("rsyslogd", "-N1", "-f", conf)
    return daemon("rsyslogd", "-n", "-f", conf, "-i", tmp_path / "pid")


def syslog_ng(conf: Path, tmp_path: Path, **options: object) -> Running:
    (module,) = SYSLOG_NG.glob("lib/syslog-ng/*/libafsocket.so")
    return daemon(
        SYSLOG_NG / "sbin/syslog-ng", "--foreground", "--no-caps", "--stderr", "--cfgfile", conf,
        "--module-path", module.parent, "--pidfile", tmp_path / "pid",
        "--persist-file", tmp_path / "persist", "--control", tmp_path / "control",
        env={**os.environ, "LD_LIBRARY_PATH": str(SYSLOG_NG / "lib/syslog-ng")}, **options,
    )


@contextlib.contextmanager
def apache(here: Here, tmp_path: Path) -> Iterator[tuple["subprocess.Popen[bytes]", int]]:
    port = free_port()
    (tmp_path / "run").mkdir()
    conf = write_recipe(
        tmp_path, "httpd.conf",
        {
            "127.0.0.1:8080": f"127.0.0.1:{port}",
            "/run/httpd.pid": tmp_path / "httpd.pid",
            "DefaultRuntimeDir /run/httpd": f"DefaultRuntimeDir {tmp_path}/run",
            "/mnt/logs": here.m,
        },
    )
    with open(conf, "a", encoding="ascii") as file:
        file.write("User nobody\nGroup nogroup\n")
        file.write(f'CustomLog "|/usr/bin/rotatelogs {here.m}/httpd-piped.%Y-%m-%d 86400" common\n')
    with daemon(
        "apache2", "-d", tmp_path, "-f", conf, "-DFOREGROUND", stderr=subprocess.DEVNULL
    ) as process:
        wait_listening(port)
        yield process, port

"""Real loggers, which write the lines "HOST line number N" to files on a mount."""

import contextlib
import http.client
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from software.nginx import nginx
from tools import daemon, run, wait_until

RSYSLOG = """
global(workDirectory="{work}")
module(load="imuxsock" SysSock.Use="off")
input(type="imuxsock" Socket="{work}/log.sock" RateLimit.Interval="0")
template(name="by_tag" type="string" string="{logs}/syslog/%programname%/messages.log")
action(type="omfile" dynaFile="by_tag" fileOwnerNum="1" fileGroupNum="4")
action(type="omfile" file="{work}/processed")
"""

# These three log each line of their input, and then echo it.
PYTHON = """
import logging.handlers, sys
logging.basicConfig(handlers=[logging.handlers.WatchedFileHandler(sys.argv[1])])
for line in sys.stdin:
    logging.warning(line.strip())
    print(line, end="", flush=True)
"""
SHELL = 'set -e; while read -r line; do echo "$line" >> "$1"; echo "$line"; done'
# An appending FileOutputStream is also what the file appenders of Logback and Log4j use.
JAVA = """
import java.io.*;
import java.util.logging.*;

class Logs {
  public static void main(String[] arguments) throws IOException {
    OutputStream stream = new FileOutputStream(arguments[0], true);
    Handler file = new StreamHandler(stream, new SimpleFormatter());
    Logger logger = Logger.getLogger("logs");
    logger.setUseParentHandlers(false);
    logger.addHandler(file);
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      logger.info(line);
      file.flush();
      System.out.println(line);
    }
    file.close();
  }
}
"""


def compile_java_logger(directory: Path) -> None:
    (directory / "Logs.java").write_text(JAVA)
    run("javac", "-J-XX:TieredStopAtLevel=1", directory / "Logs.java", timeout=180)


def numbers_of(host: str, text: str) -> list[int]:
    return [int(number) for number in re.findall(rf"{host}.line.number.(\d+)", text)]


class Loggers:
    """All loggers of one host. Use `running_loggers` to get one."""

    def __init__(
        self, host: str, work: Path, port: int, piped: list["subprocess.Popen[str]"]
    ) -> None:
        self._host, self._work, self._piped = host, work, piped
        # One connection is served by one nginx worker, which logs its requests in order.
        self._web = http.client.HTTPConnection("127.0.0.1", port, timeout=60)

    def log(self, numbers: range, day: str) -> None:
        """Returns when every logger has taken these lines. `day` selects rsyslog's directory."""
        text = "".join(f"{self._host} line number {number}\n" for number in numbers)
        for process in self._piped:
            assert process.stdin
            process.stdin.write(text)
            process.stdin.flush()
        run("logger", "-u", self._work / "log.sock", "-t", day, input=text)
        for number in numbers:
            self._web.request("GET", f"/{self._host}-line-number-{number}")
            self._web.getresponse().read()
        for process in self._piped:
            assert process.stdout
            assert "".join(process.stdout.readline() for _ in numbers) == text, process.args
        processed = self._work / "processed"
        wait_until(lambda: numbers[-1] in numbers_of(self._host, processed.read_text()))


@contextlib.contextmanager
def running_loggers(host: str, logs: Path, work: Path, classes: Path) -> Iterator[Loggers]:
    """Starts the loggers, and stops them in an orderly way."""
    (work / "rsyslog.conf").write_text(RSYSLOG.format(work=work, logs=logs))
    (work / "log.sock").unlink(missing_ok=True)
    commands: list[list[object]] = [
        [sys.executable, "-c", PYTHON, logs / "python.log"],
        ["bash", "-c", SHELL, "-", logs / "shell.log"],
        ["java", "-Xshare:auto", "-XX:TieredStopAtLevel=1", "-cp", classes, "Logs",
         logs / "java.log"],
    ]
    with contextlib.ExitStack() as stack:
        piped = [
            stack.enter_context(
                daemon(*command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
            )
            for command in commands
        ]
        stack.enter_context(
            daemon("rsyslogd", "-n", "-f", work / "rsyslog.conf", "-i", work / "rsyslog.pid")
        )
        _, port = stack.enter_context(nginx(logs, work))
        wait_until((work / "log.sock").exists)
        yield Loggers(host, work, port, piped)
        for process in piped:
            process.communicate(timeout=60)
            assert process.returncode == 0, process.args

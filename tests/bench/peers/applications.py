"""Workloads that use a log directory as real programs do: they also stat, reopen, lock and read in
small blocks. One mount writes, and the other checks what was stored."""

import fcntl
import logging.handlers
import os
import socket
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from tools import wait_until

NGINX_PORT = 8080  # free, because the network namespace is new
# Only root may create these directories in their default places.
NGINX_TEMPORARY = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")


@dataclass(frozen=True)
class Result:
    """Has the field names of `appendfs-bench --json`."""

    phase: str
    ops_per_second: float
    remark: str


@dataclass(frozen=True)
class Target:
    directory: Path
    other_view: Path  # the same directory on the second mount
    scale: float
    await_drained: Callable[[], None]

    def scaled(self, count: int) -> int:
        return max(1, int(count * self.scale))

    def repeat(self, operation: Callable[[int], object]) -> int:
        """Returns the number of calls. A fixed number would not suit rates that differ 200-fold."""
        count, end = 0, time.monotonic() + 3 * self.scale
        while count == 0 or time.monotonic() < end:
            operation(count)
            count += 1
        return count

    def finish(self, phase: str, start: float, count: int, is_stored: Callable[[], bool]) -> Result:
        self.await_drained()
        rate = count / (time.monotonic() - start)
        try:
            wait_until(is_stored, 5)  # some peers cache names and sizes for a second
        except AssertionError:
            return Result(phase, rate, "stored lines are missing or wrong")
        return Result(phase, rate, "")

    def read(self, name: str) -> str:
        return (self.other_view / name).read_text(errors="replace")

    def start_log(self, name: str) -> Path:
        """Stores the first line, so that the workload does not measure the log's creation."""
        append(self.directory / name, HEADER)
        self.await_drained()
        return self.directory / name


def line(number: int, writer: str = "line") -> str:
    return f"{writer} {number} ".ljust(199, ".") + "\n"


def lines(count: int, writer: str = "line") -> str:
    return "".join(line(number, writer) for number in range(count))


HEADER = line(0, "header")


def append(path: Path, text: str, locks: bool = False) -> None:
    """Avoids Python's `open`, which adds an fstat and an lseek."""
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o644)
    try:
        if locks:
            fcntl.flock(descriptor, fcntl.LOCK_EX)
        os.write(descriptor, text.encode())
    finally:
        os.close(descriptor)


def python_handlers(target: Target) -> Iterator[Result]:
    """Both handlers stat the log before each line."""
    record = logging.makeLogRecord({})
    for handler in (
        logging.handlers.WatchedFileHandler(target.start_log("WatchedFileHandler")),
        logging.handlers.RotatingFileHandler(
            target.start_log("RotatingFileHandler"), maxBytes=1 << 40, backupCount=1),
    ):
        def emit(number: int) -> None:
            record.msg = line(number)[:-1]
            handler.emit(record)

        name, start = type(handler).__name__, time.monotonic()
        count = target.repeat(emit)
        handler.close()
        yield target.finish(name, start, count, lambda: target.read(name) == HEADER + lines(count))


def reopened_logs(target: Target) -> Iterator[Result]:
    for name, locks in ("reopen", False), ("reopen and lock", True):
        log = target.start_log(name)
        start = time.monotonic()
        count = target.repeat(lambda number: append(log, line(number), locks))
        yield target.finish(name, start, count, lambda: target.read(name) == HEADER + lines(count))


def shared_log(target: Target) -> Iterator[Result]:
    logs = {"first": target.start_log("shared"), "second": target.other_view / "shared"}
    wait_until(lambda: target.read("shared") == HEADER, what="the second mount reads the log")

    def write(writer: str) -> int:
        with open(logs[writer], "ab", buffering=0) as log:
            count = target.repeat(lambda number: log.write(line(number, writer).encode()))
            os.fsync(log)
        return count

    def is_stored() -> bool:
        # The sort is stable, so it keeps the order of each writer's lines.
        header, *rest = target.read("shared").splitlines(keepends=True)
        by_writer = "".join(sorted(rest, key=lambda text: text[0]))
        return header == HEADER and by_writer == "".join(map(lines, counts, logs))

    start = time.monotonic()
    with ThreadPoolExecutor(len(logs)) as pool:
        counts = list(pool.map(write, logs))
    yield target.finish("shared log", start, sum(counts), is_stored)


def nginx(target: Target) -> Iterator[Result]:
    yield serve_requests(target, "nginx", "")
    yield serve_requests(target, "buffered nginx", "buffer=64k flush=1s")


def serve_requests(target: Target, name: str, options: str) -> Result:
    clients = 8
    requests = clients * target.scaled(5000)

    def is_listening() -> bool:
        with socket.create_connection(("127.0.0.1", NGINX_PORT)):
            return True

    def is_stored() -> bool:
        entries = target.read(name).splitlines()[1:]
        return len(entries) == requests and all('"GET / HTTP/1.0" 200 ' in one for one in entries)

    with tempfile.TemporaryDirectory() as prefix:
        Path(prefix, "nginx.conf").write_text(f"""
            daemon off;
            master_process off;
            error_log stderr;
            pid nginx.pid;
            events {{}}
            http {{
                server {{
                    listen 127.0.0.1:{NGINX_PORT};
                    access_log "{target.start_log(name)}" combined {options};
                    return 200 "hello";
                }}
                access_log off;
                {" ".join(f"{kind}_temp_path {kind};" for kind in NGINX_TEMPORARY)}
            }}""")
        with subprocess.Popen(["nginx", "-p", prefix, "-c", "nginx.conf"]) as server:
            try:
                wait_until(is_listening, what="nginx listens")
                start = time.monotonic()
                subprocess.run(["ab", "-q", "-k", f"-c{clients}", f"-n{requests}",
                                f"http://127.0.0.1:{NGINX_PORT}/"], stdout=2, check=True)
            finally:
                server.terminate()
    return target.finish(name, start, requests, is_stored)


def reread(target: Target, command: list[str], units: int, expected: str) -> Iterator[Result]:
    """Takes the median of the runs after the first, because one can be as short as 20 ms."""
    seconds, remark = [], ""
    for _ in range(4):
        start = time.monotonic()
        printed = subprocess.run(command, cwd=target.other_view, stdout=subprocess.PIPE).stdout
        seconds.append(time.monotonic() - start)
        if sorted(printed.splitlines()) != sorted(expected.encode().splitlines()):
            remark = "lines that were read are missing or wrong"
    yield Result(command[0], units / seconds[0], remark)
    yield Result(f"{command[0]} again", units / statistics.median(seconds[1:]), remark)


def job_logs(target: Target) -> Iterator[Result]:
    logs = {f"jobs/{job}.log": lines(50, f"job{job}") for job in range(target.scaled(600))}
    (target.directory / "jobs").mkdir()
    start = time.monotonic()
    for name, text in logs.items():
        append(target.directory / name, text)
    # The first grep checks the contents, and must not find them cached.
    yield target.finish("new logs", start, len(logs), lambda: True)

    megabytes, megabyte = target.scaled(80), lines(5000)
    for _ in range(megabytes):
        append(target.directory / "large", megabyte)
    target.await_drained()
    time.sleep(3)  # part of the load: the logs are idle when an operator searches them
    yield from reread(target, ["grep", "-rh", "job", "jobs"], len(logs), "".join(logs.values()))
    yield from reread(target, ["awk", "END { print NR, $0 }", "large"], megabytes,
                      f"{megabytes * 5000} {line(4999)}")


def measure(target: Target) -> Iterator[Result]:
    target.other_view.mkdir()
    wait_until(target.directory.is_dir, what="the first mount shows the directory")
    for workload in python_handlers, reopened_logs, shared_log, nginx, job_logs:
        os.sync()  # the writeback of the previous workload would count as load
        yield from workload(target)

"""nginx, rsyslog and Python's logging, each writing a log of the shop's traffic."""

import itertools
import json
import logging
import socket
import tempfile
from collections.abc import Callable
from pathlib import Path

from scenarios.traffic import Traffic
from ports import free_port
from software.nginx import wait_listening
from tools import daemon

AT_ONCE = 200  # requests or messages that are sent without waiting

# The combined format. No page is sent: a request says how long it would have been.
NGINX = """
daemon off; user root; pid {scratch}/pid; events {{}}
http {{
  client_body_temp_path {scratch}; proxy_temp_path {scratch}; fastcgi_temp_path {scratch};
  uwsgi_temp_path {scratch}; scgi_temp_path {scratch};
  log_format shop '$http_x_forwarded_for - $remote_user [$time_local] "$request" $status '
                  '$http_x_length "$http_referer" "$http_user_agent"';
  access_log {log} shop buffer=64k;
  keepalive_requests 1000000000;
  server {{ listen 127.0.0.1:{port}; return 200 "#"; }}
}}
"""

RSYSLOG = """
module(load="imtcp")
input(type="imtcp" address="127.0.0.1" port="{port}")
if $inputname == "imtcp" then action(type="omfile" file="{log}" template="RSYSLOG_FileFormat")
"""


def write_access_log(log: Path, length: int) -> None:
    requests, port = Traffic().requests(), free_port()
    with tempfile.TemporaryDirectory() as scratch:
        conf = Path(scratch) / "conf"
        conf.write_text(NGINX.format(scratch=scratch, log=log, port=port))
        with daemon("nginx", "-c", conf, "-e", "stderr"):
            wait_listening(port)
            with socket.create_connection(("127.0.0.1", port)) as server:
                while log.stat().st_size < length:
                    server.sendall("".join(
                        f"GET {r.path} HTTP/1.1\r\nHost: shop.example\r\nUser-Agent: {r.agent}\r\n"
                        f"Referer: {r.referrer}\r\nX-Forwarded-For: {r.address}\r\n"
                        f"X-Length: {r.length}\r\n\r\n"
                        for r in itertools.islice(requests, AT_ONCE)
                    ).encode())
                    await_pages(server)


def await_pages(server: socket.socket) -> None:
    due = AT_ONCE
    while due > 0:
        answers = server.recv(1 << 20)
        assert answers, "nginx has closed the connection"
        due -= answers.count(b"#")


def write_syslog(log: Path, length: int) -> None:
    messages, port = Traffic().messages(), free_port()
    log.touch()
    with tempfile.TemporaryDirectory() as scratch:
        conf = Path(scratch) / "conf"
        conf.write_text(RSYSLOG.format(log=log, port=port))
        with daemon("rsyslogd", "-n", "-f", conf, "-i", Path(scratch) / "pid"):
            wait_listening(port)
            with socket.create_connection(("127.0.0.1", port)) as server:
                while log.stat().st_size < length:
                    server.sendall("".join(itertools.islice(messages, AT_ONCE)).encode())


class JsonFormatter(logging.Formatter):
    def format(self, record: logging.LogRecord) -> str:
        assert isinstance(record.args, dict)
        head = {"level": record.levelname, "logger": record.name, "message": record.msg}
        return json.dumps({**head, **record.args})


def write_json_log(log: Path, length: int) -> None:
    events, logger = Traffic().events(), logging.Logger("shop.requests")
    handler = logging.FileHandler(log)
    handler.setFormatter(JsonFormatter())
    logger.addHandler(handler)
    while log.stat().st_size < length:
        for event in itertools.islice(events, AT_ONCE):
            logger.info("request finished", event)
    handler.close()


# By the name of the log. Each ends with a whole line, a little behind `length`.
WRITERS: dict[str, Callable[[Path, int], None]] = {
    "access.log": write_access_log,
    "syslog": write_syslog,
    "shop.json": write_json_log,
}

"""S3 servers on loopback for the tests: a fake one, Garage, MinIO, and HTTPS in front of any."""

import base64
import contextlib
import email.utils
import hashlib
import http.client
import json
import os
import re
import secrets
import socketserver
import ssl
import subprocess
import threading
import time
from collections.abc import Callable, Iterator, Mapping, MutableMapping
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl, quote, urlsplit

from ports import free_port
from tools import run, wait_until

GARAGE = Path("/usr/local/lib/appendfs-dev/garage/bin/garage")
MINIO = Path("/usr/local/lib/appendfs-dev/minio/bin/minio")
GARAGE_ENVIRONMENT: dict[str, str] = {}  # the user's variables could override its configuration
EXPIRATION = "<Expiration><Days>30</Days></Expiration>"
NO_LIFECYCLE = 404, b"<Error><Code>NoSuchLifecycleConfiguration</Code></Error>"


def lifecycle_rule(
    action: str, condition: str = "", status: str = "Enabled", name: str = "old"
) -> str:
    return (f"<Rule><ID>{name}</ID><Status>{status}</Status><Filter>{condition}</Filter>"
            f"{action}</Rule>")


def lifecycle_of(*rules: str) -> bytes:
    return f"<LifecycleConfiguration>{''.join(rules)}</LifecycleConfiguration>".encode()


class Range(bytes):
    """The body of a partial response."""

    content_range = ""


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: "Server"

    def serve(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status, answer = self.server.answer(self.command, self.path, dict(self.headers), body)
        self.send_response_only(status)
        now = time.time() + self.server.skew
        self.send_header("Date", email.utils.formatdate(now, usegmt=True))
        self.send_header("Content-Length", str(len(answer)))
        if isinstance(answer, Range):
            self.send_header("Content-Range", answer.content_range)
        if self.server.version:
            self.send_header("x-amz-version-id", self.server.version)
        for name, value in self.server.extra_headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.server.transmit(self.wfile.write, answer)

    do_GET = do_PUT = do_POST = do_DELETE = serve


class Server(ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self, address: tuple[str, int] | None = None) -> None:
        super().__init__(address or ("127.0.0.1", free_port()), Handler)
        self.skew = 0
        self.extra_headers: dict[str, str] = {}
        self.version = ""  # of every object; empty for a bucket without versions
        self.bytes_per_second = 0.0  # of all responses together; 0 for no limit
        self.link = threading.Lock()

    def transmit(self, write: Callable[[bytes], object], body: bytes) -> None:
        if not self.bytes_per_second:
            write(body)
            return
        for start in range(0, len(body), 32768):
            part = body[start:start + 32768]
            with self.link:
                time.sleep(len(part) / self.bytes_per_second)
            write(part)

    def answer(
        self, method: str, path: str, headers: dict[str, str], body: bytes
    ) -> tuple[int, bytes]:
        raise NotImplementedError

    def server_bind(self) -> None:
        socketserver.TCPServer.server_bind(self)  # without the base class's DNS lookup
        self.server_port = self.server_address[1]

    def handle_error(self, request: Any, client_address: Any) -> None:
        """Masters are killed in the middle of requests."""

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield
        finally:
            self.shutdown()
            self.server_close()


class FakeBucket(Server):
    """The bucket "logs". It does not verify signatures."""

    def __init__(self, address: tuple[str, int] | None = None) -> None:
        super().__init__(address)
        self.objects: dict[str, bytes] = {}
        self.checks_md5 = True
        self.responds = threading.Event()
        self.responds.set()
        self.requests = self.fetched_bytes = 0
        self.latency = 0.0  # seconds
        self.is_failing = False
        self.lifecycle = NO_LIFECYCLE  # the response; the bucket does not apply the rules

    def settings(self) -> dict[str, str]:
        return {
            "endpoint": f"http://127.0.0.1:{self.server_port}", "bucket": "logs",
            "access-key": "key", "secret-key": "secret",
        }

    def answer(
        self, method: str, path: str, headers: dict[str, str], body: bytes
    ) -> tuple[int, bytes]:
        self.requests += 1
        self.responds.wait()
        time.sleep(self.latency)
        if self.is_failing:
            return 503, b"<Error><Code>SlowDown</Code></Error>"
        url = urlsplit(path)
        key = url.path.removeprefix("/logs/")
        if url.query.startswith("lifecycle"):
            return self.lifecycle
        if "list-type" in url.query:
            return 200, self.listing(dict(parse_qsl(url.query, keep_blank_values=True)))
        if method == "POST":
            for key in re.findall("<Key>(.*?)</Key>", body.decode()):
                self.objects.pop(key, None)
            return 200, b"<DeleteResult/>"
        if method == "PUT":
            digest = base64.b64encode(hashlib.md5(body).digest()).decode()
            if self.checks_md5 and headers["content-md5"] != digest:
                return 400, b"<Error><Code>BadDigest</Code></Error>"
            self.objects[key] = body
            return 200, b""
        if key not in self.objects:
            return 404, b"<Error><Code>NoSuchKey</Code></Error>"
        if method == "GET" and "range" in headers:
            first, last = map(int, headers["range"].removeprefix("bytes=").split("-"))
            if first >= len(self.objects[key]):
                return 416, b"<Error><Code>InvalidRange</Code></Error>"
            part = Range(memoryview(self.objects[key])[first:last + 1])
            part.content_range = f"bytes {first}-{first + len(part) - 1}/{len(self.objects[key])}"
            self.fetched_bytes += len(part)
            return 206, part
        if method == "GET":
            return 200, self.objects[key]
        del self.objects[key]
        return 204, b""

    def keys(self, directory: str) -> list[str]:
        return sorted(key for key in list(self.objects) if f"/{directory}/" in key)

    def listing(self, query: dict[str, str]) -> bytes:
        prefix, objects = query["prefix"], dict(self.objects)
        delimiter = query.get("delimiter", "\0")
        names = {key.removeprefix(prefix).partition(delimiter)[:2] for key in objects
                 if key.startswith(prefix)}
        keys = sorted(key for name in names
                      if (key := prefix + "".join(name)) > query.get("continuation-token", ""))
        page = keys[:int(query["max-keys"])]
        xml = "<EncodingType>url</EncodingType>"
        xml += f"<IsTruncated>{str(page != keys).lower()}</IsTruncated>"
        for key in page:
            xml += (f"<Contents><Key>{quote(key)}</Key><Size>{len(objects[key])}</Size></Contents>"
                    if key in objects
                    else f"<CommonPrefixes><Prefix>{quote(key)}</Prefix></CommonPrefixes>")
        if page != keys:
            xml += f"<NextContinuationToken>{page[-1]}</NextContinuationToken>"
        return f"<ListBucketResult>{xml}</ListBucketResult>".encode()


def forward(
    port: int, method: str, path: str, headers: dict[str, str], body: bytes
) -> tuple[int, bytes]:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port)) as connection:
        connection.request(method, path, body, headers)
        response = connection.getresponse()
        if response.status != 206:
            return response.status, response.read()
        part = Range(response.read())
        part.content_range = response.headers["Content-Range"]
        return 206, part


class TlsProxy(Server):
    """Serves HTTPS with a self-signed certificate, and forwards to a port of this machine."""

    def __init__(self, directory: Path, port: int) -> None:
        super().__init__()
        self.port = port
        self.certificate, key = directory / "tls.crt", directory / "tls.key"
        run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
            "-nodes", "-subj", "/CN=bucket", "-addext", "subjectAltName=IP:127.0.0.1",
            "-keyout", key, "-out", self.certificate)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.certificate, key)
        self.socket = context.wrap_socket(
            self.socket, server_side=True, do_handshake_on_connect=False
        )

    def answer(
        self, method: str, path: str, headers: dict[str, str], body: bytes
    ) -> tuple[int, bytes]:
        return forward(self.port, method, path, headers, body)


class HttpProxy(Server):
    """A forward proxy for plain HTTP that sends every request to one port of this machine."""

    def __init__(self, port: int) -> None:
        super().__init__()
        self.port = port

    def answer(
        self, method: str, path: str, headers: dict[str, str], body: bytes
    ) -> tuple[int, bytes]:
        if headers.pop("Proxy-Authorization", "") != "Basic " + base64.b64encode(b"a:b").decode():
            return 407, b""
        return forward(self.port, method, "/" + path.split("/", 3)[3], headers, body)


class S3Objects(MutableMapping[str, bytes]):
    """The objects of a real server, as its owner sees them with curl."""

    def __init__(self, settings: dict[str, str]) -> None:
        self.settings = settings

    def request(self, path: str, *options: str, body: bytes = b"") -> bytes:
        settings = self.settings
        return bytes(run(
            "curl", "-fsS", "--noproxy", "*", *options,
            "--aws-sigv4", f"aws:amz:{settings.get('region', 'us-east-1')}:s3",
            "--user", f"{settings['access-key']}:{settings['secret-key']}",
            "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD",
            f"{settings['endpoint']}/{settings['bucket']}{path}", input=body, text=False,
        ).stdout)

    def __getitem__(self, key: str) -> bytes:
        return self.request(f"/{key}")

    def __setitem__(self, key: str, value: bytes) -> None:
        self.request(f"/{key}", "-X", "PUT", "--data-binary", "@-", body=value)

    def __delitem__(self, key: str) -> None:
        self.request(f"/{key}", "-X", "DELETE")

    def __iter__(self) -> Iterator[str]:
        listing = self.request("?list-type=2").decode()
        assert "<IsTruncated>false" in listing
        return iter(re.findall("<Key>(.*?)</Key>", listing))

    def __len__(self) -> int:
        return sum(1 for _ in self)

    def set_lifecycle(self, configuration: bytes) -> None:
        digest = base64.b64encode(hashlib.md5(configuration).digest()).decode()
        self.request("?lifecycle=", "-X", "PUT", "-H", f"Content-MD5: {digest}",
                     "--data-binary", "@-", body=configuration)

    def below(self, directory: str) -> list[str]:
        return sorted(key for key in self if f"/{directory}/" in key)


class Garage:
    """One node with the bucket "logs". Garage sends traces only to an `admin.trace_sink`, and looks
    for peers only where it is told to; this configuration has neither."""

    def __init__(self, directory: Path) -> None:
        self.port, self.directory = free_port(), directory
        self.key, self.secret = f"GK{secrets.token_hex(12)}", secrets.token_hex(32)
        self.config = directory / "garage.toml"
        self.config.write_text(f"""
            metadata_dir = "{directory}/meta"
            data_dir = "{directory}/data"
            db_engine = "sqlite"
            replication_factor = 1
            rpc_bind_addr = "127.0.0.1:{self.port + 1}"
            rpc_public_addr = "127.0.0.1:{self.port + 1}"
            rpc_secret = "{secrets.token_hex(32)}"
            [s3_api]
            s3_region = "garage"
            api_bind_addr = "127.0.0.1:{self.port}"
        """)

    def admin(self, *arguments: str) -> str:
        return str(run(GARAGE, "-c", self.config, *arguments, env=GARAGE_ENVIRONMENT).stdout)

    def settings(self) -> dict[str, str]:
        return {
            "endpoint": f"http://127.0.0.1:{self.port}", "bucket": "logs", "region": "garage",
            "prefix": "site/one", "access-key": self.key, "secret-key": self.secret,
        }

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        with open(self.directory / "garage.log", "wb") as log, subprocess.Popen(
            [GARAGE, "-c", self.config, "server"], stdout=log, stderr=log, env=GARAGE_ENVIRONMENT
        ) as server:
            try:
                wait_until(lambda: self.admin("status"))
                node = self.admin("node", "id", "-q").split("@")[0]
                self.admin("layout", "assign", "-z", "one", "-c", "1G", node)
                self.admin("layout", "apply", "--version", "1")
                wait_until(lambda: self.admin("bucket", "create", "logs"))
                self.admin("key", "import", "--yes", self.key, self.secret)
                self.admin("bucket", "allow", "--read", "--write", "logs", "--key", self.key)
                yield
            finally:
                server.kill()


class Minio:
    """One node with the bucket "logs", which has Object Lock. By default MinIO looks for updates
    at its start, and opens a second port for its console; both are switched off."""

    def __init__(self, directory: Path) -> None:
        self.port, self.directory, self.secret = free_port(), directory, secrets.token_hex(16)

    def settings(self) -> dict[str, str]:
        return {
            "endpoint": f"http://127.0.0.1:{self.port}", "bucket": "logs",
            "access-key": "tester", "secret-key": self.secret, "object-lock": "compliance",
        }

    def request(self, method: str, path: str, *options: str) -> str:
        """A request by the bucket's owner. Returns the body of any response."""
        return str(run(
            "curl", "-sS", "--noproxy", "*", "-X", method, "--aws-sigv4", "aws:amz:us-east-1:s3",
            "--user", f"tester:{self.secret}", *options, f"http://127.0.0.1:{self.port}/logs{path}",
        ).stdout)

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        variables = {
            "HOME": str(self.directory), "MINIO_ROOT_USER": "tester",
            "MINIO_ROOT_PASSWORD": self.secret, "MINIO_UPDATE": "off", "MINIO_BROWSER": "off",
            "MINIO_CALLHOME_ENABLE": "off",
            "MINIO_KMS_SECRET_KEY": "local:" + base64.b64encode(secrets.token_bytes(32)).decode(),
        }
        with open(self.directory / "minio.log", "wb") as log, subprocess.Popen(
            [MINIO, "server", "--quiet", "--address", f"127.0.0.1:{self.port}",
             self.directory / "minio"], stdout=log, stderr=log, env=variables,
        ) as server:
            try:
                with_lock = ("-H", "x-amz-bucket-object-lock-enabled: true")
                wait_until(lambda: self.request("PUT", "", *with_lock) == "")
                yield
            finally:
                server.kill()


def rebuild_files(objects: Mapping[str, bytes]) -> dict[str, bytes]:
    """The contents of each path of the newest name list, read without AppendFS."""
    def decompress(stored: bytes) -> bytes:
        return bytes(run("zstd", "-dc", input=stored, text=False).stdout)

    names = max(key for key in list(objects) if "/names/" in key)
    top = names.partition("/names/")[0]
    return {
        file["path"]: decompress(b"".join(objects[f"{top}/{key}"] for key in file["objects"]))
        for file in map(json.loads, decompress(objects[names]).splitlines())
    }


def write_archive_file(path: Path, settings: dict[str, str]) -> None:
    """Replaces the file atomically, because a master may read it at any time."""
    new = path.with_suffix(".new")
    new.touch(0o600)
    new.write_text("".join(f"{name} = {value}\n" for name, value in settings.items()))
    os.replace(new, path)

"""Operations on a chaos.hosts.Hosts cluster that the tests of single faults share."""

import contextlib
import shutil
import signal
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from chaos import network
from chaos.hosts import Hosts
from harness.admin import wait_ok
from tools import wait_until

CHUNK_BYTES = 64 << 20
HEARTBEAT_MS = 250


@contextlib.contextmanager
def running_hosts(chunkservers: int = 3, mounts: int = 1, **options: Any) -> Iterator[Hosts]:
    if reason := network.available():
        pytest.skip(reason)
    hosts = Hosts(chunkservers, mounts, options.pop("chunk_bytes", CHUNK_BYTES), **options)
    try:
        wait_ok(hosts)
        yield hosts
    finally:
        hosts.close()


def numbered(first: int, end: int) -> list[bytes]:
    return [b"line %06d\n" % number for number in range(first, end)]


def problems(hosts: Hosts, kind: str) -> list[dict[str, Any]]:
    return [one for one in hosts.admin_status()["problems"] if one["kind"] == kind]


def events(hosts: Hosts, kind: str) -> str:
    return str(hosts.cli("admin", "events", "--kind", kind).stdout)


def server_info(hosts: Hosts, name: str) -> dict[str, Any]:
    servers = hosts.json("admin", "servers", check=False)
    return dict(next(one for one in servers if one["address"] == hosts.hosts[name].address))


def stop(hosts: Hosts, *names: str, how: int = signal.SIGKILL) -> None:
    for name in names:
        hosts.signal(name, how)
    for name in names:
        hosts.wait_ended(name)


def start(hosts: Hosts, *names: str) -> None:
    """Starts chunkservers, and waits until each has registered or has refused to start."""
    def registrations(name: str) -> int:
        return (hosts.dir / "log" / f"{name}.log").read_bytes().count(b"registered as server")

    before = {name: registrations(name) for name in names}
    for name in names:
        hosts.start(name)
    wait_until(
        lambda: all(
            registrations(name) > before[name] or not hosts.hosts[name].alive() for name in names
        ),
        60, f"{names} have registered",
    )


def wait_reported(hosts: Hosts, name: str) -> None:
    """Waits for a heartbeat that the server has sent after this call."""
    began = time.monotonic()

    def has_reported() -> bool:
        waited_ms = 1000 * (time.monotonic() - began)
        return bool(server_info(hosts, name)["heartbeat_age_ms"] + 2 * HEARTBEAT_MS < waited_ms)

    wait_until(has_reported, 30, f"{name} has sent a heartbeat")


def copy_directory(hosts: Hosts, name: str, suffix: str) -> Path:
    place = hosts.hosts[name].place
    return Path(shutil.copytree(place, place.with_name(f"{name}.{suffix}")))


def read_log(hosts: Hosts, path: str, timeout: str) -> bytes | None:
    """Returns the whole log, or None if the command reports a failure."""
    said = hosts.cli("cat", "--timeout", timeout, path, check=False)
    return str(said.stdout).encode() if said.returncode == 0 else None

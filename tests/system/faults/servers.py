"""Operations on a chaos.hosts.Hosts cluster that the tests of single faults share."""

import contextlib
import os
import shutil
import signal
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from chaos import network
from chaos.hosts import Hosts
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


def append_synced(path: Path, records: list[bytes]) -> None:
    with open(path, "ab", buffering=0) as file:
        for record in records:
            # The kernel splits a large write, and returns a short count if only its end is refused.
            while record:
                record = record[file.write(record):]
            os.fsync(file.fileno())


def problems(hosts: Hosts, kind: str) -> list[dict[str, Any]]:
    return [one for one in hosts.admin_status()["problems"] if one["kind"] == kind]


def events(hosts: Hosts, kind: str) -> str:
    return str(hosts.cli("admin", "events", "--kind", kind).stdout)


def wait_ok(hosts: Hosts, timeout: float = 60) -> None:
    def is_ok() -> bool:
        status = hosts.admin_status()
        assert status["health"] == "ok", status["reasons"]
        return True

    wait_until(is_ok, timeout, "the health is ok")


def name_at(hosts: Hosts, address: str) -> str:
    return str(next(name for name, host in hosts.hosts.items() if host.address == address))


def tail_of(hosts: Hosts, path: str) -> dict[str, Any]:
    return dict(hosts.admin_file(path)["chunks"][-1])


def members_of(hosts: Hosts, path: str) -> list[str]:
    """Returns the servers of a file's open chunk, starting with its primary."""
    tail = tail_of(hosts, path)
    assert tail["primary_id"], tail
    replicas = sorted(tail["replicas"], key=lambda one: one["server_id"] != tail["primary_id"])
    return [name_at(hosts, replica["address"]) for replica in replicas]


def append_on_three(hosts: Hosts, path: str, records: list[bytes]) -> list[str]:
    """Appends through the first mount, and returns the three servers of the open chunk.

    The master leaves a server that answers late out of a chunk, and replaces the chunk a minute
    later.
    """
    log = hosts.mount_points[0] / path.lstrip("/")
    for count, record in enumerate(records, 1):
        append_synced(log, [record])
        if len(members_of(hosts, path)) == 3:
            append_synced(log, records[count:])
            return members_of(hosts, path)
        wait_ok(hosts, timeout=120)
    raise AssertionError(f"no chunk of {path} gets three replicas")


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

"""What a closed cluster's operators find afterwards, and where its pages are."""

import http.client
import json
import socket
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import APPENDFS, Cluster, environment
from tools import run, wait_until


@pytest.fixture(name="closed", scope="module")
def _closed() -> Iterator[Cluster]:
    cluster = Cluster(chunkservers=1, mounts=1)
    yield cluster
    cluster.close()


def directory(cluster: Cluster) -> Path:
    return Path(cluster.process("master")["data_dir"])


def records(cluster: Cluster, name: str) -> list[dict[str, str]]:
    file = directory(cluster) / name
    return [json.loads(line) for line in file.read_text().splitlines()] if file.exists() else []


def test_changes_and_refusals_are_written_down(closed: Cluster) -> None:
    closed.cli("trash", "keep", "7d")
    mount = environment(APPENDFS_MASTER=closed.master, **closed.identity("mount1"))
    run(APPENDFS, "trash", "ls", env=mount)
    refused = run(APPENDFS, "trash", "purge", "--all", env=mount, check=False)
    assert "mount mount1 may not call Trash/PurgeTrash" in refused.stderr

    def done() -> list[dict[str, str]]:
        return [one for one in records(closed, "audit.jsonl") if one["act"] == "Trash/SetTrash"]

    wait_until(done)
    (change,) = done()
    assert (change["identity"], change["result"]) == ("operator operator", "done")
    assert "604800" in change["target"]
    wait_until(lambda: any(one.get("identity") == "mount mount1"
                           for one in records(closed, "audit.refusals.jsonl")))
    # What it may do was no attempt at anything else.
    assert not [one for one in records(closed, "audit.refusals.jsonl") if "RenewKey" in one["act"]]


def test_calls_of_a_mount_have_a_file_of_their_own(closed: Cluster) -> None:
    mount = environment(APPENDFS_MASTER=closed.master, **closed.identity("mount1"))
    (closed.m / "own").touch()
    run(APPENDFS, "seal", *(f"/none{i}" for i in range(200)), "/own", env=mount, check=False)
    wait_until(lambda: len(records(closed, "audit.clients.jsonl")) >= 2)
    failed, sealed = records(closed, "audit.clients.jsonl")
    assert "/none0" in failed["target"] and "/own" in sealed["target"]
    assert not [one for one in records(closed, "audit.jsonl") if "SealFile" in one["act"]]


def test_removals_and_renames_by_an_operator_have_their_paths(closed: Cluster) -> None:
    (closed.m / "not-audited").touch()
    (closed.m / "not-audited").unlink()
    closed.cli("mkdir", "-p", "/hosts/web1")
    (closed.m / "hosts/web1/auth.log").touch()
    closed.cli("mv", "/hosts/web1/auth.log", "/hosts/web1/old\nname")
    closed.cli("rm", "-r", "/hosts/web1")
    wait_until(lambda: len(records(closed, "audit.files.jsonl")) >= 3)
    assert [(one["identity"], one["act"], one["target"], one["result"])
            for one in records(closed, "audit.files.jsonl")] == [
        ("operator operator", "Files/Rename", "/hosts/web1/auth.log -> /hosts/web1/old\nname",
         "done"),
        ("operator operator", "Files/Remove", "/hosts/web1/old\nname", "done"),
        ("operator operator", "Files/Remove", "/hosts/web1", "done")]


def get(connection: http.client.HTTPConnection, path: str) -> tuple[int, str]:
    connection.request("GET", path)
    answer = connection.getresponse()
    text = answer.read().decode()
    connection.close()
    return answer.status, text


def test_pages_are_on_a_socket_only(closed: Cluster) -> None:
    path = directory(closed) / "pages.sock"
    wait_until(path.exists)
    assert path.stat().st_mode & 0o777 == 0o600
    host, port = closed.master.rsplit(":", 1)
    on_port = http.client.HTTPConnection(host, int(port) + 1, timeout=30)
    assert get(on_port, "/healthz") == (200, "ok\n")
    status, text = get(on_port, "/files?path=/")
    assert status == 403
    assert f"ssh -L 9401:{path}" in text

    on_socket = http.client.HTTPConnection("localhost:9401", timeout=30)
    on_socket.sock = socket.socket(socket.AF_UNIX)
    on_socket.sock.connect(str(path))
    status, text = get(on_socket, "/")
    assert status == 200
    assert "<title>" in text


def test_only_their_owner_reads_the_masters_tables(closed: Cluster) -> None:
    files = [path for path in directory(closed).rglob("*") if path.is_file()]
    assert files
    assert [path.name for path in files if path.stat().st_mode & 0o007] == []

"""Damage on the disks is found before a reader meets it, told, and healed."""

import json
import os
import random
import time
from pathlib import Path

import pytest

from operations.scrape import metrics
from tools import AT_ONCE_SECONDS, Acks, finish_writer, start_writer, wait_until

pytestmark = pytest.mark.real_disk

KIB = 1 << 10


def chunk_file(cluster, name, chunk):
    handle = chunk["handle"]
    return Path(cluster.process(name)["data_dir"]) / f"chunks/{handle % 256:02x}/{handle:016x}.data"


def flip_byte(path, at):
    with open(path, "r+b") as file:
        file.seek(at)
        byte = file.read(1)[0]
        file.seek(at)
        file.write(bytes([byte ^ 0x10]))
        file.flush()
        os.fsync(file.fileno())


def sealed_chunks(cluster, path, count):
    """The file's sealed chunks, once each has its whole file on three servers."""

    def settled():
        chunks = [c for c in cluster.admin_file(path)["chunks"] if c["state"] == "sealed"]
        assert len(chunks) >= count, len(chunks)
        for chunk in chunks:
            for name in ("cs1", "cs2", "cs3"):
                assert chunk_file(cluster, name, chunk).stat().st_size == chunk["length"]
        return chunks

    return wait_until(settled, what="chunk files on all servers")


def write_random(path, length):
    content = random.Random(length).randbytes(length)
    path.write_bytes(content)
    return content


def scrub(cluster, *arguments, check=False):
    return cluster.json("admin", "scrub", *arguments, check=check)


def fsck(cluster, *arguments):
    """The exit code, what was named, and the sums."""
    said = cluster.cli("admin", "fsck", *arguments, "--json", check=False)
    assert said.returncode in (0, 7), said.stderr
    *named, sums = [json.loads(line) for line in said.stdout.splitlines()]
    return said.returncode, {file["path"]: file["state"] for file in named}, sums


@pytest.mark.slow
def test_damage_is_found_and_healed_while_a_writer_goes_on(make_cluster, tmp_path):
    cluster = make_cluster(mounts=1, chunk_bytes=256 * KIB)
    content = write_random(cluster.m / "f", 60 * 256 * KIB)
    chunks = sealed_chunks(cluster, "/f", 55)
    cluster.sync_chunks()
    assert fsck(cluster, "/f")[0] == 0

    writer = start_writer(cluster.m / "log", "w", 0, tmp_path / "acks", "--fsync", "--stop",
                          str(tmp_path / "stop"), "--pace", "0.01")
    dice = random.Random(7)
    flipped = [(name, chunk) for i, chunk in enumerate(chunks[:50])
               for name in [("cs1", "cs2")[i % 2]]]
    # Of these only the third server's is left.
    flipped += [(name, chunk) for chunk in chunks[50:53] for name in ("cs1", "cs2")]
    for name, chunk in flipped:
        flip_byte(chunk_file(cluster, name, chunk), dice.randrange(chunk["length"]))

    found = {server["address"]: sum(disk["scrub"]["last_damaged"] for disk in server["disks"])
             for server in scrub(cluster, "--now", "--wait")}
    # Where two are damaged, the repair of the one may meet the other first.
    assert 53 <= sum(found.values()) <= len(flipped), found
    assert found[cluster.process("cs3")["address"]] == 0

    def healed():
        for chunk in chunks:
            right = content[chunk["offset"] : chunk["offset"] + chunk["length"]]
            for name in ("cs1", "cs2", "cs3"):
                assert chunk_file(cluster, name, chunk).read_bytes() == right, (name, chunk)
        return True

    wait_until(healed, what="three equal replicas of every chunk")
    cluster.wait_healthy()
    code, named, sums = fsck(cluster, "/f", "--read")
    assert (code, named, sums["replicas"]["damaged"]) == (0, {}, 0)
    assert sums["read_bytes"] >= 3 * sum(chunk["length"] for chunk in chunks)

    (tmp_path / "stop").touch()
    finish_writer(writer)
    acks = Acks(tmp_path / "acks")
    assert acks.sequences and not acks.errors
    numbers = metrics(cluster.process("cs1")["address"])
    damaged = [value for (name, _), value in numbers.items()
               if name == "appendfs_scrub_damaged_replicas_total"]
    assert sum(damaged) == found[cluster.process("cs1")["address"]]


@pytest.mark.slow
def test_fsck_names_what_is_lost_and_what_is_at_risk(make_cluster):
    cluster = make_cluster(mounts=1, chunk_bytes=256 * KIB)
    (cluster.m / "logs" / "old").mkdir(parents=True)
    chunks = {}
    for name in ("good", "lost", "risky", "away"):
        write_random(cluster.m / "logs" / "old" / name, 600 * KIB)
        chunks[name] = sealed_chunks(cluster, f"/logs/old/{name}", 2)[1]
    cluster.sync_chunks()
    assert fsck(cluster)[:2] == (0, {})

    def flip(file, *servers):
        for server in servers:
            flip_byte(chunk_file(cluster, server, chunks[file]), 70_000)

    flip("lost", "cs1", "cs2", "cs3")
    assert fsck(cluster, "--read")[:2] == (7, {"/logs/old/lost": "lost"})
    said = cluster.cli("admin", "fsck", "/logs/old", check=False)
    assert said.returncode == 7
    assert "lost: /logs/old/lost: a chunk, starting at byte 262144 (" in said.stdout
    assert fsck(cluster, "/logs/old/good")[:2] == (0, {})
    assert cluster.cli("admin", "fsck", "/none", check=False).returncode == 3

    cluster.kill("cs3")
    wait_until(lambda: fsck(cluster)[2]["replicas"]["unreachable"] > 0, what="cs3 is missed")
    before = time.monotonic()
    code, named, sums = fsck(cluster, "/logs")
    assert time.monotonic() - before < AT_ONCE_SECONDS
    assert (code, named) == (7, {"/logs/old/lost": "lost"})
    assert sums["chunk_states"]["short"] == sums["chunks"] - 1 >= 11
    # With cs3 away nothing can be healed.
    flip("risky", "cs1")
    flip("away", "cs1", "cs2")
    named = {"lost": "lost", "risky": "at risk", "away": "unavailable"}
    assert fsck(cluster, "--read")[1] == {
        f"/logs/old/{file}": state for file, state in named.items()
    }
    cluster.restart("cs3")
    wait_until(
        lambda: fsck(cluster, "--read")[1] == {"/logs/old/lost": "lost"}, what="the others healed"
    )


@pytest.mark.slow
def test_progress_survives_kill_9(make_cluster):
    cluster = make_cluster(mounts=1, chunk_bytes=256 * KIB, settings={"APPENDFS_SCRUB_RATE": "3"})
    length = 20 << 20
    write_random(cluster.m / "f", length)
    sealed_chunks(cluster, "/f", 75)
    address = cluster.process("cs1")["address"]
    assert cluster.cli("admin", "scrub", "nobody", check=False).returncode == 3

    def disk():
        return scrub(cluster, address)[0]["disks"][0]["scrub"]

    scrub(cluster, address, "--now")
    kept = Path(cluster.process("cs1")["data_dir"]) / "scrub"
    begun = wait_until(lambda: disk()["pass_began"], what="a pass")
    first = kept.read_bytes()
    wait_until(lambda: kept.read_bytes() != first, what="progress on the disk")
    cluster.kill("cs1")
    cluster.restart("cs1")
    after = wait_until(lambda: disk(), what="an answer")
    assert after["pass_began"] == begun and after["read_bytes"] > 4 << 20
    [done] = scrub(cluster, address, "--wait", check=True)
    assert done["disks"][0]["scrub"]["checked"] == begun
    read = sum(value for (name, _), value in metrics(address).items()
               if name == "appendfs_scrub_read_bytes_total")
    assert 0 < read < length - (4 << 20), "what had been read was not read again"
    assert cluster.admin_status()["checked"]

"""The master's disk is lost: backup, restore, and what the cluster has done since."""

import os
import shutil
import time
from collections.abc import Callable
from pathlib import Path

import pytest

from cluster import STAGE, Cluster, environment
from harness.admin import events
from harness.logs import append_synced
from harness.master_data import lose_the_disk, master
from tools import Acks, finish_writer, run, start_writer, wait_until

CHUNK = 64 << 10


def raw_chunks(cluster, handle):
    """The chunk's file on every chunkserver that has it."""
    return sorted(cluster.dir.glob(f"cs*/chunks/*/{handle:016x}.data"))


@pytest.mark.slow
def test_restored_master_goes_on_and_gives_nothing_up(make_cluster, tmp_path):
    cluster = make_cluster(mounts=1, chunk_bytes=CHUNK, closed=False)
    m = cluster.m
    (m / "dir").mkdir()
    append_synced(m / "dir" / "at-rest", b"old\n" * 1000)
    append_synced(m / "short", b"a" * 50_000)

    # Under load: a writer goes on while the backup is made, and long after.
    writer = start_writer(m / "load", "w", 250, tmp_path / "acks", "--fsync", "--pace", "0.01")
    wait_until(lambda: len(Acks(tmp_path / "acks").sequences) > 20, what="acknowledged lines")
    made = cluster.json("admin", "backup", tmp_path / "backup")
    assert made["inodes"] >= 5 and made["bytes"] == (tmp_path / "backup").stat().st_size
    [told] = wait_until(lambda: events(cluster, "--kind", "backup-made"))
    assert f"{made['inodes']} inodes, {made['bytes']} bytes" in told["text"], told
    finish_writer(writer)

    # What the backup does not know: more in a chunk, a chunk more, and a new file.
    append_synced(m / "dir" / "at-rest", b"new\n")
    for _ in range(3):
        append_synced(m / "short", b"b" * 30_000)
    append_synced(m / "unknown", b"made after the backup\n")
    unknown = cluster.admin_file("/unknown")["chunks"][0]["handle"]
    load = (m / "load").read_bytes()

    data_dir = lose_the_disk(cluster, tmp_path / "lost")
    cluster.kill("mount1")
    assert "all is well" in master("--data-dir", tmp_path / "lost", "--check").stdout
    restored = master("--data-dir", data_dir, "--restore", tmp_path / "backup")
    assert "all is well" in restored.stdout, restored.stdout
    # What starts masters in Kubernetes waits for it.
    assert (data_dir / "cluster").read_text() == (tmp_path / "lost" / "cluster").read_text()
    cluster.restart("master")
    cluster.restart("mount1")

    # Bytes that came after the backup are there as far as the files' chunks were known.
    wait_until(lambda: (m / "dir" / "at-rest").read_bytes() == b"old\n" * 1000 + b"new\n")
    wait_until(lambda: (m / "load").read_bytes() == load)
    wait_until(lambda: (m / "short").stat().st_size >= 50_000)
    short = (m / "short").read_bytes()
    assert short == (b"a" * 50_000 + b"b" * 90_000)[: len(short)]
    assert not (m / "unknown").exists()

    # The rest is told of, and kept.
    def told():
        said = cluster.json("admin", "restored", check=False)
        assert said["kept"] and not said["silent"]
        chunks = {chunk["handle"]: chunk for chunk in said["chunks"]}
        assert unknown in chunks
        return chunks

    chunks = wait_until(told, what="unknown chunks")
    assert "path" not in chunks[unknown]
    assert chunks[unknown]["length"] == 22
    assert [c["offset"] for c in chunks.values() if c.get("path") == "/short"][0] == len(short)
    wait_until(lambda: len(raw_chunks(cluster, unknown)) == 3, what="its bytes out of the journals")
    copies = raw_chunks(cluster, unknown)
    assert copies[0].read_bytes() == b"made after the backup\n"

    # Appends go on, in old files and new ones, under numbers nobody has seen.
    append_synced(m / "dir" / "at-rest", b"and on\n")
    assert (m / "dir" / "at-rest").read_bytes().endswith(b"new\nand on\n")
    append_synced(m / "next", b"next\n")
    assert cluster.admin_file("/next")["chunks"][0]["handle"] > unknown + (1 << 31)
    assert len(raw_chunks(cluster, unknown)) == 3

    # What is lost is saved under names of its own, because the files have grown since.
    append_synced(m / "short", b"after the restore\n")
    saved = cluster.json("admin", "restored", "--save-to", tmp_path / "saved")
    [rest] = (tmp_path / "saved").glob("short*")
    assert rest.name.startswith("short.recovered-")
    assert short + rest.read_bytes() == b"a" * 50_000 + b"b" * 90_000
    [nameless] = [one for one in saved["files"] if one["beginning"] == "made after the backup"]
    assert Path(nameless["local"]).read_bytes() == b"made after the backup\n"
    assert not [one for one in saved["files"] if one["missing"] or "failure" in one], saved
    said = cluster.cli("admin", "restored", "--save-to", tmp_path / "told").stdout
    size = rest.stat().st_size
    assert f"{rest.name}: {size} bytes, complete, belongs at byte {len(short)} of /short\n" in said
    assert (
        "22 bytes, complete, created after the backup, begins with: made after the backup\n" in said
    )
    again = cluster.cli("admin", "restored", "--save-to", tmp_path / "saved", check=False)
    assert again.returncode == 4 and "not empty" in again.stderr
    cluster.cli("put", "-r", f"{tmp_path}/saved/.", "/")
    assert (m / rest.name).read_bytes() == rest.read_bytes()
    assert (m / "short").read_bytes() == short + b"after the restore\n"

    cluster.kill("master", "TERM")
    wait_until(
        lambda: master("--data-dir", data_dir, "--forget-unknown", check=False).returncode == 0
    )
    cluster.restart("master")
    wait_until(lambda: not raw_chunks(cluster, unknown), what="unknown chunks deleted")
    cluster.wait_healthy()
    assert (m / "dir" / "at-rest").read_bytes().endswith(b"new\nand on\n")


@pytest.mark.parametrize("damage", ["flipped bit", "cut off"])
def test_damaged_backup_is_refused_and_leaves_nothing(make_cluster, tmp_path, damage):
    cluster = make_cluster(chunkservers=1, mounts=1, closed=False)
    (cluster.m / "name").mkdir()
    backup = tmp_path / "backup"
    cluster.cli("admin", "backup", backup)
    content = bytearray(backup.read_bytes())
    if damage == "flipped bit":
        content[len(content) // 2] ^= 1
    else:
        del content[-3:]
    (tmp_path / "damaged").write_bytes(content)
    data_dir = lose_the_disk(cluster, tmp_path / "lost")
    refused = master("--data-dir", data_dir, "--restore", tmp_path / "damaged", check=False)
    assert refused.returncode == 1
    assert f"backup {tmp_path / 'damaged'} is damaged" in refused.stderr.splitlines()[-1]

    master("--data-dir", data_dir, "--restore", backup)
    again = master("--data-dir", data_dir, "--restore", backup, check=False)
    assert again.returncode == 1 and "only into an empty directory" in again.stderr
    cluster.restart("master")
    wait_until(lambda: [p.name for p in cluster.m.iterdir()] == ["name"])


@pytest.mark.slow
@pytest.mark.several_masters
def test_root_makes_a_backup_by_the_socket_of_any_master(make_cluster, tmp_path):
    """Without an identity, for which the other masters of a closed cluster would ask."""
    cluster = make_cluster(chunkservers=1, mounts=0, masters=3)
    wait_until(lambda: cluster.all_masters_vote(3), what="all have the names")
    for name in ("master1", "master2", "master3"):
        socket = f"unix:{cluster.process(name)['data_dir']}/admin.sock"
        run(
            STAGE / "bin" / "appendfs", "admin", "backup", tmp_path / name,
            env=environment(APPENDFS_MASTER=socket),
        )
        assert (tmp_path / name).stat().st_size > 0


@pytest.mark.slow
def test_restore_purges_no_file_that_has_left_the_trash_since(
    make_cluster: Callable[..., Cluster], tmp_path: Path
) -> None:
    def trashed() -> set[str]:
        return {file["path"] for file in cluster.json("trash", "ls", "/")["files"]}

    cluster = make_cluster(mounts=1, closed=False)
    cluster.cli("append", "/live", input="line\n")
    keep_seconds = 1

    def back_up_while_trashed() -> bool:
        """A slow machine purges the file too early, and tries again with more time."""
        nonlocal keep_seconds
        keep_seconds *= 2
        cluster.cli("trash", "keep", f"{keep_seconds}s")
        cluster.cli("rm", "/live")
        cluster.cli("admin", "backup", tmp_path / "backup")
        if cluster.cli("trash", "restore", "/live", check=False).returncode == 0:
            return True
        cluster.cli("append", "/live", input="line\n")
        return False

    wait_until(back_up_while_trashed)
    cluster.kill("mount1")
    data_dir = lose_the_disk(cluster, tmp_path / "lost")
    master("--data-dir", data_dir, "--restore", tmp_path / "backup")
    cluster.restart("master")

    # The trash is purged in order, so the later file proves that the first one was due.
    cluster.cli("append", "/later", input="line\n")
    inodes = cluster.admin_status()["inodes"]
    cluster.cli("rm", "/later")
    wait_until(lambda: cluster.admin_status()["inodes"] < inodes and "/later" not in trashed())
    assert cluster.json("trash", "purge", "--older-than", "1s")["purged"] == 0
    cluster.cli("trash", "restore", "/live")
    wait_until(lambda: cluster.cli("cat", "/live").stdout == "line\n")


@pytest.mark.slow
@pytest.mark.parametrize("second", ["backup", "newer-backup"])
def test_second_restore_can_save_all_newer_data(
    make_cluster: Callable[..., Cluster], tmp_path: Path, second: str
) -> None:
    def restore(name: str) -> None:
        data_dir = lose_the_disk(cluster, tmp_path / "lost")
        shutil.rmtree(tmp_path / "lost")
        master("--data-dir", data_dir, "--restore", tmp_path / name)
        cluster.restart("master")
        cluster.wait_safe_mode_left()

    def append(line: str) -> None:
        for name in "old", "empty", "new":
            cluster.cli("append", f"/{name}", input=f"{name} {line}\n")

    cluster = make_cluster(mounts=1, closed=False)
    cluster.cli("append", "/old", input="old 0\n")
    os.mknod(cluster.m / "empty")  # without a chunk, so that each master adds one at offset 0
    cluster.kill("mount1")
    cluster.cli("admin", "backup", tmp_path / "backup")
    append("1")
    restore("backup")
    append("2")
    cluster.cli("admin", "backup", tmp_path / "newer-backup")
    # A restore assumes at most one recovery a second, which only a test exceeds.
    epoch = cluster.admin_file("/old")["chunks"][0]["epoch"]
    start_of_2025 = 1_735_689_600
    wait_until(lambda: time.time() - start_of_2025 > epoch - (1 << 20) + 1)
    restore(second)
    append("3")

    wait_until(lambda: not cluster.json("admin", "restored", check=False)["silent"])
    cluster.cli("admin", "restored", "--save-to", tmp_path / "saved", check=False)
    found = cluster.cli("cat", "/old", "/empty", "/new").stdout
    found += "".join(file.read_text() for file in (tmp_path / "saved").glob("*"))
    written = {f"{name} {line}" for name in ("old", "empty", "new") for line in "123"}
    assert set(found.splitlines()) == written | {"old 0"}


@pytest.mark.slow
@pytest.mark.parametrize("damaged", [["cs3"], ["cs2", "cs3"], ["cs1", "cs2", "cs3"]], ids="+".join)
def test_saved_data_is_complete_only_with_a_quorum_of_intact_replicas(
    make_cluster: Callable[..., Cluster], tmp_path: Path, damaged: list[str]
) -> None:
    cluster = make_cluster(mounts=1, closed=False)
    os.mknod(cluster.m / "log")
    cluster.kill("mount1")
    cluster.cli("admin", "backup", tmp_path / "backup")
    cluster.cli("append", "/log", input="after the backup\n")
    handle = cluster.admin_file("/log")["chunks"][0]["handle"]
    wait_until(lambda: len(raw_chunks(cluster, handle)) == 3, what="its bytes out of the journals")
    cluster.sync_chunks()

    data_dir = lose_the_disk(cluster, tmp_path / "lost")
    for name in damaged:
        cluster.kill(name)
        # Without its sidecar, a replica reports no file and no length.
        [sidecar] = (cluster.dir / name).glob(f"chunks/*/{handle:016x}.meta")
        sidecar.write_bytes(b"damaged")
        cluster.restart(name)
    master("--data-dir", data_dir, "--restore", tmp_path / "backup")
    cluster.restart("master")
    cluster.wait_safe_mode_left()
    wait_until(lambda: not cluster.json("admin", "restored", check=False)["silent"])

    result = cluster.cli("admin", "restored", "--save-to", tmp_path / "saved", check=False)
    saved = [file.read_text() for file in (tmp_path / "saved").glob("log.recovered-*")]
    assert saved == ([] if len(damaged) == 3 else ["after the backup\n"]), result.stdout
    if len(damaged) == 1:
        assert result.returncode == 0, result.stdout
    else:
        assert result.returncode == 7, result.stdout
        assert ", complete" not in result.stdout and ", 0 of them complete" in result.stdout
        assert f"damaged on {len(damaged)} of 3 chunkservers" in result.stderr
        assert f"{handle:016x}.data" in result.stderr

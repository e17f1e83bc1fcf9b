"""Removed files come back: the same inode with its bytes, whatever happened meanwhile."""

import os

import pytest

from harness.admin import events
from harness.here import Here
from tools import bash, run, wait_until


@pytest.fixture(scope="module", autouse=True)
def kept(cluster):
    cluster.cli("trash", "keep", "7d")


def trashed(cluster, path):
    return cluster.json("trash", "ls", path)["files"]


def test_removed_file_comes_back_as_it_was(here):
    cluster, log = here.cluster, here.m / "a.log"
    log.write_bytes(b"one\ntwo\n")
    os.setxattr(log, "user.owner", b"billing")
    log.chmod(0o640)
    before = log.stat()
    log.unlink()
    assert not (here.m2 / "a.log").exists()
    [entry] = wait_until(lambda: trashed(cluster, f"{here.name}/a.log"))
    assert entry["id"] == before.st_ino and entry["bytes"] == 8
    assert entry["deleted_by"] == f"mount {cluster.m} on {os.uname().nodename}"

    said = cluster.cli("trash", "restore", f"{here.name}/a.log").stdout
    assert said == f"restored {here.name}/a.log\n"
    for mount in (here.m, here.m2):
        back = (mount / "a.log").stat()
        assert (back.st_ino, back.st_mode, back.st_mtime_ns, back.st_nlink) == (
            before.st_ino, before.st_mode, before.st_mtime_ns, 1)
        assert (mount / "a.log").read_bytes() == b"one\ntwo\n"
        assert os.getxattr(mount / "a.log", "user.owner") == b"billing"
    with open(log, "ab") as more:
        more.write(b"three\n")
    assert (here.m2 / "a.log").read_bytes() == b"one\ntwo\nthree\n"
    assert not trashed(cluster, here.name)


def test_taken_name_is_refused_and_another_one_works(here):
    cluster, log = here.cluster, here.m / "a.log"
    for text in (b"old", b"new"):
        log.write_bytes(text)
        log.unlink()
    log.write_bytes(b"there")
    refused = cluster.cli("trash", "restore", f"{here.name}/a.log", check=False)
    assert refused.returncode == 4 and "--to" in refused.stderr
    # Of several, the one removed last; the others by their ids.
    cluster.cli("trash", "restore", f"{here.name}/a.log", "--to", f"{here.name}/new")
    assert (here.m / "new").read_bytes() == b"new"
    [old] = wait_until(lambda: trashed(cluster, here.name))
    cluster.cli("trash", "restore", old["id"], "--to", f"{here.name}/old")
    assert (here.m2 / "old").read_bytes() == b"old"
    gone = cluster.cli("trash", "restore", old["id"], check=False)
    assert gone.returncode == 3 and "not in the trash" in gone.stderr
    assert f"write /{old['id']} for a file" in gone.stderr


def test_removed_directory_comes_back_with_all_in_it(here):
    tree = here.m / "tree"
    bash("mkdir -p tree/a/b && echo 1 >tree/1 && echo 2 >tree/a/2 && echo 3 >tree/a/b/3", here.m)
    bash("rm -rf tree", here.m)
    assert not tree.exists()
    here.cluster.cli("trash", "restore", f"{here.name}/tree")
    found = bash("find tree -type f | sort | xargs cat", here.m2).stdout
    assert found == "1\n2\n3\n"


def test_open_file_goes_to_the_trash_when_it_is_closed(here):
    cluster, log = here.cluster, here.m / "a.log"
    with open(log, "ab", buffering=0) as writer:
        writer.write(b"before ")
        log.unlink()
        writer.write(b"after")
        assert not trashed(cluster, here.name)
    [entry] = wait_until(lambda: trashed(cluster, here.name), what="the closed file in the trash")
    cluster.cli("trash", "restore", entry["id"])
    assert log.read_bytes() == b"before after"


def test_file_is_restored_while_its_writer_has_it_open(here: Here) -> None:
    cluster, log = here.cluster, here.m / "a.log"
    log.write_bytes(b"an older file with this name")
    log.unlink()
    with open(log, "ab", buffering=0) as writer:
        writer.write(b"before ")
        log.unlink()
        cluster.cli("trash", "restore", f"{here.name}/a.log")
        assert log.stat().st_ino == os.fstat(writer.fileno()).st_ino
        assert os.fstat(writer.fileno()).st_nlink == 1
        writer.write(b"after")
    # The purge of orphans that moves this file to the trash also visits the restored one.
    with open(here.m / "b.log", "ab"):
        (here.m / "b.log").unlink()
    wait_until(lambda: trashed(cluster, f"{here.name}/b.log"))
    assert (here.m2 / "a.log").read_bytes() == b"before after"


def test_purge_deletes_for_good_and_only_what_is_named(here):
    cluster = here.cluster
    for name in ("a", "b"):
        (here.m / name).write_bytes(b"x")
        (here.m / name).unlink()
    assert cluster.cli("trash", "purge", check=False).returncode == 2
    assert cluster.json("trash", "purge", here.name, "--older-than", "1h") == {"purged": 0}
    assert cluster.json("trash", "purge", f"{here.name}/a") == {"purged": 1}
    [entry] = wait_until(lambda: trashed(cluster, here.name))
    assert entry["path"] == f"{here.name}/b"


@pytest.mark.slow
def test_trash_outlives_the_master_and_expires_on_its_own(make_cluster):
    cluster = make_cluster(mounts=1)
    assert "not kept" in cluster.cli("trash", "ls").stdout
    (cluster.m / "gone").write_bytes(b"x")
    (cluster.m / "gone").unlink()
    assert not trashed(cluster, "/"), "it is off unless it is asked for"

    cluster.cli("trash", "keep", "1d")
    (cluster.m / "long").write_bytes(b"long")
    (cluster.m / "long").unlink()
    cluster.cli("trash", "keep", "3s")
    for i in range(20):
        (cluster.m / f"short{i}").write_bytes(b"short")
        (cluster.m / f"short{i}").unlink()
    cluster.kill("master")
    cluster.restart("master")
    # Also from the disks of the servers.
    wait_until(
        lambda: [entry["path"] for entry in trashed(cluster, "/")] == ["/long"], what="expiry"
    )
    wait_until(lambda: cluster.admin_status()["chunks"] == 1, what="one chunk is left")
    cluster.cli("trash", "restore", "/long")
    assert (cluster.m / "long").read_bytes() == b"long"


@pytest.mark.slow
def test_a_full_disk_purges_early_and_operators_hear_of_it(make_cluster):
    kept_free = 256 << 20  # by each server, for recovery

    def small_disks(directory):
        for name in ("cs1", "cs2", "cs3"):
            (directory / name).mkdir()
            run("mount", "-t", "tmpfs", "-o", "size=1g", "tmpfs", directory / name)

    cluster = make_cluster(mounts=1, prepare=small_disks)
    cluster.cli("trash", "keep", "7d")
    (cluster.m / "a.log").write_bytes(b"x" * 100_000)
    (cluster.m / "a.log").unlink()
    assert len(wait_until(lambda: trashed(cluster, "/"))) == 1
    for name in ("cs1", "cs2"):  # the free space of cs3 alone is of no use
        disk = os.statvfs(cluster.dir / name)
        used = (disk.f_blocks - disk.f_bfree) * disk.f_frsize
        run("mount", "-o", f"remount,size={used + kept_free + (4 << 20)}", cluster.dir / name)
    [event] = wait_until(
        lambda: events(cluster, "--kind", "trash-purged-early"), what="an early purge"
    )
    assert event["level"] == "warning" and "1 files" in event["text"], event
    wait_until(lambda: not trashed(cluster, "/"))

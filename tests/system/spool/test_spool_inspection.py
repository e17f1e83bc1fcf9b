"""What an operator can find out about a spool that does not drain."""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import APPENDFS, STAGE, Cluster, environment, mounts_below
from tools import daemon, run, wait_until

CHUNK = 64 << 10


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    one = Cluster(mounts=1, chunk_bytes=CHUNK)
    yield one
    one.close()


def snapshot(directory: Path) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in directory.iterdir() if path.is_file()}


@pytest.mark.slow
def test_spool_behind_a_quota_is_explained_and_readable(cluster: Cluster, tmp_path: Path) -> None:
    spool, point, daemon_log = tmp_path / "spool", tmp_path / "mnt", tmp_path / "daemon.log"
    point.mkdir()
    cluster.cli("mkdir", "/web")
    cluster.cli("quota", "set", "/web", "--bytes", 2 * CHUNK)
    lines = [f"{number:1023}\n" for number in range(300)]
    # A batch that is spooled while it is in flight can be in both the file and the spool. The quota
    # is therefore used up first, so that the cluster accepts none of the mount's batches.
    # The lines must fill it exactly: with one byte left, the file would get another chunk.
    fitting = CHUNK // len(lines[0])
    cluster.cli("append", "/web/app.log", input="".join(lines[:fitting]))
    # Lowered only now, because a client cannot retry the append that exhausts a quota.
    cluster.cli("quota", "set", "/web", "--bytes", CHUNK)
    with daemon_log.open("w") as errors, daemon(
        STAGE / "sbin" / "mount.appendfs", "-F", cluster.master, point, "-o",
        f"spool={spool},spool_size=64M,ack=spool", stderr=errors,
        env=environment(**cluster.identity("mount1")),
    ):
        wait_until(lambda: mounts_below(point))

        def is_explained(words: str) -> bool:
            said = cluster.cli("mount-stats", point).stdout
            return words in said and words in daemon_log.read_text()

        with open(point / "web" / "app.log", "ab", buffering=0) as log:
            inode = os.fstat(log.fileno()).st_ino
            for line in lines[fitting:]:
                log.write(line.encode())
        wait_until(lambda: is_explained("not draining for /web/app.log: a quota is exhausted"))

        rest = "".join(lines[fitting:])
        assert cluster.cli("cat", "/web/app.log").stdout == "".join(lines[:fitting])
        wait_until(lambda: cluster.cli("spool", "cat", spool).stdout == rest)
        (listed,) = cluster.json("spool", "ls", spool)["files"]
        assert (listed["path"], listed["inode"]) == ("/web/app.log", inode)
        assert (listed["bytes"], listed["records"]) == (len(rest), rest.count("\n"))
        assert cluster.cli("spool", "cat", spool, "/other", check=False).returncode == 3

        # A copy has neither a mount nor a cluster.
        copy = tmp_path / "copy"
        run("cp", "-a", spool, copy)
        before = snapshot(copy)
        for name in ("/web/app.log", inode):
            assert run(APPENDFS, "spool", "cat", copy, name, env=environment()).stdout == rest
        assert "/web/app.log" in run(APPENDFS, "spool", "ls", copy, env=environment()).stdout
        assert snapshot(copy) == before

        cluster.cli("seal", "/web/app.log")
        cluster.cli("quota", "rm", "/web")
        wait_until(lambda: is_explained("/web/app.log were refused: the file is sealed"))
        refused = [{"name": f"web%2Fapp.log.inode-{inode}", "bytes": len(rest)}]
        wait_until(lambda: cluster.json("spool", "ls", spool) == {"files": [], "refused": refused})


def test_directory_that_is_no_spool_is_rejected(tmp_path: Path) -> None:
    said = run(APPENDFS, "spool", "ls", tmp_path, check=False, env=environment())
    assert said.returncode == 2 and "is not a spool" in said.stderr
    said = run(APPENDFS, "spool", "cat", tmp_path / "none", check=False, env=environment())
    assert said.returncode == 3 and not list(tmp_path.iterdir())

"""`admin status` names the settings that a failover would change."""

import contextlib
from collections.abc import Callable
from pathlib import Path

import pytest

from archive.buckets import FakeBucket, write_archive_file
from cluster import STAGE, Cluster, environment
from ports import free_port
from tools import daemon, wait_until

pytestmark = pytest.mark.several_masters


def await_disagreements(cluster: Cluster, *expected: str) -> None:
    """Waits for exactly one problem with each of these texts."""

    def are_reported() -> bool:
        texts = [problem["text"] for problem in cluster.admin_status()["problems"]
                 if problem["kind"] == "masters-disagree"]
        if "hunter2" in str(texts):
            pytest.fail(f"the status shows a secret: {texts}")
        assert len(texts) == len(expected), texts
        assert all(any(part in text for text in texts) for part in expected), texts
        return True

    wait_until(are_reported)


@pytest.mark.slow
def test_status_names_each_difference_until_it_is_corrected(
    make_cluster: Callable[..., Cluster], bucket: FakeBucket, archive_file: Path, tmp_path: Path,
) -> None:
    cluster = make_cluster(
        mounts=0, chunkservers=1, closed=False, settings={"APPENDFS_ARCHIVE": str(archive_file)})
    # A second master stays a learner, so the leadership cannot move during the test.
    address, file = f"127.0.0.1:{free_port()}", tmp_path / "second.conf"

    def second_master(*flags: str) -> contextlib.AbstractContextManager[object]:
        return daemon(
            STAGE / "sbin" / "appendfs-master", "--data-dir", tmp_path / "second", "--listen",
            address, "--http", "none", "--join", cluster.master, *flags, env=environment())

    with second_master("--repair-after", "2m", "--session-timeout", "3m"):
        no_archive = f"--archive (not set on {address}; set on {cluster.master})"
        await_disagreements(
            cluster, no_archive, f"--repair-after (15s on {cluster.master}; 2m on {address})")
        cluster.cli("admin", "config", "set", "repair-after", "1m")
        await_disagreements(cluster, no_archive)

    own_keys = {**bucket.settings(), "access-key": "hunter2", "secret-key": "hunter2"}
    with second_master("--archive", str(file)):
        await_disagreements(cluster, f"master {address} could not use the archive")
        write_archive_file(file, {**own_keys, "bucket": "other"})
        await_disagreements(
            cluster, f"'bucket' in the archive file (logs on {cluster.master}; other on {address})")
        write_archive_file(file, {**own_keys, "ca-file": str(tmp_path / "missing")})
        await_disagreements(cluster, "its ca-file cannot be read")
        write_archive_file(file, own_keys)
        await_disagreements(cluster)

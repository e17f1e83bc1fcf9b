"""Restarts under load leave a file of many small chunks; the master makes few of them."""

import os

import pytest

from lines import check
from tools import Acks, finish_writer, run, start_writer, wait_until

RESTARTED = ("cs1", "cs2", "cs3", "cs1", "cs2", "cs3")


class Follower:
    """Has the file open all the time, and never sees other bytes than before."""

    def __init__(self, path):
        self.fd, self.seen = os.open(path, os.O_RDONLY), b""

    def read(self):
        data, size = bytearray(), os.fstat(self.fd).st_size
        while len(data) < size:
            part = os.pread(self.fd, size - len(data), len(data))
            assert part, f"the file ends at {len(data)}, not at {size}"
            data += part
        assert data.startswith(self.seen), "bytes that were read have changed"
        self.seen = bytes(data)
        return self.seen


@pytest.mark.slow
def test_restarts_leave_many_chunks_and_merging_few(make_cluster, tmp_path):
    def make_empty_disks(directory):
        """Merging pauses on disks that are more than 80 percent full, as this machine's may be."""
        for name in set(RESTARTED):
            (directory / name).mkdir()
            run("mount", "-t", "tmpfs", "-o", "size=4g,mode=700", "tmpfs", directory / name)

    cluster = make_cluster(settings={"APPENDFS_KEEP_MERGED": "15"}, prepare=make_empty_disks)

    def handles():
        return [chunk["handle"] for chunk in cluster.admin_file("/log")["chunks"]]

    # As many lines each time: small chunks are not merged with one that outweighs them. Some are
    # merged before the last restart, so one more may stay for itself.
    follower, ever, written = None, set(), {}
    for number, name in enumerate(RESTARTED):
        acks = tmp_path / f"acks{number}"
        writer = start_writer(
            cluster.m / "log", f"w{number}", 100, acks, "--fsync", "--pace", "0.005"
        )
        wait_until(lambda path=acks: len(Acks(path).sequences) >= 20, what="lines are acknowledged")
        cluster.kill(name)
        follower = follower or Follower(cluster.m2 / "log")
        follower.read()
        finish_writer(writer)
        cluster.restart(name)
        cluster.wait_healthy()
        ever |= set(handles())
        written[f"w{number}"] = Acks(acks)
    assert len(ever) > len(RESTARTED), ever

    content, searches = cluster.cli("cat", "/log").stdout, set()

    def merged():
        follower.read()
        searches.add(cluster.cli("grep", "-rh", "--since", "1h", "", "/").stdout)
        return len(handles()) <= 4

    wait_until(merged, what="few chunks")
    assert ever - set(handles()), "nothing was merged"
    assert searches == {content}

    # What they were made of is deleted, and the descriptor from before reads on.
    def parts_are_gone():
        follower.read()
        servers = cluster.json("admin", "servers")
        return all(server["chunks"] == len(handles()) for server in servers)

    wait_until(parts_are_gone, what="the merged chunks' replicas are deleted")
    assert not any(acks.errors for acks in written.values())
    check(
        follower.read(),
        {writer: acks.sequences for writer, acks in written.items()},
        {writer: acks.attempted() for writer, acks in written.items()},
    )
    os.close(follower.fd)

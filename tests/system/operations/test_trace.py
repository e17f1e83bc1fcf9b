"""`appendfs admin trace`: where an append spent its time, and whose vote is missing."""

import os

import pytest

from healing.replicas import server_id
from tools import wait_until


@pytest.mark.slow
def test_steps_of_an_append_and_a_missing_vote(make_cluster):
    cluster = make_cluster(mounts=1)
    with open(cluster.m / "log", "ab", buffering=0) as log:
        log.write(b"one\n")
        os.fsync(log.fileno())

        # To the slower of the two others it may be sent after the answer.
        def sent_to_both():
            story = cluster.json("admin", "trace", "/log")[0]
            return [step["what"] for step in story["steps"]].count("sent") == 2 and story

        story = wait_until(sent_to_both)
        assert story["bytes"] == 4 and story["answered"]
        what = [step["what"] for step in story["steps"]]
        assert what[:2] == ["queued", "received"]
        assert what.index("committed") < what.index("answered")
        times = [step["ms"] for step in story["steps"]]
        assert times == sorted(times) and times[-1] < 60_000

        # The same one, found by its number alone.
        found = cluster.json("admin", "trace", "--client", str(story["client_id"]), "--sequence",
                             str(story["sequence"]))
        assert [one["chunk"] for one in found] == [story["chunk"]]

        names = {server_id(cluster, name): name for name in ("cs1", "cs2", "cs3")}
        stopped = next(server for server in names if server != story["primary_id"])
        cluster.kill(names[stopped], "STOP")
        try:
            log.write(b"two\n")
            os.fsync(log.fileno())

            def missing():
                story = cluster.json("admin", "trace", "/log")[0]
                return story["answered"] and story["missing_votes"]

            assert wait_until(missing) == [stopped]
        finally:
            cluster.kill(names[stopped], "CONT")


def test_what_is_not_remembered_is_told(make_cluster):
    cluster = make_cluster(mounts=1, chunkservers=1)
    (cluster.m / "empty").touch()
    for arguments in (["/empty"], ["/none"], ["--client", "7", "--sequence", "1"]):
        assert cluster.cli("admin", "trace", *arguments, check=False).returncode == 3
    assert cluster.cli("admin", "trace", check=False).returncode == 2

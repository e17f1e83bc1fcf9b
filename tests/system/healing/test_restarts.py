"""The whole cluster loses its power again and again, under load."""

import os

import pytest

from harness.writing import Writing

TIMES = int(os.environ.get("APPENDFS_RESTARTS", "20"))


@pytest.mark.slow
@pytest.mark.seconds(120 + 15 * TIMES)
def test_everything_restarts_at_once_again_and_again(make_cluster, tmp_path):
    cluster = make_cluster()
    files = [Writing(cluster, tmp_path, path=f"f{i}", name=f"w{i}") for i in range(3)]
    for _ in range(TIMES):
        cluster.lose_power()
        cluster.start()
        for file in files:
            file.wait_for_more()
    cluster.wait_healthy(90)
    for file in files:
        file.finish()

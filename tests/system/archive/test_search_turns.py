"""Searches of cold chunks take turns on the same threads as those of replicas."""

import contextlib
import random
from pathlib import Path

import pytest

from archive.sites import MakeCluster, await_no_replicas, start_site
from cluster import APPENDFS, environment
from tools import daemon, wait_until

# On random letters, this needs more states than RE2 can cache.
EXPENSIVE = "a[ab]{200}[^ab]"


def search_ticks(pid: int) -> int:
    """Returns the CPU time of a chunkserver's search threads, in hundredths of a second."""
    threads = (stat.read_text().split() for stat in Path(f"/proc/{pid}/task").glob("*/stat"))
    return sum(int(fields[13]) for fields in threads if fields[1] == "(search)")


@pytest.mark.slow
def test_cheap_search_overtakes_six_expensive_ones(
    make_cluster: MakeCluster, archive_file: Path, tmp_path: Path
) -> None:
    cluster = start_site(make_cluster, archive_file, closed=False)
    letters = random.Random(1)
    piece = "".join("".join(letters.choices("ab", k=3999)) + "\n" for _ in range(250))
    cluster.cli("append", "/web/log", input=piece * 5 + "a" * 201 + " needle\n")
    cluster.cli("archive", "/web", "--cold-after", "1s")
    await_no_replicas(cluster)
    servers = [cluster.process(name)["pid"] for name in ("cs1", "cs2", "cs3")]
    with contextlib.ExitStack() as stack:
        matches = stack.enter_context(open(tmp_path / "matches", "ab"))
        for _ in range(6):
            stack.enter_context(daemon(
                APPENDFS, "grep", "-E", EXPENSIVE, "/web/log", stdout=matches,
                env=environment(APPENDFS_MASTER=cluster.master),
            ))
        wait_until(lambda: sum(map(search_ticks, servers)) >= 10)
        assert cluster.cli("grep", "-c", "needle", "/web/log").stdout == "1\n"
        assert (tmp_path / "matches").stat().st_size == 0

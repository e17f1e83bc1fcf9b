"""Every form of search prints what can be read of a damaged file, and reports the rest."""

import contextlib
import gzip
import random
from collections.abc import Iterator

import pytest

from cluster import APPENDFS, EMULATING_APPENDFS, PATIENCE, Cluster, environment
from harness.here import Here
from harness.logs import append_synced
from harness.whole_logs import next_time_argument
from tools import run

FORMS = [(), ("--since", "1h"), ("--merge",), ("--last", "100000")]


def random_lines(count: int) -> bytes:
    """They hardly compress, so that a gzip file of them has several chunks too."""
    return "".join(f"needle {random.randbytes(100).hex()}\n" for _ in range(count)).encode()


@pytest.fixture(name="own")
def fixture_own() -> Iterator[Cluster]:
    with contextlib.closing(Cluster(mounts=1, chunk_bytes=256 << 10)) as cluster:
        cluster.cli("admin", "config", "set", "compress", "off")
        yield cluster


def lose_chunk(cluster: Cluster, path: str, index: int) -> None:
    cluster.cli("seal", path)
    cluster.sync_chunks()
    handle = cluster.admin_file(path)["chunks"][index]["handle"]
    for replica in cluster.dir.glob(f"cs?/chunks/*/{handle:016x}.data"):
        replica.write_bytes(bytes(replica.stat().st_size))
    assert cluster.cli("admin", "fsck", "--read", path, check=False).returncode != 0


@pytest.mark.parametrize("has_plan", [True, False])
def test_text_after_compressed_bytes_does_not_hide_them(here: Here, has_plan: bool) -> None:
    text = random_lines(10)
    append_synced(here.m / "app.log.gz", gzip.compress(text) + b"a late line\n" * 100)
    variables = environment(APPENDFS_MASTER=here.cluster.master, APPENDFS_WITHOUT_PLANS="1")
    for form in FORMS:
        done = run(APPENDFS if has_plan else EMULATING_APPENDFS, "grep", *form, "needle",
                   f"{here.name}/app.log.gz", env=variables, check=False, timeout=PATIENCE)
        assert (done.stdout, done.returncode) == (text.decode(), 2), form


@pytest.mark.slow
@pytest.mark.parametrize("name, index", [("middle.log", 2), ("window.log", 3), ("end.log", -1),
                                         ("end.log.gz", -1)])
def test_merge_prints_the_lines_before_a_lost_chunk(own: Cluster, name: str, index: int) -> None:
    """The first window of a merge ends in the fourth chunk."""
    text = random_lines(8000)
    append_synced(own.m / name, gzip.compress(text) if name.endswith(".gz") else text)
    lose_chunk(own, f"/{name}", index)
    plain, merged = (own.cli("grep", *form, "--timeout", "2s", "needle 0", f"/{name}", check=False)
                     for form in ([], ["--merge"]))
    assert len(plain.stdout.splitlines()) > 50 and merged.stdout == plain.stdout
    for done in plain, merged:
        assert done.returncode == 2 and name in done.stderr and "no intact replica" in done.stderr


@pytest.mark.slow
def test_search_of_a_log_whose_start_is_lost_fails(own: Cluster) -> None:
    """The first bytes decide the format."""
    append_synced(own.m / "start.log", random_lines(8000))
    since, recent = next_time_argument(), random_lines(10)
    append_synced(own.m / "start.log", recent)
    lose_chunk(own, "/start.log", 0)
    done = own.cli("grep", "--merge", "--timeout", "2s", "--since", since, "needle", "/start.log",
                   check=False)
    assert done.returncode == 2
    assert "start.log" in done.stderr and "no intact replica" in done.stderr

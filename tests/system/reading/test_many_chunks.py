"""Files whose chunk lists take several pages, and logs that rarely get a line."""

import os
from collections.abc import Callable

import pytest

from cluster import Cluster
from tools import wait_until

CHUNK_BYTES = 64 << 10
# More than an open, a read and a search get at once. A larger number, such as 1100, also exceeds
# the page of `admin file`.
CHUNKS = int(os.environ.get("MANY_CHUNKS", "300"))


@pytest.mark.slow
def test_a_file_of_many_pages_is_complete_for_every_reader(
    make_cluster: Callable[..., Cluster]
) -> None:
    cluster = make_cluster(mounts=2, chunk_bytes=CHUNK_BYTES, closed=False)
    lines = [(b"line %d " % i).ljust(CHUNK_BYTES - 1, b"x") + b"\n" for i in range(CHUNKS)]
    # With chunks this small, `lines` would cut each write short to keep room for a held line.
    with cluster.mounted("nolines") as point, open(point / "log", "ab", buffering=0) as log:
        for line in lines:
            assert log.write(line) == len(line)
    with open(cluster.m2 / "log", "ab", buffering=0) as appending:
        appending.write(b"line at the end\n")
        content = b"".join(lines) + b"line at the end\n"
        # The reader shares the appender's chunk list, which has only the tail.
        assert (cluster.m2 / "log").read_bytes() == content
    with open(cluster.m / "log", "rb", buffering=0) as log:
        for number in (CHUNKS // 2, 0, CHUNKS - 1, 130):
            offset = number * CHUNK_BYTES - 5 * (number > 0)
            assert os.pread(log.fileno(), 20, offset) == content[offset:offset + 20]

    offset = 0
    for chunk in cluster.admin_file("/log")["chunks"]:
        assert chunk["offset"] == offset
        offset += chunk["length"]
    assert offset == len(content)
    assert os.getxattr(cluster.m / "log", "appendfs.chunks").endswith(b" bytes=16\n")
    assert cluster.cli("grep", "-c", "^line ", "/log").stdout == f"{CHUNKS + 1}\n"
    assert cluster.cli("cat", "--since", "1h", "/log").stdout == content.decode()
    assert cluster.cli("cat", "/log").stdout == content.decode()


def test_a_slow_log_is_parked_once_and_adds_nothing_to_the_logs(
    make_cluster: Callable[..., Cluster]
) -> None:
    settings = {"APPENDFS_PARK_AFTER": "1", "APPENDFS_PARK_SLOW_AFTER": "3600"}
    cluster = make_cluster(mounts=1, closed=False, settings=settings)

    def append(name: str) -> None:
        with open(cluster.m / name, "ab") as log:
            log.write(b"a line\n")

    def state(name: str) -> str:
        return cluster.admin_file(f"/{name}")["chunks"][-1]["state"]

    append("slow")
    wait_until(lambda: state("slow") == "parked")
    append("slow")
    for later in ("later", "still later"):
        append(later)
        wait_until(lambda: state(later) == "parked")
    assert state("slow") == "open"
    for log in (cluster.dir / "log").glob("*.log"):
        text = log.read_text(errors="replace")
        for words in ("it is idle", "it is parked", " fence: ", " at rest"):
            assert words not in text, log

"""Makes the data of archived.tar.xz: a cluster with an archive, its bucket, and the spool of an
`offline` mount, killed during an outage. make_stored.sh runs this in its namespaces:

    APPENDFS_STAGE=STAGE python3 -m promises.make_stored_archived
"""

from pathlib import Path

from archive.buckets import FakeBucket, write_archive_file
from archive.sites import await_tier
from promises.make_stored_closed import CHUNKSERVERS, MOUNT, ReleaseCluster
from promises.stored_cluster import BUCKET_ADDRESS, MADE_IN, spooled_lines

# The files with a copy in the bucket, and their numbers of lines. cold/log has two chunks.
ARCHIVED_LINES = {"cold/log": 50_000, "hot/log": 1000}
# During the outage, the mount appends to one of them and creates another file.
OFFLINE_LINES = {"hot/log": 1100, "hot/offline": 100}


def contents(name: str, lines: int) -> bytes:
    return b"".join(spooled_lines(name, lines))


def fill(cluster: ReleaseCluster) -> None:
    cluster.wait_healthy()
    cluster.cli("admin", "config", "set", "archive-period", "1s")
    cluster.cli("admin", "config", "set", "park-after", "1s")
    for name, lines in ARCHIVED_LINES.items():
        (MOUNT / name).parent.mkdir()
        (MOUNT / name).write_bytes(contents(name, lines))
    cluster.cli("archive", "/hot")
    cluster.cli("archive", "/cold", "--cold-after", "1s")
    await_tier(cluster, "/cold/log", "cold")
    assert (MOUNT / "hot/log").read_bytes() == contents("hot/log", ARCHIVED_LINES["hot/log"])
    cluster.cli("archive", "sync")

    for server in ("master", *CHUNKSERVERS):
        cluster.control("kill", server)
    for name, lines in OFFLINE_LINES.items():
        with open(MOUNT / name, "ab") as file:
            file.write(b"".join(spooled_lines(name, lines)[ARCHIVED_LINES.get(name, 0):]))
    cluster.kill_all()


def main() -> None:
    bucket = FakeBucket(BUCKET_ADDRESS)
    settings = Path(MADE_IN, "archive.conf")
    write_archive_file(settings, bucket.settings())
    with bucket.running():
        cluster = ReleaseCluster("--closed=false", mount_options=",offline",
                                 APPENDFS_ARCHIVE=str(settings))
        fill(cluster)
    for key, data in bucket.objects.items():
        path = cluster.dir / "bucket" / key
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(data)


if __name__ == "__main__":
    main()

"""What processes, directories and the metadata occupy."""

import collections
import contextlib
import os
import re
from collections.abc import Iterator
from pathlib import Path

from cluster import Cluster


def memory_kib(pid: int) -> int:
    """Includes the memory that a daemon shares with its keeper, but no program text."""
    status = Path(f"/proc/{pid}/status").read_text(encoding="utf-8")
    return sum(map(int, re.findall(r"^Rss(?:Anon|Shmem):\s+(\d+)", status, re.MULTILINE)))


def descriptors(pid: int) -> int:
    return len(os.listdir(f"/proc/{pid}/fd"))


def disk_kib(directory: Path) -> int:
    blocks = 0
    for parent, _, names in os.walk(directory):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                blocks += os.lstat(f"{parent}/{name}").st_blocks
    return blocks // 2


def fields(message: bytes) -> Iterator[tuple[int, bytes]]:
    """Parses a protobuf message whose fields all have a length and a number below 16."""
    at = 0
    while at < len(message):
        number, length = message[at] >> 3, 0
        for shift in range(0, 64, 7):
            at += 1
            length |= (message[at] & 0x7F) << shift
            if message[at] < 0x80:
                break
        yield number, message[at + 1:at + 1 + length]
        at += 1 + length


def metadata_rows(cluster: Cluster) -> dict[str, int]:
    """Counts the rows of a backup by table, and those of the table `meta` by their prefix."""
    table_field, key_field, header_bytes = 2, 3, 8  # see master/storage/backup_file.h
    backup = cluster.cli("admin", "backup", "-", text=False).stdout
    rows: collections.Counter[str] = collections.Counter()
    at, table = len("AFSBKUP1"), ""
    while at < len(backup):
        end = at + header_bytes + int.from_bytes(backup[at:at + 4], "little")
        for number, value in fields(backup[at + header_bytes:end]):
            if number == table_field:
                table = value.decode()
            elif number == key_field:
                prefix = re.match(rb"([a-z_]+)\.", value) if table == "meta" else None
                rows[prefix[1].decode() if prefix else table] += 1
        at = end
    return dict(rows)

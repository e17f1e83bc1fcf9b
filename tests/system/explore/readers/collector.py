"""A program that follows logs with the Python library, and prints their lines as grep -H does.

usage: collector.py follow_name|follow_logs PATH [CURSOR_FILE]
With a cursor file, it exits when it has caught up, and reopens its follower every few lines.
"""

import itertools
import os
import signal
import sys
from pathlib import Path

import appendfs

LINES_PER_CURSOR = 37
WAIT_SECONDS = 0.2


def print_lines(follower: appendfs.Follower, path: str, limit: int | None = None) -> int:
    count = 0
    for count, line in enumerate(itertools.islice(follower, limit), 1):
        label = os.fsencode(getattr(follower, "path", path))
        sys.stdout.buffer.write(label + b":" + line.rstrip(b"\n") + b"\n")
        sys.stdout.buffer.flush()
    return count


def print_gaps(follower: appendfs.Follower, known: int = 0) -> int:
    """Returns the number of gaps. The follower of a single file has none."""
    gaps = getattr(follower, "gaps", 0)
    for number in range(known, gaps):
        print(getattr(follower, "gap_message")(number), file=sys.stderr)
    return gaps


def main(function: str, path: str, cursor_file: str = "") -> None:
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGCONT])  # so that it stays pending
    client = appendfs.connect()
    if not cursor_file:
        follower = getattr(client, function)(path, wait=WAIT_SECONDS)
        gaps = 0
        while True:
            try:
                print_lines(follower, path)
            except OSError:
                # A call that SIGSTOP has held beyond its timeout fails, and the next one goes on.
                if not signal.sigtimedwait([signal.SIGCONT], 0):
                    raise
            gaps = print_gaps(follower, gaps)
    saved, count = Path(cursor_file), LINES_PER_CURSOR
    while count == LINES_PER_CURSOR:
        cursor = saved.read_text() if saved.exists() else None
        follower = client.follow_logs(path, cursor, wait=WAIT_SECONDS)
        count = print_lines(follower, path, LINES_PER_CURSOR)
        print_gaps(follower)
        saved.write_text(follower.cursor)
        follower.close()


if __name__ == "__main__":
    main(*sys.argv[1:])

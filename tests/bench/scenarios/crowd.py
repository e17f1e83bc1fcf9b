"""Clients of the library, each with a session and connections of its own, in one process.

    crowd.py MASTER COUNT

Says "ready" when all have been served once. For each line it reads they all ask the master
something new at the same time; it says when the last one had his answer, in seconds of the
monotonic clock."""

import importlib
import itertools
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor

PATIENCE = "5m"


def main() -> None:
    appendfs = importlib.import_module("appendfs")  # that of the stage
    master, count = sys.argv[1], int(sys.argv[2])
    names = itertools.count()

    with ThreadPoolExecutor(count) as crowd:
        clients = list(crowd.map(
            lambda _: appendfs.connect(master, timeout=PATIENCE, connect_timeout=PATIENCE),
            range(count),
        ))

        def all_ask() -> None:
            for there in crowd.map(
                lambda client: client.exists(f"/{os.getpid()}-{next(names)}"), clients
            ):
                assert not there

        all_ask()
        print("ready", flush=True)
        for _ in sys.stdin:
            all_ask()
            print(time.monotonic(), flush=True)


if __name__ == "__main__":
    main()

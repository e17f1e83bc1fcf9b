"""./dev bench log-handler: lines per second of appendfs.LogHandler beside logging.FileHandler."""

import contextlib
import importlib
import logging
import os
import statistics
import sys
import time

from cluster import STAGE, Cluster, environment

ROUNDS = 5
LINE_BYTES = 200


def lines_per_second(handler: logging.Handler, count: int) -> float:
    """Includes the final flush, and leaves out the time to connect."""
    logger = logging.Logger("bench")
    logger.addHandler(handler)
    logger.info("first")
    handler.flush()
    start = time.monotonic()
    for number in range(count):
        logger.info("%0*d", LINE_BYTES - 1, number)
    handler.flush()
    seconds = time.monotonic() - start
    handler.close()
    assert getattr(handler, "dropped", 0) == 0
    return count / seconds


def main() -> None:
    sys.path.append(str(STAGE / "lib" / "python3" / "dist-packages"))
    appendfs = importlib.import_module("appendfs")
    os.environ.update(environment())
    with contextlib.closing(Cluster(mounts=0)) as cluster:

        def log_handler(sync: bool) -> logging.Handler:
            return appendfs.LogHandler("/log", cluster.master, max_wait=60, sync=sync)

        rates: dict[str, list[float]] = {}
        for _ in range(ROUNDS):
            for name, handler, count in (
                ("FileHandler, local disk", logging.FileHandler(cluster.dir / "log.txt"), 50_000),
                ("LogHandler", log_handler(sync=False), 50_000),
                ("LogHandler, sync=True", log_handler(sync=True), 500),
            ):
                rates.setdefault(name, []).append(lines_per_second(handler, count))
    for name, values in rates.items():
        print(f"{name:25} {statistics.median(values):9,.0f} lines/s")


if __name__ == "__main__":
    main()

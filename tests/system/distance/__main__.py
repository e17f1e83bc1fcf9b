"""python3 -m distance [--only NAME,...] [--rtt MS,...] [--rate MB_PER_S]

Every host of the cluster has a network of its own, with a distance between them. How many round
trips does an operation wait for, and how often do the bytes of a long file cross the link of
whoever writes or reads it? Both stand beside the least that is needed.
"""

import argparse
import signal
import statistics
import sys

from distance.network import Distance
from distance.operations import OPERATIONS, Operation, append, create
from distance.place import Place
from distance.streams import STREAMS, Stream

ROUND_TRIPS_MS = [0.5, 5.0, 20.0]
LINK_MB_PER_SECOND = 125  # 1 Gbit/s
WIDTH, COLUMN = 52, 16


def say(what: str, least: str, cells: list[str]) -> None:
    print(f"{what:{WIDTH}}{least:>8}" + "".join(f"{cell:>{COLUMN}}" for cell in cells), flush=True)


def tell_operation(place: Place, operation: Operation, distances: list[float]) -> None:
    """What it takes without a distance is work, and no way."""
    with place.distance(Distance()):
        work = statistics.median(operation.measure(place))
    cells = [f"{work * 1e3:.1f} ms"]
    for round_trip_ms in distances:
        with place.distance(Distance(round_trip_ms)):
            seconds = statistics.median(operation.measure(place))
        cells.append(f"{(seconds - work) * 1e3 / round_trip_ms:.1f}")
    say(operation.what, str(operation.least), cells)


def tell_stream(place: Place, stream: Stream, distances: list[float], rate: float) -> None:
    cells = []
    for round_trip_ms in [0.0, *distances]:
        with place.distance(Distance(round_trip_ms, rate)):
            flow = stream.measure(place)
        cells.append(f"{flow.moved:.2f}  {flow.megabytes_per_second:.0f} MB/s")
    say(stream.what, f"1  {rate:.0f}", cells)


def main() -> None:
    known = [operation.name for operation in OPERATIONS] + [stream.name for stream in STREAMS]
    parser = argparse.ArgumentParser(
        prog="./dev bench distance",
        description=__doc__,
        epilog=f"NAME is one of: {', '.join(known)}",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("--only", metavar="NAME,...", default=",".join(known), help="default: all")
    parser.add_argument(
        "--rtt", metavar="MS,...",
        help="round trips between any two hosts; default: 0.5,5,20. 0 is always done",
    )
    parser.add_argument(
        "--rate", type=float, metavar="MB_PER_S", default=LINK_MB_PER_SECOND,
        help="of each host's link, for the streams; default: 125",
    )
    arguments = parser.parse_args()
    chosen = arguments.only.split(",")
    if unknown := set(chosen) - set(known):
        parser.error(f"no such row: {', '.join(sorted(unknown))} (there are {', '.join(known)})")
    distances = [float(ms) for ms in arguments.rtt.split(",")] if arguments.rtt else ROUND_TRIPS_MS
    distances = [ms for ms in distances if ms > 0]
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("stopped"))  # and clean up

    place = Place()
    try:
        # The first appends and creates of a new cluster are slow. In the baseline of the first row,
        # they would hide round trips.
        append(place)
        create(place)
        heads = [f"{ms:g} ms" for ms in distances]
        if operations := [row for row in OPERATIONS if row.name in chosen]:
            say("round trips, when one takes", "least", ["0", *heads])
            for operation in operations:
                tell_operation(place, operation, distances)
        if streams := [row for row in STREAMS if row.name in chosen]:
            say("\nmoved per byte of the file, MB/s", "least", ["0", *heads])
            for stream in streams:
                tell_stream(place, stream, distances, arguments.rate)
    finally:
        place.close()


if __name__ == "__main__":
    main()

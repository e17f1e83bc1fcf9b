"""Passes packets between two TUN devices. Each line of its input is a new delay in seconds."""

import collections
import contextlib
import math
import os
import select
import sys
import time


def main() -> None:
    ends, delay = [int(end) for end in sys.argv[1:]], 0.0
    packets: collections.deque[tuple[float, int, bytes]] = collections.deque()
    while True:
        wait = max(packets[0][0] - time.monotonic(), 0) if packets else None
        for source in select.select([0, *ends], [], [], wait)[0]:
            if not (data := os.read(source, 1 << 16)):
                return
            if source == 0:
                delay = float(data)
                print(flush=True)
            elif delay < math.inf:
                packets.append((time.monotonic() + delay, ends[source == ends[0]], data))
        while packets and packets[0][0] <= time.monotonic():
            with contextlib.suppress(OSError):  # the device is not up yet
                os.write(*packets.popleft()[1:])


if __name__ == "__main__":
    main()

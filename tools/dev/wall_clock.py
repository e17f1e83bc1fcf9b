"""Finds sources that wait for the wall clock, or measure with it: it may be set at any time.

usage: wall_clock.py FILE...

Moments and distances are Clock::Monotonic's (common/clock.h), waits are given as durations.
"""

import re
import sys

OURS = {"common/clock.h", "common/os/futex_monotonic_shim.cc"}
READS_IT = re.compile(
    r"absl::Now\(|system_clock|gettimeofday|CLOCK_REALTIME|\btime\((?:nullptr|NULL|0)\)"
    r"|\b(?:Await|Wait|LockWhen|WaitForNotification)WithDeadline\("
)


def main() -> int:
    found = 0
    for path in sys.argv[1:]:
        if path in OURS:
            continue
        with open(path, encoding="utf-8") as source:
            for number, line in enumerate(source, 1):
                if says := READS_IT.search(line.split("//")[0]):
                    found += 1
                    print(f"{path}:{number}: {says[0]} goes by the wall clock")
                if "LOG_EVERY_T(" in line:
                    found += 1
                    print(f"{path}:{number}: LOG_EVERY_T is mute after a boot: "
                          "use common/rate_limited_log.h")
    return 1 if found else 0


sys.exit(main())

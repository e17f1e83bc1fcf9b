"""logger.py FILE WRITER RATE STOP REPORT

Appends RATE lines a second with write(2), as a program that logs does, until the file STOP exists.
REPORT gets how many lines there were, the errors, and how long the calls took: the longest of each
second of the run. The same for its naps of a millisecond: so long the machine holds anybody up.
"""

import json
import os
import sys
import time
from pathlib import Path

from lines import make_line

LOOK_SECONDS = 0.2  # between looks for the stop file


def main() -> None:
    path, writer, rate, stop, report = sys.argv[1:]
    log = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o644)
    begin = time.monotonic()
    lines, errors, look_at = 0, 0, begin
    longest: dict[str, dict[int, float]] = {"write": {}, "nap": {}}

    def note(call: str, before: float) -> None:
        took, second = time.monotonic() - before, int(before)
        longest[call][second] = max(longest[call].get(second, 0), took)

    while True:
        now = time.monotonic()
        if now >= look_at:
            look_at = now + LOOK_SECONDS
            if Path(stop).exists():
                break
        if lines > (now - begin) * float(rate):
            time.sleep(0.001)
            note("nap", now)
            continue
        line = make_line(writer, lines)
        before = time.monotonic()
        try:
            assert os.write(log, line) == len(line), "a short write"
            lines += 1
        except OSError as error:
            errors += 1
            print(f"{writer}: {error}", file=sys.stderr)
        note("write", before)
    os.close(log)
    Path(report).write_text(
        json.dumps({"lines": lines, "errors": errors, "longest": longest}), encoding="ascii"
    )


main()

"""The time that each file of system tests takes.

usage: file_times.py JUNIT_FILE...

Prints the slowest files, in the format of file_times.txt. A missing JUnit file counts nothing.
"""

import sys
import xml.etree.ElementTree as ElementTree
from collections import Counter
from pathlib import Path

CHECKOUT = Path(__file__).resolve().parents[3]
MAX_PRINTED = 20


def recorded_seconds() -> dict[Path, float]:
    """Reads file_times.txt. A file with tests in several tiers gets its last line's time."""
    lines = Path(__file__).with_suffix(".txt").read_text().splitlines()
    rows = (line.split() for line in lines if line and not line.startswith("#"))
    return {CHECKOUT / name: float(seconds) for seconds, _, name in rows}


def main() -> None:
    milliseconds: Counter[str] = Counter()
    for result in filter(Path.exists, map(Path, sys.argv[1:])):
        for case in ElementTree.parse(result).iter("testcase"):
            if module := case.get("classname"):  # an error during collection has none
                name = module.replace(".", "/") + ".py"
                milliseconds[name] += int(1000 * float(case.get("time", 0)))
    for name, total in milliseconds.most_common(MAX_PRINTED):
        print(f"{total / 1000:5.0f} s  {name}")


if __name__ == "__main__":
    main()

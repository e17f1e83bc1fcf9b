"""Pauses between the lines of a test, to find one that must win a race against the product."""

import contextlib
import random
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from types import FrameType
from typing import Any

MAX_PAUSE_SECONDS = 0.3
PAUSE_PROBABILITY = 0.3


@contextlib.contextmanager
def random_pauses(file: Path) -> Iterator[None]:
    """Applies to the calling thread. Only a line's first run may pause, so loops stay fast."""
    draw = random.SystemRandom()
    reached: set[int] = set()

    def trace(frame: FrameType, event: str, _: object) -> Any:
        if frame.f_code.co_filename != str(file):
            return None
        if event == "line" and frame.f_lineno not in reached:
            reached.add(frame.f_lineno)
            if draw.random() < PAUSE_PROBABILITY:
                seconds = draw.uniform(0, MAX_PAUSE_SECONDS)
                print(f"pausing for {seconds:.2f} s before {file.name}:{frame.f_lineno}")
                time.sleep(seconds)
        return trace

    sys.settrace(trace)
    try:
        yield
    finally:
        sys.settrace(None)

"""Runs a command as a person does, who can answer its questions."""

import os
import pty
import subprocess
from typing import Any


def on_terminal(*command: object, answer: str, **options: Any) -> subprocess.CompletedProcess[str]:
    """`stderr` of the result has what the terminal has shown."""
    person, terminal = pty.openpty()
    try:
        os.write(person, f"{answer}\n".encode())
        result = subprocess.run([str(one) for one in command], stdin=terminal, stderr=terminal,
                                stdout=subprocess.PIPE, text=True, timeout=60, **options)
        # The terminal passes output on in the background, so a mark shows where it ends.
        os.write(terminal, b"\0")
        shown = b""
        while not shown.endswith(b"\0"):
            shown += os.read(person, 4096)
        result.stderr = shown.decode()
        return result
    finally:
        os.close(person)
        os.close(terminal)

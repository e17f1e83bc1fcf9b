"""A user's program on a host. It makes the system calls that the explorer sends to it.

The explorer itself never opens a file on a mount: a call that hangs would hang it too, and each
command that it starts would close an inherited descriptor.
"""

import marshal
import os
import select
import subprocess
import sys
from pathlib import Path
from typing import Any

# Four times a mount's default timeout, because writers of one file wait for it in turn.
HANG_SECONDS = 120


class Program:
    def __init__(self, root: Path, user: int) -> None:
        self.root, self.user = root, user
        self._process = subprocess.Popen(
            [sys.executable, "-S", Path(__file__).with_name("system_calls.py"), str(user)], cwd="/",
            stdin=subprocess.PIPE, stdout=subprocess.PIPE,
        )

    def __enter__(self) -> "Program":
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def kill(self) -> None:
        self._process.kill()

    def call(self, name: str, *arguments: object) -> Any:
        """Calls this function of `os` or `fcntl`. Strings are paths below the mount point."""
        requests, replies = self._process.stdin, self._process.stdout
        assert requests and replies
        absolute = [f"{self.root}/{one}" if isinstance(one, str) else one for one in arguments]
        marshal.dump((name, absolute), requests)
        requests.flush()
        assert select.select([replies], [], [], HANG_SECONDS)[0], f"hang: {name} does not return"
        error, result = marshal.load(replies)
        if error:
            raise OSError(error, f"{name}: {os.strerror(error)}")
        return os.stat_result(result) if name.endswith("stat") else result

    def exists(self, path: str) -> bool:
        try:
            self.call("lstat", path)
        except FileNotFoundError:
            return False
        return True

    def read(self, path: str) -> tuple[os.stat_result, bytes]:
        descriptor = self.call("open", path, os.O_RDONLY)
        try:
            parts = iter(lambda: self.call("read", descriptor, 1 << 20), b"")
            return self.call("fstat", descriptor), b"".join(parts)
        finally:
            self.call("close", descriptor)

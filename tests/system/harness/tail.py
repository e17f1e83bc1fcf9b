"""Runs `appendfs tail` in the background."""

import contextlib
from collections.abc import Iterator
from pathlib import Path

from cluster import APPENDFS, environment
from harness.here import Here
from tools import daemon, wait_until


class Tail:
    """A running `appendfs tail`."""

    def __init__(self, directory: Path) -> None:
        self.output, self.errors = directory / "output", directory / "errors"

    @contextlib.contextmanager
    def running(self, here: Here, *arguments: str, user: int = 0) -> Iterator["Tail"]:
        variables = environment(APPENDFS_MASTER=here.cluster.master)
        if user:
            variables = here.cluster.environment_of(user)
        with open(self.output, "wb") as output, open(self.errors, "wb") as errors, daemon(
            "setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups", APPENDFS, "tail",
            *arguments, stdout=output, stderr=errors, env=variables,
        ) as self.process:
            yield self

    def await_output(self, expected: str) -> None:
        wait_until(lambda: len(self.output.read_text()) >= len(expected), what=expected)
        assert self.output.read_text() == expected

    def await_warning(self, text: str) -> None:
        wait_until(lambda: text in self.errors.read_text(), what=text)

"""The fleet of README.md, made by the commands of its section "Set up a fleet".

They are read from the page, so that the tests run what it recommends.
"""

import contextlib
import os
import re
import shlex
from collections.abc import Iterator
from pathlib import Path

from cluster import PATIENCE, Cluster, Questions
from harness.checkout import CHECKOUT
from harness.logger_mount import LoggerMount, logger_mount
from tools import run, wait_until

WWW_DATA = 33
AS_SERVICE = ("setpriv", f"--reuid={WWW_DATA}", f"--regid={WWW_DATA}", "--clear-groups")


def _read_commands() -> list[list[str]]:
    section = (CHECKOUT / "README.md").read_text().split("\n## Set up a fleet\n")[1]
    block = section.split("\n\n")[1].replace("\\\n", " ")
    return [shlex.split(re.sub("[<>] token", "", line), comments=True)
            for line in block.splitlines()]


INVITE, *RULES, JOIN, PREPARE = _read_commands()
assert JOIN[:3] == ["appendfs", "join", "--mount"], JOIN
MOUNT_POINT = JOIN[3]
TOP = INVITE[INVITE.index("--directory") + 1]
SERVICE = os.path.relpath(PREPARE[-1], MOUNT_POINT)  # the directory of a service that is not root


class Fleet:
    """Runs the operator's commands on a closed cluster."""

    def __init__(self, cluster: Questions) -> None:
        self.cluster = cluster
        self.token = str(cluster.cli(*INVITE[1:]).stdout)
        for rule in RULES:
            cluster.cli(*rule[1:])

    def enrol(self, name: str) -> None:
        """Creates the identity `name`. Its mount needs the options that `join --mount` adds."""
        self.cluster.join(self.token, name)

    @staticmethod
    def prepare(point: Path) -> Path:
        """Runs root's command on a mounted host, and returns the service's directory."""
        run(*(word.replace(MOUNT_POINT, str(point)) for word in PREPARE))
        return point / SERVICE

    @contextlib.contextmanager
    def host(self, name: str, options: str = "rw") -> Iterator[LoggerMount]:
        assert isinstance(self.cluster, Cluster)
        self.enrol(name)
        with logger_mount(self.cluster, name, identity=name, options=options) as mount:
            self.prepare(mount.point)
            yield mount


@contextlib.contextmanager
def readme_fleet(chunkservers: int = 3, masters: int = 1) -> Iterator[tuple[Cluster, Fleet]]:
    """The cluster's one mount has the whole tree, for what an operator checks."""
    with contextlib.closing(Cluster(chunkservers, mounts=1, masters=masters)) as cluster:
        for parent in cluster.dir, cluster.m.parent:
            parent.chmod(0o755)
        if masters > 1:
            wait_until(lambda: cluster.all_masters_vote(masters), PATIENCE)
        yield cluster, Fleet(cluster)


def service_path(host: str, name: str = "app.log") -> str:
    """Returns the path in the cluster of a file of the service."""
    return f"{TOP}/{host}/{SERVICE}/{name}"


@contextlib.contextmanager
def acting_as(user: int) -> Iterator[None]:
    """Changes the user of this whole process and of its new children. The blocks may be nested."""
    before = os.getuid()
    os.setresuid(0, 0, 0)
    os.setresuid(user, user, 0)
    try:
        yield
    finally:
        os.setresuid(0, 0, 0)
        os.setresuid(before, before, 0)

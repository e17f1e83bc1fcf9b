"""A host of a closed cluster that joins with a token, and mounts with `logger`."""

import json
import subprocess
from typing import Any

from cluster import APPENDFS, STAGE, Cluster, environment
from harness.fleet import INVITE, TOP
from tools import run


def invite(cluster: Cluster, *options: str) -> str:
    return str(cluster.cli("admin", "invite", "mount", *options).stdout)


def invite_hosts(cluster: Cluster, directory: str = TOP, uses: int = 10, *more: str) -> str:
    """Returns the token of README.md, for tests that need other rules than its own."""
    words = [*INVITE[1:], *more]
    for option, value in ("--directory", directory), ("--uses", str(uses)):
        words[words.index(option) + 1] = value
    return str(cluster.cli(*words).stdout)


def invite_by_name(cluster: Cluster, name: str, directory: str = TOP) -> str:
    """Returns the token that gives a host an existing directory."""
    return invite_hosts(cluster, directory, 1, "--name", name)


def problems(cluster: Cluster, kind: str) -> str:
    return "\n".join(one["text"] for one in cluster.admin_status()["problems"]
                     if one["kind"] == kind)


class JoinedHost:
    """The test must unmount it. Hosts of one `name` need different `disk`s."""

    def __init__(self, cluster: Cluster, name: str, disk: str = "") -> None:
        self.cluster, self.name = cluster, name
        self.disk = cluster.dir / f"host-{disk or name}"
        self.point, self.spool = cluster.dir / "mnt" / self.disk.name, self.disk / "var" / "spool"
        self.spool.parent.mkdir(parents=True)
        self.point.mkdir(parents=True)

    def run(self, *command: object, **options: Any) -> subprocess.CompletedProcess[str]:
        settings = environment(APPENDFS_CONFIG_DIR=f"{self.disk}/etc",
                               XDG_CONFIG_HOME=f"{self.disk}/home")
        return run("unshare", "--uts", "sh", "-c", 'hostname "$0" && exec "$@"', self.name,
                   *command, env=settings, timeout=150, **options)

    def cli(self, *arguments: object, **options: Any) -> subprocess.CompletedProcess[str]:
        return self.run(APPENDFS, *arguments, **options)

    def join(self, token: str, *options: str) -> dict[str, Any]:
        joined: dict[str, Any] = json.loads(self.cli("join", "--json", *options,
                                                     input=token).stdout)
        return joined

    def mount(self, options: str = "rw") -> None:
        self.run(STAGE / "sbin" / "mount.appendfs", self.cluster.master, self.point, "-o",
                 f"logger,spool={self.spool},connect_timeout=60s,{options}")

    def start(self, token: str) -> "JoinedHost":
        self.join(token)
        self.mount()
        return self

    def log(self, text: str, name: str = "app.log") -> None:
        with open(self.point / name, "a", encoding="utf-8") as file:
            file.write(text)

    def run_hook(self, wait: str = "90s", check: bool = True) -> subprocess.CompletedProcess[str]:
        return self.cli("umount", "--wait", wait, self.point, check=check)

    def record(self, name: str = "") -> dict[str, Any]:
        """Returns its newest row in `admin identities`."""
        rows: list[dict[str, Any]] = self.cluster.json("admin", "identities")["identities"]
        return [row for row in rows if row["name"] == (name or self.name)][-1]

"""A closed cluster with the rules of README.md, whose three masters can be replaced."""

import contextlib
import functools
import itertools
import shutil
import signal
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from chaos.hosts import MASTER_PORT, Hosts
from cluster import APPENDFS, PATIENCE, STAGE, environment, mounts_below
from explore.habits.fleet import EXPIRY_RULE, ROTATION_RULE, TOP
from harness.master_data import master
from tools import run, wait_until

CHUNK_BYTES = 2 << 20
SILENCE_SECONDS = 5  # after which the leader reports a host


class Site(Hosts):
    """The servers, and a plain mount through which the oracle reads."""

    def __init__(self) -> None:
        super().__init__(3, 1, CHUNK_BYTES, masters=3, closed=True,
                         variables={"APPENDFS_SESSION_TIMEOUT": str(SILENCE_SECONDS)})
        self.token_options: tuple[str, ...] = ()
        self._master_numbers = itertools.count(len(self.masters) + 1)

    @property
    def observer(self) -> Path:
        return self.mount_points[0]

    def invite(self, *terms: str) -> str:
        return wait_until(lambda: self.cli("admin", "invite", *terms).stdout.strip(), PATIENCE)

    def invite_host(self, *terms: str) -> str:
        return self.invite("mount", "--directory", TOP, "--per-host", *terms, *self.token_options)

    @functools.cached_property
    def group_token(self) -> str:
        return self.invite_host("--uses", "100")

    def await_masters(self) -> None:
        wait_until(lambda: self.all_masters_vote(3) and self.leader(), PATIENCE, "3 masters vote")

    def kill(self, name: str) -> None:
        self.signal(name, signal.SIGKILL)
        self.wait_ended(name)

    def replace_master(self, old: str) -> str:
        """Follows docs/operations/high-availability.md, and returns the new master's address."""
        def remove_old() -> bool:
            if self.hosts[old].address in self.master_states():
                self.cli("admin", "masters", "remove", "--yes", self.hosts[old].address)
            return True

        new = f"master{next(self._master_numbers)}"
        address = f"{self.network.add_host(new)}:{MASTER_PORT}"
        self._add(new, "master", self.dir / new, address, [
            STAGE / "sbin" / "appendfs-master", "--data-dir", self.dir / new, "--listen", address,
            "--chunk-bytes", CHUNK_BYTES,
        ])
        self.hosts[new].variables = {"APPENDFS_JOIN": self.invite("master").partition("=")[2]}
        self.start(new)
        wait_until(lambda: self.master_states().get(address, {}).get("reachable"), PATIENCE,
                   f"{new} joins")
        wait_until(remove_old, PATIENCE, f"{old} is removed")
        self.masters[self.masters.index(old)] = new
        self.master = ",".join(self.hosts[name].address for name in self.masters)
        self.await_masters()
        self.network.unplug(old)
        self.kill(old)
        return address

    def restore(self, backup: Path, saved: Path) -> None:
        """Follows docs/operations/backup-restore.md, except for the hosts."""
        def invite(*terms: str) -> str:
            return wait_until(lambda: run(APPENDFS, "admin", "invite", *terms, env=local).stdout)

        def start_with_token(name: str, role: str) -> None:
            self.hosts[name].variables = {"APPENDFS_JOIN": invite(role).strip().partition("=")[2]}
            self.start(name)

        first, (observer,) = self.hosts[self.masters[0]], self.mounts
        local = environment(APPENDFS_MASTER=f"unix:{first.place}/admin.sock")
        self.signal(observer, signal.SIGTERM)
        self.wait_ended(observer)
        for name in self.masters:
            self.kill(name)
            shutil.rmtree(self.hosts[name].place)
        master("--data-dir", first.place, "--restore", backup)
        self.start(first.name)
        self.join(invite("operator"))
        for name in self.servers:
            self.kill(name)
            start_with_token(name, "server")
        wait_until(lambda: self.admin_status()["servers_alive"] == len(self.servers), PATIENCE)
        # Not retried: a second attempt would only complain about the files of the first.
        self.cli("admin", "restored", "--save-to", saved)
        self.kill(first.name)
        master("--data-dir", first.place, "--forget-unknown")
        self.start(first.name)
        for name in self.masters[1:]:
            start_with_token(name, "master")
        self.await_masters()
        self.join(invite("mount"), observer)
        self.start(observer)
        wait_until(lambda: mounts_below(self.observer), PATIENCE)
        self.cli("rotate", "--resume")
        self.cli("expire", "--resume", "--yes")  # a host may have grown past its limit meanwhile
        del self.group_token


@dataclass
class Fleet:
    cluster: Site


@contextlib.contextmanager
def running_fleet() -> Iterator[Fleet]:
    with contextlib.closing(Site()) as site:
        for command in (("mkdir", TOP), ROTATION_RULE, EXPIRY_RULE):
            site.cli(*command)
        yield Fleet(site)

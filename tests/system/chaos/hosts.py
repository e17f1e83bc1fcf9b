"""A cluster of real processes, each on a host of its own (chaos.network)."""

import contextlib
import os
import shutil
import signal
import subprocess
import tempfile
from dataclasses import dataclass, field
from pathlib import Path

from chaos.network import Network
from cluster import APPENDFS, STAGE, Questions, environment, live_clusters, mounts_below
from harness.disks import make_directory
from harness.fleet import TOP, Fleet
from harness.processes import children_of, pause
from tools import DIES_WITH_US, run, wait_until

MASTER_PORT, CHUNKSERVER_PORT = 9400, 9410
START_SECONDS = 60
DIRECTORY = "appendfs-chaos-run"
GUESTS_DIRECTORY = "/logs"
STOP_SECONDS = 90  # a mount waits 30 for what it has not shipped, a server syncs everything


def remove_leftovers():
    """Mounts and files of runs that were killed. Their processes have died with them."""
    for directory in Path(tempfile.gettempdir()).resolve().glob(f"{DIRECTORY}-*-*"):
        if not Path(f"/proc/{directory.name.split('-')[3]}").exists():
            remove(directory)


def remove(directory):
    for point in reversed(mounts_below(directory)):
        run("umount", "-l", point, check=False)
    shutil.rmtree(directory, ignore_errors=True)


def master_names(masters):
    return ["master"] if masters == 1 else [f"master{i + 1}" for i in range(masters)]


@dataclass
class Host:
    name: str
    role: str  # master, chunkserver or mount
    command: list
    place: Path  # its data directory or mount point
    address: str = ""  # HOST:PORT, of servers
    variables: dict[str, str] = field(default_factory=dict)  # beside the environment of all
    process: subprocess.Popen | None = None

    def alive(self):
        return self.process is not None and self.process.poll() is None


class Hosts(Questions):
    """The servers' programs are the stage's, or those in the directory `programs`. `variables`:
    more of their environment. `prepare(dir)` runs before the first start. `network(names)`
    makes what joins them. `closed`: who has no identity is refused, and the last mount is a guest,
    who has one directory and may only append. `spool`, `keeper`: each mount has one. `racks`:
    the number of racks over which the chunkservers are spread. Without `has_guest`, no mount is a
    guest. `on_network(namespace)` runs before the first start, with the file of the switch's.
    With `fleet`, the mounts are hosts of README.md; that needs `closed` and `spool`."""

    def __init__(
        self, chunkservers, mounts, chunk_bytes, programs=None, variables=None, prepare=None,
        network=Network, masters=1, closed=False, spool=False, keeper=True, racks=0,
        has_guest=True, mount_options=(), on_network=None, fleet=False,
    ):
        remove_leftovers()
        self.dir = make_directory(f"{DIRECTORY}-{os.getpid()}-")
        (self.dir / "log").mkdir()
        self._environment = environment(**(variables or {}))
        self.masters = master_names(masters)
        self.servers = [f"cs{i + 1}" for i in range(chunkservers)]
        self.racks = [self.servers[first::racks] for first in range(min(racks, chunkservers))]
        self.mounts = [f"mount{i + 1}" for i in range(mounts)]
        self.fleet = fleet
        has_guest &= not fleet
        self.guest = self.mounts[-1] if closed and has_guest and len(self.mounts) > 1 else None
        self.spool = spool
        self.keeper = keeper
        self._mount_options = ["logger", *mount_options] if fleet else mount_options
        self._top = TOP if fleet else GUESTS_DIRECTORY if self.guest else ""
        self.network = network([*self.masters, *self.servers, *self.mounts])
        self.hosts = {}
        live_clusters.append(self)
        try:
            if prepare:
                prepare(self.dir)
            self.network.make()
            self.enter = self.network.enter()
            if on_network:
                on_network(self.network.switch_file)
            self._plan(programs or STAGE / "sbin", chunk_bytes)
            if closed:
                self._let_all_in()
            self._start_all()
        except BaseException:
            self.close()
            raise

    def _plan(self, programs, chunk_bytes):
        addresses = [f"{self.network.addresses[name]}:{MASTER_PORT}" for name in self.masters]
        self.master = ",".join(addresses)
        for name, address in zip(self.masters, addresses):
            self._add(name, "master", self.dir / name, address, [
                programs / "appendfs-master", "--data-dir", self.dir / name,
                "--listen", address, "--chunk-bytes", chunk_bytes, "--closed=false",
                *([] if address == addresses[0] else ["--join", addresses[0]]),
            ])
        for name in self.servers:
            address = f"{self.network.addresses[name]}:{CHUNKSERVER_PORT}"
            self._add(name, "chunkserver", self.dir / name, address, [
                programs / "appendfs-chunkserver", "--data-dir", self.dir / name,
                "--listen", address, "--master", self.master,
                *(
                    f"--domain=rack=r{number},host={name}"
                    for number, rack in enumerate(self.racks, 1) if name in rack
                ),
            ])
        for name in self.mounts:
            point = self.dir / "mnt" / name
            point.mkdir(parents=True)
            # A guest's own directory is all that he knows.
            source = self.master if name == self.guest or self.fleet else self.master + self._top
            self._add(
                name, "mount", point, "",
                [
                    STAGE / "sbin" / "mount.appendfs", source, point, "--foreground",
                    *(["-o", f"spool={self.dir}/spool-{name}"] if self.spool else []),
                    "-o", ",".join(["keeper" if self.keeper else "nokeeper", *self._mount_options]),
                ],
            )

    def path(self, file):
        """Of what the mounts show as `file`."""
        return f"{self._top}/{file}"

    def _add(self, name, role, place, address, command):
        entered = [str(part) for part in (*DIES_WITH_US, *self.network.enter(name), *command)]
        self.hosts[name] = Host(name, role, entered, place, address)

    def _let_all_in(self):
        """The first master begins a closed cluster, and invites the others. A server whose disks
        were lost joins again."""
        first = self.hosts[self.masters[0]]
        for name in self.masters:
            self.hosts[name].command.remove("--closed=false")
        first.command.append("--closed")
        self.start(first.name)
        local = environment(APPENDFS_MASTER=f"unix:{first.place}/admin.sock")

        def invite(role, *how):
            return run(APPENDFS, "admin", "invite", role, *how, env=local).stdout.strip()

        def invite_servers():
            for_all = ("--uses", "1000", "--for", "7d")
            return {role: invite(role, *for_all) for role in ("master", "server")}

        as_guest = ("--directory", GUESTS_DIRECTORY, "--rights", "append", "--owner", "0:0")
        lines = wait_until(invite_servers, START_SECONDS, "the first master invites others")
        self.join(invite("operator"))
        token = Fleet(self).token if self.fleet else ""
        for host in self.hosts.values():
            if host.role == "mount":
                how = as_guest if host.name == self.guest else ()
                self.join(token or invite("mount", *how), host.name)
                host.variables = self.identity(host.name)
            elif host is not first:
                line = lines["server" if host.role == "chunkserver" else "master"]
                host.variables = {"APPENDFS_JOIN": line.partition("=")[2]}
                if host.role == "master":  # the line names whom it joins
                    at = host.command.index("--join")
                    del host.command[at : at + 2]

    def _start_all(self):
        for name in self.masters:
            self.start(name)
        wait_until(
            lambda: self.json("admin", "status", check=False), START_SECONDS, "the master answers"
        )
        if len(self.masters) > 1:
            wait_until(
                lambda: self.all_masters_vote(len(self.masters)), START_SECONDS,
                "every master has a vote",
            )
        for name in self.servers:
            self.start(name)

        wait_until(
            lambda: self.admin_status()["servers_alive"] == len(self.servers),
            START_SECONDS, "every chunkserver is there",
        )
        for name in self.mounts:
            self.start(name)
        wait_until(
            lambda: {str(point) for point in self.mount_points} <= set(mounts_below(self.dir)),
            START_SECONDS, "every mount is there",
        )
        if self.fleet:
            self.dir.chmod(0o755)
            for point in self.mount_points:
                Fleet.prepare(point)

    # --- processes -------------------------------------------------------------------------

    @property
    def mount_points(self):
        return [self.hosts[name].place for name in self.mounts]

    def start(self, name):
        """Unless it runs. Whether it is well shows later."""
        host = self.hosts[name]
        if host.alive():
            return
        with open(self.dir / "log" / f"{name}.log", "ab") as log:
            host.process = subprocess.Popen(
                host.command, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                env={**self._environment, **host.variables}, start_new_session=True,
            )

    def signal(self, name, number):
        """To a process that has ended: nothing."""
        if number in (signal.SIGSTOP, signal.SIGCONT):  # a keeper cannot forward SIGSTOP
            self.signal_daemon(name, number)
        elif self.hosts[name].alive():
            self.hosts[name].process.send_signal(number)

    def signal_daemon(self, name: str, number: int) -> None:
        if self.hosts[name].alive():
            # The daemon or its keeper may be ending at this moment.
            with contextlib.suppress(ProcessLookupError):
                for pid in self._daemons(name):
                    if number == signal.SIGSTOP:
                        pause(pid)
                    else:
                        os.kill(pid, number)

    def _daemons(self, name: str) -> list[int]:
        """The process that does the host's work. A keeper has none between two daemons."""
        host = self.hosts[name]
        has_keeper = self.keeper and host.role == "mount"
        return children_of(host.process.pid) if has_keeper else [host.process.pid]

    def wait_ended(self, name, seconds=STOP_SECONDS):
        wait_until(lambda: not self.hosts[name].alive(), seconds, f"{name} has ended")

    def stop(self):
        """In order, and orderly. The disks stay."""
        for names in (self.mounts, self.servers, self.masters):
            for name in names:
                self.signal(name, signal.SIGTERM)
                self.signal(name, signal.SIGCONT)
            for name in names:
                self.wait_ended(name)

    def name_of_server(self, address: str) -> str:
        return next(name for name, host in self.hosts.items() if host.address == address)

    def leader_host(self) -> str:
        """The name of the host of the leading master."""
        address = self.leader()
        assert address, "no master leads"
        return self.name_of_server(address)

    def close(self):
        """Whatever its state; nothing of it is left."""
        if self in live_clusters:
            live_clusters.remove(self)
        for host in self.hosts.values():
            if host.alive():
                host.process.kill()
            if host.process:
                host.process.wait(STOP_SECONDS)
        self.network.close()
        remove(self.dir)

    def abort_mounts(self):
        """Kills the mount daemons, so that nobody waits in the kernel for them."""
        for name in self.mounts:
            if name in self.hosts and self.hosts[name].alive():
                os.kill(self.hosts[name].process.pid, signal.SIGKILL)

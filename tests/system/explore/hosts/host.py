"""One installation of a host that logs: its disk, host name, network, mount and service."""

import contextlib
import json
import os
import shutil
import signal
import subprocess
from dataclasses import replace
from pathlib import Path

from cluster import APPENDFS, PATIENCE, STAGE, environment, mounts_below
from explore.habits.fleet import TOP
from explore.hosts.fleet import Site
from explore.hosts.oracle import Account, Standing
from explore.hosts.service import Service
from explore.storms.oracle import Ledger
from tools import DIES_WITH_US, daemon, run, wait_until

GUESTS = ("web2", "web5")  # restricted clients, as in docs/operations/autoscaling.md


class Host:
    def __init__(self, site: Site, name: str, machine: str, writers: list[str],
                 has_own_directory: bool) -> None:
        self.has_own_directory = has_own_directory
        self.name, self.machine, self.standing = name, machine, Standing.CONNECTED
        self.identity = ""  # its name in `admin identities`
        self.fstab = site.master  # the masters at the time of the installation
        self.is_cut_off = self.is_revoked = self.is_destroyed = False
        self.blocked: list[str] = []  # the servers whose packets do not reach this host
        self.ledgers = {writer: Ledger(f"{machine}/{writer}") for writer in writers}
        self.service: Service | None = None
        # A reinstalled host has the same paths as before.
        self.point, self._disk = site.dir / "mnt" / name, site.dir / name
        self._site, self.spool = site, self._disk / "spool"
        self._keeper: subprocess.Popen[bytes] | None = None
        self._environment = environment(APPENDFS_CONFIG_DIR=f"{self._disk}/etc",
                                        XDG_CONFIG_HOME=f"{self._disk}/home")
        site.network.add_host(machine)
        self._enter = (*site.network.enter(machine), "unshare", "--uts", "sh", "-c",
                       'hostname "$0" && exec "$@"', name)
        self._disk.mkdir()
        self.point.mkdir(exist_ok=True)

    @property
    def is_running(self) -> bool:
        return self._keeper is not None

    def account(self) -> Account:
        """Returns a snapshot, because the service keeps writing."""
        return Account(self.name, self.standing,
                       [replace(one, accepted=set(one.accepted)) for one in self.ledgers.values()])

    def cli(self, *arguments: object, **options: object) -> subprocess.CompletedProcess[str]:
        return run(*self._enter, APPENDFS, *arguments, env=self._environment, check=False,
                   timeout=2 * PATIENCE, **options)

    def join(self, is_locked_out: bool = False) -> None:
        """A host that is locked out gets its directory back with a token that names it."""
        rights = ("--rights", "append") if self.name in GUESTS else ()
        site = self._site
        token = site.group_token if self.has_own_directory else site.invite("mount", *rights)
        if is_locked_out and self.has_own_directory:
            token = site.invite_host("--name", self.identity)
        result = self.cli("join", "--json", input=token)
        assert result.returncode == 0, f"{self.name} cannot join: {result.stderr}"
        self.identity, self.is_revoked = json.loads(result.stdout)["name"], False

    def interrupt_import(self, data: bytes) -> None:
        """The pipe holds far less than `data`, so the copy has begun when it is killed."""
        with daemon(*self._enter, APPENDFS, "put", "-", "/import.log", env=self._environment,
                    stdin=subprocess.PIPE, stop_signal=signal.SIGKILL) as put:
            put.stdin.write(data)
            put.stdin.flush()

    def has_saved(self, master: str) -> bool:
        return any(master in file.read_text() for file in self._disk.glob("etc/identities/*.pem"))

    def can_boot_offline(self) -> bool:
        names = (self.spool / "names").read_text(errors="replace")
        return all(f"{writer}.log" in names for writer in self.ledgers)

    def boot(self) -> None:
        # A new lock file has the effect of a new boot id: the mount cannot resume its session.
        (self.spool / "lock").unlink(missing_ok=True)
        self.mount(self.spool)
        self.start_service()
        self.await_lines()

    def remount(self) -> None:
        """umount(8) returns while the old daemon still holds the spool."""
        assert self._keeper
        previous = self._keeper
        self.stop_service()
        wait_until(lambda: run("umount", self.point), PATIENCE)
        self.mount(self.spool)
        previous.wait(PATIENCE)
        self.start_service()

    def mount(self, spool: Path) -> None:
        patience = "1s" if self.is_cut_off else f"{PATIENCE}s"
        with open(self._site.dir / "log" / f"{self.machine}.log", "ab") as log:
            keeper = self._keeper = subprocess.Popen(
                [*DIES_WITH_US, *self._enter, STAGE / "sbin" / "mount.appendfs", "-F", self.fstab,
                 self.point, "-o", f"logger,spool={spool},connect_timeout={patience}"],
                env=self._environment, stdin=subprocess.DEVNULL, stderr=log, start_new_session=True)
        wait_until(lambda: mounts_below(self.point) or keeper.poll() is not None, 2 * PATIENCE)
        assert keeper.poll() is None, f"{self.name} cannot mount"
        wait_until(lambda: self.cli("mount-stats", self.point).returncode == 0, PATIENCE)

    def start_service(self) -> None:
        self.service = Service(self.point / ("" if self.has_own_directory else TOP[1:]),
                               self.ledgers)

    def await_lines(self) -> None:
        if self.service:
            self.service.await_lines()
            self._check_calls(self.service)

    def stop_service(self) -> None:
        service, self.service = self.service, None
        if service:
            service.stop()
            self._check_calls(service)

    def _check_calls(self, service: Service) -> None:
        assert not service.error or self.is_revoked, f"a call fails on {self.name}: {service.error}"

    def shut_down(self) -> None:
        """An ordinary shutdown, without the hook."""
        assert self._keeper
        self.stop_service()
        self._keeper.terminate()
        self._keeper.wait(PATIENCE)
        self.cut_power()

    def cut_power(self) -> None:
        keeper, service, self._keeper, self.service = self._keeper, self.service, None, None
        if keeper and keeper.poll() is None:
            os.killpg(keeper.pid, signal.SIGKILL)
            keeper.wait(PATIENCE)
        # The service ends first, or it would create its log in the bare mount point.
        with contextlib.ExitStack() as stack:
            if keeper:
                stack.callback(run, "umount", "--lazy", self.point, check=False)
            if service:
                service.stop()
        if keeper:  # the daemon may outlive its keeper for a moment
            run("flock", self.spool / "lock", "true", timeout=PATIENCE, check=False)

    def destroy(self) -> None:
        self.unplug()
        self.cut_power()
        shutil.rmtree(self._disk)
        self.is_destroyed = True

    def unplug(self) -> None:
        self._site.network.unplug(self.machine)
        self._unblock()
        self.is_cut_off = True
        self.mark_absent()

    def block_chunkservers(self) -> None:
        """Appends on established connections still arrive, but their acknowledgements do not."""
        self.blocked = list(self._site.servers)
        for server in self.blocked:
            self._site.network.block(server, self.machine)
        self.mark_absent()

    def reconnect(self) -> None:
        self._unblock()
        self._site.network.plug(self.machine)
        self.is_cut_off = False

    def _unblock(self) -> None:
        while self.blocked:
            self._site.network.unblock(self.blocked.pop(), self.machine)

    def mark_absent(self) -> None:
        if self.standing == Standing.CONNECTED:
            self.standing = Standing.ABSENT

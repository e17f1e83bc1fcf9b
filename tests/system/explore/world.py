"""One episode's cluster, programs and faults, together with the model of them."""

import ctypes
import errno
import json
import os
import shutil
import signal
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from archive.buckets import FakeBucket, write_archive_file
from chaos import slow_disks
from chaos.archive import ADDRESS
from chaos.faults import Injector
from chaos.hosts import DIRECTORY, Hosts
from chaos.plan import Fault
from cluster import APPENDFS, STAGE, environment, mounts_below
from explore.model import Model, Opening, Record, Rules
from explore.plan import LOGGER
from explore.program import Program
from tools import DIES_WITH_US, run

CLONE_NEWNET = 0x40000000
# The errors that say that a call has changed nothing, for a reason that a user can cause.
REFUSALS = {errno.ENOENT, errno.EEXIST, errno.EACCES, errno.EPERM, errno.EAGAIN, errno.ENOTEMPTY,
            errno.EDQUOT}
NO_ENTRY, REJECTED, UNHEALTHY = 3, 4, 7  # exit codes of appendfs(1)


class NotApplicable(Exception):
    """The step does nothing in the current state."""


@dataclass(eq=False)
class Writer:
    """A program that has a file open for appending."""

    program: Program
    descriptor: int
    opening: Opening
    unsynced: list[Record] = field(default_factory=list)
    size: int = 0  # from its last fstat
    has_lock: bool = False
    stream: threading.Thread | None = None
    is_streaming: bool = False

    def end_stream(self) -> None:
        self.is_streaming = False
        if self.stream:
            self.stream.join()


@dataclass
class Follower:
    """An `appendfs tail -F --cursor`, which may be stopped until the next check."""

    target: str
    output: Path
    process: subprocess.Popen[bytes] | None = None
    is_attached: bool = False  # it has printed the file that had the name at the last check
    was_stopped: bool = False
    may_repeat: bool = False  # an older file has been given the name
    rotated: list[Record] = field(default_factory=list)


class World:
    def __init__(self, features: frozenset[str], say: Callable[[str], None]) -> None:
        self.features, self.say, self.model = features, say, Model()
        self.scratch = Path(tempfile.mkdtemp(prefix=f"{DIRECTORY}-{os.getpid()}-"))
        self.archive_file = self.scratch / "archive.conf"
        self.site = self.scratch / "site"  # for data directories between two clusters
        self.site.mkdir()
        self.objects: dict[str, bytes] = {}
        self.damaged_objects: dict[str, bytes] = {}  # as they were before
        self.writers: dict[int, Writer] = {}  # by slot
        self.followers: dict[str, Follower] = {}
        self.removed_rules: dict[str, Rules] = {}  # by directory
        self.rotations = 0
        self.lost_servers: set[int] = set()
        self.has_dead_session = False
        self.is_in_doubt = False  # about a name or a rule; the episode then checks at once
        # Since the last check: for each fault, whether the cluster promises to work through it.
        self.faults: list[bool] = []
        self.last_fault_at = 0.0
        self._undos: list[Callable[[], None]] = []
        self._active: set[Fault] = set()
        self._timers: list[threading.Timer] = []
        # Servers die with the thread that has started them, so one thread does that for all faults.
        self._fault_thread = ThreadPoolExecutor(1)
        self._running = ExitStack()
        self._variables = slow_disks.prepare(self.scratch)

    # --- the cluster -----------------------------------------------------------------------------

    def start(self, masters: int, prepare: Callable[[Path], None] | None = None) -> None:
        has = self.features.__contains__
        implied = LOGGER if LOGGER <= self.features else frozenset()
        options = ["logger"] if implied else []
        options += [option for feature, option in (
            ("offline", "offline"), ("ack_commit", "ack=commit"), ("ack_spool", "ack=spool"),
            ("short_timeout", "timeout=4s"),
        ) if has(feature) and feature not in implied]
        archive = {"APPENDFS_ARCHIVE": str(self.archive_file)} if has("archive") else {}
        write_archive_file(self.archive_file, self.bucket_settings(ADDRESS))
        self.cluster = cluster = Hosts(
            4, 3 if has("guests") else 2, 64 << (10 if has("small_chunks") else 20),
            variables=self._variables | archive, prepare=prepare, masters=masters,
            closed=has("closed"), has_guest=has("guests"), spool=has("spool"),
            mount_options=options, on_network=self._serve_bucket,
        )
        self._running.callback(cluster.close)
        cluster.dir.chmod(0o755)
        self.injector = Injector(cluster, self, lambda text: self.say(f"    {text}"))
        for setting in ("park-after", "archive-period"):
            cluster.cli("admin", "config", "set", setting, "1s")

    @staticmethod
    def bucket_settings(address: tuple[str, int]) -> dict[str, str]:
        return {"endpoint": f"http://{address[0]}:{address[1]}", "bucket": "logs",
                "access-key": "key", "secret-key": "secret"}

    def _serve_bucket(self, switch: Path) -> None:
        def listen() -> FakeBucket:
            with open(switch, "rb") as namespace:
                assert ctypes.CDLL(None).setns(namespace.fileno(), CLONE_NEWNET) == 0
            return FakeBucket(ADDRESS)

        with ThreadPoolExecutor(1) as thread:  # only this thread enters the network
            self.bucket = thread.submit(listen).result()
        self.bucket.objects = self.objects
        self._running.enter_context(self.bucket.running())
        self._running.callback(self.bucket.responds.set)

    def stop(self) -> None:
        """Kills everything, and removes the cluster's directories."""
        for timer in self._timers:
            timer.cancel()
        self._fault_thread.submit(self._active.clear).result()
        self._undos.clear()
        self.end_followers()
        self._running.close()
        for slot in list(self.writers):
            self.drop_writer(slot)

    def close(self) -> None:
        self.stop()
        self._fault_thread.shutdown()
        shutil.rmtree(self.scratch, ignore_errors=True)

    @contextmanager
    def offline_bucket(self, objects: dict[str, bytes]) -> Iterator[Path]:
        """An archive file for commands that run outside the cluster's network."""
        bucket, file = FakeBucket(), self.scratch / "offline.conf"
        bucket.objects = objects
        write_archive_file(file, bucket.settings())
        with bucket.running():
            yield file

    @staticmethod
    def master_tool(*arguments: object, check: bool = True) -> subprocess.CompletedProcess[str]:
        return run(STAGE / "sbin" / "appendfs-master", *arguments, check=check,
                   env=environment(TZ="UTC"))

    def path(self, name: str) -> str:
        """The cluster's path of a name on the mounts."""
        return str(self.cluster.path(name))

    def operate(self, *arguments: object) -> str:
        """Runs an operator's command, and returns all that it has printed."""
        result = self.cluster.cli(*arguments, check=False)
        if result.returncode in (NO_ENTRY, REJECTED):
            raise NotApplicable(result.stderr.strip())
        if result.returncode not in (0, UNHEALTHY):
            # The command may also have left its session, for which the next leader waits.
            self.is_in_doubt = self.has_dead_session = True
            raise OSError(errno.EIO, f"appendfs {arguments[0]}: {result.stderr.strip()}")
        return str(result.stdout + result.stderr)

    def operate_as_root(self, *arguments: object) -> None:
        """On the leader's machine, which a cluster with retention requires for some commands."""
        cluster = self.cluster
        leader = cluster.leader_host() if len(cluster.masters) > 1 else cluster.masters[0]
        run(*cluster.enter, APPENDFS, "--master", f"unix:{cluster.hosts[leader].place}/admin.sock",
            *arguments, env=environment())

    def read_rules(self) -> Rules:
        rules: Rules = {}
        for feature, kind, fields in (
            ("expiry", "expire", ("after_seconds", "above_bytes")),
            ("archive", "archive", ("archived",)), ("retention", "retain", ("keep_seconds",)),
        ):
            if feature not in self.features:
                continue
            listing = self.cluster.cli(kind, "--json", check=False)
            if not listing.stdout:  # the oracle allows that only during a fault
                raise OSError(errno.EIO, f"appendfs {kind}: {listing.stderr.strip()}")
            for entry in json.loads(listing.stdout)["directories"]:
                limits = tuple(int(entry[name]) for name in fields)
                rules[kind, entry["path"].removeprefix(self.path(""))] = limits * any(limits)
        return rules

    # --- programs --------------------------------------------------------------------------------

    def mount_of(self, host: int) -> str:
        if host > len(self.cluster.mounts):
            raise NotApplicable("no such host")
        return str(self.cluster.mounts[host - 1])

    def is_guest(self, host: int) -> bool:
        return bool(self.mount_of(host) == self.cluster.guest)

    def program(self, host: int, user: int = 0) -> Program:
        mount = self.cluster.hosts[self.mount_of(host)]
        if not mount.alive() or not mounts_below(mount.place):
            raise NotApplicable("not mounted")
        return Program(mount.place, 0 if self.is_guest(host) else user)

    def drop_writer(self, slot: int) -> None:
        writer = self.writers.pop(slot)
        writer.end_stream()
        writer.program.kill()

    def resume_follower(self, follower: Follower) -> None:
        # A check does not wait for a resumed command, which gives up if a fault meets its start.
        has_given_up = follower.was_stopped and self.faults and follower.process and \
            (follower.process.poll() or 0) > 0
        if follower.process and not has_given_up:
            return
        cluster = self.cluster
        with open(follower.output, "ab") as lines, \
                open(cluster.dir / "log" / "followers.log", "ab") as errors:
            follower.process = subprocess.Popen(
                [*DIES_WITH_US, *cluster.enter, APPENDFS, "tail", "-qF", "-n", "+1",
                 "--cursor", f"{follower.output}.cursor", follower.target],
                stdout=lines, stderr=errors,
                env=environment(APPENDFS_MASTER=cluster.master, **cluster.identity()),
            )

    def end_followers(self) -> None:
        while self.followers:
            if process := self.followers.popitem()[1].process:
                process.kill()
                process.wait()

    @property
    def files(self) -> list[str]:
        """For the injector, which damages their chunks."""
        return [min(log.names) for log in self.model.logs
                if log.names and log.content and not log.may_expire]

    # --- faults ----------------------------------------------------------------------------------

    @property
    def promises_service(self) -> bool:
        """The cluster works through one tolerated fault, within the default timeout."""
        return not self.faults or self.faults == [True] and "short_timeout" not in self.features

    def disturb(self, undo: Callable[[], None] | None = None, is_tolerated: bool = False) -> None:
        """Notes a fault. The next check calls `undo` once all processes run again."""
        self.faults.append(is_tolerated)
        self.last_fault_at = time.time()
        self._undos += [undo] if undo else []

    def after(self, seconds: float, function: Callable[[], None]) -> None:
        self._timers.append(threading.Timer(seconds, self._fault_thread.submit, [function]))
        self._timers[-1].start()

    def inject(self, faults: list[Fault], is_tolerated: bool = False) -> None:
        """A tolerated fault that is alone lasts until the next check or the next fault."""
        def end(which: set[Fault]) -> None:
            for fault in which & self._active:
                self.injector.end(fault)
                self._active.remove(fault)

        def begin() -> None:
            busy = {(fault.name, fault.other) for fault in self._active}
            for fault in faults:
                if not busy & {(fault.name, fault.other), (fault.other, fault.name)}:
                    self.injector.begin(fault)
                    self._active.add(fault)

        self.disturb(is_tolerated=is_tolerated)
        self._fault_thread.submit(begin).result()
        if not self.promises_service:
            ending = set(self._active)
            self.after(faults[0].lasts, lambda: end(ending))

    def end_faults(self) -> None:
        for timer in self._timers:
            timer.cancel()
        self._fault_thread.submit(self.injector.end_all).result()
        self._active.clear()
        self.bucket.is_failing = False
        self.bucket.responds.set()

    def take_undos(self) -> list[Callable[[], None]]:
        undos, self._undos = self._undos, []
        return undos

    def kill(self, name: str) -> None:
        self.cluster.signal(name, signal.SIGKILL)
        self.cluster.wait_ended(name)

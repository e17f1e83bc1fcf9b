"""A cluster of real processes with real mounts, through `appendfs cluster`."""

import atexit
import contextlib
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from harness.disks import make_directory
from harness.processes import paused
from ports import first_port, give_back
from tools import run, wait_until

STAGE = Path(
    os.environ.get("APPENDFS_STAGE", Path(__file__).resolve().parents[2] / "build" / "stage")
).resolve()
APPENDFS = STAGE / "bin" / "appendfs"
ENGINE = STAGE / "lib" / "appendfs" / "appendfs-raft.so"  # of several masters
# Unlike the installed programs, this one and the three beside it obey APPENDFS_PROTOCOL.
EMULATING_APPENDFS = STAGE.parent / "tests" / "emulation" / "appendfs"

# Where programs keep names of clusters and identities, instead of /etc and ~, while tests run.
SAVED = Path(tempfile.gettempdir()) / f"appendfs-saved-{os.getpid()}"
atexit.register(shutil.rmtree, SAVED, ignore_errors=True)

removers: list[subprocess.Popen[bytes]] = []


def remove_later(directory):
    """Without waiting for it: that takes longer than to start a cluster on some disks."""
    removers.append(subprocess.Popen(["rm", "-rf", "--one-file-system", directory]))


@atexit.register
def await_removers():
    for remover in removers:
        remover.wait()


live_clusters: list["Questions"] = []  # for the watchdog and the reports of failed tests

# So many seconds are enough on any machine. What is waited for is seldom that far.
PATIENCE = 90


def environment(**more):
    """This process's environment without AppendFS settings of the user's."""
    kept = {name: value for name, value in os.environ.items() if not name.startswith("APPENDFS_")}
    saved = {"XDG_CONFIG_HOME": f"{SAVED}/own", "APPENDFS_CONFIG_DIR": f"{SAVED}/shared"}
    return {**kept, **saved, **more}


def mounts_below(directory):
    points = []
    # Names of others' mounts may have whatever else splitlines() takes for the end of a line.
    for line in Path("/proc/self/mountinfo").read_text(errors="replace").split("\n")[:-1]:
        point = line.split()[4].replace("\\040", " ")
        if point == str(directory) or point.startswith(f"{directory}/"):
            points.append(point)
    return points


class Questions:
    """What one asks a cluster of real processes with `appendfs`, whoever started it in
    the directory `dir`. `enter` goes before the command: how to get where it is reached."""

    dir: Path
    master: str
    enter: tuple[str, ...] = ()
    disturbed = False  # a process was killed, paused or started since all was well

    def identity(self, name="operator"):
        """The environment of the one called so in a closed cluster; in an open one of anybody."""
        file = self.dir / "identities" / f"{name}.pem"
        return {"APPENDFS_IDENTITY": str(file)} if file.exists() else {}

    def admission(self):
        """The environment of one more server, with which it is let in."""
        if not self.identity():
            return {}
        line = self.cli("admin", "invite", "server").stdout.strip()
        return {"APPENDFS_JOIN": line.partition("=")[2]}

    def join(self, line, name="operator"):
        """By an invitation; from then on there is `identity(name)`."""
        file = self.dir / "identities" / f"{name}.pem"
        run(
            *self.enter, APPENDFS, "join", "--name", name, input=line,
            env=environment(APPENDFS_IDENTITY=str(file)),
        )

    def cli(self, *arguments, check=True, timeout=90, **options):
        return run(
            *self.enter, APPENDFS, *arguments, check=check, timeout=timeout,
            env=environment(APPENDFS_MASTER=self.master, **self.identity()), **options,
        )

    def json(self, *arguments, check=True):
        said = self.cli(*arguments, "--json", check=check)
        assert said.stdout, said.stderr  # nothing: the master did not answer
        return json.loads(said.stdout)

    def admin_file(self, path):
        return self.json("admin", "file", path)

    def admin_status(self):
        return self.json("admin", "status", check=False)

    def settle(self):
        """Until all servers are back that there were, and the master knows what they have. So
        nobody finds a shared cluster as the test before has left it."""

        def all_are_back():
            status = self.admin_status()
            assert status["servers_alive"] == status["servers_known"] and not status["safe_mode"]
            return self.all_masters_vote()

        if self.disturbed:
            wait_until(all_are_back, PATIENCE, "the cluster is as before")
            self.disturbed = False

    # --- several masters ------------------------------------------------------

    def master_states(self):
        """As they see each other: address → what is told of it. Of a master alone: none."""
        return {one["address"]: one for one in self.json("admin", "masters")["masters"]}

    def leader(self):
        """The address of the one that leads; None: nobody does."""
        states = self.master_states()
        return next((address for address, one in states.items() if one["leads"]), None)

    def all_masters_vote(self, count=None):
        there = self.master_states().values()
        return (count is None or len(there) == count) and all(
            one["votes"] and one["reachable"] for one in there
        )

    # --- waiting ----------------------------------------------------------------

    def wait_healthy(self, timeout=PATIENCE):
        """Until every server is alive and no chunk is short of a replica. A disk that
        failed, or is full, stays a reason to look, and so does the spool of a killed mount."""

        def healthy():
            status = self.admin_status()
            assert status["health"] == "ok" or all(
                reason.startswith(("disk ", "usable space is low"))
                or "has no free space" in reason
                or re.match(r"\d+ spools? ", reason)
                for reason in status["reasons"]
            ), status
            return True

        wait_until(healthy, timeout, "a healthy cluster")

    def wait_safe_mode_left(self, timeout=PATIENCE):
        """Until the master knows what chunkservers have: before, it moves and forgets nothing."""
        wait_until(
            lambda: self.cli("admin", "safe-mode", check=False).returncode == 0, timeout,
            "the end of safe mode",
        )

    def logs(self, lines=40):
        """The end of every log, for the report of a failed test."""
        text = []
        for path in sorted((self.dir / "log").glob("*.log")):
            tail = path.read_text(encoding="utf-8", errors="replace").splitlines()[-lines:]
            text.append(f"--- {path}\n" + "\n".join(tail))
        return "\n".join(text)


class Cluster(Questions):
    """One cluster in a temporary directory of its own. M and M2 are two mounts of it.
    `prepare(dir)` runs before the first start; `settings` is in every process's environment.

    It is closed: who has no identity is refused. Programs that are started with `environment()`
    find one by themselves, as on a host that has joined."""

    def __init__(
        self, chunkservers=3, mounts=2, chunk_bytes=None, mount_options="", prepare=None, disks=1,
        racks=0, settings=None, masters=1, closed=True,
    ):
        self._settings = settings or {}
        self._port = first_port()
        self.dir = make_directory("appendfs-test-")
        self.mount_points = [self.dir / "mnt" / f"m{i + 1}" for i in range(mounts)]
        self._start_arguments = ["--chunkservers", str(chunkservers), "--port", str(self._port)]
        for point in self.mount_points:
            self._start_arguments += ["--mount", str(point)]
        if chunk_bytes:
            self._start_arguments += ["--chunk-bytes", str(chunk_bytes)]
        if mount_options:
            self._start_arguments += ["-o", mount_options]
        if disks > 1:
            self._start_arguments += ["--disks", str(disks)]
        if masters > 1:
            self._start_arguments += ["--masters", str(masters)]
        # Earlier releases create an open cluster by default. `None` leaves the choice to them.
        if closed is not None:
            self._start_arguments += ["--closed" if closed else "--closed=false"]
        if racks:
            self._start_arguments += ["--racks", str(racks)]
        live_clusters.append(self)
        try:
            if prepare:
                prepare(self.dir)
            self._save_identities()
            self._command("start", *self._start_arguments)
            self.master = self.status()["master"]
        except BaseException:
            self.close()
            raise

    def _save_identities(self):
        """Where `appendfs join` does, as links: commands are the operator's, mounts the host's."""
        for place, name in (("own/appendfs", "operator"), ("shared", "mount1")):
            link = SAVED / place / "identities" / f"{self.dir.name}.pem"
            link.parent.mkdir(parents=True, exist_ok=True)
            link.symlink_to(self.dir / "identities" / f"{name}.pem")

    def _forget_identities(self):
        """Also those that programs have saved, which name the master's port: the next cluster
        there would be called with them."""
        address = re.compile(rf":{self._port}\b")
        for saved in SAVED.glob("*/**/*.pem"):
            if saved.stem == self.dir.name or (
                not saved.is_symlink() and address.search(saved.read_text(errors="replace"))
            ):
                saved.unlink()

    def environment_of(self, user):
        """Of programs of somebody (a number) who is not root, and cannot read what is root's."""
        own = {"APPENDFS_MASTER": self.master}
        if self.identity():
            file = SAVED / f"of-{user}" / f"{self.dir.name}.pem"
            file.parent.mkdir(exist_ok=True)
            shutil.copy(self.identity("mount1")["APPENDFS_IDENTITY"], file)
            os.chown(file, user, -1)
            own["APPENDFS_IDENTITY"] = str(file)
        return environment(**own)

    # --- the whole ------------------------------------------------------------

    @property
    def m(self):
        return self.mount_points[0]

    @property
    def m2(self):
        return self.mount_points[1]

    def start(self):
        self._command("start")

    def grow_masters(self, count):
        """Others join the master that there is."""
        self._command("start", "--masters", str(count))
        self.master = self.status()["master"]

    def stop(self):
        self._command("stop")

    def status(self):
        return self._command("status", check=False)

    def close(self):
        """Stops everything whatever its state, and fails if something was left."""
        if self in live_clusters:
            live_clusters.remove(self)
        # The report of a failing test is made after this cleanup.
        if sys.exc_info()[0] not in (None, SystemExit):
            print(self.logs())
        stopped = None
        if (self.dir / "cluster.json").exists():
            stopped = run(
                APPENDFS, "cluster", "stop", "--dir", self.dir, check=False, timeout=150,
                env=environment(),
            )
        left = [point for point in mounts_below(self.dir) if "/mnt/" in point]
        for point in reversed(mounts_below(self.dir)):
            run("umount", "-l", point, check=False)
        remove_later(self.dir)
        self._forget_identities()
        give_back(self._port)
        assert not stopped or stopped.returncode == 0, stopped.stderr
        assert not left, f"still mounted after stop: {left}"

    # --- one process ------------------------------------------------------------

    def process(self, name):
        return next(p for p in self.status()["processes"] if p["name"] == name)

    def name_of_server(self, address):
        return next(p["name"] for p in self.status()["processes"] if p["address"] == address)

    def kill(self, name, signal_name="KILL"):
        self.disturbed = True
        return self._command("kill", name, "--signal", signal_name)

    def restart(self, name):
        self.disturbed = True
        return self._command("restart", name)

    def lose_power(self, *names):
        """Kills these servers, or all, at the same moment. `start` brings them back."""
        lost = [
            process for process in self.status()["processes"]
            if (process["name"] in names if names else process["role"] != "mount")
        ]
        self.disturbed = True
        for process in lost:
            os.kill(process["pid"], signal.SIGKILL)
        for process in lost:
            wait_until(lambda name=process["name"]: self.process(name)["state"] == "dead")

    @contextlib.contextmanager
    def servers_paused(self, role=None):
        """Stops all servers, or those of one role, with SIGSTOP while the block runs."""
        roles = [role] if role else ["master", "chunkserver"]
        self.disturbed = True
        with paused(*(one["pid"] for one in self.status()["processes"] if one["role"] in roles)):
            yield

    def sync_chunks(self):
        """Until all that was written is synced in the chunk files. Before, a server makes good
        from its journal what is damaged there, and nothing is lost."""
        for process in self.status()["processes"]:
            if process["role"] == "chunkserver":
                self.restart(process["name"])
        self.wait_healthy()

    # --- the command --------------------------------------------------------------

    def _command(self, verb, *arguments, check=True):
        program = EMULATING_APPENDFS if "APPENDFS_PROTOCOL" in self._settings else APPENDFS
        result = run(
            program, "cluster", verb, *arguments, "--dir", self.dir, "--json", check=check,
            timeout=150, env=environment(**self._settings),
        )
        return json.loads(result.stdout)

    # --- more mounts ---------------------------------------------------------------

    @contextlib.contextmanager
    def mounted(self, options="", subdirectory="", name="mount1"):
        """Another mount while the block runs (unless it unmounts it), by mount.appendfs as
        users call it. Its host has the identity `name`."""
        point = Path(tempfile.mkdtemp(prefix="m-", dir=self.dir / "mnt"))
        more = ["-o", options] if options else []
        run(
            STAGE / "sbin" / "mount.appendfs", self.master + subdirectory, point, *more,
            env=environment(**self.identity(name)),
        )
        try:
            yield point
        finally:
            if mounts_below(point):
                run("umount", point)
            wait_until(lambda: not mounts_below(point))

    def abort_mounts(self):
        """Kills the mount daemons, so that nobody waits in the kernel for them."""
        for process in json.loads((self.dir / "cluster.json").read_text())["processes"]:
            if process["role"] != "mount" or not process["pid"]:
                continue
            stat = Path(f"/proc/{process['pid']}/stat").read_text(encoding="utf-8")
            if int(stat.rsplit(")", 1)[1].split()[19]) == process["start_time"]:
                os.kill(process["pid"], signal.SIGKILL)

"""What a container engine does with a command line, as far as the tests need it: a network, a file
system, volumes, a user, and the names of the others."""

import os
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

from chaos.network import Network
from cluster import STAGE, Questions, environment, live_clusters, mounts_below
from containers.networks import bracketed
from harness.disks import make_directory
from tools import DIES_WITH_US, run, wait_until

ENTER = Path(__file__).with_name("enter.sh")
APPENDFS_USER = 9400  # as the Containerfile makes it
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin"
STOP_SECONDS = 60


@dataclass(frozen=True)
class Volume:
    name: str
    target: str
    propagation: str = "private"


@dataclass
class Container:
    command: list[str]
    names: list[str]  # by which others find it
    volumes: list[Volume] = field(default_factory=list)
    user: int = 0
    read_only: bool = False
    variables: Mapping[str, str] = field(default_factory=dict)


class Engine(Questions):
    """Runs containers on one node. `enter` is where the outside is: it reaches all of them."""

    def __init__(
        self, containers: dict[str, Container], masters: list[str], network: type[Network] = Network
    ) -> None:
        self.dir = make_directory("appendfs-containers-")
        self.dir.chmod(0o755)
        self._containers = containers
        self._network = network([f"c{number}" for number in range(len(containers))])
        self._hosts = dict(zip(containers, self._network.addresses))
        self._running: dict[str, subprocess.Popen[bytes]] = {}
        (self.dir / "log").mkdir()
        live_clusters.append(self)
        try:
            self._network.make()
            self.enter = self._network.enter()
            self.master = ",".join(f"{self.address(master)}:9400" for master in masters)
            (self.dir / "hosts").write_text("127.0.0.1 localhost\n" + "".join(
                f"{self.address(name).strip('[]')} {' '.join(one.names)}\n"
                for name, one in containers.items()
            ))
            self._node = self._make_node()
        except BaseException:
            self.close()
            raise

    def address(self, name: str) -> str:
        return bracketed(self._network.addresses[self._hosts[name]])

    def _make_node(self) -> subprocess.Popen[bytes]:
        """The mount namespace that all containers are started from. Volumes are shared in it, as
        systemd makes everything on a real node."""
        volumes = {volume.name for one in self._containers.values() for volume in one.volumes}
        script = ["set -e"]
        for volume in volumes:
            path = self.dir / "volumes" / volume
            path.mkdir(parents=True)
            os.chown(path, APPENDFS_USER, APPENDFS_USER)
            script += [f"mount --bind {path} {path}", f"mount --make-shared {path}"]
        script += [f"touch {self.dir}/node", "exec sleep infinity"]
        node = subprocess.Popen(
            [*DIES_WITH_US, "unshare", "--mount", "sh", "-c", "\n".join(script)],
            stdin=subprocess.DEVNULL,
        )
        self._running["node"] = node
        wait_until((self.dir / "node").exists, what="the node's volumes")
        return node

    def _line(self, name: str) -> list[str]:
        container = self._containers[name]
        root = Path(tempfile.mkdtemp(prefix="root-", dir=self.dir))
        volumes = [
            f"{self.dir}/volumes/{one.name}:{one.target}:{one.propagation}"
            for one in container.volumes
        ]
        return [str(part) for part in (
            *DIES_WITH_US, *self._network.enter(self._hosts[name]),
            "nsenter", f"--mount=/proc/{self._node.pid}/ns/mnt",
            "unshare", "--mount", "--uts", "--propagation", "unchanged",
            ENTER, root, STAGE, self.dir / "hosts", container.user,
            "yes" if container.read_only else "no", *volumes, "--",
            *container.command,
        )]

    def start(self, name: str) -> subprocess.Popen[bytes]:
        container = self._containers[name]
        with open(self.dir / "log" / f"{name}.log", "ab") as log:
            self._running[name] = subprocess.Popen(
                self._line(name), stdin=subprocess.DEVNULL, stdout=log,
                stderr=log, env=environment(**container.variables),
            )
        return self._running[name]

    def run(self, name: str) -> None:
        """To its end."""
        variables = environment(**self._containers[name].variables)
        run(*self._line(name), env=variables)

    def root(self, name: str) -> Path:
        """Its files, as seen from outside."""
        return Path(f"/proc/{self._running[name].pid}/root")

    def inside(self, name: str, *command: str) -> str:
        """In the one that runs."""
        root = self.root(name)
        enter = ("nsenter", f"--mount={root.parent}/ns/mnt", f"--net={root.parent}/ns/net")
        variables = {**self._containers[name].variables, "PATH": PATH}
        return str(run(*enter, "chroot", root, *command, env=variables).stdout)

    def stop(self, name: str, number: int = signal.SIGTERM) -> None:
        self._running[name].send_signal(number)
        self._running[name].wait(STOP_SECONDS)

    def close(self) -> None:
        """Whatever its state; nothing of it is left."""
        live_clusters.remove(self)
        for process in reversed(self._running.values()):
            if process.poll() is None:
                process.kill()
            process.wait(STOP_SECONDS)
        self._network.close()
        for point in reversed(mounts_below(self.dir)):
            run("umount", "-l", point, check=False)
        shutil.rmtree(self.dir, ignore_errors=True)

    def abort_mounts(self) -> None:
        """Kills everything, so that nobody waits in the kernel."""
        for process in self._running.values():
            process.kill()

"""A Debian system to install packages in: an overlay on this machine's or on a debootstrap tree,
with its own processes, mounts and network."""

import subprocess
from pathlib import Path
from typing import Any

from tools import DIES_WITH_US, run

# Its first process, whose number outside it tells before it sees no other. It ends with its input.
BOOT = """
set -e
cd "$1"
mkdir upper work root
mount -t overlay -o lowerdir="$2",upperdir=upper,workdir=work none root
mount --rbind /dev root/dev
read -r pid rest </proc/self/stat
mount -t proc none root/proc
[ -n "$3" ] || ip link set lo up
exec chroot root sh -c "echo $pid; exec cat"
"""


class Machine:
    def __init__(
        self, directory: Path, system: Path = Path("/"), network_of: int | None = None
    ) -> None:
        """With `network_of`, the machine shares the network of the process with that id."""
        self.root = directory / "root"
        network = ("nsenter", f"--target={network_of}") if network_of else ("unshare",)
        self._first = subprocess.Popen(
            [*DIES_WITH_US, *network, "--net", "unshare", "--mount", "--pid", "--fork",
             "--kill-child", "bash", "-c", BOOT, "boot", directory, system, str(network_of or "")],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
        )
        assert self._first.stdout
        pid = self._first.stdout.readline().strip()
        assert pid, "no machine: the kernel or the container allows no overlay or no namespaces"
        self.pid = int(pid)
        self._enter = ("nsenter", "--target", pid, "--mount", "--net", "--pid", "--root", "--wd")

    def run(self, *command: str | Path, **options: Any) -> str:
        """What the command prints."""
        options.setdefault("timeout", 120)
        return run(*self.enter(*command), **options).stdout

    def enter(self, *command: str | Path) -> list[str]:
        return [*self._enter, *map(str, command)]

    def shell(self, script: str) -> str:
        return self.run("bash", "-ec", script)

    def start(self, *command: str) -> "Daemon":
        return Daemon(self, command)

    def upload(self, file: Path) -> str:
        """Copies a file into the machine, and returns its path there."""
        self.run("cp", "/dev/stdin", f"/tmp/{file.name}", input=file.read_bytes(), text=False)
        return f"/tmp/{file.name}"

    def apt_install(self, *packages: str | Path) -> None:
        """Installs packages by name or from files. apt uses the host's network."""
        names = [self.upload(one) if isinstance(one, Path) else one for one in packages]
        apt = [*(word for word in self._enter if word != "--net"),
               "env", "DEBIAN_FRONTEND=noninteractive", "apt-get", "-qy"]
        run(*apt, "update", timeout=300)
        run(*apt, "install", "--no-install-recommends", "-oDpkg::Options::=--force-unsafe-io",
            *names, timeout=600)

    def has(self, path: str) -> bool:
        return self.run("bash", "-c", '[ ! -e "$0" ] || echo yes', path) != ""

    def close(self) -> None:
        self._first.kill()
        self._first.wait()


class Daemon:
    """A program that runs in a machine, and ends with it at the latest."""

    def __init__(self, machine: Machine, command: tuple[str, ...]) -> None:
        self._machine = machine
        self._process = subprocess.Popen(
            machine.enter("sh", "-c", 'echo $$; exec "$@" >&2', "sh", *command),
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True,
        )
        assert self._process.stdout
        self.pid = self._process.stdout.readline().strip()  # in there

    def stop(self) -> None:
        self._machine.run("kill", self.pid)
        assert self._process.wait(60) == 0

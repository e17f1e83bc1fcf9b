"""Machines that boot systemd in a container, on a private network.

They share a read-only /usr, which is this machine's with the stage on top. Their /etc is nearly
empty, so none of this machine's services starts.
"""

import contextlib
import os
import re
import shlex
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

from chaos.network import Network
from cluster import PATIENCE, STAGE
from harness.processes import children_of
from tools import DIES_WITH_US, HERE, bash, run, wait_until

CHECKOUT = HERE.parents[1]
BOOT_UNITS = ("systemd-journald.", "systemd-journald-dev-log.", "systemd-sysusers.")
Result = subprocess.CompletedProcess[str]


def own_cgroups() -> list[Path]:
    """Returns this process's cgroup in each hierarchy in which systemd tracks processes."""
    own = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().split())
    places = (("", ""), ("unified", ""), ("systemd", "name=systemd"))
    paths = [Path(f"/sys/fs/cgroup/{top}{own[name]}") for top, name in places if name in own]
    return [path for path in paths if os.access(path / "cgroup.procs", os.W_OK)]


class Machine:
    def __init__(self, name: str, directory: Path, network: Network) -> None:
        self.name, self.root = name, directory / name
        self._directory, self._network = directory, network
        self._id = f"appendfs-test-{os.getpid()}-{name}"
        self._cgroups = [parent / self._id for parent in own_cgroups()]
        self._container: subprocess.Popen[bytes] | None = None
        self.enter: list[str] = []

    def install(self, image: Path) -> None:
        run("cp", "--archive", "--one-file-system", image, self.root)
        run("mount", "--bind", self._directory / "usr", self.root / "usr")

    def install_debian(self, image: Path) -> None:
        """Gives the machine a Debian system of its own, with the stage and its libraries."""
        run("cp", "--archive", "--one-file-system", image, self.root)
        shutil.copy(self._directory / "base/etc/hosts", self.root / "etc/hosts")
        (self.root / "etc/hostname").write_text(self.name + "\n")
        for files in "logtail", "logwatch":
            shutil.copytree(STAGE / "share" / files, self.root / "usr/share" / files,
                            dirs_exist_ok=True)
        shutil.copy(self._directory / "units/lib/systemd/system/appendfs-journal@.service",
                    self.root / "usr/lib/systemd/system")
        for program in "bin/appendfs", "sbin/mount.appendfs":
            shutil.copy(STAGE / program, self.root / "usr" / program)
            for library in re.findall(r"=> (/\S+)", run("ldd", STAGE / program).stdout):
                # Like the packages, the programs get Debian's libgcc_s and not the compiler's.
                if library.startswith(("/lib/", "/usr/lib/")) and not os.path.lexists(
                        f"{self.root}{library}"):
                    shutil.copy(library, f"{self.root}{library}")

    def boot(self) -> None:
        def has_booted() -> bool:
            children = children_of(container.pid)
            names = [Path(f"/proc/{child}/comm").read_text() for child in children]
            assert names == ["systemd\n"], console.read_text()
            self.enter = ["nsenter", f"--target={children[0]}", "--all", "--root", "--wd", "env",
                          "-i", "HOME=/root", "PATH=/usr/sbin:/usr/bin"]
            state = self.shell("systemctl is-system-running --wait", check=False).stdout
            return state.strip() in ("running", "degraded")

        script = ""
        for cgroup in self._cgroups:  # two instances of systemd cannot share one
            cgroup.mkdir()
            script += f"echo $$ >{shlex.quote(str(cgroup))}/cgroup.procs; "
        console = self._directory / f"{self.name}.console"
        with open(console, "ab") as output:
            container = self._container = subprocess.Popen([
                *DIES_WITH_US, "sh", "-ec", script + 'exec "$@"', "sh", "systemd-nspawn", "--boot",
                f"--directory={self.root}", f"--machine={self._id}", f"--hostname={self.name}",
                f"--network-namespace-path={self._network.file_of(self.name)}", "--bind=/dev/fuse",
                "--register=no", "--keep-unit", "--kill-signal=SIGKILL", "--link-journal=no",
                "--resolv-conf=off", "--timezone=off", "--console=read-only",
            ], stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True)
        wait_until(has_booted, PATIENCE, f"{self.name} boots")

    def shell(self, script: str, **options: object) -> Result:
        assert self.enter, f"{self.name} is off"
        options.setdefault("input", "")
        return run(*self.enter, "bash", "-e", "-o", "pipefail", "-c", script, timeout=2 * PATIENCE,
                   **options)

    def begin_shutdown(self) -> None:
        self.shell("systemctl start --no-block poweroff.target", check=False)  # it may be killed

    def await_off(self) -> None:
        assert self._container
        self._container.wait(2 * PATIENCE)
        self._container, self.enter = None, []
        for cgroup in self._cgroups:
            wait_until(lambda: run("find", cgroup, "-type", "d", "-delete"))

    def cut_power(self) -> None:
        if self._container:
            self._container.terminate()
            self.await_off()


class Machines:
    def __init__(self, directory: Path, network: Network) -> None:
        self.network, self._directory = network, directory
        self.all = {name: Machine(name, directory, network) for name in network.addresses}
        self._mount_usr()
        self._make_base_image()

    def __getitem__(self, name: str) -> Machine:
        return self.all[name]

    def start(self, name: str, image: str = "base") -> Machine:
        """`image` may be the name of a machine that is off."""
        self[name].install(self._directory / image)
        self[name].boot()
        return self[name]

    def type_on(self, name: str, script: str) -> str:
        """Runs each program of the script on that machine, and stands in for ssh.

        The shell itself runs outside, because one container cannot enter another.
        """
        cases = "".join(f'{one.name}) shift; {shlex.join(one.enter)} sh -c "$*";; '
                        for one in self.all.values() if one.enter)
        return bash(f"""
            outer_path=$PATH PATH=/nonexistent
            ssh() {{ local PATH=$outer_path; case $1 in {cases} *) return 255;; esac; }}
            command_not_found_handle() {{ ssh {name} "${{@@Q}}"; }}
            {script}""", cwd=self._directory, timeout=4 * PATIENCE, input="").stdout

    def _mount_usr(self) -> None:
        # The stage's own units name the programs by their path in the checkout.
        top, sources = self._directory / "units", CHECKOUT / "packaging" / "systemd"
        for directory in ("units/lib/systemd/system", "units/lib/sysusers.d", "usr"):
            (self._directory / directory).mkdir(parents=True)
        for unit in sources.glob("*.service.in"):
            text = re.sub("@(s?bin)dir@", r"/usr/\1", unit.read_text())
            (top / "lib/systemd/system" / unit.stem).write_text(text)
        shutil.copy(sources / "appendfs.sysusers", top / "lib/sysusers.d/appendfs.conf")
        run("mount", "-t", "overlay", "-o", f"lowerdir={top}:{STAGE}:/usr", "none",
            self._directory / "usr")

    def _make_base_image(self) -> None:
        root = self._directory / "base"
        for directory in ("etc/systemd/system", "usr", "root", "var/spool", "var/tmp"):
            (root / directory).mkdir(parents=True)
        for link in ("bin", "sbin", "lib", "lib64"):
            (root / link).symlink_to(f"usr/{link}")
        for name in ("passwd", "group"):
            shutil.copy(f"/usr/share/base-passwd/{name}.master", root / "etc" / name)
        for name in ("machine-id", "fstab"):
            (root / "etc" / name).touch()
        addresses = {"localhost": "127.0.0.1", **self.network.addresses}
        (root / "etc/hosts").write_text("".join(f"{at} {name}\n" for name, at in addresses.items()))
        (root / "etc/nsswitch.conf").write_text("hosts: files\n")
        # Debian enables this target, which mounts the _netdev lines of fstab, in /etc.
        wanted = root / "etc/systemd/system/multi-user.target.wants/remote-fs.target"
        wanted.parent.mkdir()
        wanted.symlink_to("/usr/lib/systemd/system/remote-fs.target")
        for target in ("sysinit", "sockets", "timers", "multi-user", "graphical"):
            for unit in Path("/usr/lib/systemd/system").glob(f"{target}.target.wants/*"):
                mask = root / "etc/systemd/system" / unit.name
                if not unit.name.startswith(BOOT_UNITS) and not mask.is_symlink():
                    mask.symlink_to("/dev/null")


@contextlib.contextmanager
def machines_named(names: list[str], directory: Path) -> Iterator[Machines]:
    with contextlib.ExitStack() as stack:
        network = stack.enter_context(contextlib.closing(Network(names)))
        network.make()
        # Immutable directories vanish with a tmpfs, even if the test is killed.
        run("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", directory)
        stack.callback(run, "umount", "--lazy", directory)
        machines = Machines(directory, network)
        for machine in machines.all.values():
            stack.callback(machine.cut_power)
        yield machines

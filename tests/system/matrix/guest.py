"""A virtual machine with systemd, and a closed cluster outside it, in a private network."""

import contextlib
import os
import subprocess
from pathlib import Path

from cluster import APPENDFS, STAGE, environment
from harness.checkout import CHECKOUT
from tools import daemon, run, wait_until

IMAGE = CHECKOUT / "build-guest"  # made by tools/dev/guest_image.sh
HOST = "192.0.2.1"
MASTER = f"{HOST}:9400"
SECONDS = 400  # for anything that the guest does, because its CPU may be emulated
# With random addresses, the emulator would translate the libraries again for each process.
KERNEL_OPTIONS = (
    "console=ttyS0 quiet net.ifnames=0 panic=-1 norandmaps mitigations=off no_timer_check "
    "cryptomgr.notests audit=0 lsm=yama"
)


class Guest:
    """The guest reaches only the cluster. A power cut loses what it has not sent to its disk."""

    def __init__(self, directory: Path, kernel: str) -> None:
        self._directory = directory
        (self._kernel,) = (IMAGE / "kernels").glob(f"{kernel}.*")
        self._network = f"appendfs-guest-{os.getpid()}"
        self.enter = ("ip", "netns", "exec", self._network)
        self._servers = contextlib.ExitStack()
        self._machine: subprocess.Popen[bytes] | None = None
        run("qemu-img", "create", "-f", "qcow2", "-F", "raw", "-b", IMAGE / "disk.raw",
            directory / "disk")
        run("ip", "netns", "add", self._network)
        for command in (
            "link set lo up", "tuntap add tap0 mode tap", f"address add {HOST}/24 dev tap0",
            "link set tap0 up",
        ):
            run("ip", "-n", self._network, *command.split())

    def close(self) -> None:
        self.cut_power()
        self.stop_cluster()
        run("ip", "netns", "delete", self._network)

    def cli(self, *arguments: str, **options: object) -> str:
        settings = environment(
            APPENDFS_MASTER=MASTER, APPENDFS_IDENTITY=str(self._directory / "operator.pem")
        )
        return str(run(*self.enter, APPENDFS, *arguments, env=settings, **options).stdout)

    def invite(self, role: str) -> str:
        socket = f"unix:{self._directory}/master/admin.sock"
        return self.cli("--master", socket, "--identity", "none", "admin", "invite", role)

    def start_cluster(self) -> None:
        def serve(program: str, name: str, port: int, *arguments: object) -> None:
            self._servers.enter_context(daemon(
                *self.enter, STAGE / "sbin" / program, "--data-dir", self._directory / name,
                "--listen", f"{HOST}:{port}", "--advertise", f"{HOST}:{port}", "--http", "none",
                *arguments, env=environment(APPENDFS_MASTER=MASTER),
            ))

        serve("appendfs-master", "master", 9400, "--closed")
        token = wait_until(lambda: self.invite("operator"))
        if not (self._directory / "operator.pem").exists():
            self.cli("join", input=token)
        for number in 1, 2, 3:
            join = self._directory / f"join{number}"
            join.touch(0o600)
            join.write_text(self.invite("server"))
            serve("appendfs-chunkserver", f"cs{number}", 9400 + 10 * number,
                  "--domain", f"host=cs{number}", "--join", join)
        wait_until(lambda: "3 of 3 alive" in self.cli("admin", "status", check=False))

    def stop_cluster(self) -> None:
        self._servers.close()

    def _ssh(self, *options: str) -> list[str]:
        return [
            *self.enter, "ssh", "-F", "none", "-i", str(IMAGE / "key"), "-o", "BatchMode=yes",
            "-o", f"UserKnownHostsFile={IMAGE}/known_hosts", "-o", "ConnectTimeout=30",
            "-o", "KexAlgorithms=curve25519-sha256", "-o", f"ControlPath={self._directory}/ssh",
            *options, "root@192.0.2.2",
        ]

    def forward_socket(self, path: str, to: Path) -> None:
        """Makes a Unix socket in the guest that leads to one outside it."""
        run(*self._ssh("-O", "cancel", "-R", f"{path}:{to}"), check=False)
        self.shell(f"rm -f {path}")
        run(*self._ssh("-O", "forward", "-R", f"{path}:{to}"), timeout=SECONDS)

    def boot(self, memory: str = "1G", second_disk: Path | None = None) -> None:
        disks = [self._directory / "disk", *([second_disk] if second_disk else [])]
        self._machine = subprocess.Popen([
            *self.enter, "qemu-system-x86_64", "-nodefaults", "-display", "none", "-no-reboot",
            "-accel", "tcg", "-cpu", "Westmere", "-m", memory, "-append", KERNEL_OPTIONS,
            "-kernel", self._kernel / "vmlinuz", "-initrd", self._kernel / "initramfs",
            *(word for disk in disks for word in ("-drive", f"file={disk},if=virtio,cache=unsafe")),
            "-netdev", "tap,id=net,ifname=tap0,script=no,downscript=no",
            "-device", "virtio-net-pci,netdev=net,romfile=", "-device", "virtio-rng-pci",
            "-serial", f"file:{self._directory}/console",
        ])
        # All commands share one login session, because a login takes seconds.
        wait_until(
            lambda: subprocess.call(self._ssh("-MNf"), stdin=subprocess.DEVNULL,
                                    stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) == 0,
            SECONDS, "the guest boots",
        )
        self.shell("systemctl is-system-running --wait || true")

    def shell(self, script: str, **options: object) -> str:
        """Runs the script as root, and returns its standard output and standard error."""
        options.setdefault("input", "")
        said = run(*self._ssh(), f"set -e; exec 2>&1; {script}", timeout=SECONDS, **options)
        return str(said.stdout)

    def install(self, package: Path) -> str:
        self.shell("cat >package.deb", input=package.read_bytes(), text=False)
        return self.shell("dpkg -i package.deb")

    def cut_power(self) -> None:
        run(*self._ssh("-O", "exit"), check=False)
        if self._machine:
            self._machine.kill()
            self._machine.wait()

    def shut_down(self) -> None:
        assert self._machine
        self.shell("systemctl reboot", check=False)  # QEMU exits in place of the restart
        self._machine.wait(SECONDS)
        self.cut_power()

"""Podman in namespaces of its own, so that it leaves the machine's containers, firewall and cgroups
alone. Its containers can reach only each other and the test."""

import contextlib
import json
import os
import shlex
import shutil
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from tools import DIES_WITH_US, daemon, run, wait_until

# The address at which containers reach the programs that a test starts with `enter_network`.
HOST = "192.0.2.1"

# These settings need no systemd, and no higher limits than the test itself has.
CONTAINERS_CONF = """
[containers]
cgroups = "disabled"
default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
log_driver = "k8s-file"
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
runtime = "crun"
[network]
network_backend = "netavark"
network_config_dir = "{directory}/networks"
"""
STORAGE_CONF = """
[storage]
driver = "overlay"
graphroot = "{directory}/storage"
runroot = "/run/containers/storage"
"""
START_SCRIPT = f"""
ip link set lo up
ip address add {HOST}/32 dev lo
# Without udev, the bridge's MAC address changes as containers come and go. Unless the bridge
# announces that, the other containers lose their DNS server until their ARP entries expire.
echo 1 >/proc/sys/net/ipv4/conf/all/arp_notify
# This file may be a symlink into /run.
resolver=$(realpath /etc/resolv.conf)
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /dev/shm
# crun does not support the hybrid cgroup layout that the machine may have.
mount -t cgroup2 -o ro cgroup2 /sys/fs/cgroup
[ -e "$resolver" ] || install -D /dev/null "$resolver"
mount --bind resolv.conf "$resolver"
exec catatonit -- podman system service --time=0 "$DOCKER_HOST"
"""


class Podman:
    """Commands run in `directory`, which also holds the images and the volumes."""

    def __init__(self, directory: Path, environment: dict[str, str], pid: int) -> None:
        self.directory, self._environment = directory, environment
        namespaces = f"/proc/{pid}/ns"
        self.enter_network = ("nsenter", f"--net={namespaces}/net")
        self._enter_others = (
            "nsenter", f"--mount={namespaces}/mnt", f"--cgroup={namespaces}/cgroup",
            f"--pid={namespaces}/pid_for_children", f"--wdns={directory}",
        )

    def shell(self, script: str, **options: Any) -> str:
        """Returns the output without the carriage returns of a container's terminal."""
        if "input" not in options:
            options["stdin"] = subprocess.DEVNULL
        return str(run(
            *self.enter_network, *self._enter_others, "sh", "-ec", script,
            env=self._environment, timeout=600, **options,
        ).stdout)

    def run(self, *arguments: object, **options: Any) -> str:
        return self.shell(shlex.join(["podman", *map(str, arguments)]), **options)

    def build(self, command: str, base: Path) -> None:
        """Runs a `podman build` command on the tree `base` instead of a registry's image. Only this
        step uses the machine's network, because apt needs the Debian mirror."""
        self.shell(f"tar -C {shlex.quote(str(base))} -c . | podman import - localhost/base")
        resolver = self.directory / "resolv.conf"
        isolated = resolver.read_text()
        resolver.write_text(Path("/etc/resolv.conf").read_text())
        *words, context = shlex.split(command)
        try:
            # With the default isolation, a build ignores `cgroups = "disabled"`.
            run(
                *self._enter_others, *words, "--isolation=chroot", "--network=host", "--pull-never",
                "--build-arg", "BASE=localhost/base", context, env=self._environment, timeout=1800,
            )
        finally:
            resolver.write_text(isolated)

    def inspect(self, container: str) -> dict[str, Any]:
        return dict(json.loads(self.run("container", "inspect", container))[0])

    def address(self, container: str) -> str:
        (network,) = self.inspect(container)["NetworkSettings"]["Networks"].values()
        return str(network["IPAddress"])

    def fetch(self, url: str) -> str:
        return self.shell(f"curl -fsS --max-time 10 {shlex.quote(url)}")

    def save_log(self, container: str, directory: Path) -> None:
        log = self.shell(f"podman logs {container} 2>&1", check=False)
        (directory / f"{container}.log").write_text(log)

    def save_logs(self, directory: Path) -> None:
        for name in self.run("ps", "--all", "--format={{.Names}}").split():
            self.save_log(name, directory)

    def remove_all_but_images(self) -> None:
        self.run("pod", "rm", "--all", "--force", "--time=0")
        self.run("rm", "--all", "--force", "--time=0")
        self.run("volume", "prune", "--force")
        self.run("network", "prune", "--force")


@contextlib.contextmanager
def isolated_podman(directory: Path) -> Iterator[Podman]:
    """Leaving the block ends the PID namespace, and thereby all containers."""
    (directory / "containers.conf").write_text(CONTAINERS_CONF.format(directory=directory))
    (directory / "storage.conf").write_text(STORAGE_CONF.format(directory=directory))
    (directory / "resolv.conf").write_text(f"nameserver {HOST}\n")
    socket = directory / "api.sock"
    environment = {
        "PATH": os.environ["PATH"], "HOME": str(directory), "DOCKER_HOST": f"unix://{socket}",
        "CONTAINERS_CONF": f"{directory}/containers.conf",
        "CONTAINERS_STORAGE_CONF": f"{directory}/storage.conf",
    }
    try:
        with daemon(
            *DIES_WITH_US, "unshare", "--cgroup", "--net", "--mount", "--pid", "--mount-proc",
            "--kill-child", "sh", "-ec", START_SCRIPT,
            cwd=directory, env=environment, stop_signal=signal.SIGKILL,
        ) as process:
            wait_until(socket.exists, what="Podman's API socket")
            yield Podman(directory, environment, process.pid)
    finally:
        shutil.rmtree(directory / "storage", ignore_errors=True)

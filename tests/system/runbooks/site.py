"""The machines of docs/operations/install.md, with a service that logs on each web host."""

import json
from pathlib import Path
from typing import Any

from cluster import PATIENCE
from harness.fleet import service_path
from installation.machines import Machines
from runbooks import service
from runbooks.runbook import Runbook
from tools import wait_until

MASTERS, SERVERS, WEBS = ([f"{kind}{n}" for n in (1, 2, 3)] for kind in ("m", "s", "web"))
SPARES = ["m4", "s4", "web7", "bucket"]
MASTER_DATA, SERVER_DATA = "/var/lib/appendfs/master", "/var/lib/appendfs/chunkserver"
UNIT = """
[Unit]
RequiresMountsFor=/mnt/logs
[Service]
User=www-data
StateDirectory=app
ExecStart=python3 /etc/service.py
"""


class Site:
    def __init__(self, machines: Machines) -> None:
        self.machines = machines
        for name in MASTERS + SERVERS + WEBS:
            machines.start(name)
        self.type(Runbook("install", "Start the cluster").script)
        self.await_masters(MASTERS)
        self.await_ok()
        for heading in "Mount the filesystem", "Rotate and expire the logs", "Prepare for failures":
            self.type(Runbook("install", heading).script)
        for name in WEBS:
            machines[name].shell("cat >/etc/service.py", input=Path(service.__file__).read_text())
            machines[name].shell("cat >/etc/systemd/system/app.service", input=UNIT)
        self.on(WEBS, "systemctl start app")
        self.rotate()

    def type(self, script: str) -> str:
        """Runs an operator's commands on m1, from where ssh reaches the other machines."""
        return self.machines.type_on("m1", script)

    def on(self, names: str | list[str], script: str) -> str:
        return "".join(self.machines[name].shell(script).stdout
                       for name in ([names] if isinstance(names, str) else names))

    def ask(self, arguments: str) -> Any:
        result = self.machines["m1"].shell(f"appendfs {arguments} --json", check=False)
        assert result.stdout, result.stderr
        return json.loads(result.stdout)

    def name_at(self, address: str) -> str:
        host = address.rpartition(":")[0]
        names = {at: name for name, at in self.machines.network.addresses.items()}
        return str(names.get(host, host))

    def server(self, number: int) -> str:
        (address,) = (one["address"] for one in self.ask("admin servers")
                      if one["server_id"] == number)
        return self.name_at(address)

    def masters_with(self, field: str) -> list[str]:
        return sorted(self.name_at(one["address"]) for one in self.ask("admin masters")["masters"]
                      if one["reachable"] and one[field])

    def leader(self) -> str:
        return str(wait_until(lambda: self.masters_with("leads"), PATIENCE)[0])

    def await_masters(self, names: list[str]) -> None:
        wait_until(lambda: self.masters_with("votes") == names, PATIENCE, f"{names} vote")

    def await_ok(self) -> None:
        wait_until(lambda: self.on("m1", "appendfs admin status"), PATIENCE, "health is ok")

    def await_output(self, command: str, text: str, machine: str = "m1") -> None:
        def has_text() -> bool:
            result = self.machines[machine].shell(command, check=False)
            assert text in " ".join((result.stdout + result.stderr).split()), result
            return True

        wait_until(has_text, PATIENCE, f"'{command}' prints '{text}'")

    def enrol_hosts_again(self) -> None:
        self.type(Runbook("backup-restore", "Restore from a backup").blocks[-1])

    def add_chunkserver(self) -> None:
        self.machines.start("s4")
        self.type(Runbook("install", "Start the cluster").lines[-1].replace("s1 s2 s3", "s4"))
        wait_until(lambda: self.ask("admin status")["servers_known"] == 4, PATIENCE)

    def synced(self, host: str) -> int:
        return int(self.on(host, f"wc -c <{service.COUNT}"))

    def await_logging(self) -> None:
        """Waits until the cluster has a new line of each host."""
        for host in WEBS:
            line = f"{host} {wait_until(lambda: self.synced(host)) + 1}"
            wait_until(lambda: self.on("m1", f"appendfs grep '^{line}$' '{service_path(host)}*'"),
                       PATIENCE, f"the cluster has '{line}'")

    def rotate(self) -> bool:
        self.await_logging()
        for host in WEBS:
            assert self.ask(f"rotate {service_path(host)} --now")["rotated_path"]
        self.await_logging()
        return True

    def unmount(self) -> None:
        self.on(WEBS, "systemctl is-active app; systemctl stop app; umount /mnt/logs")

    def mount(self) -> None:
        self.on(WEBS, "mount /mnt/logs; systemctl start app")

    def final_lines(self) -> list[str]:
        """Checks that logging and rotation still work, and stops the services."""
        self.rotate()
        self.on(WEBS, "systemctl is-active app; systemctl stop app; "
                      "appendfs umount --wait 90s /mnt/logs")
        self.await_ok()
        wait_until(lambda: self.on("m1", "appendfs admin fsck --read"), PATIENCE)
        logs = (f"'{service_path(host)}.*' {service_path(host)}" for host in WEBS)
        return self.on("m1", f"appendfs cat {' '.join(logs)}").splitlines()

    def take_refused(self) -> list[str]:
        find = "find /var/spool -path '*/refused/shop*' -exec cat {} ';' -delete"
        return self.on(WEBS, find).splitlines()

    def written_lines(self) -> list[str]:
        return [f"{host} {number}" for host in WEBS for number in range(self.synced(host))]

    def check(self) -> None:
        """No service has seen an error, and each host's log has its lines once and in order."""
        assert self.final_lines() == self.written_lines()

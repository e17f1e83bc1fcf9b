"""Runs the Compose commands of docs/containers.md as they are written."""

import json
import re
from pathlib import Path
from typing import Any

from matrix.podman import Podman
from tools import wait_until

PAGE = (Path(__file__).resolve().parents[3] / "docs/containers.md").read_text(encoding="utf-8")
(BUILD_COMMAND,) = re.findall(r"^    (podman build .*)", PAGE, re.M)
DEFINITION, UP, AWAIT_MOUNT, APPEND, READ = re.findall(r"^    (compose\b.*)", PAGE, re.M)
TASKS = dict(re.findall(r"^\| (.*) \| `(compose .*)` \|$", PAGE, re.M))


class Compose:
    def __init__(self, podman: Podman, program: str) -> None:
        self.podman = podman
        self._definition = DEFINITION.replace("podman-compose", program)

    def run(self, command: str) -> str:
        """Callers check the effect, because podman-compose exits with 0 after a failure."""
        return self.podman.shell(f"{self._definition}\n{command}")

    def container(self, service: str) -> str:
        label = f"--filter=label=com.docker.compose.service={service}"
        return self.podman.run("ps", "--all", "--quiet", label).strip()

    def in_client(self, script: str, *options: str) -> str:
        return self.podman.run("exec", *options, self.container("client"), "sh", "-ec", script)

    def admin(self, command: str) -> Any:
        return json.loads(self.in_client(f"appendfs admin {command} --json"))

    def await_health(self) -> None:
        """Waits until the cluster can lose any one server."""
        for number in (1, 2, 3):
            chunkserver = self.podman.address(self.container(f"chunkserver{number}"))
            for url in (f"localhost:940{number}/readyz/member", f"{chunkserver}:9411/readyz"):
                wait_until(lambda: self.podman.fetch(url), 180, url)
        wait_until(lambda: "health: ok" in self.in_client("appendfs admin status"), 180, "health")

    def replace(self, service: str) -> None:
        old = self.container(service)
        assert self.podman.inspect(old)["RestartCount"] == 0, f"{service} has crashed"
        before = self.podman.address(old)
        self.run(TASKS["replace a container"].replace("master1", service))
        assert self.podman.address(self.container(service)) != before

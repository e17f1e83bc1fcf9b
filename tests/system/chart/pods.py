"""Runs the command lines of an installed chart with their users and volumes, each in its own mount
and network namespace, beside a real kube-apiserver. No kubelet and no CSI sidecar runs."""

import base64
import contextlib
import dataclasses
import json
import shutil
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from chaos.network import Network
from chart.api_server import ApiServer, api_server
from chart.helm import render
from containers import manifests
from containers.engine import Container, Engine, Volume
from containers.manifests import NAMESPACE, Object, of_kind
from tools import run, wait_until

MASTERS = [f"appendfs-master-{number}" for number in range(3)]


def containers_of(objects: list[Object], api: dict[str, str]) -> dict[str, Container]:
    containers = {}
    for stateful in of_kind(objects, "StatefulSet").values():
        containers.update(manifests.pods(stateful))
    pod = of_kind(objects, "StatefulSet")["appendfs-master"]["spec"]["template"]
    for name in MASTERS:
        tokens = manifests.container(name, pod, pod["spec"]["containers"][1], [f"{name}-tokens"])
        containers[f"{name}-tokens"] = dataclasses.replace(tokens, variables=api)
    for name, one in (of_kind(objects, "DaemonSet") | of_kind(objects, "Deployment")).items():
        pod = one["spec"]["template"]
        containers[name] = manifests.container(name, pod, pod["spec"]["containers"][0], [name])
    # Sees the mounts that reach the node, as the container runtime does.
    containers["host"] = Container(
        ["sleep", "infinity"], ["host"], [Volume("kubelet", "/kubelet", "slave")]
    )
    return containers


@dataclasses.dataclass
class Pods:
    engine: Engine
    server: ApiServer
    names: list[str]

    def start(self) -> None:
        account = self.engine.dir / "volumes" / "account"
        token = self.server.kubectl("-n", NAMESPACE, "create", "token", "appendfs-master").stdout
        (account / "token").write_text(token)
        (account / "namespace").write_text(NAMESPACE)
        shutil.copy(self.server.certificate, account / "ca.crt")
        self.tokens()
        for name in self.names:
            self.engine.start(name)

    def stop(self) -> None:
        for name in self.names:
            self.engine.stop(name)

    def tokens(self) -> dict[str, str]:
        """Returns the token of each role, after copying it to its volume as kubelet does."""
        tokens = {}
        for secret in self.server.get("-n", NAMESPACE, "secrets")["items"]:
            name = secret["metadata"]["name"]
            if not name.startswith("appendfs-token-"):
                continue
            line = self.engine.dir / "volumes" / name / "line"
            text = base64.b64decode(secret.get("data", {}).get("line", "")).decode()
            line.with_name("new").write_text(text)
            line.with_name("new").replace(line)
            tokens[name.rpartition("-")[2]] = text
        return tokens

    def wait_until(self, condition: Callable[[], Any]) -> Any:
        return wait_until(lambda: self.tokens() and condition(), 120, str(condition))

    def admin(self, *arguments: str) -> str:
        """Runs a command in the leader's pod."""
        for name in MASTERS:
            with contextlib.suppress(AssertionError):
                return self.engine.inside(name, "appendfs", "admin", "--local", *arguments)
        raise AssertionError(f"no master has run {arguments}")

    def servers(self) -> list[Object]:
        return list(json.loads(self.admin("servers", "--json")))

    def await_ready(self, name: str, probe: str) -> None:
        url = f"http://{self.engine.address(name)}:{probe}"
        self.wait_until(lambda: run(*self.engine.enter, "curl", "-fsS", "--noproxy", "*", url))

    def await_cluster(self) -> str:
        """Returns the cluster's UUID."""
        self.wait_until(lambda: sum(one["alive"] for one in self.servers()) == 3)
        files = [self.engine.dir / "volumes" / f"data-{name}/master/cluster" for name in MASTERS]
        for name in MASTERS:
            self.await_ready(name, "9401/readyz/member")
        (uuid,) = {file.read_text() for file in files}
        return uuid


@contextlib.contextmanager
def idle_pods(directory: Path, network: type[Network] = Network) -> Iterator[Pods]:
    api = {"KUBERNETES_SERVICE_HOST": network.observer}
    containers = containers_of(render(), api)
    with contextlib.closing(Engine(containers, MASTERS, network)) as engine:
        with api_server(directory, api["KUBERNETES_SERVICE_HOST"], engine.enter) as server:
            api["KUBERNETES_SERVICE_PORT"] = str(server.port)
            yield Pods(engine, server, list(containers))

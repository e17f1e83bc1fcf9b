"""A real kube-apiserver with RBAC and Pod Security admission. It has no nodes or controllers."""

import contextlib
import json
import secrets
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from ports import free_port
from tools import DIES_WITH_US, daemon, run, wait_until


class ApiServer:
    def __init__(self, directory: Path) -> None:
        self._directory = directory

    def kubectl(self, *arguments: str, **options: Any) -> subprocess.CompletedProcess[str]:
        return run(
            "kubectl", f"--kubeconfig={self._directory}/kubeconfig",
            f"--cache-dir={self._directory}/cache", *arguments, **options,
        )

    def helm(self, *arguments: str, **options: Any) -> subprocess.CompletedProcess[str]:
        return run("helm", f"--kubeconfig={self._directory}/kubeconfig", *arguments, **options)

    def add_namespace(self, name: str, level: str) -> None:
        self.kubectl("create", "namespace", name)
        self.kubectl("label", "namespace", name, f"pod-security.kubernetes.io/enforce={level}")
        self.kubectl("-n", name, "create", "serviceaccount", "default")


@contextlib.contextmanager
def api_server(directory: Path) -> Iterator[ApiServer]:
    etcd, peer = (f"http://127.0.0.1:{free_port()}" for _ in range(2))
    port, token = free_port(), secrets.token_hex()
    (directory / "tokens").write_text(f"{token},admin,admin,system:masters\n")
    run("openssl", "genrsa", "-out", directory / "accounts.key", "2048")
    (directory / "kubeconfig").write_text(json.dumps({
        "apiVersion": "v1", "kind": "Config", "current-context": "test",
        "clusters": [{"name": "test", "cluster": {
            "server": f"https://127.0.0.1:{port}", "certificate-authority": "apiserver.crt",
        }}],
        "users": [{"name": "test", "user": {"token": token}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
    }))
    commands = [
        ["etcd", "--data-dir=etcd", f"--listen-client-urls={etcd}",
         f"--advertise-client-urls={etcd}", f"--listen-peer-urls={peer}",
         f"--initial-advertise-peer-urls={peer}", f"--initial-cluster=default={peer}"],
        ["kube-apiserver", f"--etcd-servers={etcd}", "--bind-address=127.0.0.1",
         "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none",
         f"--secure-port={port}", "--cert-dir=.", "--token-auth-file=tokens",
         "--authorization-mode=RBAC", "--enable-admission-plugins=PodSecurity",
         "--allow-privileged", "--service-account-issuer=https://localhost",
         "--service-account-key-file=accounts.key",
         "--service-account-signing-key-file=accounts.key"],
    ]
    with contextlib.ExitStack() as stack:
        log = stack.enter_context(open(directory / "log", "wb"))
        for command in commands:
            stack.enter_context(daemon(
                *DIES_WITH_US, *command, cwd=directory, stdout=log, stderr=log,
                stop_signal=signal.SIGKILL,
            ))
        server = ApiServer(directory)
        wait_until(lambda: server.kubectl("get", "--raw=/readyz"), 120, f"the server of {log.name}")
        yield server

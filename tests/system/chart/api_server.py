"""A real kube-apiserver with RBAC, Node authorization and Pod Security admission."""

import contextlib
import json
import secrets
import signal
import subprocess
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from containers.manifests import NODE, Object
from containers.networks import bracketed
from ports import free_port
from tools import DIES_WITH_US, daemon, run, wait_until

# As in some managed clusters, pods of the system priority classes need a quota.
ADMISSION = """
apiVersion: apiserver.config.k8s.io/v1
kind: AdmissionConfiguration
plugins:
  - name: ResourceQuota
    configuration:
      apiVersion: apiserver.config.k8s.io/v1
      kind: ResourceQuotaConfiguration
      limitedResources:
        - resource: pods
          matchScopes:
            - {scopeName: PriorityClass, operator: In, values: [system-cluster-critical]}
            - {scopeName: PriorityClass, operator: In, values: [system-node-critical]}
"""


class ApiServer:
    """It has no controllers unless they are started. `enter` leads to its network namespace."""

    def __init__(self, directory: Path, address: str, enter: Sequence[str]) -> None:
        self.directory, self.address, self.port = directory, address, free_port()
        self.certificate = directory / "apiserver.crt"
        self._enter = enter
        self._tokens = {"admin": secrets.token_hex(), "node": secrets.token_hex()}
        self._processes = contextlib.ExitStack()

    def start(self) -> None:
        etcd, peer = (f"http://127.0.0.1:{free_port()}" for _ in range(2))
        (self.directory / "tokens").write_text(
            f"{self._tokens['admin']},admin,admin,system:masters\n"
            f"{self._tokens['node']},system:node:{NODE},node,system:nodes\n"
        )
        run("openssl", "genrsa", "-out", self.directory / "accounts.key", "2048")
        (self.directory / "kubeconfig").write_text(self.kubeconfig("admin"))
        (self.directory / "admission.yaml").write_text(ADMISSION)
        services = "2001:db8:1::/112" if ":" in self.address else "10.0.0.0/24"
        self.spawn(
            "etcd", "--data-dir=etcd", f"--listen-client-urls={etcd}",
            f"--advertise-client-urls={etcd}", f"--listen-peer-urls={peer}",
            f"--initial-advertise-peer-urls={peer}", f"--initial-cluster=default={peer}",
        )
        self.spawn(
            "kube-apiserver", f"--etcd-servers={etcd}", f"--bind-address={self.address}",
            f"--advertise-address={self.address}", "--endpoint-reconciler-type=none",
            f"--secure-port={self.port}", "--cert-dir=.", "--token-auth-file=tokens",
            "--authorization-mode=Node,RBAC", "--admission-control-config-file=admission.yaml",
            f"--service-cluster-ip-range={services}",
            "--enable-admission-plugins=NodeRestriction,PodSecurity", "--allow-privileged",
            "--service-account-issuer=https://localhost", "--service-account-key-file=accounts.key",
            "--service-account-signing-key-file=accounts.key",
        )
        wait_until(lambda: self.kubectl("get", "--raw=/readyz"), 120, f"{self.directory}/log")

    def start_controllers(self) -> None:
        options = ("--kubeconfig=kubeconfig", "--leader-elect=false", "--secure-port=0")
        self.spawn("kube-scheduler", *options)
        # An emulated node can be silent for minutes.
        self.spawn(
            "kube-controller-manager", *options, f"--root-ca-file={self.certificate}",
            "--service-account-private-key-file=accounts.key", "--node-monitor-grace-period=20m",
        )

    def start_quota_controller(self) -> None:
        """A quota admits no pod until this controller has counted its usage."""
        self.spawn(
            "kube-controller-manager", "--kubeconfig=kubeconfig", "--leader-elect=false",
            "--secure-port=0", "--controllers=resourcequota",
        )

    def close(self) -> None:
        self._processes.close()

    def spawn(self, *command: object) -> None:
        """Runs a program in the server's directory and network until the server closes."""
        with open(self.directory / "log", "ab") as log:
            self._processes.enter_context(daemon(
                *DIES_WITH_US, *self._enter, *command, cwd=self.directory, stdout=log, stderr=log,
                stop_signal=signal.SIGKILL,
            ))

    def kubeconfig(self, user: str) -> str:
        """For a file beside the server's certificate."""
        return json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {
                "server": f"https://{bracketed(self.address)}:{self.port}",
                "certificate-authority": self.certificate.name,
            }}],
            "users": [{"name": "test", "user": {"token": self._tokens[user]}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
        })

    def kubectl(self, *arguments: str, **options: Any) -> subprocess.CompletedProcess[str]:
        return run(
            *self._enter, "kubectl", f"--kubeconfig={self.directory}/kubeconfig",
            f"--cache-dir={self.directory}/cache", *arguments, **options,
        )

    def helm(self, *arguments: str, **options: Any) -> subprocess.CompletedProcess[str]:
        return run(
            *self._enter, "helm", f"--kubeconfig={self.directory}/kubeconfig", *arguments, **options
        )

    def get(self, *arguments: str) -> Object:
        return dict(json.loads(self.kubectl("get", *arguments, "-ojson").stdout))

    def add_namespace(self, name: str, level: str) -> None:
        self.kubectl("create", "namespace", name)
        self.kubectl("label", "namespace", name, f"pod-security.kubernetes.io/enforce={level}")
        self.kubectl("-n", name, "create", "serviceaccount", "default")


@contextlib.contextmanager
def api_server(
    directory: Path, address: str = "127.0.0.1", enter: Sequence[str] = ()
) -> Iterator[ApiServer]:
    with contextlib.closing(ApiServer(directory, address, enter)) as server:
        server.start()
        yield server

"""Runs the pods of an API server under Podman, in the place of kubelet and the cluster's DNS."""

import base64
import json
import os
import shutil
import signal
from pathlib import Path

from chart.api_server import ApiServer
from containers.manifests import NAMESPACE, Object, expand
from matrix.podman import Podman

NETWORK = "pods"


def security_options(context: Object) -> list[str]:
    options = [f"--user={context['runAsUser']}:{context['runAsGroup']}"]
    options += [f"--cap-drop={name}" for name in context["capabilities"]["drop"]]
    if context["readOnlyRootFilesystem"]:
        # Kubernetes adds no writable /tmp or /run.
        options += ["--read-only", "--read-only-tmpfs=false"]
    if not context["allowPrivilegeEscalation"]:
        options.append("--security-opt=no-new-privileges")
    return options


class PodmanPods:
    """Only containers of `image` run. Each pod counts as having a node of its own."""

    def __init__(self, podman: Podman, server: ApiServer, image: str) -> None:
        self._podman, self._server, self._image = podman, server, image
        self._volumes = server.directory / "volumes"
        podman.run("network", "create", NETWORK)

    def containers(self, pod: Object) -> dict[str, Object]:
        return {
            f"{pod['metadata']['name']}-{one['name']}": one
            for one in pod["spec"]["containers"] if one["image"] == self._image
        }

    def start(self, pod: Object) -> None:
        name, spec = pod["metadata"]["name"], pod["spec"]
        aliases = []
        if "subdomain" in spec:
            short = f"--network-alias={spec['hostname']}.{spec['subdomain']}"
            aliases = [short, f"{short}.{NAMESPACE}.svc"]
        self._podman.run(
            "pod", "create", f"--name={name}", f"--infra-name={name}-infra", "--share-parent=false",
            f"--network={NETWORK}", *aliases,
        )
        volumes = {one["name"]: self._prepare_volume(pod, one) for one in spec["volumes"]}
        self.update_secrets()
        for container, one in self.containers(pod).items():
            variables = self._variables(name, one)
            command = [expand(word, variables) for word in one["command"]]
            mounts = [
                f"--volume={volumes[mount['name']]}:{mount['mountPath']}:"
                + ("ro" if mount.get("readOnly") else "rw") for mount in one["volumeMounts"]
            ]
            self._podman.run(
                "run", "--detach", "--pull=never", f"--pod={name}", f"--name={container}", *mounts,
                *security_options(spec["securityContext"] | one["securityContext"]),
                *(f"--env={key}={value}" for key, value in variables.items()),
                f"--entrypoint={json.dumps(command)}", self._image,
            )

    def remove(self, pod: Object) -> None:
        """Each program is PID 1, so it ignores SIGTERM unless it has a handler."""
        containers = self.containers(pod)
        grace = pod["spec"]["terminationGracePeriodSeconds"]
        self._podman.run("stop", f"--time={grace}", *containers)
        for name in containers:
            self._podman.save_log(name, self._server.directory)
            code = self._podman.inspect(name)["State"]["ExitCode"]
            assert code in (0, 128 + signal.SIGTERM), name
        self._podman.run("pod", "rm", "--force", pod["metadata"]["name"])

    def address(self, pod: Object) -> str:
        return self._podman.address(f"{pod['metadata']['name']}-infra")

    def passes_probes(self, pod: Object) -> bool:
        self.update_secrets()
        address = self.address(pod)
        for name, one in self.containers(pod).items():
            assert self._podman.inspect(name)["State"]["Running"], name
            ports = {port["name"]: port["containerPort"] for port in one.get("ports", [])}
            for request in (one[key]["httpGet"] for key in one if key.endswith("Probe")):
                self._podman.fetch(f"{address}:{ports[request['port']]}{request['path']}")
        return True

    def update_secrets(self) -> None:
        for secret in self._server.get("-n", NAMESPACE, "secrets")["items"]:
            directory = self._volumes / secret["metadata"]["name"]
            if directory.exists():
                for key, value in secret.get("data", {}).items():
                    (directory / ".new").write_bytes(base64.b64decode(value))
                    (directory / ".new").replace(directory / key)

    def own_volume(self, pod: Object, name: str) -> Path:
        """The path is short enough for a Unix socket."""
        return self._volumes / f"{pod['metadata']['uid'][:8]}-{name}"

    def _prepare_volume(self, pod: Object, volume: Object) -> Path:
        if "secret" in volume:
            path = self._volumes / volume["secret"]["secretName"]
        elif "persistentVolumeClaim" in volume:
            path = self._volumes / volume["persistentVolumeClaim"]["claimName"]
        else:
            path = self.own_volume(pod, volume["name"])
        path.mkdir(parents=True, exist_ok=True)
        # As with kubelet, root owns the volume, and the pod has access through its fsGroup.
        os.chown(path, 0, pod["spec"]["securityContext"]["fsGroup"])
        path.chmod(0o2777 if "emptyDir" in volume else 0o2775)
        if "projected" in volume:
            account = pod["spec"]["serviceAccountName"]
            token = self._server.kubectl("-n", NAMESPACE, "create", "token", account).stdout
            (path / "token").write_text(token)
            (path / "namespace").write_text(NAMESPACE)
            shutil.copy(self._server.certificate, path / "ca.crt")
        return Path(path)

    def _variables(self, pod: str, container: Object) -> dict[str, str]:
        fields = {"metadata.name": pod, "metadata.namespace": NAMESPACE, "spec.nodeName": pod}
        return {
            "KUBERNETES_SERVICE_HOST": self._server.address,
            "KUBERNETES_SERVICE_PORT": str(self._server.port),
        } | {
            one["name"]: one.get("value") or fields[one["valueFrom"]["fieldRef"]["fieldPath"]]
            for one in container.get("env", [])
        }

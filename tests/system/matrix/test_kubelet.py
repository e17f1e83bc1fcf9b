"""The chart's node pods and restricted application pods under a real kubelet in the guest. The
control plane, the AppendFS servers and the driver's controller run outside it."""

import contextlib
import json
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from chart.api_server import ApiServer, api_server
from chart.helm import RELEASE
from containers.manifests import NAMESPACE, NODE, Object
from csi.client import ControllerClient
from csi.driver import PROGRAM
from matrix.guest import HOST, MASTER, Guest
from matrix.kubelet_node import KubeletNode
from matrix.sidecars import DRIVER, ControllerSidecars, registrar
from tools import wait_until

pytestmark = pytest.mark.seconds(3600)

IMAGE, REGISTRAR_IMAGE = "registry.example/appendfs:test", "registry.example/registrar:test"
APPS = "apps"
POD_SECONDS = 900
# Appends numbers through one descriptor, and exits after an error.
WRITER = """
exec 3>>/logs/app.log; trap exit TERM; n=0
while echo $((n += 1)) >&3; do sleep 1; done; exit 1
"""


def eventually(condition: Callable[[], Any], what: str) -> Any:
    return wait_until(condition, POD_SECONDS, what)


class Kubernetes:
    def __init__(self, directory: Path, guest: Guest, server: ApiServer) -> None:
        self.guest, self.server = guest, server
        self.node = KubeletNode(guest, server, directory, {IMAGE, REGISTRAR_IMAGE})
        self._registrar = directory / "registrar.sock"

    def boot(self) -> None:
        self.node.boot()
        self.register_driver()

    def register_driver(self) -> None:
        """Does what the registrar does whenever the node plugin's pod starts."""
        plugin = f"/var/lib/kubelet/plugins/{DRIVER}/csi.sock"
        self.guest.shell(f"until grep -qs /csi/csi.sock /proc/[0-9]*/net/unix && [ -S {plugin} ]; "
                         "do sleep 10; done")
        path = f"/var/lib/kubelet/plugins_registry/{DRIVER}-reg.sock"
        self.guest.forward_socket(path, self._registrar)

    def kubectl(self, *arguments: str) -> str:
        return self.server.kubectl("-n", APPS, *arguments, timeout=POD_SECONDS).stdout

    def create(self, kind: str, name: str, spec: Object) -> None:
        one = {"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, "spec": spec}
        self.server.kubectl("-n", APPS, "create", "-f-", input=json.dumps(one))

    def add_claim(self, name: str, **spec: Any) -> None:
        self.create("PersistentVolumeClaim", name, {
            "storageClassName": "appendfs", "accessModes": ["ReadWriteMany"],
            "resources": {"requests": {"storage": "1Gi"}}, **spec,
        })

    def add_static_claim(self, name: str, handle: str, rights: str, **source: Any) -> None:
        modes = ["ReadOnlyMany" if rights == "read" else "ReadWriteMany"]
        self.create("PersistentVolume", name, {
            "capacity": {"storage": "1Gi"}, "accessModes": modes,
            "csi": {
                "driver": DRIVER, "volumeHandle": handle, "volumeAttributes": {"rights": rights},
                **source,
            },
        })
        self.add_claim(name, storageClassName="", volumeName=name, accessModes=modes)

    def add_pod(self, name: str, claim: str, script: str = WRITER, sub_path: str = "") -> None:
        self.create("Pod", name, {
            "restartPolicy": "Always" if script == WRITER else "Never",
            "automountServiceAccountToken": False,
            "securityContext": {
                "runAsNonRoot": True, "runAsUser": 2000, "fsGroup": 3000,
                "seccompProfile": {"type": "RuntimeDefault"},
            },
            "containers": [{
                "name": "app", "image": IMAGE, "command": ["sh", "-c", script],
                "securityContext": {
                    "allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}
                },
                "volumeMounts": [{"name": "logs", "mountPath": "/logs", "subPath": sub_path}],
            }],
            "volumes": [{"name": "logs", "persistentVolumeClaim": {"claimName": claim}}],
        })

    def status(self, pod: str) -> Object:
        return dict(self.server.get("-n", APPS, "pod", pod)["status"])

    def await_exit(self, pod: str) -> str:
        eventually(lambda: self.status(pod)["phase"] in ("Succeeded", "Failed"), f"{pod} ends")
        return str(self.status(pod)["phase"])

    def numbers(self, log: str) -> list[int]:
        return [int(line) for line in self.guest.cli("cat", log).split()]

    def await_appends(self, log: str) -> None:
        before = len(eventually(lambda: self.numbers(log), f"{log} has lines"))
        eventually(lambda: len(self.numbers(log)) > before + 3, f"{log} grows")

    def await_new_writer(self, log: str, action: Callable[[], object]) -> None:
        """A container that starts again counts from 1."""
        starts = self.numbers(log).count(1)
        action()
        eventually(lambda: self.numbers(log).count(1) > starts, f"{log} has a new writer")
        self.await_appends(log)

    def start_writer(self, name: str) -> str:
        """Returns the directory of the pod's new volume."""
        self.add_claim(name)
        self.add_pod(name, name)
        uid = self.server.get("-n", APPS, "pvc", name)["metadata"]["uid"]
        self.await_appends(f"/volumes/pvc-{uid}/app.log")
        return f"/volumes/pvc-{uid}"

    def replace_driver_pod(self, role: str) -> None:
        selector = ("-n", NAMESPACE, "pods", f"--selector=role={role}")
        self.server.kubectl("delete", *selector, timeout=POD_SECONDS)
        wait = ("wait", *selector, "--for=condition=Ready", "--timeout=30s")
        eventually(lambda: self.server.kubectl(*wait), f"the new pod of {role}")

    def attachments(self) -> list[Object]:
        return list(self.server.get("volumeattachments")["items"])


@pytest.fixture(scope="module")
def installed(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Kubernetes]:
    directory = tmp_path_factory.mktemp("kubelet")
    with contextlib.ExitStack() as stack:
        guest = stack.enter_context(contextlib.closing(Guest(directory, "6.1")))
        guest.start_cluster()
        (directory / "api").mkdir()
        server = stack.enter_context(api_server(directory / "api", HOST, guest.enter))
        server.add_namespace(NAMESPACE, "privileged")
        server.add_namespace(APPS, "restricted")
        server.start_controllers()
        # The controller's pod stays pending, because no class provides its claim.
        server.helm(
            "install", *RELEASE, f"--set=externalMasters={MASTER}",
            "--set=image.repository=registry.example/appendfs,image.tag=test",
            "--set=csi.sidecars.registrar=registrar:test",
        )
        (directory / "token").write_text(guest.invite("operator"))
        controller = ControllerClient(directory / "controller.sock")
        server.spawn(
            PROGRAM, "controller", f"--master={MASTER}", f"--socket={controller.socket}",
            f"--join={directory}/token", f"--state-dir={directory}/controller",
        )
        controller.wait_until_listening()
        stack.enter_context(contextlib.closing(ControllerSidecars(server, controller)))
        stack.enter_context(registrar(directory / "registrar.sock"))
        kubernetes = Kubernetes(directory, guest, server)
        kubernetes.boot()
        yield kubernetes


@pytest.fixture
def kubernetes(installed: Kubernetes, tmp_path: Path) -> Iterator[Kubernetes]:
    """Checks that deleting a test's pods and claims leaves no mount, attachment or directory."""
    yield installed
    guest = installed.guest
    (tmp_path / "events").write_text(installed.kubectl("get", "events", "--all-namespaces"))
    (tmp_path / "node.log").write_text(
        guest.shell("journalctl -u kubelet -o cat; tail -n 500 /var/log/pods/*/*/*.log")
    )
    installed.kubectl("delete", "pods", "--all")
    eventually(lambda: not installed.attachments(), "no attachment")
    installed.kubectl("delete", "pvc", "--all")
    eventually(lambda: guest.cli("ls", "/volumes").split() in ([], [".csi"]), "no directory")
    assert "fuse.appendfs" not in guest.shell("cat /proc/1/mountinfo")


def test_new_node_plugin_does_not_disturb_a_writer(kubernetes: Kubernetes) -> None:
    log = f"{kubernetes.start_writer('writer')}/app.log"
    kubernetes.replace_driver_pod("csi-node")
    kubernetes.register_driver()
    kubernetes.await_appends(log)
    numbers = kubernetes.numbers(log)
    assert numbers == list(range(1, len(numbers) + 1))
    assert kubernetes.status("writer")["containerStatuses"][0]["restartCount"] == 0


def test_containers_append_again_after_the_mounts_pod_is_replaced(kubernetes: Kubernetes) -> None:
    volume = kubernetes.start_writer("whole")
    kubernetes.add_pod("part", "whole", sub_path="web")
    kubernetes.await_appends(f"{volume}/web/app.log")
    kubernetes.await_new_writer(
        f"{volume}/web/app.log", lambda: kubernetes.replace_driver_pod("csi-mounts")
    )
    eventually(lambda: kubernetes.numbers(f"{volume}/app.log").count(1) > 1, "a new writer")


def test_each_volume_of_a_directory_has_its_own_rights(kubernetes: Kubernetes) -> None:
    volume = kubernetes.start_writer("owner")
    cannot_remove = "cat /logs/app.log || exit 1; rm -f /logs/app.log && exit 1"
    kubernetes.add_static_claim("reader", volume, "read")
    kubernetes.add_pod("reader", "reader", f"{cannot_remove}; echo >/logs/reader.log; exit 0")
    assert kubernetes.await_exit("reader") == "Succeeded"

    kubernetes.add_static_claim("field", f"field:{volume}", "write", readOnly=True)
    kubernetes.add_pod("field", "field", f"{cannot_remove}; echo >/logs/field.log; exit 0")
    assert kubernetes.await_exit("field") == "Succeeded"

    kubernetes.add_static_claim("shared", volume, "write")
    kubernetes.add_pod("shared", "shared", cannot_remove)
    remedy = "a volumeHandle of its own"
    eventually(lambda: remedy in kubernetes.kubectl("get", "events"), "the refusal")
    assert kubernetes.status("shared")["phase"] == "Pending"

    kubernetes.add_static_claim("separate", f"separate:{volume}", "append")
    keeps = "cd /logs && rm app.log && ! rm -f app.log.*Z && mv app.log.*Z app.log"
    kubernetes.add_pod("separate", "separate", f"{keeps} && echo 1 >>separate.log")
    assert kubernetes.await_exit("separate") == "Succeeded"
    assert kubernetes.guest.cli("ls", volume).split() == ["app.log", "separate.log"]


@pytest.mark.parametrize("signal", ["CONT", "KILL"])
def test_pod_starts_after_a_forced_detach(kubernetes: Kubernetes, signal: str) -> None:
    """A kubelet that continues only publishes, and one that restarts stages again."""
    log = f"{kubernetes.start_writer('old')}/app.log"
    taint = "node.kubernetes.io/out-of-service=nodeshutdown:NoSchedule"

    def detach_and_return() -> None:
        kubernetes.node.signal_kubelet("STOP")
        try:
            kubernetes.kubectl("taint", "node", NODE, taint)
            kubernetes.kubectl("delete", "pod", "old", "--force", "--grace-period=0")
            eventually(lambda: not kubernetes.attachments(), "the detach")
            kubernetes.kubectl("taint", "node", NODE, f"{taint}-")
            kubernetes.add_pod("new", "old")
            eventually(
                lambda: [one for one in kubernetes.attachments() if one["status"]["attached"]],
                "the new attachment",
            )
        finally:
            kubernetes.node.signal_kubelet(signal)

    kubernetes.await_new_writer(log, detach_and_return)
    eventually(lambda: kubernetes.status("new")["phase"] == "Running", "the new pod")


def test_pod_starts_by_itself_after_a_power_cut(kubernetes: Kubernetes) -> None:
    log = f"{kubernetes.start_writer('survivor')}/app.log"
    kubernetes.guest.shell("sync")  # this does not test how containerd survives lost writes
    kubernetes.guest.cut_power()
    kubernetes.await_new_writer(log, kubernetes.boot)


def test_claim_expands_while_it_is_in_use(kubernetes: Kubernetes) -> None:
    volume = kubernetes.start_writer("growing")
    larger = {"spec": {"resources": {"requests": {"storage": "2Gi"}}}}
    kubernetes.kubectl("patch", "pvc", "growing", "-p", json.dumps(larger))
    sizes = "df --output=size -BG /var/lib/kubelet/pods/*/volumes/kubernetes.io~csi/*/mount"
    eventually(lambda: kubernetes.guest.shell(sizes).split()[1:] == ["2G"], "the new size")
    kubernetes.await_appends(f"{volume}/app.log")

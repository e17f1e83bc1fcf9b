"""Stand-ins for the CSI sidecars, whose images the tests cannot fetch. They run outside the node,
and use the Kubernetes API with the chart's ServiceAccount."""

import contextlib
import http.client
import json
import os
import socket
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from chart.api_server import ApiServer
from containers.manifests import NAMESPACE, Object
from csi.client import PROVISIONED, ControllerClient, CsiError, capability
from tools import wait_until

DRIVER = "csi.appendfs"
VOLUMES = "/api/v1/persistentvolumes"
ATTACHMENTS = "/apis/storage.k8s.io/v1/volumeattachments"


def to_bytes(quantity: str) -> int:
    return int(quantity[:-2]) << {"Mi": 20, "Gi": 30}[quantity[-2:]]


def capability_of(volume: Object) -> dict[str, Any]:
    reads = volume["spec"]["accessModes"] == ["ReadOnlyMany"]
    mode = "MULTI_NODE_READER_ONLY" if reads else "MULTI_NODE_MULTI_WRITER"
    return capability(*volume["spec"].get("mountOptions", []), mode=mode)


class ControllerSidecars:
    """The provisioner, the attacher and the resizer."""

    def __init__(self, server: ApiServer, controller: ControllerClient) -> None:
        self._controller, self._proxy = controller, server.directory / "proxy.sock"
        server.spawn(
            "kubectl", "--kubeconfig=kubeconfig", "proxy", f"--unix-socket={self._proxy}",
            f"--as=system:serviceaccount:{NAMESPACE}:appendfs-csi-controller",
        )
        wait_until(lambda: self._request("GET", VOLUMES))
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._run)
        self._thread.start()

    def close(self) -> None:
        self._stopping.set()
        self._thread.join()

    def _request(self, method: str, path: str, body: Object | None = None) -> Object:
        connection = http.client.HTTPConnection("localhost")
        with socket.socket(socket.AF_UNIX) as connection.sock:
            connection.sock.connect(str(self._proxy))
            kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
            text = json.dumps(body) if body else None
            connection.request(method, path, text, {"Content-Type": kind})
            response = connection.getresponse()
            answer = dict(json.load(response))
        assert response.status < 300, answer
        return answer

    def _run(self) -> None:
        while not self._stopping.wait(1):
            for path, handle in (
                ("/api/v1/persistentvolumeclaims", self._provision_or_resize),
                (VOLUMES, self._delete_if_released), (ATTACHMENTS, self._attach_or_detach),
            ):
                for one in self._request("GET", path)["items"]:
                    try:
                        handle(one)
                    except (AssertionError, CsiError) as error:  # the real ones retry too
                        print(f"sidecar, {one['metadata']['name']}: {error}")

    def _provision_or_resize(self, claim: Object) -> None:
        metadata, size = claim["metadata"], claim["spec"]["resources"]["requests"]["storage"]
        name = f"pvc-{metadata['uid']}"
        if claim["spec"].get("storageClassName") != "appendfs":
            return
        if "volumeName" not in claim["spec"]:
            self._request("POST", VOLUMES, {
                "metadata": {
                    "name": name, "annotations": {"pv.kubernetes.io/provisioned-by": DRIVER}
                },
                "spec": {
                    "accessModes": claim["spec"]["accessModes"], "capacity": {"storage": size},
                    "claimRef": {key: metadata[key] for key in ("namespace", "name", "uid")},
                    "persistentVolumeReclaimPolicy": "Delete", "storageClassName": "appendfs",
                    "csi": {
                        "driver": DRIVER, "volumeAttributes": PROVISIONED,
                        "volumeHandle": self._controller.create(name, to_bytes(size)),
                    },
                },
            })
        elif claim["status"].get("capacity", {}).get("storage", size) != size:
            self._controller.expand(f"/volumes/{name}", to_bytes(size))
            self._request("PATCH", f"{VOLUMES}/{name}", {"spec": {"capacity": {"storage": size}}})
            path = f"/api/v1/namespaces/{metadata['namespace']}/persistentvolumeclaims"
            self._request(
                "PATCH", f"{path}/{metadata['name']}/status",
                {"status": {"capacity": {"storage": size}}},
            )

    def _delete_if_released(self, volume: Object) -> None:
        spec = volume["spec"]
        if (volume["status"]["phase"], spec["persistentVolumeReclaimPolicy"]) == (
            "Released", "Delete"
        ):
            self._controller.delete(spec["csi"]["volumeHandle"])
            self._request("DELETE", f"{VOLUMES}/{volume['metadata']['name']}")

    def _attach_or_detach(self, attachment: Object) -> None:
        metadata, node = attachment["metadata"], attachment["spec"]["nodeName"]
        path = f"{ATTACHMENTS}/{metadata['name']}"
        name = attachment["spec"]["source"]["persistentVolumeName"]
        volume = self._request("GET", f"{VOLUMES}/{name}")
        source = volume["spec"]["csi"]
        if "deletionTimestamp" in metadata:
            self._controller.detach(source["volumeHandle"], node)
            self._request("PATCH", path, {"metadata": {"finalizers": None}})
        elif not attachment["status"]["attached"]:
            self._request("PATCH", path, {"metadata": {"finalizers": ["appendfs/attacher"]}})
            context = self._controller.attach(
                source["volumeHandle"], node, volume_capability=capability_of(volume),
                volume_context=source.get("volumeAttributes", {}),
                readonly=source.get("readOnly", False),
            )
            status = {"attached": True, "attachmentMetadata": context}
            self._request("PATCH", f"{path}/status", {"status": status})


@contextlib.contextmanager
def registrar(path: Path) -> Iterator[None]:
    """Answers kubelet's two registration calls on a Unix socket."""
    os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "0"
    import grpc

    # A PluginInfo message: type, name, endpoint and supported version, each shorter than 128 bytes.
    fields = ("CSIPlugin", DRIVER, f"/var/lib/kubelet/plugins/{DRIVER}/csi.sock", "1.0.0")
    info = b"".join(
        bytes([number << 3 | 2, len(text)]) + text.encode() for number, text in enumerate(fields, 1)
    )
    handler = grpc.method_handlers_generic_handler("pluginregistration.Registration", {
        "GetInfo": grpc.unary_unary_rpc_method_handler(lambda *_: info),
        "NotifyRegistrationStatus": grpc.unary_unary_rpc_method_handler(lambda *_: b""),
    })
    server = grpc.server(ThreadPoolExecutor(2), handlers=[handler])
    server.add_insecure_port(f"unix:{path}")
    server.start()
    try:
        yield
    finally:
        server.stop(0).wait()

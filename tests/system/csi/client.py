"""A gRPC client that takes the place of kubelet and the CSI sidecars."""

import contextlib
import functools
import os
import runpy
import socket
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from tools import run, wait_until

CHECKOUT = Path(__file__).resolve().parents[3]
# The attribute that the provisioner adds to the volumes that it creates.
PROVISIONED = {"storage.kubernetes.io/csiProvisionerIdentity": "1-csi.appendfs"}


class CsiError(Exception):
    def __init__(self, code: str, message: str) -> None:
        super().__init__(f"{code}: {message}")
        self.code = code


@contextlib.contextmanager
def refused(code: str, text: str = "") -> Iterator[None]:
    """The block must fail with this gRPC code and a message that contains `text`."""
    try:
        yield
    except CsiError as error:
        assert error.code == code and text in str(error), error
    else:
        raise AssertionError(f"the request succeeded instead of failing with {code}")


def capability(
    *options: str, mode: str = "MULTI_NODE_MULTI_WRITER", fs_group: str = ""
) -> dict[str, Any]:
    mount = {"mount_flags": options, "volume_mount_group": fs_group}
    return {"mount": mount, "access_mode": {"mode": mode}}


@functools.cache
def messages() -> dict[str, Any]:
    with tempfile.TemporaryDirectory() as directory:
        run("protoc", f"--python_out={directory}", "csi.proto", cwd=CHECKOUT / "proto")
        return runpy.run_path(f"{directory}/csi_pb2.py")


class CsiClient:
    def __init__(self, path: Path) -> None:
        self.socket = path

    def wait_until_listening(self) -> None:
        def accepts() -> bool:
            with socket.socket(socket.AF_UNIX) as probe:
                return probe.connect_ex(str(self.socket)) == 0

        wait_until(accepts, what=f"a plugin at {self.socket}")

    def once(self, method_name: str, /, **fields: Any) -> Any:
        """Sends one request on a new connection, as kubelet does."""
        # Other tests in this process fork, and must not run gRPC's fork handlers.
        os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "0"
        import grpc

        (method,) = (
            method for service in messages()["DESCRIPTOR"].services_by_name.values()
            for method in service.methods if method.name == method_name
        )
        request = messages()[method.input_type.name](**fields).SerializeToString()
        with grpc.insecure_channel(f"unix:{self.socket}") as channel:
            send = channel.unary_unary(f"/{method.containing_service.full_name}/{method_name}")
            try:
                return messages()[method.output_type.name].FromString(send(request, timeout=120))
            except grpc.RpcError as error:
                raise CsiError(error.code().name, error.details()) from None

    def call(self, method_name: str, /, **fields: Any) -> Any:
        """Sends a request twice, as a caller does that has missed the first response."""
        first, second = self.once(method_name, **fields), self.once(method_name, **fields)
        # Each attempt to attach returns a new join token.
        assert first == second or method_name == "ControllerPublishVolume", (first, second)
        return second


class ControllerClient(CsiClient):
    def create(self, name: str, size: int = 64 << 20, **parameters: str) -> str:
        return self.call(
            "CreateVolume", name=name, capacity_range={"required_bytes": size},
            volume_capabilities=[capability()], parameters=parameters,
        ).volume.volume_id

    def expand(self, volume: str, size: int) -> int:
        return self.call(
            "ControllerExpandVolume", volume_id=volume, capacity_range={"required_bytes": size}
        ).capacity_bytes

    def delete(self, volume: str) -> None:
        self.call("DeleteVolume", volume_id=volume)

    def attach(self, volume: str, node: str, **fields: Any) -> dict[str, str]:
        fields.setdefault("volume_capability", capability())
        response = self.call("ControllerPublishVolume", volume_id=volume, node_id=node, **fields)
        return dict(response.publish_context)

    def detach(self, volume: str, node: str = "") -> None:
        self.call("ControllerUnpublishVolume", volume_id=volume, node_id=node)

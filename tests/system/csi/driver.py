"""The processes of appendfs-csi beside a test cluster."""

import signal
import subprocess
from pathlib import Path
from typing import Any

from cluster import STAGE, Cluster, environment
from csi.client import ControllerClient, CsiClient, capability
from tools import DIES_WITH_US, run, wait_until

PROGRAM = STAGE / "sbin" / "appendfs-csi"


class Process:
    def __init__(self, log: Path, *arguments: str) -> None:
        self.log = log
        self.command = [str(PROGRAM), *arguments]
        self.start()

    def start(self) -> None:
        def starts() -> int:
            text = self.log.read_text(errors="replace")
            return text.count("] listening on ") + text.count("] serving mount requests ")

        with open(self.log, "ab") as log:
            before = starts()
            self.popen = subprocess.Popen(
                [*DIES_WITH_US, *self.command], stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                env=environment(),
            )
        wait_until(lambda: starts() > before or self.popen.poll() is not None)
        assert self.popen.poll() is None, self.log.read_text(errors="replace")

    def stop(self, number: int = signal.SIGTERM) -> int:
        self.popen.send_signal(number)
        return self.popen.wait(60)


class Node(CsiClient):
    """A node plugin and its mount supervisor, with the directories that kubelet would create."""

    def __init__(self, cluster: Cluster, name: str) -> None:
        self.name = name
        self.dir = cluster.dir / name
        self.dir.mkdir()
        self._staged: dict[str, tuple[dict[str, str], tuple[str, ...]]] = {}
        super().__init__(self.dir / "csi.sock")
        requests = f"--request-dir={self.dir}/requests"
        self.mounts = Process(cluster.dir / "log" / f"{name}-mounts.log", "mounts", requests)
        self.plugin = Process(
            cluster.dir / "log" / f"{name}.log", "node", requests, f"--node-id={name}",
            f"--master={cluster.master}", f"--socket={self.socket}",
            f"--state-dir={self.dir}/state",
        )

    def staging(self, volume: str) -> Path:
        return self.dir / "staging" / volume.replace("/", "-")

    def target(self, volume: str, pod: str = "pod") -> Path:
        return self.dir / "pods" / pod / "volumes/kubernetes.io~csi" / Path(volume).name / "mount"

    def stage(self, volume: str, context: dict[str, str], *options: str) -> None:
        # Kubelet retries this too, and does not call the plugin until it succeeds.
        wait_until(lambda: run("mkdir", "-p", self.staging(volume)) and self.staging(volume).stat())
        self.call(
            "NodeStageVolume", volume_id=volume, publish_context=context,
            staging_target_path=str(self.staging(volume)), volume_capability=capability(*options),
        )
        self._staged[volume] = context, options

    def publish(self, volume: str, pod: str = "pod", **fields: Any) -> Path:
        """By default, the pod has the PersistentVolume and the attachment that were staged."""
        target = self.target(volume, pod)
        target.parent.mkdir(parents=True, exist_ok=True)
        context, options = self._staged.get(volume, ({}, ()))
        fields = {"publish_context": context, "volume_capability": capability(*options), **fields}
        self.call(
            "NodePublishVolume", volume_id=volume, staging_target_path=str(self.staging(volume)),
            target_path=str(target), **fields,
        )
        return target

    def unpublish(self, volume: str, pod: str = "pod") -> None:
        self.call("NodeUnpublishVolume", volume_id=volume, path=str(self.target(volume, pod)))

    def unstage(self, volume: str) -> None:
        self.call("NodeUnstageVolume", volume_id=volume, path=str(self.staging(volume)))


class Driver(ControllerClient):
    """The controller and any number of nodes."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster.dir / "controller.sock")
        self.cluster = cluster
        self.nodes: list[Node] = []
        self.write_token()
        self.controller = Process(
            cluster.dir / "log" / "controller.log", "controller", f"--master={cluster.master}",
            f"--socket={self.socket}", f"--join={cluster.dir}/token",
            f"--state-dir={cluster.dir}/csi",
        )

    def write_token(self) -> None:
        token = self.cluster.cli("admin", "invite", "operator", "--name", "csi-controller").stdout
        (self.cluster.dir / "token").write_text(token)

    def add_node(self) -> Node:
        self.nodes.append(Node(self.cluster, f"node{len(self.nodes) + 1}"))
        return self.nodes[-1]

    def start_pod(self, volume: str, node: Node, *options: str, **attach_fields: Any) -> Path:
        node.stage(volume, self.attach(volume, node.name, **attach_fields), *options)
        return node.publish(volume, **attach_fields)

    def stop_pod(self, volume: str, node: Node) -> None:
        node.unpublish(volume)
        node.unstage(volume)
        self.detach(volume, node.name)

    def close(self) -> None:
        processes = [one for node in self.nodes for one in (node.plugin, node.mounts)]
        processes.append(self.controller)
        for process in processes:
            process.popen.terminate()
        assert {process.popen.wait(60) for process in processes} == {0}

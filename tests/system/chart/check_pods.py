"""Runs the chart's command lines with their users and volumes, each in its own mount and network
namespace. The sidecars do not run; a gRPC client sends their requests and those of kubelet."""

import contextlib
import errno
import signal
from collections.abc import Iterator

import pytest

from chart.helm import render
from containers import manifests
from containers.engine import Container, Engine, Volume
from containers.manifests import of_kind
from csi.client import ControllerClient, CsiClient, capability
from tools import fails_with, wait_until

KUBELET = "/var/lib/kubelet"
FIRST, NODE, MOUNTS = "appendfs-master-0", "appendfs-csi-node", "appendfs-csi-mounts"


@pytest.fixture
def engine() -> Iterator[Engine]:
    objects, containers = render(), {}
    for stateful in of_kind(objects, "StatefulSet").values():
        containers.update(manifests.pods(stateful))
    for name, one in (of_kind(objects, "DaemonSet") | of_kind(objects, "Deployment")).items():
        pod = one["spec"]["template"]
        containers[name] = manifests.container(name, pod, pod["spec"]["containers"][0], [name])
    # Sees the mounts that reach the node, as the container runtime does.
    containers["host"] = Container(
        ["sleep", "infinity"], ["host"], [Volume("kubelet", "/kubelet", "slave")]
    )
    masters = [name for name in containers if name.startswith("appendfs-master")]
    with contextlib.closing(Engine(containers, masters)) as running:
        running.start(FIRST)
        admin = (FIRST, "appendfs", "admin", "--local")
        for role, uses in (("master", "2"), ("server", "3"), ("operator", "1")):
            token = wait_until(lambda: running.inside(*admin, "invite", role, "--uses", uses))
            (running.dir / "volumes" / f"appendfs-join-{role}" / "line").write_text(token)
        for name in containers:
            if name != FIRST:
                running.start(name)
        wait_until(lambda: "3 of 3 alive" in running.inside(*admin, "status"))
        yield running


def test_volume_reaches_the_node_and_outlives_the_plugin(engine: Engine) -> None:
    controller = ControllerClient(engine.dir / "volumes" / "socket" / "csi.sock")
    node = CsiClient(engine.dir / "volumes" / "plugin" / "csi.sock")
    controller.wait_until_listening()
    node.wait_until_listening()
    host = engine.root("host") / "kubelet"
    (host / "staging").mkdir()
    volume = controller.create("logs")
    context = controller.attach(volume, node.call("NodeGetInfo").node_id)
    staged = {
        "volume_id": volume, "staging_target_path": f"{KUBELET}/staging",
        "volume_capability": capability(),
    }
    node.call("NodeStageVolume", publish_context=context, **staged)
    for pod in ("rw", "ro"):
        node.call(
            "NodePublishVolume", target_path=f"{KUBELET}/{pod}", readonly=pod == "ro", **staged
        )
    with fails_with(errno.EROFS):
        (host / "ro" / "log").touch()

    with open(host / "rw" / "log", "ab", buffering=0) as log:
        log.write(b"before\n")
        engine.stop(NODE, signal.SIGKILL)
        log.write(b"after\n")
    engine.start(NODE)
    node.wait_until_listening()
    assert "staging" in engine.inside(MOUNTS, "appendfs", "mounts")
    engine.stop(MOUNTS)
    engine.start(MOUNTS)
    for pod in ("rw", "ro"):
        wait_until(lambda: (host / pod / "log").read_text() == "before\nafter\n")
        node.call("NodeUnpublishVolume", volume_id=volume, path=f"{KUBELET}/{pod}")
    node.call("NodeUnstageVolume", volume_id=volume, path=f"{KUBELET}/staging")
    assert "fuse.appendfs" not in engine.inside("host", "cat", "/proc/self/mountinfo")
    controller.detach(volume)
    controller.delete(volume)

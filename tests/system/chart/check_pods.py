"""The chart's pods form a cluster without manual steps, and serve volumes. A gRPC client sends the
requests of kubelet and the CSI sidecars."""

import errno
import os
import shutil
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest

from chaos.network import Network
from chart.helm import RELEASE
from chart.pods import MASTERS, Pods, idle_pods
from containers.manifests import NAMESPACE
from containers.networks import Ipv6Network
from csi.client import ControllerClient, CsiClient, capability
from tools import fails_with, run, wait_until

pytestmark = pytest.mark.seconds(600)

KUBELET = "/var/lib/kubelet"
CONTROLLER, NODE, MOUNTS = "appendfs-csi-controller", "appendfs-csi-node", "appendfs-csi-mounts"


@pytest.fixture
def network() -> type[Network]:
    return Network


@pytest.fixture
def uninstalled(tmp_path: Path, network: type[Network]) -> Iterator[Pods]:
    with idle_pods(tmp_path, network) as made:
        yield made


@pytest.fixture
def pods(uninstalled: Pods) -> Pods:
    uninstalled.server.helm("install", "--create-namespace", *RELEASE)
    uninstalled.start()
    uninstalled.await_cluster()
    return uninstalled


def await_controller(pods: Pods) -> ControllerClient:
    pods.await_ready(CONTROLLER, "9431/readyz")
    return ControllerClient(pods.engine.dir / "volumes" / "socket" / "csi.sock")


def test_applied_manifests_form_a_cluster_and_can_be_applied_again(uninstalled: Pods) -> None:
    pods, server = uninstalled, uninstalled.server
    text = server.helm("template", *RELEASE, "--set=createNamespace=true").stdout
    server.kubectl("apply", "-f-", input=text)
    pods.start()
    pods.await_cluster()
    await_controller(pods).create("logs")
    tokens = pods.tokens()
    server.kubectl("apply", "-f-", input=text)
    server.kubectl("apply", "--server-side", "--force-conflicts", "-f-", input=text)
    assert pods.tokens() == tokens and all(tokens.values())
    assert pods.admin("invites").count("\n") == 1 + len(tokens)


def test_tokens_are_replaced_by_any_leader(pods: Pods) -> None:
    before = pods.tokens()
    pods.engine.stop(MASTERS[0], signal.SIGKILL)
    secret = pods.server.get("-n", NAMESPACE, "secret", "appendfs-token-server")
    number = run("base64", "--decode", input=secret["data"]["invitation"]).stdout
    pods.wait_until(lambda: pods.admin("invites", "rm", number) is not None)
    pods.wait_until(lambda: pods.tokens()["server"] != before["server"])
    assert pods.tokens()["master"] == before["master"]

    pods.engine.stop("appendfs-chunkserver-2")
    shutil.rmtree(pods.engine.dir / "volumes/data-appendfs-chunkserver-2/chunkserver")
    pods.engine.start("appendfs-chunkserver-2")
    pods.wait_until(lambda: len(pods.servers()) == 4)


def test_pods_join_a_restored_master(pods: Pods) -> None:
    engine, first, data = pods.engine, MASTERS[0], "--data-dir=/var/lib/appendfs/master"
    await_controller(pods).create("logs")
    backup = engine.dir / "volumes" / f"data-{first}" / "backup"
    pods.admin("backup", "/var/lib/appendfs/backup")
    (saved,) = engine.dir.glob("volumes/data-*/backup")
    saved.rename(backup)
    before, tokens = pods.await_cluster(), pods.tokens()
    for name in MASTERS:
        engine.stop(name, signal.SIGKILL)
        shutil.rmtree(engine.dir / "volumes" / f"data-{name}" / "master")
    engine.start(first)
    wait_until(lambda: "restore a backup here" in (engine.dir / f"log/{first}.log").read_text())
    as_pod = ("setpriv", "--reuid=9400", "--regid=9400", "--clear-groups")
    os.chown(backup, 9400, 9400)
    engine.inside(first, *as_pod, "appendfs-master", data, "--restore=/var/lib/appendfs/backup")
    pods.wait_until(lambda: all(line != tokens[role] for role, line in pods.tokens().items()))
    for name in (*(f"appendfs-chunkserver-{number}" for number in range(3)), CONTROLLER):
        engine.stop(name)
        engine.start(name)
    for name in MASTERS[1:]:
        engine.start(name)
    assert pods.await_cluster() == before
    await_controller(pods).expand("/volumes/logs", 1 << 30)


def test_reinstalling_keeps_the_cluster_unless_its_volumes_are_deleted(pods: Pods) -> None:
    def reinstall(*deleted: str) -> str:
        pods.stop()
        pods.server.helm("uninstall", "appendfs", f"--namespace={NAMESPACE}")
        for pattern in deleted:
            for directory in (pods.engine.dir / "volumes").glob(f"{pattern}/*"):
                shutil.rmtree(directory)
        pods.server.helm("install", *RELEASE)
        pods.start()
        return pods.await_cluster()

    first = pods.await_cluster()
    await_controller(pods).create("kept")
    assert reinstall(f"data-{MASTERS[0]}") == first
    await_controller(pods).expand("/volumes/kept", 1 << 30)
    # The controller's volume still has its identity of the first cluster.
    assert reinstall("data-*") != first
    await_controller(pods).create("new")


@pytest.mark.parametrize("network", [Network, Ipv6Network])
def test_volume_reaches_the_node_and_outlives_the_plugin(pods: Pods) -> None:
    engine = pods.engine
    controller = await_controller(pods)
    node = CsiClient(engine.dir / "volumes" / "plugin" / "csi.sock")
    node.wait_until_listening()
    for name in (NODE, MOUNTS):
        pods.await_ready(name, "9431/readyz")
    host = engine.root("host") / "kubelet"
    (host / "staging").mkdir()
    volume = controller.create("logs")
    context = controller.attach(volume, node.call("NodeGetInfo").node_id)
    staged = {
        "volume_id": volume, "staging_target_path": f"{KUBELET}/staging",
        "volume_capability": capability(), "publish_context": context,
    }
    node.call("NodeStageVolume", **staged)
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
    # The controller runs as a user that the volume's mode does not admit.
    (host / "rw" / "web").mkdir()
    controller.attach(f"web:{volume}/web", "other")
    controller.detach(f"web:{volume}/web")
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

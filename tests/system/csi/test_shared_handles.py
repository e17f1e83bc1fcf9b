"""Several PersistentVolumes for one directory. Kubernetes attaches and stages a volumeHandle once
per node, so later pods get only NodePublishVolume, with the fields of their own volume."""

import contextlib
import errno
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from cluster import Cluster
from csi.client import PROVISIONED, capability, refused
from csi.driver import Driver, Node
from harness.logs import assert_removal_keeps
from tools import fails_with

READ_ONLY_MANY = capability(mode="MULTI_NODE_READER_ONLY")
READERS = {
    "attribute": {"volume_context": {"rights": "read"}},
    "mode": {"volume_capability": READ_ONLY_MANY},
    "option": {"volume_capability": capability("ro")},
    "flag": {"readonly": True},
}


@pytest.fixture(scope="module")
def driver(cluster: Cluster) -> Iterator[Driver]:
    with contextlib.closing(Driver(cluster)) as running:
        yield running


@pytest.fixture(scope="module")
def node(driver: Driver) -> Node:
    return driver.add_node()


def assert_only_reads(pod: Path) -> None:
    assert (pod / "log").read_text() == "line\n"
    with fails_with(errno.EROFS):
        (pod / "log").unlink()


@pytest.mark.parametrize("kind", READERS)
def test_reader_beside_a_writer_changes_nothing(driver: Driver, node: Node, kind: str) -> None:
    volume = driver.create(f"written-{kind}")
    (driver.start_pod(volume, node, "ack=commit") / "log").write_text("line\n")
    fields: dict[str, Any] = {"volume_capability": capability(), **READERS[kind]}
    assert_only_reads(node.publish(volume, "reader", **fields))
    # An attachment of the previous release says nothing about its rights.
    assert_only_reads(node.publish(volume, "upgraded", publish_context={}, **fields))


@pytest.mark.parametrize("attributes", [{}, {"rights": "append"}])
def test_csi_read_only_reaches_the_pod(
    driver: Driver, node: Node, attributes: dict[str, str]
) -> None:
    """Kubernetes passes that field of a PersistentVolume only to the controller."""
    volume = driver.create(f"field-{len(attributes)}")
    (driver.start_pod(volume, node) / "log").write_text("line\n")
    handle = f"collector:{volume}"
    node.stage(handle, driver.attach(handle, node.name, readonly=True, volume_context=attributes))
    assert_only_reads(node.publish(handle, "collector", volume_context=attributes))


@pytest.mark.parametrize("flag", [False, True])
@pytest.mark.parametrize("kind", ["attribute", "mode", "option"])
def test_writer_after_a_reader_is_refused(
    driver: Driver, node: Node, kind: str, flag: bool
) -> None:
    volume = driver.create(f"read-{kind}-{int(flag)}")
    options = ["ro"] if kind == "option" else []
    driver.start_pod(volume, node, *options, readonly=flag, **READERS[kind])
    with refused("FAILED_PRECONDITION", "a volumeHandle of its own"):
        node.publish(volume, "writer", volume_capability=capability())


def test_reader_of_the_previous_release_is_published_again(driver: Driver, node: Node) -> None:
    """That release ignored the attributes, and bound every such pod as a writer."""
    volume = driver.create("republished")
    (driver.start_pod(volume, node) / "log").write_text("line\n")
    assert_only_reads(node.publish(volume, publish_context={}, volume_context={"rights": "read"}))


def test_other_rights_owner_or_options_are_refused(driver: Driver, node: Node) -> None:
    volume = driver.create("differing")
    driver.start_pod(volume, node)
    for fields, message in (
        ({"volume_context": {"rights": "write"}}, "has rights=write"),
        ({"volume_context": {"rights": "read", "owner": "7:7"}}, "owner=7:7"),
        ({"volume_capability": capability("ack=commit")}, "not 'ack=commit'"),
        ({"volume_capability": capability("ro", "noexec")}, "not 'ro,noexec'"),
    ):
        with refused("FAILED_PRECONDITION", message):
            node.publish(volume, "other", **fields)
    with refused("INVALID_ARGUMENT", "'right'"):
        node.publish(volume, "other", volume_context={"right": "read"})
    assert not node.target(volume, "other").exists()
    (node.publish(volume, "other", volume_capability=capability("rw", "relatime")) / "log").touch()


def test_append_only_volume_gains_nothing_from_a_writer(driver: Driver, node: Node) -> None:
    volume = driver.create("audit", rights="append")
    driver.start_pod(volume, node, volume_context={"rights": "write"})
    with refused("FAILED_PRECONDITION", "has rights=append"):
        node.publish(volume, "app", volume_context=PROVISIONED)


def test_prefixed_handles_are_attached_separately(driver: Driver, node: Node) -> None:
    volume = driver.create("prefixed", rights="write")
    pods = {}
    for rights in ("read", "append"):
        handle, attributes = f"{rights}:{volume}", {"rights": rights}
        node.stage(handle, driver.attach(handle, node.name, volume_context=attributes))
        pods[rights] = node.publish(handle, rights, volume_context=attributes)
    (pods["append"] / "log").write_text("line\n")
    assert_only_reads(pods["read"])
    assert_removal_keeps(pods["append"] / "log")
    driver.delete(f"read:{volume}")
    with refused("FAILED_PRECONDITION", "still has a guest"):
        driver.delete(volume)
    driver.detach(f"read:{volume}", node.name)
    (driver.start_pod(volume, node) / "log").unlink()
    (pods["append"] / "new").touch()


def test_provisioned_volume_is_read_only_if_all_its_modes_are(driver: Driver, node: Node) -> None:
    def attributes(name: str, *modes: dict[str, Any]) -> dict[str, str]:
        created = driver.call("CreateVolume", name=name, volume_capabilities=modes)
        return dict(created.volume.volume_context)

    assert attributes("one-mode", READ_ONLY_MANY) == {"rights": "read"}
    assert attributes("two-modes", READ_ONLY_MANY, capability()) == {}
    volume = "/volumes/two-modes"
    node.stage(volume, driver.attach(volume, node.name))
    pod = node.publish(volume, volume_capability=READ_ONLY_MANY, volume_context=PROVISIONED)
    (pod / "log").touch()

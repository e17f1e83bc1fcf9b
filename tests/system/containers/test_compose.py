"""packaging/container/compose.yaml: its command lines make a cluster and a mount of it."""

import contextlib
import json
import re
import signal
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from containers.engine import APPENDFS_USER, Container, Engine, Volume
from tools import wait_until

pytestmark = pytest.mark.several_masters

CONTAINER = Path(__file__).resolve().parents[3] / "packaging" / "container"
COMPOSE = CONTAINER / "compose.yaml"
MASTERS = ["master1", "master2", "master3"]


def container(name: str, service: dict[str, Any]) -> Container:
    volumes = [Volume(*volume.split(":")[:2]) for volume in service.get("volumes", [])]
    return Container(
        command=service["command"], names=[name], volumes=volumes,
        user={"appendfs": APPENDFS_USER, None: 0}[service.get("user")],
        # Identities belong on the container's volumes, not in the tests' common directory.
        variables={**service.get("environment", {}), "XDG_CONFIG_HOME": "/root/.config",
                   "APPENDFS_CONFIG_DIR": "/etc/appendfs"},
    )


def admin(engine: Engine, *arguments: str) -> Any:
    return json.loads(engine.inside("client", "appendfs", "admin", *arguments, "--json"))


@pytest.fixture(scope="module")
def services() -> dict[str, Any]:
    return dict(yaml.safe_load(COMPOSE.read_text(encoding="utf-8"))["services"])


@pytest.fixture
def engine(services: dict[str, Any]) -> Iterator[Engine]:
    running = Engine({name: container(name, one) for name, one in services.items()}, MASTERS)
    for name in services:  # at once, as compose does
        running.start(name)
    yield running
    running.close()


@pytest.mark.slow
def test_services_are_a_cluster_with_a_mount(engine: Engine, services: dict[str, Any]) -> None:
    kind, *check = services["client"]["healthcheck"]["test"]
    assert kind == "CMD"

    def healthy() -> bool:
        """So long does `up --wait` wait. Fails until then."""
        engine.inside("client", *check)
        return True

    wait_until(healthy, what="the client's mount")
    assert "closed" in engine.cli("ls", "/", check=False).stderr
    wait_until(lambda: len(admin(engine, "servers")) == 3, what="three chunkservers")
    assert " /mnt/logs " in engine.inside("client", "cat", "/proc/self/mountinfo")
    engine.inside("client", "sh", "-c", "echo hello >> /mnt/logs/a.log")
    assert engine.inside("client", "appendfs", "cat", "/a.log") == "hello\n"
    replicas = admin(engine, "file", "/a.log")["chunks"][0]["replicas"]
    assert len(replicas) == 3

    def all_vote() -> bool:
        return [one["votes"] for one in admin(engine, "masters")["masters"]] == [True] * 3

    # Any of them may go, and comes back; all of them, too.
    wait_until(all_vote, what="three masters")
    engine.stop("master1", signal.SIGKILL)
    engine.inside("client", "sh", "-c", "mkdir /mnt/logs/old; mv /mnt/logs/a.log /mnt/logs/old")
    for name in MASTERS[1:]:
        engine.stop(name)
    for name in MASTERS:
        engine.start(name)
    engine.inside("client", "sh", "-c", "echo again >> /mnt/logs/old/a.log")
    assert engine.inside("client", "appendfs", "cat", "/old/a.log") == "hello\nagain\n"
    for name in ("client", *MASTERS):
        engine.stop(name)


@pytest.mark.slow
def test_existing_open_cluster_stays_open(services: dict[str, Any]) -> None:
    containers = {name: container(name, one) for name, one in services.items()}
    first = containers["master1"]
    command, first.command = first.command, [
        "appendfs-master", "--data-dir=/var/lib/appendfs/master", "--listen=:9400",
        "--advertise=master1:9400", "--closed=false",
    ]
    with contextlib.closing(Engine(containers, MASTERS)) as engine:
        engine.start("master1")
        wait_until(engine.admin_status, what="the open cluster")
        engine.stop("master1")
        first.command = command
        for name in services:
            engine.start(name)
        wait_until(lambda: engine.all_masters_vote(3)
                   and engine.admin_status()["servers_alive"] == 3, what="all servers")
        wait_until(lambda: [engine.inside("client", "mountpoint", "/mnt/logs")], what="the mount")
        assert not engine.json("admin", "identities")["identities"]


def test_containerfile_has_what_the_services_use() -> None:
    """The user, the places of volumes, and packages that are made."""
    said = (CONTAINER / "Containerfile").read_text(encoding="utf-8")
    control = (CONTAINER.parents[1] / "debian" / "control").read_text(encoding="utf-8")
    installed = set(re.findall(r"/packages/([a-z-]+)_", said))
    assert installed and installed <= set(re.findall(r"^Package: (.*)", control, re.M))
    compose = yaml.safe_load(COMPOSE.read_text(encoding="utf-8"))
    assert f"--uid {APPENDFS_USER} --gid appendfs" in said
    assert "/mnt/logs" in said and "VOLUME /var/lib/appendfs" in said
    named = {volume.split(":")[0] for one in compose["services"].values()
             for volume in one.get("volumes", [])}
    assert named == set(compose["volumes"])

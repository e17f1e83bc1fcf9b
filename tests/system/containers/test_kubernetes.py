"""packaging/kubernetes: its command lines make a cluster, its parts fit together, and a mount comes
back to the pods that use it."""

import contextlib
import errno
import json
import os
import re
import shutil
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest

from containers import manifests
from containers.engine import Container, Engine, Volume
from containers.manifests import Object, of_kind
from tools import fails_with, run, wait_until

pytestmark = pytest.mark.several_masters

MASTER, CHUNKSERVER, MOUNT, USER = (
    "appendfs-master", "appendfs-chunkserver", "appendfs-mount", "user"
)


@pytest.fixture(scope="module")
def objects() -> list[Object]:
    return manifests.load()


def user_pod() -> Container:
    """A pod that uses the mount as the comment in mount.yaml has it."""
    said = (manifests.DIRECTORY / "mount.yaml").read_text(encoding="utf-8")
    assert "{name: appendfs, mountPath: /mnt, mountPropagation: HostToContainer}" in said
    return Container(["sleep", "infinity"], [USER], [Volume("mounts", "/mnt", "slave")])


def make_secrets(engine: Engine) -> None:
    """As docs/containers.md has it, and an identity for whoever asks from outside."""
    def invite(role: str, *options: str) -> str:
        return engine.inside(
            f"{MASTER}-0", "appendfs", "admin", "--local", "invite", role, *options
        )

    # Pods find the masters by names that nobody knows outside.
    line = wait_until(lambda: invite("operator"), what="the first master")
    engine.join("/".join([engine.master, *line.split("/")[1:]]))
    for_servers = ("--uses", "10", "--for", "7d")
    for role, how in {
        "master": for_servers, "server": for_servers,
        "mount": ("--uses", "100", "--for", "30d", "--directory", "/nodes", "--owner", "1000:1000"),
    }.items():
        line = invite(role, *how)
        (engine.dir / "volumes" / f"appendfs-join-{role}" / "line").write_text(line)


@pytest.fixture
def engine(objects: list[Object]) -> Iterator[Engine]:
    containers = {}
    for stateful in of_kind(objects, "StatefulSet").values():
        containers.update(manifests.pods(stateful))
    template = of_kind(objects, "DaemonSet")[MOUNT]["spec"]["template"]
    (prepare,), (mount,) = template["spec"]["initContainers"], template["spec"]["containers"]
    containers["prepare"] = manifests.container(MOUNT, template, prepare, ["prepare"])
    containers[MOUNT] = manifests.container(MOUNT, template, mount, [MOUNT])
    containers[USER] = user_pod()
    running = Engine(containers, [name for name in containers if name.startswith(MASTER)])
    try:
        for name in containers:
            if name.startswith((MASTER, USER)):
                running.start(name)
        make_secrets(running)
        for name in containers:
            if name.startswith(CHUNKSERVER):
                running.start(name)
        yield running
    finally:
        running.close()


def start_mount(engine: Engine) -> None:
    engine.run("prepare")
    engine.start(MOUNT)
    wait_until(lambda: " /mnt/logs " in engine.inside(USER, "cat", "/proc/self/mountinfo"))


def test_pods_are_a_cluster_whose_mount_comes_back(engine: Engine, objects: list[Object]) -> None:
    wait_until(lambda: engine.admin_status()["servers_alive"] == 3, what="three chunkservers")
    start_mount(engine)
    for kind in ("StatefulSet", "DaemonSet"):
        for name, one in of_kind(objects, kind).items():
            (probed,) = one["spec"]["template"]["spec"]["containers"]
            for probe in ("startupProbe", "livenessProbe", "readinessProbe"):
                if probe in probed:
                    pod = name if kind == "DaemonSet" else f"{name}-0"
                    wait_until(lambda: answers(engine, pod, probed, probe), what=f"{pod}'s {probe}")

    log = os.open(engine.root(USER) / "mnt/logs/a.log", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
    os.write(log, b"before\n")
    os.fsync(log)
    engine.stop(MOUNT, signal.SIGKILL)
    start_mount(engine)
    # What was open is not any more, and everything else goes on.
    with fails_with(errno.ENOTCONN):
        os.write(log, b"never\n")
    with contextlib.suppress(OSError):
        os.close(log)
    engine.inside(USER, "sh", "-c", "echo after >> /mnt/logs/a.log")
    assert engine.inside(USER, "cat", "/mnt/logs/a.log") == "before\nafter\n"

    # While none is mounted nothing is written to the node instead.
    engine.stop(MOUNT)
    assert " /mnt/logs " not in engine.inside(USER, "cat", "/proc/self/mountinfo")
    with fails_with(errno.EPERM):
        os.open(engine.root(USER) / "mnt/logs/a.log", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
    start_mount(engine)
    engine.inside(USER, "sh", "-c", "echo mounted >> /mnt/logs/a.log")
    assert engine.inside(USER, "cat", "/mnt/logs/a.log") == "before\nafter\nmounted\n"


@pytest.mark.slow
def test_master_whose_volume_is_lost_joins_the_others(engine: Engine) -> None:
    """Also the first one, which began the cluster."""

    def voters() -> list[int]:
        """As the one that leads sees them; the others know less."""
        for number in range(3):
            with contextlib.suppress(AssertionError):
                said = engine.inside(
                    f"{MASTER}-{number}", "appendfs", "admin", "--local", "masters", "--json"
                )
                masters = json.loads(said)["masters"]
                if all(one["role"] != "unknown" for one in masters):
                    return [one["member_id"] for one in masters
                            if one["votes"] and one["reachable"]]
        return []

    wait_until(lambda: len(voters()) == 3, what="three masters")
    before, first = voters(), f"{MASTER}-0"
    engine.cli("mkdir", "/kept")
    engine.stop(first, signal.SIGKILL)
    shutil.rmtree(engine.dir / "volumes" / f"data-{first}" / "master")
    engine.start(first)
    wait_until(lambda: len(voters()) == 3 and voters() != before, what="three masters again")
    assert "kept\n" in engine.cli("ls", "/").stdout

    # Nor does it begin another cluster while the others are away.
    before = voters()
    for number in range(3):
        engine.stop(f"{MASTER}-{number}", signal.SIGKILL)
    shutil.rmtree(engine.dir / "volumes" / f"data-{first}" / "master")
    pod = engine.start(first)
    wait_until(lambda: "sleep" in children(pod.pid), what="a first master that asks again")
    for number in (1, 2):
        engine.start(f"{MASTER}-{number}")
    wait_until(lambda: len(voters()) == 3 and voters() != before, what="three masters after all")
    assert "kept\n" in engine.cli("ls", "/").stdout


def children(process: int) -> list[str]:
    """The names of their programs."""
    return run("ps", "-o", "comm=", "--ppid", process, check=False).stdout.split()


def test_secret_is_made_when_the_first_master_invites(tmp_path: Path) -> None:
    """The page's commands, pasted before that pod runs."""
    page = (manifests.DIRECTORY.parents[1] / "docs" / "containers.md").read_text(encoding="utf-8")
    function = re.search(r"^    invite\(\) \{\n.*?^    \}\n", page, re.M | re.S)
    assert function
    kubectl = """
        kubectl() {
          case " $* " in
            *" exec "*) [ -e asked ] && echo "a line" || { touch asked; return 1; } ;;
            *" create secret generic appendfs-join-master "*) cat ;;
          esac
        }
    """
    said = run("bash", "-ec", f"{kubectl}\n{function[0]}\ninvite master --uses 10", cwd=tmp_path)
    assert said.stdout == "a line\n"


def answers(engine: Engine, pod: str, probed: Object, probe: str) -> bool:
    get = probed[probe]["httpGet"]
    (port,) = (each["containerPort"] for each in probed["ports"] if each["name"] == get["port"])
    url = f"http://{engine.address(pod)}:{port}{get['path']}"
    program = f"import urllib.request as r; print(r.urlopen({url!r}, timeout=5).status)"
    said = run(*engine.enter, "/usr/bin/python3", "-c", program, check=False)
    return bool(said.stdout == "200\n")


def test_selectors_find_the_pods_that_are_meant(objects: list[Object]) -> None:
    """Of services, budgets and the sets themselves; services name ports that the pods have."""
    templates = {}
    for kind in ("StatefulSet", "DaemonSet"):
        for name, one in of_kind(objects, kind).items():
            templates[name] = one["spec"]["template"]
            labels = templates[name]["metadata"]["labels"]
            assert one["spec"]["selector"] == {"matchLabels": labels}
    for kind in ("Service", "PodDisruptionBudget"):
        for name, one in of_kind(objects, kind).items():
            selector = one["spec"]["selector"]
            template = templates[name]
            assert selector.get("matchLabels", selector) == template["metadata"]["labels"]
            ports = template["spec"]["containers"][0]["ports"]
            assert {port["port"] for port in one["spec"].get("ports", [])} <= {
                port["containerPort"] for port in ports
            }
    for stateful in of_kind(objects, "StatefulSet").values():
        assert stateful["spec"]["serviceName"] in of_kind(objects, "Service")
        claims = {claim["metadata"]["name"] for claim in stateful["spec"]["volumeClaimTemplates"]}
        (one,) = stateful["spec"]["template"]["spec"]["containers"]
        volumes = {volume["name"] for volume in stateful["spec"]["template"]["spec"]["volumes"]}
        assert {mount["name"] for mount in one["volumeMounts"]} == claims | volumes

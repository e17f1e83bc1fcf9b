"""packaging/kubernetes: its command lines make a cluster, its parts fit together, and a mount comes
back to the pods that use it."""

import contextlib
import errno
import json
import os
import shutil
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest

from chaos.network import Network
from cluster import STAGE
from containers import manifests
from containers.engine import Container, Engine, Volume
from containers.manifests import Object, of_kind
from containers.networks import Ipv6Network, NetworkWithoutIpv6
from tools import daemon, fails_with, run, wait_until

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


def token_file(engine: Engine, role: str) -> Path:
    return engine.dir / "volumes" / f"appendfs-token-{role}" / "line"


def log_of(engine: Engine, pod: str) -> str:
    return (engine.dir / "log" / f"{pod}.log").read_text()


def make_secrets(engine: Engine) -> None:
    """Does the work of the container `tokens`, which needs an API server (`./dev kubernetes`)."""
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
        "guest": ("--uses", "100", "--for", "30d", "--directory", "/nodes", "--per-host"),
    }.items():
        token_file(engine, role).write_text(invite(role.replace("guest", "mount"), *how))


@pytest.fixture
def network() -> type[Network]:
    return Network


@pytest.fixture
def idle_engine(objects: list[Object], network: type[Network]) -> Iterator[Engine]:
    containers = {}
    for stateful in of_kind(objects, "StatefulSet").values():
        containers.update(manifests.pods(stateful))
    template = of_kind(objects, "DaemonSet")[MOUNT]["spec"]["template"]
    (prepare,), (mount,) = template["spec"]["initContainers"], template["spec"]["containers"]
    containers["prepare"] = manifests.container(MOUNT, template, prepare, ["prepare"])
    containers[MOUNT] = manifests.container(MOUNT, template, mount, [MOUNT])
    containers[USER] = user_pod()
    masters = [name for name in containers if name.startswith(MASTER)]
    with contextlib.closing(Engine(containers, masters, network)) as made:
        yield made


@pytest.fixture
def engine(idle_engine: Engine) -> Engine:
    """All servers start before their tokens exist."""
    idle_engine.start(USER)
    for number in range(3):
        idle_engine.start(f"{MASTER}-{number}")
        idle_engine.start(f"{CHUNKSERVER}-{number}")
    make_secrets(idle_engine)
    return idle_engine


def start_mount(engine: Engine) -> None:
    engine.run("prepare")
    engine.start(MOUNT)
    wait_until(lambda: " /mnt/logs " in engine.inside(USER, "cat", "/proc/self/mountinfo"))


@pytest.mark.slow
@pytest.mark.parametrize("network", [NetworkWithoutIpv6, Ipv6Network])
def test_pods_are_a_cluster_whose_mount_comes_back(engine: Engine, objects: list[Object]) -> None:
    wait_until(lambda: engine.admin_status()["servers_alive"] == 3, what="three chunkservers")
    start_mount(engine)
    for kind in ("StatefulSet", "DaemonSet"):
        for name, one in of_kind(objects, kind).items():
            probed = one["spec"]["template"]["spec"]["containers"][0]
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
    assert engine.cli("ls", "/nodes").stdout.split() == [manifests.NODE]

    # A node that has lost its identity, as after a restore, joins again by itself.
    engine.stop(MOUNT)
    engine.cli("admin", "identities", "rm", manifests.NODE)
    start_mount(engine)
    assert engine.cli("ls", "/nodes").stdout.split() == [manifests.NODE, f"{manifests.NODE}-2"]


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
    engine.start(first)
    wait_until(lambda: "no master of that cluster answers" in log_of(engine, first))
    for number in (1, 2):
        engine.start(f"{MASTER}-{number}")
    wait_until(lambda: len(voters()) == 3 and voters() != before, what="three masters after all")
    assert "kept\n" in engine.cli("ls", "/").stdout


def test_first_master_creates_a_cluster_only_if_all_are_new(idle_engine: Engine) -> None:
    engine, first = idle_engine, f"{MASTER}-0"
    data = engine.dir / "volumes" / f"data-{first}" / "master"
    engine.start(first)
    engine.start(f"{MASTER}-1")
    silent = f"an empty volume: {MASTER}-2.{MASTER}:9400\n"
    wait_until(lambda: silent in log_of(engine, first))
    token_file(engine, "master").write_text("none\n")
    wait_until(lambda: "a cluster has existed" in log_of(engine, first))
    engine.start(f"{MASTER}-2")
    wait_until(lambda: "volume is empty" in log_of(engine, f"{MASTER}-2"))
    engine.stop(first)
    assert not data.exists()
    token_file(engine, "master").unlink()
    engine.start(first)
    wait_until((data / "cluster").exists)


def test_waiting_master_obeys_sigterm_as_process_1(tmp_path: Path) -> None:
    log = tmp_path / "log"
    with open(log, "wb") as output, daemon(
        "unshare", "--net", "--pid", "--kill-child", STAGE / "sbin" / "appendfs-bootstrap",
        "master", "--master=127.0.0.1:9400,127.0.0.2:9400", "--index=1", "--http=none",
        f"--data-dir={tmp_path}/data", f"--token-file={tmp_path}/token", "--", "false",
        stderr=output, stop_signal=signal.SIGKILL,
    ) as outer:
        wait_until(lambda: "has not created the cluster yet" in log.read_text())
        os.kill(int(run("pgrep", "--parent", outer.pid).stdout), signal.SIGTERM)
        assert outer.wait(60) == 128 + signal.SIGTERM


@pytest.mark.slow
def test_master_is_ready_only_with_a_leader(engine: Engine, objects: list[Object]) -> None:
    probed = of_kind(objects, "StatefulSet")[MASTER]["spec"]["template"]["spec"]["containers"][0]
    pods = [f"{MASTER}-{number}" for number in range(3)]
    wait_until(lambda: all(answers(engine, pod, probed, "readinessProbe") for pod in pods))
    for pod in pods:
        engine.stop(pod, signal.SIGKILL)
    engine.start(pods[1])
    wait_until(lambda: answers(engine, pods[1], probed, "livenessProbe"))
    assert not answers(engine, pods[1], probed, "readinessProbe")
    engine.start(pods[2])
    wait_until(lambda: all(answers(engine, pod, probed, "readinessProbe") for pod in pods[1:]))


def answers(engine: Engine, pod: str, probed: Object, probe: str) -> bool:
    get = probed[probe]["httpGet"]
    (port,) = (each["containerPort"] for each in probed["ports"] if each["name"] == get["port"])
    url = f"http://{engine.address(pod)}:{port}{get['path']}"
    program = f"import urllib.request as r; print(r.urlopen({url!r}, timeout=5).status)"
    said = run(*engine.enter, "/usr/bin/python3", "-c", program, check=False)
    return bool(said.stdout == "200\n")


def test_no_packaged_listener_is_limited_to_ipv4() -> None:
    found = run("grep", "-rF", "0.0.0.0", manifests.DIRECTORY.parent, check=False)
    assert found.returncode == 1, found.stdout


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
        pod = stateful["spec"]["template"]["spec"]
        mounted = {mount["name"] for one in pod["containers"] for mount in one["volumeMounts"]}
        assert mounted == claims | {volume["name"] for volume in pod["volumes"]}

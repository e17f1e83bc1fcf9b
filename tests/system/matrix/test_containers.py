"""The Containerfile's image under Podman: the Compose file, and the pods of the Helm chart."""

import os
import re
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest

from chart.api_server import ApiServer, api_server
from chart.helm import RELEASE
from containers.manifests import NAMESPACE, Object
from csi.client import ControllerClient
from harness.checkout import CHECKOUT
from matrix.compose import APPEND, AWAIT_MOUNT, BUILD_COMMAND, READ, TASKS, UP, Compose
from matrix.podman import HOST, Podman, isolated_podman
from matrix.podman_pods import NETWORK, PodmanPods
from tools import wait_until

pytestmark = pytest.mark.seconds(1800)

IMAGE = "appendfs:latest"
SERVERS = [f"{role}{number}" for role in ("chunkserver", "master") for number in (1, 2, 3)]
# Appends numbers through one descriptor. It reports their count only if no call has failed.
WRITER = """
exec 3>>/mnt/logs/numbers.log; n=0
until [ -e /tmp/stop ]; do echo $((n += 1)) >&3; sleep 0.1; done
sync /mnt/logs/numbers.log; echo $n >/tmp/count
"""


@pytest.fixture(scope="session")
def podman_with_image(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Podman]:
    directory = tmp_path_factory.mktemp("podman")
    (directory / "packaging").symlink_to(CHECKOUT / "packaging")
    (directory / "build").mkdir()
    (directory / "build/deb").symlink_to(Path(os.environ["APPENDFS_PACKAGES"]).resolve())
    with isolated_podman(directory) as podman:
        podman.build(BUILD_COMMAND, CHECKOUT / "build-bookworm/base")
        yield podman


@pytest.fixture
def podman(podman_with_image: Podman, tmp_path: Path) -> Iterator[Podman]:
    yield podman_with_image
    podman_with_image.save_logs(tmp_path)
    podman_with_image.remove_all_but_images()


@pytest.fixture(params=["podman-compose", "docker-compose"])
def compose(podman: Podman, request: pytest.FixtureRequest) -> Compose:
    return Compose(podman, request.param)


def replace_servers_under_a_writer(compose: Compose) -> str:
    """Returns what the writer has appended."""
    def committed() -> int:
        return len(compose.in_client("appendfs cat /numbers.log"))

    compose.in_client(WRITER, "--detach")
    wait_until(committed)
    for service in SERVERS:
        compose.replace(service)
        compose.await_health()
        before = committed()
        wait_until(lambda: committed() > before, 180, f"an append with the new {service}")
    count = int(wait_until(lambda: compose.in_client("touch /tmp/stop; cat /tmp/count")))
    return "".join(f"{number}\n" for number in range(1, count + 1))


def test_compose_keeps_all_lines_when_containers_are_replaced(compose: Compose) -> None:
    for command in (UP, AWAIT_MOUNT, APPEND):
        compose.run(command)
    date = compose.in_client("appendfs cat /a.log")
    assert date and date in compose.run(READ)
    # Podman needs systemd to run health checks by itself.
    compose.podman.run("healthcheck", "run", compose.container("client"))
    compose.await_health()
    assert compose.admin("status")["closed"]

    numbers = replace_servers_under_a_writer(compose)
    compose.replace("client")
    compose.run(AWAIT_MOUNT)
    assert compose.in_client("cat /mnt/logs/numbers.log") == numbers

    compose.run(TASKS["stop, and keep the data"])
    assert not compose.podman.run("ps", "--all", "--quiet")
    for command in (UP, AWAIT_MOUNT, APPEND):
        compose.run(command)
    assert compose.in_client("cat /mnt/logs/numbers.log") == numbers
    assert re.fullmatch(re.escape(date) + ".+\n", compose.in_client("cat /mnt/logs/a.log"))
    compose.await_health()
    assert len(compose.admin("servers")) == 3

    compose.run(TASKS["delete the data"])
    assert not compose.podman.run("volume", "ls", "--quiet")


def test_compose_client_refuses_writes_until_it_has_mounted(compose: Compose) -> None:
    compose.run(f"{UP} client")
    with pytest.raises(AssertionError, match="Read-only file system"):
        compose.in_client(shlex.split(APPEND)[-1])


def chart_pods(server: ApiServer) -> list[Object]:
    """Waits for three chunkservers, the controller and three masters. Without a node, the
    DaemonSets have no pods."""
    def all_pods() -> list[Object]:
        pods = list(server.get("-n", NAMESPACE, "pods")["items"])
        assert len(pods) == 7
        return pods

    return list(wait_until(all_pods, 180))


def join_as_operator(podman: Podman) -> None:
    """Starts the container `operator`, as the documentation does for the web console."""
    podman.run(
        "run", "--detach", "--pull=never", "--name=operator", f"--network={NETWORK}", IMAGE,
        "sleep", "infinity",
    )
    on_any_master = " || ".join(
        f"podman exec appendfs-master-{number}-master appendfs admin --local invite operator"
        for number in range(3)
    )
    token = wait_until(lambda: podman.shell(on_any_master))
    podman.run("exec", "--interactive", "operator", "appendfs", "join", input=token)


def test_chart_keeps_all_lines_when_pods_are_replaced(
    podman: Podman, tmp_path_factory: pytest.TempPathFactory
) -> None:
    def appendfs(*arguments: str, text: str = "") -> str:
        return podman.run("exec", "--interactive", "operator", "appendfs", *arguments, input=text)

    def await_probes() -> None:
        for pod in chart_pods(server):
            wait_until(lambda: pods.passes_probes(pod), 300, pod["metadata"]["name"])

    def create_volume(name: str) -> str:
        (pod,) = server.get("-n", NAMESPACE, "pods", "--selector=role=csi-controller")["items"]
        return ControllerClient(pods.own_volume(pod, "socket") / "csi.sock").create(name)

    with api_server(tmp_path_factory.mktemp("api"), HOST, podman.enter_network) as server:
        server.add_namespace(NAMESPACE, "privileged")
        server.start_controllers()
        server.helm("install", *RELEASE, "--set=image.tag=latest")
        pods = PodmanPods(podman, server, IMAGE)
        for pod in chart_pods(server):
            pods.start(pod)
        await_probes()
        join_as_operator(podman)
        log, lines = f"{create_volume('first')}/a.log", "first\n"
        appendfs("append", log, text=lines)

        for old in chart_pods(server):
            wait_until(lambda: "health: ok" in appendfs("admin", "status"), 180, "health")
            name, address = old["metadata"]["name"], pods.address(old)
            known = {pod["metadata"]["uid"] for pod in chart_pods(server)}
            pods.remove(old)
            server.kubectl("-n", NAMESPACE, "delete", "pod", name)
            (new,) = (pod for pod in chart_pods(server) if pod["metadata"]["uid"] not in known)
            pods.start(new)
            assert pods.address(new) != address
            await_probes()
            appendfs("append", log, text=f"{name}\n")
            lines += f"{name}\n"
        assert appendfs("cat", log) == lines
        appendfs("stat", create_volume("second"))

"""The Helm chart and the examples of docs/volumes.md on a real kube-apiserver."""

import json
import re
import textwrap
from collections.abc import Iterator

import pytest
import yaml

from chart.api_server import ApiServer, api_server
from chart.helm import CHART, RELEASE, render
from containers import manifests
from containers.manifests import NAMESPACE, Object, of_kind
from tools import run


def examples(start: str) -> list[str]:
    page = (CHART.parents[2] / "docs" / "volumes.md").read_text(encoding="utf-8")
    blocks = re.findall(rf"\n\n(    {start}.*\n(?:    .*\n)*)", page)
    assert blocks
    return [textwrap.dedent(block) for block in blocks]


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ApiServer]:
    with api_server(tmp_path_factory.mktemp("kubernetes")) as running:
        running.add_namespace(NAMESPACE, "privileged")
        running.add_namespace("restricted", "restricted")
        running.helm("install", *RELEASE)
        yield running
        running.helm("uninstall", "appendfs", f"--namespace={NAMESPACE}")


def is_admitted(server: ApiServer, namespace: str, spec: Object) -> bool:
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "pod"}, "spec": spec}
    result = server.kubectl(
        "-n", namespace, "create", "--dry-run=server", "-f-", input=json.dumps(pod), check=False
    )
    assert result.returncode == 0 or "violates PodSecurity" in result.stderr, result.stderr
    return result.returncode == 0


def test_only_the_node_pods_need_privileges(server: ApiServer) -> None:
    server.kubectl("-n", "restricted", "create", "serviceaccount", "appendfs-csi-controller")
    listed = server.kubectl("-n", NAMESPACE, "get", "statefulset,deployment,daemonset", "-ojson")
    workloads = json.loads(listed.stdout)["items"]
    assert len(workloads) == 5
    for workload in workloads:
        spec = workload["spec"]["template"]["spec"]
        if workload["kind"] == "StatefulSet":
            spec["volumes"].append({"name": "data", "persistentVolumeClaim": {"claimName": "data"}})
        assert is_admitted(server, NAMESPACE, spec)
        assert is_admitted(server, "restricted", spec) == (workload["kind"] != "DaemonSet")


def test_restricted_pod_may_use_a_claim_but_no_host_path(server: ApiServer) -> None:
    text = "---\n".join(examples("apiVersion"))
    server.kubectl("-n", "restricted", "create", "-f-", input=text)
    (pod,) = of_kind(list(yaml.safe_load_all(text)), "Pod").values()
    pod["spec"]["volumes"] = [{"name": "logs", "hostPath": {"path": "/var/lib/appendfs-mounts"}}]
    assert not is_admitted(server, "restricted", pod["spec"])


def test_sidecars_may_manage_volumes_but_not_read_secrets(server: ApiServer) -> None:
    account = f"--as=system:serviceaccount:{NAMESPACE}:appendfs-csi-controller"
    for action, expected in (
        ("create persistentvolumes", "yes"), ("update leases", "yes"), ("get secrets", "no"),
        ("patch volumeattachments --subresource=status", "yes"),
    ):
        result = server.kubectl(
            "-n", NAMESPACE, "auth", "can-i", *action.split(), account, check=False
        )
        assert result.stdout.strip() == expected, action


def test_upgrade_adds_classes_and_replaces_no_mount_pod(server: ApiServer) -> None:
    (values,) = examples("storageClasses")
    server.helm("upgrade", *RELEASE, "--set=image.tag=next", "--values=-", input=values)
    for name, wanted in yaml.safe_load(values)["storageClasses"].items():
        found = json.loads(server.kubectl("get", "storageclass", name, "-ojson").stdout)
        assert found["parameters"] == {key: str(one) for key, one in wanted["parameters"].items()}
    mounts = server.kubectl("-n", NAMESPACE, "get", "daemonset", "appendfs-csi-mounts", "-ojson")
    assert json.loads(mounts.stdout)["spec"]["updateStrategy"]["type"] == "OnDelete"


def test_archive_secret_is_private_to_the_masters(server: ApiServer) -> None:
    server.helm("upgrade", *RELEASE, "--set=master.archiveSecret=bucket")
    found = server.kubectl("-n", NAMESPACE, "get", "statefulset", "appendfs-master", "-ojson")
    volumes = json.loads(found.stdout)["spec"]["template"]["spec"]["volumes"]
    assert {"name": "archive", "secret": {"secretName": "bucket", "defaultMode": 0o440}} in volumes


def test_kustomize_manifests_are_accepted(server: ApiServer) -> None:
    text = server.kubectl("kustomize", str(manifests.DIRECTORY)).stdout
    created = server.kubectl(
        "create", "-f-", input=re.sub(r"(?m)^(  name(space)?): appendfs$", r"\1: plain", text)
    )
    assert created.stdout.count(" created") == len(manifests.load())


def test_servers_are_those_of_the_kustomize_manifests() -> None:
    rendered = render("--set=csi.enabled=false")
    assert len(rendered) == 7
    for one in rendered:
        if one["kind"] == "StatefulSet":
            spec = one["spec"]["template"]["spec"]
            del spec["imagePullSecrets"], spec["nodeSelector"]
            del spec["securityContext"]["seccompProfile"]
            spec["containers"][0]["image"] = "appendfs"
        assert one == of_kind(manifests.load(), one["kind"])[one["metadata"]["name"]]


def test_external_masters_replace_the_servers() -> None:
    rendered = render("--set=externalMasters=m1:9400")
    assert not of_kind(rendered, "StatefulSet")
    assert json.dumps(rendered).count('"--master=m1:9400"') == 2


def test_chart_passes_lint_and_requires_an_image() -> None:
    run("helm", "lint", "--strict", *RELEASE[1:])
    assert "set image.repository" in run("helm", "template", CHART, check=False).stderr

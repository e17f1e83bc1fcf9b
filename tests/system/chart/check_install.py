"""The Helm chart and the examples of docs/volumes.md on a real kube-apiserver."""

import json
import re
import textwrap
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from chart.api_server import ApiServer, api_server
from chart.helm import CHART, RELEASE, render
from containers import manifests
from containers.manifests import NAMESPACE, Object, of_kind
from tools import run, wait_until

PREVIOUS_RELEASE = "d087aa41"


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
        running.start_quota_controller()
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
    for account in ("appendfs-csi-controller", "appendfs-master"):
        server.kubectl("-n", "restricted", "create", "serviceaccount", account)
    listed = server.kubectl("-n", NAMESPACE, "get", "statefulset,deployment,daemonset", "-ojson")
    workloads = json.loads(listed.stdout)["items"]
    assert len(workloads) == 5
    for workload in workloads:
        spec = workload["spec"]["template"]["spec"]
        if workload["kind"] == "StatefulSet":
            spec["volumes"].append({"name": "data", "persistentVolumeClaim": {"claimName": "data"}})
        wait_until(lambda: is_admitted(server, NAMESPACE, spec))
        spec.pop("priorityClassName", None)  # the other namespace has no quota
        assert is_admitted(server, "restricted", spec) == (workload["kind"] != "DaemonSet")


def test_critical_pod_is_admitted_only_under_the_quota(server: ApiServer) -> None:
    spec = {
        "priorityClassName": "system-node-critical", "containers": [{"name": "a", "image": "a"}]
    }
    wait_until(lambda: is_admitted(server, NAMESPACE, spec))
    server.add_namespace("other", "privileged")
    with pytest.raises(AssertionError, match="insufficient quota"):
        is_admitted(server, "other", spec)


@pytest.mark.parametrize("values, expected", [
    ("csi.enabled=false", []), ("priorityQuota=false", []),
    ("csi.node.priorityClassName=,csi.controller.priorityClassName=logs", []),
    ("csi.node.priorityClassName=logs", ["system-cluster-critical"]),
    *(
        (f"csi.enabled=false,{part}.priorityClassName=system-node-critical",
         ["system-node-critical"])
        for part in ("master", "chunkserver", "nodeMount")
    ),
])
def test_quota_covers_the_system_classes_in_use(values: str, expected: list[str]) -> None:
    quotas = of_kind(render(f"--set=nodeMount.enabled=true,{values}"), "ResourceQuota").values()
    covered = [one["spec"]["scopeSelector"]["matchExpressions"][0]["values"] for one in quotas]
    assert covered == ([expected] if expected else [])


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


def test_masters_may_only_fill_their_secrets(server: ApiServer) -> None:
    account = f"--as=system:serviceaccount:{NAMESPACE}:appendfs-master"
    for action, expected in (
        ("update secret/appendfs-token-server", "yes"), ("get secret/other", "no"),
        ("list secrets", "no"), ("create secrets", "no"), ("create pods --subresource=exec", "no"),
    ):
        result = server.kubectl(
            "-n", NAMESPACE, "auth", "can-i", *action.split(), account, check=False
        )
        assert result.stdout.strip() == expected, action


@pytest.mark.parametrize("values", ["--reset-values", "--reuse-values"])
def test_previous_release_upgrades(tmp_path: Path, values: str) -> None:
    """It has Secrets that were made by hand, which Helm would refuse to adopt."""
    old = run("git", "-C", CHART, "archive", PREVIOUS_RELEASE, text=False).stdout
    (tmp_path / "chart").mkdir()
    run("tar", "-x", "-C", tmp_path / "chart", input=old, text=False)
    with api_server(tmp_path) as server:
        server.add_namespace(NAMESPACE, "privileged")
        server.helm("install", "appendfs", str(tmp_path / "chart"), *RELEASE[2:])
        for role in ("master", "server", "operator"):
            server.kubectl("-n", NAMESPACE, "create", "secret", "generic", f"appendfs-join-{role}")
        server.helm("upgrade", *RELEASE, values)
        node = server.get("-n", NAMESPACE, "daemonset", "appendfs-csi-node")["spec"]["template"]
        assert node["spec"]["tolerations"] == [{"operator": "Exists"}]
        assert node["spec"]["priorityClassName"] == "system-node-critical"
        quota = server.get("-n", NAMESPACE, "resourcequota", "appendfs-critical-pods")
        assert len(quota["spec"]["scopeSelector"]["matchExpressions"][0]["values"]) == 2
        masters = server.get("-n", NAMESPACE, "statefulset", "appendfs-master")
        assert masters["spec"]["replicas"] == 3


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


def test_kustomize_manifests_are_rendered_from_the_chart(tmp_path: Path) -> None:
    run(manifests.DIRECTORY / "render.sh", tmp_path)
    for file in tmp_path.iterdir():
        assert file.read_text() == (manifests.DIRECTORY / file.name).read_text(), "./dev manifests"


def test_objects_name_their_namespace() -> None:
    global_kinds = {"ClusterRole", "ClusterRoleBinding", "CSIDriver", "StorageClass"}
    for one in render("--set=nodeMount.enabled=true"):
        expected = None if one["kind"] in global_kinds else NAMESPACE
        assert one["metadata"].get("namespace") == expected, one["kind"]


def test_values_set_the_masters_and_the_placement_of_all_pods() -> None:
    parts = ("master", "chunkserver", "csi.controller", "csi.node", "nodeMount")
    rendered = render("--set=master.replicas=5,nodeMount.enabled=true", *(
        f"--set={part}.priorityClassName=logs,{part}.tolerations[0].key=disk" for part in parts
    ))
    assert of_kind(rendered, "StatefulSet")["appendfs-master"]["spec"]["replicas"] == 5
    workloads = [one["spec"]["template"] for one in rendered if "template" in one.get("spec", {})]
    assert len(workloads) == 6
    for pod in workloads:
        assert pod["spec"]["priorityClassName"] == "logs"
        assert pod["spec"]["tolerations"] == [{"key": "disk"}]
        assert ("master-2." in str(pod)) == ("master-4." in str(pod))


@pytest.mark.parametrize("value, message", [
    ("master.replicas=2", "replicas"), ("chunkserver.replicas=1", "replicas"),
    ("chunkservers.replicas=4", "chunkservers"), ("master.storage=10GB", "storage"),
    ("csi.node.toleration=1", "toleration"), ("csi.directory=volumes", "directory"),
    ("storageClasses.web.parameters.expireafter=1d", "expireafter"),
    ("storageClasses.web.parameters.rights=apend", "rights"),
    ("chunkserver.replicas=null", "replicas"), ("image.repository=a/b:1", "repository"),
    ("master.storageClassName=appendfs", "a class of this chart"),
])
def test_schema_refuses_bad_values(value: str, message: str) -> None:
    result = run("helm", "template", *RELEASE, f"--set={value}", check=False)
    assert result.returncode != 0 and message in result.stderr


def test_numeric_tag_keeps_its_digits(tmp_path: Path) -> None:
    (tmp_path / "values").write_text("{enabled: true, image: {tag: 20261231}}")
    assert "appendfs:20261231'" in str(render(f"--values={tmp_path}/values"))


def test_external_masters_replace_the_servers() -> None:
    rendered = render("--set=externalMasters=m1:9400")
    assert not of_kind(rendered, "StatefulSet")
    assert json.dumps(rendered).count('"--master=m1:9400"') == 2


def test_chart_passes_lint_and_requires_an_image() -> None:
    run("helm", "lint", "--strict", *RELEASE[1:])
    assert "set image.repository" in run("helm", "template", CHART, check=False).stderr

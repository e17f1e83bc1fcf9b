"""packaging/kubernetes as its control plane would read it, as far as the tests need it."""

import re
from pathlib import Path
from typing import Any

import yaml

from containers.engine import Container, Volume

DIRECTORY = Path(__file__).resolve().parents[3] / "packaging" / "kubernetes"
NAMESPACE, NODE = "appendfs", "node1"

Object = dict[str, Any]


def load() -> list[Object]:
    """All that the kustomization names."""
    kustomization = yaml.safe_load((DIRECTORY / "kustomization.yaml").read_text(encoding="utf-8"))
    assert kustomization["namespace"] == NAMESPACE
    return [
        one for file in kustomization["resources"]
        for one in yaml.safe_load_all((DIRECTORY / file).read_text(encoding="utf-8"))
    ]


def of_kind(objects: list[Object], kind: str) -> dict[str, Object]:
    return {one["metadata"]["name"]: one for one in objects if one["kind"] == kind}


def expand(text: str, variables: dict[str, str]) -> str:
    """$(NAME), which must be there."""
    return re.sub(r"\$\((\w+)\)", lambda match: variables[match[1]], text)


def container(pod: str, template: Object, one: Object, names: list[str]) -> Container:
    fields = {"metadata.name": pod, "metadata.namespace": NAMESPACE, "spec.nodeName": NODE}
    variables = {
        each["name"]: each.get("value") or fields[each["valueFrom"]["fieldRef"]["fieldPath"]]
        for each in one.get("env", [])
    }
    # A claim is each pod's own; a directory of the node, or a Secret, is everybody's.
    shared = {
        volume["name"]: volume.get("secret", {}).get("secretName", volume["name"])
        for volume in template["spec"].get("volumes", [])
    }
    how = {"Bidirectional": "shared", "HostToContainer": "slave", None: "private"}
    return Container(
        command=[expand(part, variables) for part in one["command"]],
        names=names,
        volumes=[
            Volume(
                shared.get(mount["name"], f"{mount['name']}-{pod}"),
                mount["mountPath"], how[mount.get("mountPropagation")],
            )
            for mount in one["volumeMounts"]
        ],
        user=template["spec"].get("securityContext", {}).get("runAsUser", 0),
        read_only=one["securityContext"].get("readOnlyRootFilesystem", False),
        variables=variables,
    )


def pods(stateful: Object) -> dict[str, Container]:
    """Their first containers, with the names that the headless service gives them."""
    name, spec = stateful["metadata"]["name"], stateful["spec"]
    service = spec["serviceName"]
    one = spec["template"]["spec"]["containers"][0]
    made = {}
    for number in range(spec["replicas"]):
        pod = f"{name}-{number}"
        names = [f"{pod}.{service}.{NAMESPACE}.svc", f"{pod}.{service}"]
        made[pod] = container(pod, spec["template"], one, names)
    return made

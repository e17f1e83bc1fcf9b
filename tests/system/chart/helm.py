"""Renders the Helm chart without a cluster."""

import yaml

from containers.manifests import DIRECTORY, NAMESPACE, Object
from tools import run

CHART = DIRECTORY.parent / "helm" / "appendfs"
RELEASE = (
    "appendfs", str(CHART), f"--namespace={NAMESPACE}", "--set=image.repository=appendfs",
    "--set=csi.sidecarRepository=registry.example",
)


def render(*options: str) -> list[Object]:
    text = run("helm", "template", *RELEASE, *options).stdout
    return [one for one in yaml.safe_load_all(text) if one]

"""The tour of README.md prints what the page shows."""

import contextlib
import re
from pathlib import Path

from cluster import STAGE, Cluster, environment
from harness.checkout import CHECKOUT
from tools import run

ROTATION_TIME = re.compile(r"\d{8}T\d{6}Z")


def test_tour_prints_what_the_readme_shows(tmp_path: Path) -> None:
    readme = (CHECKOUT / "README.md").read_text()
    tour = "".join(re.findall(r"^```console\n(.*?)^```$", readme, re.MULTILINE | re.DOTALL))
    up = re.search(r"^    \./dev up --mount (\S+) --mount2 (\S+)", readme, re.MULTILINE)
    assert tour and up
    # Like a terminal, the script shows each command before its output.
    script = "exec 2>&1\n" + "".join(
        f"cat <<'END'\n$ {command}\nEND\n{command}\n"
        for command in re.findall(r"^\$ (.*)", tour, re.MULTILINE)
    )
    with contextlib.closing(Cluster(closed=None)) as cluster:
        (tmp_path / "build").mkdir()
        (tmp_path / "build" / "stage").symlink_to(STAGE)
        (tmp_path / "build" / "cluster").symlink_to(cluster.dir)
        points = list(zip(up.groups(), map(str, cluster.mount_points)))
        script = re.sub("|".join(up.groups()), lambda point: dict(points)[point[0]], script)
        shown = run("bash", "-c", script, cwd=tmp_path, env=environment(LC_ALL="C")).stdout
    for documented, actual in points:
        shown = shown.replace(actual, documented)
    shown = re.sub(r"(?m)^bash: line \d+:", "bash:", shown)
    assert ROTATION_TIME.sub("TIME", shown) == ROTATION_TIME.sub("TIME", tour)

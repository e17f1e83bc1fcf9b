"""What the token grants that `appendfs-bootstrap tokens` publishes for the chart's node mount."""

import base64
import errno
import json
import shutil
from pathlib import Path

from archive.buckets import Server, TlsProxy
from cluster import STAGE, Cluster, environment
from harness.logs import assert_removal_keeps
from tools import daemon, fails_with, wait_until


class FakeApiServer(Server):
    """Stores one Secret."""

    secret = b"{}"

    def answer(
        self, method: str, path: str, headers: dict[str, str], body: bytes
    ) -> tuple[int, bytes]:
        if method == "PUT":
            self.secret = body
        return 200, self.secret


def publish_token(cluster: Cluster, directory: Path, *options: str) -> str:
    api = FakeApiServer()
    https = TlsProxy(directory, api.server_port)
    shutil.copy(https.certificate, directory / "ca.crt")
    for name in ("token", "namespace"):
        (directory / name).write_text("test")
    with api.running(), https.running(), daemon(
        STAGE / "sbin" / "appendfs-bootstrap", "tokens", f"--master={cluster.master}",
        f"--data-dir={cluster.dir}/master", f"--service-account={directory}",
        "--secret=guest=token", *options, env=environment(
            KUBERNETES_SERVICE_HOST="127.0.0.1", KUBERNETES_SERVICE_PORT=str(https.server_port)),
    ):
        line = wait_until(lambda: json.loads(api.secret).get("data", {}).get("line"))
    return base64.b64decode(line).decode()


def assert_guests_are_safe(cluster: Cluster) -> None:
    cluster.wait_healthy()  # a new cluster is in safe mode, which the exit code reports
    assert "unsafe-guests" not in cluster.cli("admin", "status", "--json").stdout


def test_each_node_appends_to_a_directory_of_its_own(cluster: Cluster, tmp_path: Path) -> None:
    token = publish_token(cluster, tmp_path)
    for node in "node1", "node2":
        cluster.join(token, node)
        with cluster.mounted(name=node) as point:
            assert not list(point.iterdir())
            (point / "app.log").write_text(node)
            assert_removal_keeps(point / "app.log")
        assert cluster.cli("cat", f"/nodes/{node}/app.log").stdout == node
    assert_guests_are_safe(cluster)


def test_nodes_with_an_owner_share_the_directory(cluster: Cluster, tmp_path: Path) -> None:
    token = publish_token(cluster, tmp_path, "--guest-directory=/shared", "--guest-rights=write",
                          "--guest-owner=1000:1000")
    cluster.join(token, "sharing")
    with cluster.mounted(name="sharing") as point:
        (point / "app.log").touch()
        assert (cluster.m / "shared/app.log").stat().st_uid == 1000
        (point / "app.log").unlink()
    assert_guests_are_safe(cluster)


def test_reading_nodes_see_only_public_files(cluster: Cluster, tmp_path: Path) -> None:
    cluster.join(publish_token(cluster, tmp_path, "--guest-directory=/read", "--guest-rights=read"),
                 "reading")
    for name, mode in ("public", 0o644), ("private", 0o600):
        (cluster.m / "read" / name).write_text("line\n")
        (cluster.m / "read" / name).chmod(mode)
    with cluster.mounted(name="reading") as point:
        assert (point / "public").read_text() == "line\n"
        with fails_with(errno.EACCES):
            (point / "private").read_text()
    assert_guests_are_safe(cluster)

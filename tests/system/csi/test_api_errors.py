"""What `appendfs-bootstrap tokens` logs when the Kubernetes API refuses a request."""

import json
import shutil
from pathlib import Path

from archive.buckets import Server, TlsProxy
from cluster import STAGE, Cluster, environment
from tools import daemon, wait_until

CAUSES = {
    401: "does not accept the token", 403: "must be allowed", 404: "must exist",
    409: "at the same time", 429: "overloaded", 503: "is unavailable",
}


class FakeApiServer(Server):
    """Refuses to update a Secret, with the status that is the Secret's name."""

    def answer(
        self, method: str, path: str, headers: dict[str, str], body: bytes
    ) -> tuple[int, bytes]:
        if method == "GET":
            return 200, b"{}"
        return int(path.rpartition("/")[2]), json.dumps({"message": "refused"}).encode()


def test_each_status_is_logged_with_its_own_cause(cluster: Cluster, tmp_path: Path) -> None:
    api, log = FakeApiServer(), tmp_path / "log"
    https = TlsProxy(tmp_path, api.server_port)
    shutil.copy(https.certificate, tmp_path / "ca.crt")
    for name in ("token", "namespace"):
        (tmp_path / name).write_text("test")
    with api.running(), https.running(), open(log, "wb") as output, daemon(
        STAGE / "sbin" / "appendfs-bootstrap", "tokens", f"--master={cluster.master}",
        f"--data-dir={cluster.dir}/master", f"--service-account={tmp_path}",
        *(f"--secret=server={status}" for status in CAUSES), stderr=output,
        env=environment(
            KUBERNETES_SERVICE_HOST="127.0.0.1", KUBERNETES_SERVICE_PORT=str(https.server_port)
        ),
    ):
        for status, expected in CAUSES.items():
            line, *_ = wait_until(lambda: [
                one for one in log.read_text().split("\n")[:-1] if f"{status} (refused)" in one
            ])
            assert [cause for cause in CAUSES.values() if cause in line] == [expected], line

"""Keys and the authority of a closed cluster change while files are in use."""

import contextlib
import json
import os
import shutil
import subprocess
from collections.abc import Sequence
from pathlib import Path

import pytest

from cluster import APPENDFS, STAGE, Cluster, environment
from harness.wall_clock import WallClock
from harness.writing import in_use
from ports import free_port
from tools import daemon, run, wait_until

REFUSED = 4
SECONDS = 120


def certificates(paths: Sequence[Path]) -> list[str]:
    return [path.read_text("ascii").split("-----BEGIN CERTIFICATE-----")[1] for path in paths]


@pytest.mark.slow
def test_keys_and_authority_change_while_files_are_in_use(tmp_path: Path) -> None:
    cluster = Cluster(mounts=2)
    try:
        files = [
            *(cluster.dir / name / "identity.pem" for name in ("master", "cs1", "cs2", "cs3")),
            *(cluster.dir / "identities" / f"{name}.pem" for name in ("mount1", "mount2")),
        ]
        copied = tmp_path / "copied.pem"
        shutil.copy(files[-1], copied)
        first = certificates(files)

        def all_have_others(before: list[str]) -> bool:
            return all(old != new for old, new in zip(before, certificates(files), strict=True))

        def copy_is_refused() -> bool:
            variables = environment(APPENDFS_MASTER=cluster.master, APPENDFS_IDENTITY=str(copied))
            said = run(APPENDFS, "ls", "/", env=variables, check=False)
            return said.returncode == REFUSED and "presented an outdated key" in said.stderr

        def is_replaced() -> bool:
            return bool(cluster.json("admin", "authority")["step"] == "in-use")

        with in_use(cluster, tmp_path, pace=0.025):
            cluster.cli("admin", "config", "set", "key-period", "10s")
            wait_until(lambda: all_have_others(first), SECONDS, "new keys for all")
            wait_until(copy_is_refused, SECONDS, "the old key ends")
            wait_until(
                lambda: "a retired key of mount mount2" in cluster.cli("admin", "events").stdout,
                what="operators hear of it",
            )
            cluster.cli("admin", "config", "set", "key-period", "30d")
            second, authority = certificates(files), cluster.json("admin", "authority")["authority"]
            cluster.cli("admin", "authority", "replace")
            wait_until(is_replaced, SECONDS, "another authority")
            assert cluster.json("admin", "authority")["authority"] != authority
            assert all_have_others(second)
            third = certificates(files)
            cluster.cli("admin", "authority", "replace", "--leaked")
            wait_until(is_replaced, SECONDS, "another authority at once")
            assert all_have_others(third)
        for name in ("cs2", "mount2", "master"):
            cluster.restart(name)
        assert (cluster.m2 / "busy.log").stat().st_size > 0
    finally:
        cluster.close()


@pytest.mark.several_masters
@pytest.mark.slow
def test_another_master_goes_on_with_the_authority(tmp_path: Path) -> None:
    cluster = Cluster(mounts=1, masters=3)
    try:
        before = cluster.json("admin", "authority")["authority"]
        with in_use(cluster, tmp_path, pace=0.025):
            cluster.cli("admin", "authority", "replace")
            leader = cluster.name_of_server(cluster.leader())
            cluster.kill(leader)
            (cluster.m / "after.log").write_text("another one leads\n", encoding="ascii")
            cluster.restart(leader)
            wait_until(
                lambda: cluster.json("admin", "authority")["step"] == "in-use",
                SECONDS, "another authority",
            )
        assert cluster.json("admin", "authority")["authority"] != before
    finally:
        cluster.close()


class Pki:
    """An authority that knows nothing of AppendFS."""

    def __init__(self, directory: Path) -> None:
        self._dir = directory
        self._openssl(
            "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
            "-subj", "/CN=Our CA", "-days", "3650", "-keyout", "ca.key", "-out", "ca.crt",
        )

    def _openssl(self, *arguments: str) -> None:
        subprocess.run(["openssl", *arguments], cwd=self._dir, check=True, capture_output=True)

    def issue(self, uri: str, days: int = 90) -> Path:
        made = self._dir / uri.rsplit("/", 1)[1]
        made.mkdir(exist_ok=True)
        (self._dir / "names").write_text(f"subjectAltName=URI:{uri}\n", "ascii")
        self._openssl(
            "req", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
            "-subj", "/CN=somebody", "-keyout", f"{made.name}/new.key", "-out", "request",
        )
        self._openssl(
            "x509", "-req", "-in", "request", "-CA", "ca.crt", "-CAkey", "ca.key",
            "-CAcreateserial", "-days", str(days), "-extfile", "names",
            "-out", f"{made.name}/new.crt",
        )
        (made / "new.key").chmod(0o600)
        shutil.copy(self._dir / "ca.crt", made / "ca.crt")
        (made / "new.key").rename(made / "tls.key")
        (made / "new.crt").rename(made / "tls.crt")
        return made


@pytest.mark.slow
def test_certificates_of_ones_own(tmp_path: Path) -> None:
    """Of all programs; one that ends soon is told, and a renewed one is taken up."""
    address, data = f"127.0.0.1:{free_port()}", tmp_path / "master"
    master = [
        STAGE / "sbin" / "appendfs-master", "--data-dir", data, "--listen", address,
        "--http", "none", "--closed",
    ]
    with daemon(*master, env=environment()):
        wait_until((data / "cluster").exists, what="a cluster")
    uuid = (data / "cluster").read_text("ascii").strip()
    pki = Pki(tmp_path)
    own = pki.issue(f"appendfs://{uuid}/master/m1", days=5)
    anna = pki.issue(f"appendfs://{uuid}/operator/anna")

    def status(*options: str) -> "subprocess.CompletedProcess[str]":
        return run(
            APPENDFS, "--master", address, "--identity", anna, "--timeout", "2s", "--json", "admin",
            *options, env=environment(), check=False,
        )

    def reasons() -> str:
        said = status("status")
        return "; ".join(json.loads(said.stdout)["reasons"]) if said.stdout else said.stderr

    with daemon(*master, "--identity", own, env=environment()):
        wait_until(lambda: status("status").stdout, SECONDS, "an operator is let in")
        wait_until(lambda: "anna" in status("identities").stdout, what="he is listed")
        later = WallClock(tmp_path)
        later.put(6 * 24 * 3600)  # the master's certificate has expired, the operator's has not
        for command in (("admin", "status"), ("ls", "/")):  # over gRPC, and over a link
            said = run(
                APPENDFS, "--master", address, "--identity", anna, "--timeout", "2s", *command,
                env=environment(**later.settings), check=False,
            ).stderr
            assert "the certificate of master m1 expired on 2" in said and "renew tls.crt" in said
            assert "another" not in said
        pki.issue(f"appendfs://{uuid}/operator/anna", days=5)
        wait_until(lambda: "certificate of operator anna expires in" in reasons(), what="a warning")
        with contextlib.ExitStack() as servers:
            for name in ("cs1", "cs2", "cs3"):
                servers.enter_context(daemon(
                    STAGE / "sbin" / "appendfs-chunkserver", "--master", address,
                    "--listen", f"127.0.0.1:{free_port()}", "--http", "none",
                    "--data-dir", tmp_path / f"{name}.data", "--domain", f"host={name}",
                    "--identity", pki.issue(f"appendfs://{uuid}/server/{name}"), env=environment(),
                ))
            wait_until(
                lambda: json.loads(status("status").stdout)["servers_alive"] == 3,
                SECONDS, "all servers are let in",
            )
            web7 = pki.issue(f"appendfs://{uuid}/mount/web7", days=5)
            point = tmp_path / "mnt"
            point.mkdir()
            run(
                STAGE / "sbin" / "mount.appendfs", address, point, "-o", f"identity={web7}",
                env=environment(),
            )
            try:
                with open(point / "log", "ab", buffering=0) as log:
                    log.write(b"a line\n")
                    os.fsync(log.fileno())
                assert (point / "log").read_bytes() == b"a line\n"
                wait_until(lambda: "certificate of mount web7 expires in" in reasons())
            finally:
                run("umount", point)
            wait_until(lambda: "web7" not in reasons(), what="a stopped host raises nothing")
        (anna / "tls.key").write_text("half a key", "ascii")
        assert "tls.key" in status("status").stderr


@pytest.mark.several_masters
@pytest.mark.slow
def test_invitations_work_beside_certificates_of_ones_own(tmp_path: Path) -> None:
    """Else no master could ever be added or replaced there, and no host be a guest."""
    addresses = {name: f"127.0.0.1:{free_port()}" for name in ("m1", "m2", "m3")}
    pki = Pki(tmp_path)

    def master(name: str, *options: str | Path) -> list[str | Path]:
        return [
            STAGE / "sbin" / "appendfs-master", "--data-dir", tmp_path / f"{name}.data",
            "--listen", addresses[name], "--http", "none", *options,
        ]

    with daemon(*master("m1", "--closed"), env=environment()):
        wait_until((tmp_path / "m1.data" / "cluster").exists, what="a cluster")
    uuid = (tmp_path / "m1.data" / "cluster").read_text("ascii").strip()
    anna = pki.issue(f"appendfs://{uuid}/operator/anna")

    def admin(*options: str, among: Sequence[str] = ("m1",)) -> str:
        return run(
            APPENDFS, "--master", ",".join(addresses[name] for name in among), "--identity", anna,
            "--timeout", "5s", "admin", *options, env=environment(), check=False,
        ).stdout

    def voters() -> int:
        said = json.loads(admin("masters", "--json", among=list(addresses)) or "{}")
        return sum(one["votes"] and one["reachable"] for one in said.get("masters", []))

    with contextlib.ExitStack() as running:

        def start(name: str, *options: str | Path) -> None:
            own = pki.issue(f"appendfs://{uuid}/master/{name}")
            command = master(name, "--identity", own, *options)
            running.enter_context(daemon(*command, env=environment()))

        start("m1")
        wait_until(lambda: admin("masters"), SECONDS, "it shows its own certificate")
        for name in ("m2", "m3"):
            line = tmp_path / f"{name}.line"
            assert line.write_text(admin("invite", "master"), "ascii"), "no invitation"
            start(name, "--join", line)
        wait_until(lambda: voters() == 3, 60, "both have joined")

        guest = environment(
            APPENDFS_MASTER=",".join(addresses.values()),
            APPENDFS_IDENTITY=str(tmp_path / "guest.pem"),
        )
        invitation = admin("invite", "mount", "--directory", "/web7", among=list(addresses))
        run(APPENDFS, "join", input=invitation, env=guest)
        run(APPENDFS, "mkdir", "/logs", env=guest)
        assert run(APPENDFS, "ls", "/", env=guest).stdout.split() == ["logs"]

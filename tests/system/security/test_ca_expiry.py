"""The certificate of an external CA expires, and is renewed."""

import contextlib
import json
import shutil
import subprocess
from pathlib import Path

import pytest

from cluster import APPENDFS, PATIENCE, STAGE, environment
from harness.wall_clock import WallClock
from ports import free_port
from tools import daemon, run, wait_until

KEY = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes")


class Company:
    """Three masters and an operator, with certificates of the company's CA."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.addresses = [f"127.0.0.1:{free_port()}" for _ in range(3)]
        self.clock = WallClock(directory)
        self.clock.put(0)
        self.masters = [contextlib.ExitStack() for _ in self.addresses]
        self.uuid = ""

    def openssl(self, *arguments: object) -> None:
        run("openssl", *arguments, cwd=self.directory)

    def make_ca(self, days: int, new_key: bool) -> None:
        key = (*KEY, "-keyout", "ca.key") if new_key else ("-key", "ca.key")
        self.openssl("req", "-x509", *key, "-subj", "/CN=Company", "-days", days, "-out", "ca.crt")

    def issue(self, role: str, name: str, extension: str = "") -> None:
        made = self.directory / name
        if not made.exists():
            made.mkdir()
            self.openssl("req", *KEY, "-subj", f"/CN={name}", "-keyout", made / "tls.key",
                         "-out", f"{name}.request")
        uri = f"appendfs://{self.uuid}/{role}/{name}"
        (self.directory / "names").write_text(f"subjectAltName=URI:{uri}\n{extension}\n")
        self.openssl("x509", "-req", "-in", f"{name}.request", "-CA", "ca.crt", "-CAkey", "ca.key",
                     "-days", 90, "-extfile", "names", "-out", made / "new")
        (made / "new").rename(made / "tls.crt")
        shutil.copy(self.directory / "ca.crt", made / "new")
        (made / "new").rename(made / "ca.crt")

    def issue_all(self) -> None:
        self.issue("operator", "ops")
        for number in range(3):
            self.issue("master", f"m{number}")

    def start(self, number: int, *arguments: object) -> None:
        log = self.masters[number].enter_context(open(self.directory / f"m{number}.log", "ab"))
        self.masters[number].enter_context(daemon(
            STAGE / "sbin/appendfs-master", "--data-dir", self.directory / f"data{number}",
            "--listen", self.addresses[number], "--http", "none", *arguments,
            env=environment(**self.clock.settings), stderr=log,
        ))

    def restart(self, number: int, *arguments: object) -> None:
        self.masters[number].close()
        self.start(number, "--identity", self.directory / f"m{number}", *arguments)

    def admin(self, *arguments: str) -> "subprocess.CompletedProcess[str]":
        return run(
            APPENDFS, "--master", ",".join(self.addresses), "--identity", self.directory / "ops",
            "--timeout", "3s", "admin", *arguments, env=environment(**self.clock.settings),
            check=False,
        )

    def all_follow(self) -> bool:
        masters = json.loads(self.admin("masters", "--json").stdout or "{}").get("masters", [])
        return sum(one["votes"] and one["reachable"] for one in masters) == 3

    def found(self) -> None:
        self.start(0, "--closed")
        self.uuid = wait_until((self.directory / "data0/cluster").read_text).strip()
        self.make_ca(days=5, new_key=True)
        self.issue_all()
        self.restart(0)
        wait_until(lambda: self.admin("identities").returncode == 0, PATIENCE)
        for number in 1, 2:
            token = self.directory / f"token{number}"
            token.touch(0o600)
            token.write_text(wait_until(lambda: self.admin("invite", "master").stdout))
            self.restart(number, "--join", token)
        for number in range(3):
            log = self.directory / f"m{number}.log"
            wait_until(lambda log=log: "now uses the identity" in log.read_text(), PATIENCE)
        wait_until(self.all_follow, PATIENCE)


@pytest.mark.several_masters
@pytest.mark.slow
@pytest.mark.parametrize("new_key", [False, True])
def test_renewal_after_the_expiry_restores_service(tmp_path: Path, new_key: bool) -> None:
    company = Company(tmp_path)
    with contextlib.ExitStack() as stack:
        for master in company.masters:
            stack.callback(master.close)
        company.found()
        assert "external CA expires in 4 days" in company.admin("status").stdout

        for number in range(3):
            company.issue("master", f"m{number}", "extendedKeyUsage=serverAuth")
        wait_until(lambda: company.admin("status").stdout.count("keeps its old identity") == 3)
        assert "certificate purpose" in company.admin("status").stdout

        company.clock.put(6 * 24 * 3600)
        company.restart(2)
        assert "the CA certificate /CN=Company expired" in company.admin("status").stderr
        company.make_ca(days=3650, new_key=new_key)
        company.issue_all()
        wait_until(company.all_follow, PATIENCE, "the restarted master rejoins")
        for master in company.masters:
            master.close()
        for number in range(3):
            company.restart(number)
        wait_until(company.all_follow, PATIENCE, "the cluster comes back from a restart")
        assert "expire" not in company.admin("status").stdout

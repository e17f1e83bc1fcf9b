"""A host's directory behaves like /var/log, and one with --owner is safe for its users."""

import errno
import os
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import PATIENCE, Cluster
from harness.fleet import AS_SERVICE, SERVICE, WWW_DATA, Fleet, service_path
from harness.joined_host import JoinedHost, invite_hosts
from harness.logs import append, opened, rotate, write_synced
from harness.outages import outage
from runbooks.runbook import Runbook
from tools import bash, fails_with, run, wait_until

NOBODY = ("setpriv", "--reuid=65534", "--regid=65534", "--clear-groups")
ADM = 4


@pytest.fixture(scope="module")
def fleet(cluster: Cluster) -> Fleet:
    for parent in cluster.dir, cluster.m.parent:
        parent.chmod(0o755)
    return Fleet(cluster)


@pytest.fixture
def host(cluster: Cluster, fleet: Fleet, request: pytest.FixtureRequest) -> Iterator[JoinedHost]:
    """Has joined with README.md's token, plus the options that the test's parameter has."""
    token = invite_hosts(cluster, "/hosts", 1, *getattr(request, "param", ()))
    joined = JoinedHost(cluster, request.node.originalname.replace("_", "-")[5:40].strip("-"))
    yield joined.start(token)
    joined.run_hook()


with_owner = pytest.mark.parametrize("host", [("--owner", "33:33")], indirect=True, ids=["owner"])


def test_root_prepares_directories_as_in_var_log(cluster: Cluster, host: JoinedHost) -> None:
    bash("""install -d -o www-data -g adm -m 2750 exim; mkdir cron; echo line >>cron/job.log
            chmod 750 cron; chmod 755 cron; chown root:adm cron/job.log""", cwd=host.point)
    run(*AS_SERVICE, "tee", "-a", host.point / "exim/main.log", input="line\n")
    for user, command in (NOBODY, "mv cron/job.log cron/x"), (NOBODY, "cat exim/main.log"), (
            AS_SERVICE, "touch new.log"):
        assert "denied" in run(*user, *command.split(), cwd=host.point, check=False).stderr
    for top in host.point, cluster.m / "hosts" / host.name:
        shown = [(top / name).stat() for name in ("exim", "exim/main.log", "cron", "cron/job.log")]
        assert [(one.st_uid, one.st_gid, one.st_mode & 0o7777) for one in shown] == [
            (WWW_DATA, ADM, 0o2750), (WWW_DATA, ADM, 0o644), (0, 0, 0o755), (0, ADM, 0o644)]


@with_owner
def test_no_symlink_leads_out_of_the_mount(
    cluster: Cluster, host: JoinedHost, tmp_path: Path
) -> None:
    def check_refused() -> None:
        for name in targets:
            with fails_with(errno.EACCES):
                append(host.point / name, "line\n")

    local = tmp_path / "only-for-root"
    local.touch(0o600)
    targets = {"absolute": str(local), "relative": os.path.relpath(local, host.point)}
    for name, target in targets.items():
        said = run(*NOBODY, "ln", "-s", target, host.point / name, check=False).stderr
        assert "not permitted" in said
        (cluster.m / "hosts" / host.name / name).symlink_to(target)  # as release 0.5.0 allowed
    check_refused()
    (host.point / "current").symlink_to("app.log")
    append(host.point / "current", "inside\n")
    assert (host.point / "app.log").read_text() == "inside\n"
    with outage(cluster, host.point):
        check_refused()
    assert local.read_text() == ""


def test_owner_that_is_added_later_protects_a_running_mount(
    cluster: Cluster, host: JoinedHost
) -> None:
    (host.point / "link").symlink_to("/etc/passwd")
    assert (host.point / "link").exists()
    cluster.cli("admin", "identities", "change", host.name, "--owner", "0:0")
    wait_until(lambda: not os.path.exists(host.point / "link"))


@with_owner
def test_owner_is_taken_from_a_running_host(cluster: Cluster, host: JoinedHost) -> None:
    def shows(path: Path) -> tuple[int, int]:
        return path.stat().st_uid, path.stat().st_mode & 0o777

    bash(f"mkdir {SERVICE} cron; echo root >>cron/job.log; ln -s job.log cron/link", cwd=host.point)
    log = host.point / SERVICE / "app.log"
    with opened(log) as service:
        write_synced(service, b"before\n")
        printed = ""
        for line in Runbook("upgrade", "Take the owner from hosts").lines:
            words = shlex.split(line.replace("web1", host.name).replace(
                "/mnt/logs", str(host.point)))
            printed += (run(*words[2:]) if words[0] == "ssh" else cluster.cli(*words[1:])).stdout
        write_synced(service, b"after\n")
    assert f"{host.point}/cron/link\n" in printed
    assert [shows(path) for path in (host.point, host.point / "cron", log.parent, log)] == [
        (0, 0o755), (0, 0o755), (WWW_DATA, 0o755), (WWW_DATA, 0o644)]
    assert log.stat().st_gid == WWW_DATA
    for user in NOBODY, AS_SERVICE:
        assert run(*user, "tee", "-a", "cron/job.log", cwd=host.point, input="forged\n",
                   check=False).returncode
        assert run(*user, "mv", "cron/job.log", "cron/x", cwd=host.point, check=False).returncode
    assert not host.join(invite_hosts(cluster))["changed"]

    (host.point / "out").symlink_to("/etc/passwd")
    wait_until(lambda: os.path.exists(host.point / "out"), what="the mount knows of the change")
    with outage(cluster, host.point):
        run(*AS_SERVICE, "tee", "-a", log, log.with_name("new.log"), input="offline\n")
        assert shows(log.with_name("new.log")) == (WWW_DATA, 0o644)
    wait_until(lambda: cluster.cli("cat", service_path(host.name)).stdout
               == "before\nafter\noffline\n", PATIENCE)


def test_invented_figures_fit_into_an_int_and_are_not_full(
    cluster: Cluster, host: JoinedHost
) -> None:
    def check() -> None:
        space = os.statvfs(host.point)
        assert 100 < space.f_favail <= space.f_files < 1 << 31
        assert 10 << 10 < space.f_bavail * space.f_frsize >> 10 < 1 << 31

    assert 100 < os.statvfs(host.point).f_favail < 1 << 31
    cluster.lose_power("cs1", "cs2", "cs3")
    wait_until(lambda: cluster.admin_status()["servers_alive"] == 0, PATIENCE)
    check()
    host.run_hook()
    cluster.start()
    with outage(cluster, kill=True):
        host.mount("connect_timeout=1s")
        check()


def test_commands_on_a_host_take_the_path_of_admin_top(
    cluster: Cluster, host: JoinedHost, tmp_path: Path
) -> None:
    def on_host(*arguments: object) -> str:
        return str(host.cli("--master", cluster.master, *arguments).stdout)

    log, path = Fleet.prepare(host.point) / "app.log", service_path(host.name)
    append(log, "first\n")
    wait_until(lambda: path in cluster.cli("admin", "top", "--logs", "--once").stdout)
    for command in "cat", "tail", "grep first", "grep -e first":
        assert on_host(*command.split(), path) == "first\n"
    on_host("get", path, tmp_path / "copy")
    on_host("put", tmp_path / "copy", f"/hosts/{host.name}/copy")
    assert on_host("ls", f"/hosts/{host.name}").split() == ["copy", SERVICE]

    cluster.cli("quota", "set", os.path.dirname(path), "--bytes", "1")
    wait_until(lambda: "counting" not in cluster.cli("quota", "get", os.path.dirname(path)).stdout)
    rotate(cluster, path)
    append(log, "flood\n")
    wait_until(lambda: on_host("spool", "cat", host.spool, path) == "flood\n")
    assert "dropped 1 waiting record" in on_host("spool", "drop", host.point, path, "--yes")

    # A directory that the host has under this very path keeps its meaning.
    nested = host.point / path[1:]
    nested.parent.mkdir(parents=True)
    append(nested, "nested\n")
    wait_until(lambda: on_host("cat", path) == "nested\n")

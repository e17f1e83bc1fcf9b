"""CSI volumes while the driver's processes, a node or a master fail."""

import contextlib
import errno
import os
import shutil
import signal
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

import lines
from cluster import Cluster, mounts_below
from csi.client import CsiError, refused
from csi.driver import Driver
from harness.processes import pause, paused
from tools import Acks, fails_with, finish_writer, run, start_writer, wait_until

pytestmark = pytest.mark.several_masters


@pytest.fixture(scope="module")
def driver() -> Iterator[Driver]:
    with contextlib.closing(Cluster(mounts=0, masters=3)) as cluster:
        with contextlib.closing(Driver(cluster)) as running:
            yield running


@contextlib.contextmanager
def undisturbed_writer(log: Path, scratch: Path) -> Iterator[Callable[[], None]]:
    """Appends through one descriptor during the block, and checks that no write fails and that
    each line is stored once. Yields a function that waits for more lines."""
    acks, stop = scratch / "acks", scratch / "stop"
    acks.touch()
    writer = start_writer(log, "w", 0, acks, "--fsync", "--pace", "0.01", "--stop", str(stop))

    def await_progress() -> None:
        before = acks.read_text().count("\n")
        wait_until(lambda: acks.read_text().count("\n") > before + 3, what="more lines")

    try:
        await_progress()
        yield await_progress
        await_progress()
    finally:
        stop.touch()
        finish_writer(writer)
    assert not Acks(acks).errors
    lines.check(log.read_bytes(), {"w": Acks(acks).sequences})


def child_of(pid: int) -> int:
    return int(run("pgrep", "--parent", pid, "--exact", "mount.appendfs").stdout)


@pytest.mark.slow
def test_killed_plugins_and_daemon_do_not_disturb_a_writer(driver: Driver, tmp_path: Path) -> None:
    node, volume = driver.add_node(), driver.create("restarts")
    pod = driver.start_pod(volume, node)
    with undisturbed_writer(pod / "log", tmp_path) as await_progress:
        for number in (signal.SIGKILL, signal.SIGTERM):
            for process in (node.plugin, driver.controller):
                process.stop(number)
                await_progress()
                process.start()
            driver.start_pod(volume, node)  # Kubernetes may repeat all requests
        os.kill(child_of(child_of(node.mounts.popen.pid)), signal.SIGKILL)
    driver.stop_pod(volume, node)
    driver.delete(volume)


def test_lost_node_is_fenced_and_can_return(driver: Driver, tmp_path: Path) -> None:
    lost, other, volume = driver.add_node(), driver.add_node(), driver.create("fenced")
    old_pod = driver.start_pod(volume, lost, "ack=commit,timeout=10s")
    new_pod = driver.start_pod(volume, other)
    daemon = child_of(child_of(lost.mounts.popen.pid))
    with undisturbed_writer(new_pod / "other", tmp_path):
        log = os.open(old_pod / "log", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
        os.write(log, b"before\n")
        with paused(daemon):
            driver.detach(volume, lost.name)
        with pytest.raises(OSError) as error:
            os.write(log, b"fenced\n")
        assert error.value.errno in (errno.EIO, errno.EACCES)
        with contextlib.suppress(OSError):
            os.close(log)
    lost.unpublish(volume)
    lost.unstage(volume)
    assert (driver.start_pod(volume, lost) / "log").read_text() == "before\n"


@pytest.mark.slow
@pytest.mark.parametrize("stages_again", [False, True])
def test_new_pod_appends_after_a_forced_detach(driver: Driver, stages_again: bool) -> None:
    """Kubelet still counts the volume as staged, unless it has restarted."""
    node, volume = driver.add_node(), driver.create(f"forced-{stages_again}")
    old_pod = driver.start_pod(volume, node)
    (old_pod / "log").write_text("before\n")
    driver.detach(volume, node.name)
    context = driver.attach(volume, node.name)
    if stages_again:
        node.stage(volume, context)
    new_pod = node.publish(volume, "new", publish_context=context)
    with open(new_pod / "log", "a") as log:
        log.write("after\n")

    # The repair after a remount must not give the old pod the new identity.
    node.mounts.stop()
    node.mounts.start()
    wait_until(lambda: (new_pod / "log").read_text() == "before\nafter\n")
    node.publish(volume, "new", publish_context=context)  # waits for the repair's lock
    with fails_with(errno.ENOTCONN):
        os.statvfs(old_pod)
    node.unpublish(volume, "new")
    driver.stop_pod(volume, node)
    assert not mounts_below(node.dir)


@pytest.mark.slow
def test_staging_reports_a_revoked_identity(driver: Driver) -> None:
    node, volume = driver.add_node(), driver.create("revoked")
    context = driver.attach(volume, node.name)
    node.stage(volume, context)
    node.publish(volume)
    driver.detach(volume, node.name)
    wait_until(lambda: len(mounts_below(node.dir)) == 1)
    with refused("FAILED_PRECONDITION", "refuses the volume's identity"):
        node.stage(volume, context)
    driver.stop_pod(volume, node)
    assert not mounts_below(node.dir)


def test_token_of_an_earlier_attachment_disturbs_no_pod(driver: Driver, tmp_path: Path) -> None:
    node, volume = driver.add_node(), driver.create("outdated")
    outdated = driver.attach(volume, node.name)
    node.stage(volume, outdated)
    node.unstage(volume)
    driver.detach(volume, node.name)
    with undisturbed_writer(driver.start_pod(volume, node) / "log", tmp_path):
        node.publish(volume, "late", publish_context=outdated)
        node.publish(volume, "later")


def test_dead_sub_path_mounts_are_removed(driver: Driver) -> None:
    """Kubelet then mounts the subdirectory again."""
    node, volume = driver.add_node(), driver.create("parts")
    pod = driver.start_pod(volume, node)
    (pod / "web").mkdir()
    sub_paths = [node.dir / "pods/pod/volume-subpaths" / name / "app/0" for name in ("parts", "x")]
    for path in sub_paths:
        path.mkdir(parents=True)
        run("mount", "--bind", pod / "web", path)
    node.mounts.stop()
    node.mounts.start()
    wait_until(lambda: str(sub_paths[0]) not in map(str, mounts_below(node.dir)))
    assert os.listdir(pod) == ["web"]
    run("umount", sub_paths[1])  # the mount of another volume is still there


def test_rebooted_node_mounts_with_its_used_token(driver: Driver) -> None:
    node, volume = driver.add_node(), driver.create("rebooted")
    context = driver.attach(volume, node.name)
    node.stage(volume, context)
    (node.staging(volume) / "log").write_text("line\n")
    node.plugin.stop(signal.SIGKILL)
    node.mounts.stop()
    shutil.rmtree(node.dir / "requests")
    node.plugin.start()
    with refused("UNAVAILABLE", "is not running"):
        node.stage(volume, context)
    node.mounts.start()
    node.stage(volume, context)
    assert (node.publish(volume) / "log").read_text() == "line\n"


def test_pods_get_the_new_mount_after_the_mounts_pod_is_killed(driver: Driver) -> None:
    node, volume = driver.add_node(), driver.create("remounted")
    pod = driver.start_pod(volume, node)
    reader = node.publish(volume, "reader", readonly=True)
    (pod / "log").write_text("line\n")
    os.kill(child_of(node.mounts.popen.pid), signal.SIGKILL)
    node.mounts.stop(signal.SIGKILL)
    wait_until(lambda: "not connected" in run("stat", "-f", pod, check=False).stderr)
    node.mounts.start()
    wait_until(lambda: (pod / "log").read_text() == (reader / "log").read_text() == "line\n")
    (pod / "new").touch()
    with fails_with(errno.EROFS):
        (reader / "other").touch()


def test_unstage_flushes_queued_appends(driver: Driver) -> None:
    node, volume = driver.add_node(), driver.create("flushed")
    log = os.open(driver.start_pod(volume, node) / "log", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
    for _ in range(1000):
        os.write(log, b"line\n")
    driver.stop_pod(volume, node)
    with contextlib.suppress(OSError):
        os.close(log)
    assert driver.cluster.cli("cat", f"{volume}/log").stdout == "line\n" * 1000


@pytest.mark.slow
def test_volumes_are_served_while_the_first_master_hangs(driver: Driver) -> None:
    cluster, node = driver.cluster, driver.add_node()
    first = cluster.master.split(",")[0]
    if cluster.leader() != first:
        cluster.cli("admin", "masters", "lead", first)
    pid = cluster.process(cluster.name_of_server(first))["pid"]
    cluster.disturbed = True
    pause(pid)

    def start_pod() -> Path | None:
        try:
            return driver.start_pod(driver.create("failover"), node)
        except CsiError as error:
            if error.code not in ("UNAVAILABLE", "DEADLINE_EXCEEDED"):
                raise
            return None

    try:
        (wait_until(start_pod) / "log").write_text("line\n")
    finally:
        os.kill(pid, signal.SIGCONT)
    assert cluster.cli("cat", "/volumes/failover/log").stdout == "line\n"


def test_revoked_controller_joins_with_a_new_token(driver: Driver) -> None:
    volume = driver.create("rejoined")
    driver.controller.stop()
    driver.cluster.cli("admin", "identities", "rm", "csi-controller")
    driver.write_token()
    driver.controller.start()
    assert driver.expand(volume, 1 << 30) == 1 << 30


@pytest.mark.slow
def test_controller_keeps_its_identity_when_the_token_is_renewed(driver: Driver) -> None:
    before = driver.cluster.cli("admin", "identities").stdout.count("operator")
    driver.controller.stop()
    token = driver.cluster.cli("admin", "invite", "operator").stdout
    (driver.cluster.dir / "token").write_text(token)
    driver.controller.start()
    driver.create("renewed")
    assert driver.cluster.cli("admin", "identities").stdout.count("operator") == before


@pytest.mark.slow
def test_new_node_joins_after_all_keys_have_changed(driver: Driver) -> None:
    """The state of a cluster that is a year old: no token or key of its first day is valid."""
    cluster = driver.cluster
    identity = cluster.dir / "csi" / "controller" / "identity.pem"

    def key() -> str:
        return identity.read_text().split("PRIVATE KEY")[1]

    old_key = key()
    cluster.cli("admin", "authority", "replace")
    wait_until(lambda: cluster.json("admin", "authority")["step"] == "in-use", 120)
    assert key() != old_key
    volume = driver.create("later")
    driver.controller.stop(signal.SIGKILL)
    driver.controller.start()
    (driver.start_pod(volume, driver.add_node()) / "log").write_text("line\n")
    assert cluster.cli("cat", f"{volume}/log").stdout == "line\n"

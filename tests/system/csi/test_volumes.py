"""The life of a CSI volume on a real cluster. The client sends every request twice."""

import errno
import os
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import yaml

from cluster import Cluster, environment, mounts_below
from csi.client import CHECKOUT, capability, refused
from csi.driver import PROGRAM, Driver, Node
from harness.logs import assert_removal_keeps
from tools import fails_with, run, wait_until

MIB = 1 << 20


@pytest.fixture(scope="module")
def driver(cluster: Cluster) -> Iterator[Driver]:
    running = Driver(cluster)
    yield running
    running.close()


@pytest.fixture(scope="module")
def node(driver: Driver) -> Node:
    return driver.add_node()


def as_restricted_pod(directory: Path, user: int, script: str, fs_group: str = "") -> str:
    """Runs a script without root, capabilities or a way to gain either."""
    groups = f"--groups={fs_group}" if fs_group else "--clear-groups"
    return run(
        "setpriv", f"--reuid={user}", f"--regid={user}", groups, "--no-new-privs",
        "--bounding-set=-all", "sh", "-ec", script, cwd=directory,
    ).stdout


def test_chart_has_the_name_and_version_of_the_driver(driver: Driver, node: Node) -> None:
    chart = CHECKOUT / "packaging" / "helm" / "appendfs"
    info = driver.call("GetPluginInfo")
    assert info == node.call("GetPluginInfo")
    assert f"provisioner: {info.name}\n" in (chart / "templates" / "csi-driver.yaml").read_text()
    assert yaml.safe_load((chart / "Chart.yaml").read_text())["version"] == info.vendor_version


def test_plugins_report_their_capabilities(driver: Driver, node: Node) -> None:
    driver.call("Probe")
    service, expansion = driver.call("GetPluginCapabilities").capabilities
    assert (service.service.type, expansion.volume_expansion.type) == (1, 1)
    controller = driver.call("ControllerGetCapabilities").capabilities
    assert [one.rpc.type for one in controller] == [1, 2, 8, 9]
    assert [one.rpc.type for one in node.call("NodeGetCapabilities").capabilities] == [1, 2, 6]
    assert node.call("NodeGetInfo").node_id == node.name
    assert driver.socket.stat().st_mode & 0o077 == 0


def test_pods_on_two_nodes_share_a_volume_until_it_is_deleted(driver: Driver) -> None:
    nodes, cluster = [driver.add_node(), driver.add_node()], driver.cluster
    volume = driver.create("shared", owner="1000:1000", **{"csi.storage.k8s.io/pvc/name": "logs"})
    first, second = (driver.start_pod(volume, node) for node in nodes)
    assert len(mounts_below(nodes[0].dir)) == 2
    as_restricted_pod(first, 2001, "mkdir -p a/b/c; echo one >> a/log; ln -s a/log near")
    (near,) = cluster.m.glob("volumes/*/near")
    near.with_name("link").symlink_to("/outside")  # which a pod may not create
    assert as_restricted_pod(second, 2002, "echo two >> a/log; cat a/log") == "one\ntwo\n"
    for number in range(300):  # more than one page of a listing
        (first / "a" / "b" / str(number)).mkdir()
    (cluster.m / "outside").mkdir()
    (cluster.m / "outside" / "log").write_text("kept\n")

    with refused("FAILED_PRECONDITION", "still published"):
        nodes[0].unstage(volume)
    for node in nodes:
        with refused("FAILED_PRECONDITION", "still has a guest"):
            driver.delete(volume)
        assert (second / "a" / "log").read_text() == "one\ntwo\n"
        driver.stop_pod(volume, node)
        assert not mounts_below(node.dir) and not os.listdir(node.dir / "requests")
        assert not node.target(volume).exists()
    driver.delete(volume)
    assert "shared" not in cluster.cli("ls", "/volumes", "/volumes/.csi").stdout
    assert volume not in cluster.cli("quota", "ls").stdout
    assert (cluster.m / "outside" / "log").read_text() == "kept\n"


def test_full_volume_accepts_writes_after_expansion(driver: Driver, node: Node) -> None:
    volume = driver.create("small", 2 * MIB, maxFiles="50")
    pod = driver.start_pod(volume, node, "ack=commit")

    def totals() -> list[int]:
        usage = node.once("NodeGetVolumeStats", volume_id=volume, path=str(pod)).usage
        return [one.total for one in usage]

    assert totals() == [2 * MIB, 50]
    with pytest.raises(OSError) as error, open(pod / "log", "ab", buffering=0) as log:
        for _ in range(16):
            log.write(bytes(MIB // 2))
    assert error.value.errno == errno.EDQUOT
    assert driver.expand(volume, 32 * MIB) == driver.expand(volume, 4 * MIB) == 32 * MIB
    assert totals() == [32 * MIB, 50]
    with open(pod / "log", "ab") as log:
        log.write(bytes(4 * MIB))
    with refused("NOT_FOUND"):
        node.call("NodeGetVolumeStats", volume_id="/volumes/other", path=str(pod))


def test_pods_of_a_default_volume_keep_their_users_and_delete_nothing(driver: Driver) -> None:
    volume, shared = driver.create("default"), capability(fs_group="3000")
    first, second = (driver.start_pod(volume, driver.add_node(), volume_capability=shared)
                     for _ in range(2))
    as_restricted_pod(first, 2001, "echo a >> a.log; umask 077; echo secret >> own.log", "3000")
    as_restricted_pod(first, 2001, "umask 002; mkdir sub; echo one >> sub/shared.log", "3000")
    as_restricted_pod(second, 2002, "echo two >> sub/shared.log; echo b >> b.log", "3000")
    assert (first / "sub/shared.log").read_text() == "one\ntwo\n"
    assert ((first / "b.log").stat().st_uid, (first / "b.log").stat().st_gid) == (2002, 3000)
    for script in "echo forged >> a.log", "cat own.log":
        with pytest.raises(AssertionError, match="denied|not permitted"):
            as_restricted_pod(second, 2002, script, "3000")
    assert_removal_keeps(second / "a.log")
    with pytest.raises(AssertionError, match="denied"):
        as_restricted_pod(second, 2003, "cat a.log")
    assert as_restricted_pod(second, 1000, "echo c >> c.log; cat a.log") == "a\n"

    reader = driver.start_pod(volume, driver.add_node(), readonly=True,
                              volume_capability=capability(fs_group="4000"))
    assert as_restricted_pod(reader, 2001, "cat own.log", "3000") == "secret\n"
    with pytest.raises(AssertionError, match="denied"):
        as_restricted_pod(reader, 2002, "cat own.log", "3000")
    assert first.stat().st_gid == 3000
    assert "unsafe-guests" not in driver.cluster.cli("admin", "status", "--json").stdout


def test_volume_has_the_default_mount_options(driver: Driver, node: Node) -> None:
    defaults = {"lines", "keep_removed", "inotify"}
    for name, options, expected in (
        ("plain", [], defaults), ("off", [f"no{one}" for one in defaults], set()),
    ):
        volume = driver.create(name)
        driver.start_pod(volume, node, *options)
        found = driver.cluster.json("mount-stats", node.staging(volume))["options"].split(",")
        assert defaults & set(found) == expected


def test_volume_of_release_0_6_keeps_its_owner_and_rights(driver: Driver, node: Node) -> None:
    volume, record = driver.create("earlier"), driver.cluster.m / "volumes/.csi/earlier"
    record.unlink()
    record.symlink_to("v1;")
    assert driver.create("earlier") == volume
    pod = driver.start_pod(volume, node, volume_capability=capability(fs_group="3000"))
    as_restricted_pod(pod, 2001, "echo one >> log")
    assert (pod / "log").stat().st_uid == pod.stat().st_gid == 1000
    as_restricted_pod(pod, 2002, "rm log")


def test_fs_group_must_be_a_number(driver: Driver, node: Node) -> None:
    with refused("INVALID_ARGUMENT", "fsGroup 'adm'"):
        driver.start_pod(driver.create("group"), node, volume_capability=capability(fs_group="adm"))


def test_append_only_volume_keeps_a_removed_file(driver: Driver, node: Node) -> None:
    pod = driver.start_pod(driver.create("append", rights="append", owner="33:4"), node)
    (pod / "log").write_text("line\n")
    assert ((pod / "log").stat().st_uid, (pod / "log").stat().st_gid) == (33, 4)
    assert_removal_keeps(pod / "log")


def test_read_only_pod_does_not_affect_other_pods(driver: Driver, node: Node) -> None:
    volume = driver.create("mixed")
    writer = driver.start_pod(volume, node)
    reader = node.publish(volume, "reader", readonly=True)
    (writer / "log").write_text("line\n")
    assert (reader / "log").read_text() == "line\n"
    with fails_with(errno.EROFS):
        (reader / "new").touch()
    with refused("ALREADY_EXISTS"):
        node.publish(volume, "reader")
    with refused("ALREADY_EXISTS", "different rights"):
        driver.attach(volume, node.name, readonly=True)


def test_existing_directory_can_be_mounted_but_not_deleted(driver: Driver, node: Node) -> None:
    volume = "/volumes/existing"
    driver.cluster.cli("mkdir", "-p", volume)
    driver.cluster.cli("append", f"{volume}/log", input="line\n")
    with refused("ALREADY_EXISTS", "not a volume"):
        driver.create("existing")
    for path in (volume, "/volumes"):
        with refused("FAILED_PRECONDITION", "not created by this driver"):
            driver.delete(path)
    for path in ("/", "/volumes/.", "/volumes/existing/..", "existing"):
        driver.delete(path)
    pod = driver.start_pod(
        volume, node, volume_capability=capability(mode="MULTI_NODE_READER_ONLY")
    )
    assert as_restricted_pod(pod, 2001, "cat log") == "line\n"
    with fails_with(errno.EROFS):
        (pod / "new").touch()


def test_directory_that_has_taken_a_volumes_name_is_not_deleted(driver: Driver) -> None:
    cli, volume = driver.cluster.cli, driver.create("replaced")
    cli("mv", volume, "/volumes/moved")
    cli("mkdir", volume)
    cli("append", f"{volume}/log", input="line\n")
    with refused("FAILED_PRECONDITION", "has no quota"):
        driver.delete(volume)
    cli("rm", f"{volume}/log")
    driver.delete(volume)


def test_collector_reads_all_volumes(driver: Driver, node: Node) -> None:
    volume = driver.create("collected")
    collector = driver.start_pod(
        "/volumes", node, volume_context={"rights": "read", "owner": "1000:1000"}
    )
    (driver.start_pod(volume, node) / "log").write_text("line\n")
    assert as_restricted_pod(collector, 2001, "cat collected/log") == "line\n"
    (node.target(volume) / "log").chmod(0o600)
    handle, attributes = "collector:/volumes", {"rights": "read", "owner": "none"}
    node.stage(handle, driver.attach(handle, node.name, volume_context=attributes))
    as_root = node.publish(handle, "collector", volume_context=attributes)
    assert (as_root / "collected/log").read_text() == "line\n"
    driver.stop_pod(volume, node)
    driver.delete(volume)


def test_expiry_limit_grows_with_the_volume_unless_changed(driver: Driver) -> None:
    volume = driver.create("expiring", 100 * MIB, expireAfter="30d", expireAbove="80%")

    def limits() -> tuple[int, int]:
        (rule,) = driver.cluster.json("expire", volume)["directories"]
        return rule["after_seconds"], rule["above_bytes"]

    assert limits() == (30 * 86400, 80 * MIB)
    driver.expand(volume, 200 * MIB)
    assert limits() == (30 * 86400, 160 * MIB)
    driver.cluster.cli("expire", volume, "--above", "1G")
    driver.expand(volume, 300 * MIB)
    assert limits() == (30 * 86400, 1024 * MIB)


@pytest.mark.slow
def test_storage_class_rotates_the_logs_of_a_pod(driver: Driver, node: Node) -> None:
    volume = driver.create("rotated", rotateEvery="1d", rotateAbove="1Mi", rotateMatch="*.out,a*")
    (rule,) = driver.cluster.json("rotate", volume)["directories"]
    assert (rule["every_seconds"], rule["match"]) == (86400, ["*.out", "a*"])
    pod = driver.start_pod(volume, node)
    with open(pod / "job.out", "ab", buffering=0) as log:
        log.write(b"x" * MIB + b"\n")
        wait_until(lambda: list(pod.glob("job.out.*Z")))
    driver.stop_pod(volume, node)


def test_volume_with_a_retained_file_loses_nothing(driver: Driver, node: Node) -> None:
    cluster = driver.cluster
    volume = driver.create("audit", retainFor="1d", sealAfter="1h")
    (rule,) = cluster.json("retain", volume)["directories"]
    assert (rule["keep_seconds"], rule["seal_after_seconds"]) == (86400, 3600)
    pod = driver.start_pod(volume, node)
    (pod / "empty").mkdir()
    (pod / "log").write_text("line\n")
    driver.stop_pod(volume, node)
    with refused("FAILED_PRECONDITION", "/volumes/audit/log is retained"):
        driver.delete(volume)
    assert cluster.cli("ls", volume).stdout.split() == ["empty", "log"]
    with refused("FAILED_PRECONDITION", "appendfs retain --local"):
        driver.delete(driver.create("unused", retainFor="1d"))
    local = Path(cluster.process("master")["data_dir"]) / "admin.sock"
    cluster.cli("retain", volume, "off", "--master", f"unix:{local}")
    driver.delete(volume)


def test_files_of_a_deleted_volume_go_to_the_trash(driver: Driver) -> None:
    cli, volume = driver.cluster.cli, driver.create("trashed")
    cli("trash", "keep", "1d")
    cli("append", f"{volume}/log", input="line\n")
    driver.attach(volume, "node")
    driver.detach(volume)
    driver.delete(volume)
    cli("trash", "restore", volume)
    assert cli("cat", f"{volume}/log").stdout == "line\n"


def test_detach_revokes_unused_tokens(driver: Driver, node: Node) -> None:
    volume = driver.create("pvc-" + "0" * 36)
    context = driver.attach(volume, node.name)
    driver.attach(volume, "n" * 253)
    assert driver.cluster.cli("admin", "invites").stdout.count(volume) == 2
    with refused("FAILED_PRECONDITION", "join token"):
        driver.delete(volume)
    driver.detach(volume)
    with refused("FAILED_PRECONDITION", "until it is detached"):
        node.stage(volume, context)
    driver.delete(volume)
    with refused("NOT_FOUND"):
        driver.attach(volume, node.name)


def test_concurrent_retries_create_one_volume(driver: Driver) -> None:
    with ThreadPoolExecutor(4) as pool:
        (volume,) = set(pool.map(driver.create, ["../odd name"] * 4))
    assert Path(volume).parent == Path("/volumes")
    with refused("ALREADY_EXISTS", "64 MiB"):
        driver.create("../odd name", 65 * MIB)
    with refused("ALREADY_EXISTS", "other parameters"):
        driver.create("../odd name", rights="write")


def test_bad_parameters_leave_no_volume(driver: Driver) -> None:
    driver.create("good", expireAbove="10Mi")
    for name, value, message in (
        ("expireafter", "1d", "unknown name"), ("expireAfter", "30", "add a unit"),
        ("expireAbove", "80", "1% to 99%"), ("expireAbove", "0%", "1% to 99%"),
        ("rights", "all", "read, append or write"), ("owner", "www", "UID:GID"),
        ("retainFor", "40000d", "years"), ("coldAfter", "7d", "archive=true"),
        ("archive", "yes", "true or false"), ("archive", "true", "--archive"),
        ("rotateAbove", "80%", "at least 1Mi"), ("rotateMatch", "*.log", "needs rotateEvery"),
    ):
        with refused("INVALID_ARGUMENT", message):
            driver.create("bad", **{name: value})
    assert "bad" not in driver.cluster.cli("ls", "/volumes", "/volumes/.csi").stdout.split()


def test_mount_options_are_checked_before_a_volume_is_created(driver: Driver, node: Node) -> None:
    for option, message in (
        ("timeout=abc", "a duration"), ("cache", "needs a value"), ("ro=1", "takes no value"),
        ("ack=spool", "no spool"), ("lines,sync", "remove one"), ("suid", "not supported"),
    ):
        with refused("INVALID_ARGUMENT", message):
            driver.call("CreateVolume", name="invalid", volume_capabilities=[capability(option)])
    with refused("INVALID_ARGUMENT", "volumeAttributesClassName"):
        driver.call(
            "CreateVolume", name="invalid", volume_capabilities=[capability()],
            mutable_parameters={"rights": "read"},
        )
    usual = ("rw", "relatime", "defaults", "lines")
    driver.call("CreateVolume", name="usual", volume_capabilities=[capability(*usual)])
    assert "invalid" not in driver.cluster.cli("ls", "/volumes").stdout
    (driver.start_pod("/volumes/usual", node, *usual) / "log").write_text("line\n")


def test_unsupported_capabilities_are_not_confirmed(driver: Driver) -> None:
    volume = driver.create("validated")
    block = {"access_mode": {"mode": "SINGLE_NODE_WRITER"}}
    for wanted, message in (
        (capability("cache=8M"), ""), (block, "block"), (capability("ro,spool=/s"), "'spool'"),
    ):
        response = driver.call(
            "ValidateVolumeCapabilities", volume_id=volume, volume_capabilities=[wanted]
        )
        assert response.HasField("confirmed") == (not message) and message in response.message
    with refused("INVALID_ARGUMENT", "clones"):
        driver.call(
            "CreateVolume", name="clone", volume_capabilities=[capability()],
            volume_content_source={},
        )


def test_failed_mount_is_reported_and_can_be_retried(driver: Driver, node: Node) -> None:
    volume = driver.create("options")
    context = driver.attach(volume, node.name)
    with refused("INTERNAL", "option ack=never"):
        node.stage(volume, context, "ack=never")
    with refused("FAILED_PRECONDITION", "not staged"):
        node.publish(volume)
    node.stage(volume, context, "noexec")
    assert os.statvfs(node.publish(volume)).f_flag & os.ST_NOEXEC


def test_bad_command_lines_name_the_problem(driver: Driver, node: Node, tmp_path: Path) -> None:
    common = [f"--master={driver.cluster.master}", f"--socket={tmp_path}/s"]
    for command, message in (
        ([PROGRAM, "node", *common], "--node-id"),
        ([PROGRAM, "controller", *common, f"--state-dir={tmp_path}"], "invite operator"),
        (node.plugin.command, "csi.sock.lock"),
        (node.mounts.command, "only one per node"),
    ):
        result = run(*command, check=False, env=environment())
        assert result.returncode in (1, 2) and message in result.stderr


def test_only_old_unused_identities_are_removed(driver: Driver) -> None:
    node = driver.add_node()
    for name in ("mounted", "recent", "unused2"):
        volume = driver.create(name)
        node.stage(volume, driver.attach(volume, node.name))
        if name != "mounted":
            node.unstage(volume)
    mounted, recent, unused = sorted(node.dir.glob("state/volumes/*/token"))
    node.plugin.stop()
    for token in (mounted, unused):
        os.utime(token, (0, 0))
    node.plugin.start()
    wait_until(lambda: not unused.parent.exists() and mounted.stat().st_mtime > 0)
    assert recent.exists()

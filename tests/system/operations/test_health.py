"""`appendfs admin status` and the events name what is wrong, and what to do."""

import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from cluster import STAGE, Cluster, environment
from harness.admin import events
from operations.scrape import metrics
from ports import free_port
from tools import daemon, run, wait_until

CHUNKSERVER = STAGE / "sbin" / "appendfs-chunkserver"


def health(cluster):
    """The word, and the reasons as one text."""
    status = cluster.admin_status()
    return status["health"], "\n".join(status["reasons"])


def test_full_disks_are_critical_and_one_leaves_busy_logs_short(make_cluster, tmp_path):
    def small_disk(directory):
        run("mount", "-t", "tmpfs", "-o", "size=600m,mode=0755", "tmpfs", directory)

    cluster = make_cluster(mounts=1, prepare=small_disk)
    cluster.wait_healthy()
    with pytest.raises(OSError), open(cluster.m / "big", "wb") as file:
        for _ in range(1024):
            file.write(bytes(1 << 20))
    wait_until(lambda: health(cluster)[0] == "critical", what="nothing can be appended")
    _, why = health(cluster)
    assert "has no free space for another chunk" in why and "appendfs admin disks" in why
    said = cluster.cli("admin", "status", check=False)
    assert said.returncode == 7 and "health: critical" in said.stdout


@pytest.mark.slow
def test_a_copied_data_directory_is_refused_and_named_once(make_cluster, tmp_path):
    cluster = make_cluster(mounts=1)
    (cluster.m / "log").write_bytes(b"a line\n")
    cluster.wait_healthy()
    clone = tmp_path / "clone"
    shutil.copytree(cluster.dir / "cs1", clone)
    address = f"127.0.0.1:{free_port()}"
    for _ in range(2):  # as its service manager would
        refused = run(
            CHUNKSERVER, "--data-dir", clone, "--listen", address, "--http", "none", "--master",
            cluster.master, check=False, env=environment(),
        )
        assert refused.returncode != 0
        assert "start this machine with an empty --data-dir" in refused.stderr, refused.stderr
    [told] = events(cluster, "--kind", "server-cloned")
    assert told["level"] == "error"
    assert not events(cluster, "--kind", "server-restarted"), "the other one was left alone"
    word, why = health(cluster)
    assert word == "degraded" and "a copy of chunkserver" in why
    assert cluster.process("cs1")["state"] == "running"
    (cluster.m / "log2").write_bytes(b"a line\n")
    assert cluster.admin_status()["servers_alive"] == 3


@pytest.mark.slow
def test_a_server_that_the_master_cannot_reach_is_named(make_cluster, tmp_path):
    cluster = make_cluster(mounts=0)
    cluster.wait_healthy()
    nowhere = f"127.0.0.1:{free_port()}"
    with open(tmp_path / "log", "wb") as log, daemon(
        CHUNKSERVER, "--data-dir", tmp_path / "cs4", "--listen", f"127.0.0.1:{free_port()}",
        "--advertise", nowhere, "--master", cluster.master, stderr=log,
        env=environment(**cluster.admission()),
    ):
        wait_until(lambda: events(cluster, "--kind", "server-unreachable"))
        assert f"({nowhere}) is unreachable from the master" in health(cluster)[1]
        lines = cluster.cli("admin", "servers").stdout.splitlines()
        assert [line for line in lines if nowhere in line and "unreachable" in line], lines
        reached = {labels: value for (name, labels), value in metrics(cluster.master).items()
                   if name == "appendfs_server_reached"}
        assert sorted(reached.values()) == [0, 1, 1, 1]


def test_a_server_with_the_address_of_another_or_other_domain_levels_is_named(
    make_cluster: Callable[..., Cluster], tmp_path: Path,
) -> None:
    cluster = make_cluster(mounts=0, chunkservers=1)
    taken = cluster.process("cs1")["address"].replace("127.0.0.1", "localhost")
    with daemon(
        CHUNKSERVER, "--data-dir", tmp_path / "cs2", "--listen", f"127.0.0.1:{free_port()}",
        "--advertise", taken, "--domain", "rack=r1,host=h2", "--master", cluster.master,
        env=environment(**cluster.admission()),
    ):
        expected = (
            f"({taken}) is unreachable from the master, because chunkserver 1 responds",
            f"rack,host on {taken})",
        )
        wait_until(lambda: all(text in health(cluster)[1] for text in expected))


def test_what_operators_do_is_told(make_cluster):
    cluster = make_cluster(mounts=0)
    cluster.wait_healthy()  # that is told, too
    cluster.cli("mkdir", "/web")
    cluster.cli("trash", "keep", "7d")
    cluster.cli("quota", "set", "/web", "--bytes", "1G")
    cluster.cli("quota", "rm", "/web")
    cluster.cli("admin", "repair", "--rate", "50M")
    cluster.cli("admin", "maintenance", "1", "--for", "1m")
    cluster.cli("admin", "maintenance", "1", "--end")
    told = [f"{event['kind']}: {event['text']}" for event in events(cluster)]
    for text in (
        "setting-changed: trash-keep is 7d, by operator operator",
        "quota-changed: the quota of /web: at most 1 GiB, by operator operator",
        "quota-changed: the quota of /web was removed, by operator operator",
        "setting-changed: repair-rate is 50 MiB/s, by operator operator",
    ):
        assert [one for one in told if one.startswith(text)], (text, told)
    kinds = [event.partition(":")[0] for event in told]
    assert kinds[-2:] == ["maintenance-begun", "maintenance-ended"]


@pytest.mark.slow
def test_a_file_that_is_stuck_is_told_by_its_path(make_cluster):
    cluster = make_cluster(mounts=1)
    (cluster.m / "dir").mkdir()
    (cluster.m / "dir" / "log").write_bytes(b"a line\n")
    cluster.lose_power("cs1", "cs2")  # at once, or the others go on with the chunk
    [stuck] = wait_until(lambda: events(cluster, "--kind", "recovery-stuck"))
    assert stuck["text"].startswith("/dir/log: cannot be appended to: chunk "), stuck
    assert health(cluster)[0] == "critical"

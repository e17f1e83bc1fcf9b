"""One test for each guarantee of README.md, under its name, with `logger` and without options."""

import contextlib
import copy
import errno
import os
import random
import re
import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest

from chaos.damage import chunk_file
from cluster import APPENDFS, PATIENCE, Cluster, environment
from explore.program import Program
from guarantees.recommended import LOGGER, NO_OPTIONS, Host, mounted_host
from harness.fleet import SERVICE, TOP, WWW_DATA, Fleet, readme_fleet
from harness.logger_mount import logger_mount
from harness.logs import APPEND, rotate
from harness.outages import outage
from software.recipes import DOCS
from tools import fails_with, run, wait_until

pytestmark = [pytest.mark.several_masters, pytest.mark.seconds(400)]

SERVERS = ("cs1", "cs2", "cs3")
LARGEST_RECORD = (1 << 20) - 4096


@pytest.fixture(params=[LOGGER, NO_OPTIONS], ids=["logger", "no-options"])
def options(request: pytest.FixtureRequest) -> str:
    return str(request.param)


def log_line(host: Host, log: str, line: str) -> None:
    """Returns when the cluster has it."""
    descriptor = host.open(log)
    host.write(descriptor, line)
    host.service.call("close", descriptor)
    host.await_drained()


def await_three_good_replicas(cluster: Cluster) -> None:
    wait_until(lambda: cluster.cli("admin", "fsck", "/", "--read"), PATIENCE)


def test_each_guarantee_has_a_test() -> None:
    section = (DOCS.parent / "README.md").read_text().split("\n## Guarantees\n")[1].split("\n#")[0]
    names = re.findall(r"^- \*\*(.*?)\.\*\*", section, re.MULTILINE)
    assert names and not {"test_" + re.sub(r"\W", "_", name.lower()) for name in names} - set(
        globals())


def test_durability(cluster: Cluster, fleet: Fleet, options: str) -> None:
    with mounted_host(cluster, fleet, "durable", options) as host:
        log_line(host, "durable.log", "before the copy")
        cluster.kill("cs1")
        run("cp", "-a", cluster.dir / "cs1", cluster.dir / "copy")
        cluster.restart("cs1")
        await_three_good_replicas(cluster)
        log_line(host, "durable.log", "after the copy")
        if not host.has_spool:
            host.write_synced(host.open("durable.log"), "synced")
        with outage(cluster, kill=True):
            if host.has_spool:  # the line is only on the host's disk
                host.write_synced(host.open("durable.log"), "synced")
            host.cut_power()
            shutil.rmtree(cluster.dir / "cs1")
            (cluster.dir / "copy").rename(cluster.dir / "cs1")
        host.mount()
        host.await_drained()
    for server in SERVERS:
        await_three_good_replicas(cluster)
        cluster.kill(server)
        assert host.lines_of("durable.log") == ["before the copy", "after the copy", "synced"]
        cluster.restart(server)


@pytest.mark.parametrize("is_shared", [False, True], ids=["own", "shared"])
def test_atomic_appends(cluster: Cluster, fleet: Fleet, options: str, is_shared: bool) -> None:
    def records(host: Host) -> list[str]:
        sizes = (20, 4096, LARGEST_RECORD) * 4
        return [f"{host.name} {n} ".ljust(size - 1, host.name) for n, size in enumerate(sizes)]

    def write(host: Host) -> None:
        descriptor = host.open("atomic.log")
        for record in records(host):
            if len(record) < 100:
                host.service.call("write", descriptor, record[:10].encode())
                record = record[10:]
            host.write(descriptor, record)
        host.await_drained()

    joined = None if is_shared else fleet
    with mounted_host(cluster, joined, "a", options) as a, contextlib.ExitStack() as stack:
        if is_shared:
            b = stack.enter_context(mounted_host(cluster, None, "b", options))
        else:  # a second process on the same host
            b = copy.copy(a)
            b.name, b.service = "b", stack.enter_context(Program(a.point, WWW_DATA))
        log_line(a, "atomic.log", "first")
        with ThreadPoolExecutor(2) as pool:
            writers = pool.map(write, (a, b))
            rotate(cluster, a.path("atomic.log"))
            list(writers)
        found = a.lines_of("atomic.log")
        is_equal = sorted(found, key=lambda line: line[0]) == [*records(a), *records(b), "first"]
        assert is_equal, [(line[:10], len(line)) for line in found]


def test_consistent_reads(cluster: Cluster, fleet: Fleet, options: str) -> None:
    with mounted_host(cluster, fleet, "writer", options) as writer, \
            mounted_host(cluster, None, "reader", options) as reader:
        log, written, seen = writer.open("read.log"), b"", b""
        wait_until(lambda: reader.service.exists(writer.path("read.log")))
        following = reader.service.call("open", writer.path("read.log"), os.O_RDONLY)
        for server in SERVERS:
            await_three_good_replicas(cluster)
            for number in range(20):
                writer.write(log, f"{server} {number}")
                written += f"{server} {number}\n".encode()
                if number == 10:
                    cluster.kill(server)
                size = reader.service.call("fstat", following).st_size
                data = reader.service.call("pread", following, 1 << 16, 0)
                assert len(seen) <= size <= len(data) and written.startswith(data)
                seen = data
            cluster.restart(server)
        writer.await_drained()
        assert writer.lines_of("read.log") == written.decode().splitlines()


def test_availability(cluster: Cluster, fleet: Fleet, options: str) -> None:
    with mounted_host(cluster, fleet, "available", options) as host:
        for count, server in enumerate(SERVERS, 1):
            await_three_good_replicas(cluster)
            cluster.kill(server)
            log_line(host, "available.log", server)
            assert host.lines_of("available.log") == list(SERVERS[:count])
            cluster.restart(server)
        cluster.lose_power("cs1", "cs2")
        assert cluster.cli("append", "--timeout", "2s", host.path("refused.log"), input="line\n",
                           check=False).returncode
        cluster.start()
        if options == NO_OPTIONS:
            return  # programs notice an outage; see test_what_survives.py
        with outage(cluster, kill=True):
            for log in "available.log", "created.log":
                host.write_synced(host.open(log), "outage")
                host.restart_service()
                wait_until(lambda: run("umount", host.point))
                host.mount(connect_timeout="1s")  # the old daemon has not exited yet
        host.await_drained()
        assert host.lines_of("available.log") == [*SERVERS, "outage"]
        assert host.lines_of("created.log") == ["outage"]


def test_master_failover(cluster: Cluster, fleet: Fleet, options: str) -> None:
    with mounted_host(cluster, fleet, "failover", options) as host:
        log = host.open("failover.log")
        for number in range(2):
            host.write_synced(log, f"{number} before")
            host.await_drained()
            leader = cluster.name_of_server(wait_until(cluster.leader))
            # A new leader refuses until the clients have reported their open files.
            rotated = wait_until(lambda: rotate(cluster, host.path("failover.log")))
            cluster.kill(leader)
            host.write_synced(log, f"{number} after")
            host.await_drained()
            assert cluster.admin_file(rotated)["rotated"]
            cluster.restart(leader)
            cluster.settle()
        assert host.lines_of("failover.log") == ["0 before", "0 after", "1 before", "1 after"]


def test_integrity(cluster: Cluster, fleet: Fleet, options: str) -> None:
    line = random.randbytes(500).hex()
    cluster.cli("admin", "config", "set", "compress", "off")
    with mounted_host(cluster, fleet, "checked", options) as host:
        log_line(host, "checked.log", line)
    (chunk,) = cluster.admin_file(rotate(cluster, host.path("checked.log")))["chunks"]
    await_three_good_replicas(cluster)
    cluster.sync_chunks()
    damaged = [chunk_file(cluster.dir / server, chunk["handle"]) for server in SERVERS[:2]]
    for path in damaged:
        with open(path, "r+b") as replica:
            replica.write(b"damage")
    assert host.lines_of("checked.log") == [line]
    await_three_good_replicas(cluster)
    assert all(path.read_text().startswith(line) for path in damaged)


def test_self_healing(options: str) -> None:
    with readme_fleet(chunkservers=4, masters=3) as (cluster, fleet), \
            mounted_host(cluster, fleet, "web1", options) as host:
        cluster.cli("admin", "config", "set", "repair-after", "1s")
        log_line(host, "app.log", "line")
        (chunk,) = cluster.admin_file(rotate(cluster, host.path("app.log")))["chunks"]
        first, *others = (cluster.name_of_server(one["address"]) for one in chunk["replicas"])
        cluster.kill(first)
        await_three_good_replicas(cluster)
        cluster.lose_power(*others)
        assert host.lines_of("app.log") == ["line"]


def test_authentication(cluster: Cluster, fleet: Fleet, options: str) -> None:
    nowhere = str(cluster.dir / "nowhere")
    stranger = run(APPENDFS, "ls", TOP, check=False, env=environment(
        APPENDFS_MASTER=cluster.master, XDG_CONFIG_HOME=nowhere, APPENDFS_CONFIG_DIR=nowhere))
    assert stranger.returncode and "appendfs join" in stranger.stderr

    with mounted_host(cluster, fleet, "appends", options) as host:
        log = host.open("app.log")
        host.write_synced(log, "old")
        host.await_drained()
        rotated = os.path.basename(rotate(cluster, host.path("app.log")))
        host.write_synced(log, "new")
        host.await_drained()
        assert os.listdir(host.point) == [SERVICE]
        host.service.call("unlink", f"{SERVICE}/app.log")
        (kept,) = set(os.listdir(host.point / SERVICE)) - {rotated}
        for name in rotated, kept:
            with pytest.raises(PermissionError):
                host.service.call("unlink", f"{SERVICE}/{name}")
        host.service.call("rename", f"{SERVICE}/{kept}", f"{SERVICE}/app.log")
    cluster.join(cluster.cli("admin", "invite", "mount", "--directory", host.path(""), "--rights",
                             "read").stdout, "reads")
    with logger_mount(cluster, "reads", identity="reads") as mount, \
            Program(mount.point, WWW_DATA) as reader:
        assert reader.read(rotated)[1] == b"old\n"
        with fails_with(errno.EROFS):
            reader.call("open", "app.log", APPEND)
    assert host.lines_of("app.log") == ["old", "new"]

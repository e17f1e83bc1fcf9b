"""A lock passes on only after its data, and a former holder cannot append behind the next one."""

import contextlib
import fcntl
import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import STAGE, Cluster, environment
from harness.logs import APPEND, opened, write_synced
from harness.processes import pause, paused
from harness.programs import DONE, programs
from tools import daemon, run, wait_until

# Forwards connections to the port in its argument, and prints its own port.
RELAY = """
import contextlib, socket, sys, threading
listener = socket.create_server(("127.0.0.1", 0))
print(listener.getsockname()[1], flush=True)
def copy(source, target):
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            target.sendall(data)
while True:
    near, far = listener.accept()[0], socket.create_connection(("127.0.0.1", int(sys.argv[1])))
    for pair in (near, far), (far, near):
        threading.Thread(target=copy, args=pair).start()
"""


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    one = Cluster(mounts=1, closed=False, settings={"APPENDFS_SESSION_TIMEOUT": "10"})
    yield one
    one.close()


def try_lock(descriptor: int) -> bool:
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


@pytest.mark.slow
def test_holder_without_a_master_cannot_append_behind_the_next(cluster: Cluster) -> None:
    point = cluster.dir / "mnt" / "cut-off"
    point.mkdir()
    port = cluster.master.rsplit(":", 1)[1]
    with daemon(sys.executable, "-c", RELAY, port, stdout=subprocess.PIPE, text=True) as relay:
        source = f"127.0.0.1:{int(relay.stdout.readline())}"
        run(STAGE / "sbin/mount.appendfs", source, point, "-o", "timeout=3s,ack=commit",
            env=environment())
        former = os.open(point / "log", APPEND)
        try:
            fcntl.flock(former, fcntl.LOCK_EX)
            os.write(former, b"old\n")
            pause(relay.pid)
            with opened(cluster.m / "log", APPEND) as successor:
                wait_until(lambda: try_lock(successor))
                os.write(successor, b"new\n")
                os.fsync(successor)
                with pytest.raises(OSError, match="Input/output"):
                    os.write(former, b"late\n")
        finally:
            relay.send_signal(signal.SIGCONT)
            with contextlib.suppress(OSError):
                os.close(former)
            cluster.cli("umount", point)
    assert (cluster.m / "log").read_bytes() == b"old\nnew\n"


@pytest.mark.slow
@pytest.mark.parametrize("has_locked", [False, True])
def test_line_without_the_lock_is_never_refused(cluster: Cluster, has_locked: bool) -> None:
    name, port = f"shared-{has_locked}", cluster.master.rsplit(":", 1)[1]
    (point := cluster.dir / "mnt" / name).mkdir()
    with daemon(sys.executable, "-c", RELAY, port, stdout=subprocess.PIPE, text=True) as relay, \
            programs() as start:
        run(STAGE / "sbin/mount.appendfs", f"127.0.0.1:{int(relay.stdout.readline())}", point, "-o",
            f"logger,spool={cluster.dir}/spool-{name}", env=environment())
        service, holder = start(point / name, APPEND), start(point / name, APPEND)
        if has_locked:
            assert service.ask("fcntl.flock(fd, EX) or fcntl.flock(fd, UN)") == DONE
        assert holder.ask("fcntl.flock(fd, EX)") == DONE
        holder.write(b"holder\n", sync=True)
        with paused(relay.pid), opened(cluster.m / name) as successor:
            wait_until(lambda: try_lock(successor))
            write_synced(successor, b"successor\n")
            service.write(b"service\n", sync=True)
        wait_until(lambda: (cluster.m / name).read_text() == "holder\nsuccessor\nservice\n")
    cluster.cli("umount", point)


def test_lock_stays_until_the_spool_has_delivered(cluster: Cluster, tmp_path: Path) -> None:
    with cluster.mounted(f"spool={tmp_path}/spool,spool_size=64M,ack=spool") as point:
        with opened(cluster.m / "ledger", os.O_RDWR | os.O_CREAT) as successor:
            with opened(point / "ledger", APPEND) as holder:
                fcntl.flock(holder, fcntl.LOCK_EX)
                cluster.lose_power("cs1", "cs2", "cs3")
                os.write(holder, b"spooled\n")
                os.fsync(holder)
            try:
                assert not try_lock(successor)
            finally:
                cluster.start()
            wait_until(lambda: try_lock(successor))
            assert os.pread(successor, 100, 0) == b"spooled\n"

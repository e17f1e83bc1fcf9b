"""A closed cluster whose handshakes exceed their initial timeouts, as on a starved CPU."""

import contextlib
import json
import select
import signal
import socket
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import APPENDFS, STAGE, environment
from ports import free_port
from tools import daemon, run, wait_until

# Longer than the initial timeouts of a gRPC connection and of a registration.
HANDSHAKE_SECONDS = 2.5


def relay(client: socket.socket, port: int, stop: threading.Event) -> None:
    """Forwards a connection to `port`, after a delay in which the client gets no response."""
    with client, contextlib.suppress(OSError):
        if stop.wait(HANDSHAKE_SECONDS):
            return
        with socket.create_connection(("127.0.0.1", port)) as server:
            while not stop.is_set():
                for source in select.select([client, server], [], [], 0.1)[0]:
                    if not (data := source.recv(1 << 16)):
                        return
                    (server if source is client else client).sendall(data)


@contextlib.contextmanager
def slow_proxy(port: int) -> Iterator[str]:
    stop = threading.Event()
    with socket.create_server(("127.0.0.1", 0)) as listener:

        def accept() -> None:
            while not stop.is_set():
                if select.select([listener], [], [], 0.1)[0]:
                    threading.Thread(target=relay, args=(listener.accept()[0], port, stop)).start()

        acceptor = threading.Thread(target=accept)
        acceptor.start()
        try:
            yield f"127.0.0.1:{listener.getsockname()[1]}"
        finally:
            stop.set()
            acceptor.join()


def local_admin(directory: Path, *arguments: str) -> str:
    local = environment(APPENDFS_MASTER=f"unix:{directory}/master/admin.sock")
    return str(run(APPENDFS, "admin", *arguments, env=local).stdout.strip())


@pytest.fixture(name="slow_master")
def fixture_slow_master(tmp_path: Path) -> Iterator[str]:
    """The only address of a closed cluster's master that its peers know."""
    port = free_port()
    with slow_proxy(port) as address, daemon(
        STAGE / "sbin" / "appendfs-master", "--data-dir", tmp_path / "master", "--closed",
        "--listen", f"127.0.0.1:{port}", "--advertise", address, env=environment(),
    ):
        wait_until(lambda: local_admin(tmp_path, "identities"))
        yield address


def test_a_chunkserver_joins_and_registers(tmp_path: Path, slow_master: str) -> None:
    token = local_admin(tmp_path, "invite", "server").partition("=")[2]
    address = f"127.0.0.1:{free_port()}"
    log = tmp_path / "chunkserver.log"
    with open(log, "wb") as output, daemon(
        STAGE / "sbin" / "appendfs-chunkserver", "--data-dir", tmp_path / "chunkserver",
        "--listen", address, "--master", slow_master, env=environment(APPENDFS_JOIN=token),
        stderr=output,
    ):
        wait_until(lambda: "registered as server" in log.read_text(), 40, "the registration")
    assert "does not accept this identity" not in log.read_text()


def test_a_command_waits_up_to_its_timeout(tmp_path: Path, slow_master: str) -> None:
    operator = environment(APPENDFS_IDENTITY=str(tmp_path / "operator.pem"))
    run(APPENDFS, "join", input=local_admin(tmp_path, "invite", "operator"), env=operator)
    command = (APPENDFS, "admin", "identities", "--master", slow_master)
    impatient = run(*command, "--timeout", "1500ms", env=operator, check=False)
    assert impatient.returncode != 0 and "the handshake timed out" in impatient.stderr
    assert "operator" in run(*command, env=operator).stdout


@pytest.mark.slow
@pytest.mark.several_masters
def test_three_masters_form_a_quorum(tmp_path: Path, slow_master: str) -> None:
    token = local_admin(tmp_path, "invite", "master", "--uses", "2").partition("=")[2]

    def count_voters() -> int:
        masters = json.loads(local_admin(tmp_path, "masters", "--json"))["masters"]
        return sum(one["votes"] for one in masters)

    def count_reachable() -> int:
        masters = json.loads(local_admin(tmp_path, "masters", "--json"))["masters"]
        return sum(one["reachable"] for one in masters)

    with contextlib.ExitStack() as running:
        joined = []
        for name in ("second", "third"):
            port = free_port()
            address = running.enter_context(slow_proxy(port))
            joined.append(running.enter_context(daemon(
                STAGE / "sbin" / "appendfs-master", "--data-dir", tmp_path / name,
                "--listen", f"127.0.0.1:{port}", "--advertise", address,
                env=environment(APPENDFS_JOIN=token),
            )))
        wait_until(lambda: count_voters() == 3, 90, "all masters vote")

        # After a silence all masters replace their connections, each at its own moment.
        for master in joined:
            master.send_signal(signal.SIGSTOP)
        try:
            wait_until(lambda: count_reachable() <= 1, 30, "the silence is noticed")
        finally:
            for master in joined:
                master.send_signal(signal.SIGCONT)
        wait_until(lambda: count_reachable() == 3, 60, "the masters are in contact again")

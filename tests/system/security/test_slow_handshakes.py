"""A closed cluster whose handshakes exceed their initial timeouts, as on a starved CPU."""

import contextlib
import json
import select
import socket
import threading
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import APPENDFS, STAGE, environment
from harness.processes import paused
from ports import free_port
from tools import daemon, run, wait_until

# Longer than the initial timeouts of a gRPC connection and of a registration.
HANDSHAKE_SECONDS = 2.5
# Longer than the interval of heartbeats between masters.
FORWARD_SECONDS = 0.06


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
                    stop.wait(FORWARD_SECONDS)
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


@pytest.mark.slow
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


@pytest.mark.slow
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
        """Asks the leader, because the followers are not in contact with each other."""
        for name in ("master", "third", "second"):
            local = environment(APPENDFS_MASTER=f"unix:{tmp_path}/{name}/admin.sock")
            shown = run(APPENDFS, "admin", "masters", "--json", "--timeout", "1s", env=local,
                        check=False).stdout
            masters = json.loads(shown)["masters"] if shown else []
            if any(one["leads"] and one["address"] == addresses[name] for one in masters):
                return sum(one["reachable"] for one in masters)
        return 0

    with contextlib.ExitStack() as running:
        joined, addresses = [], {"master": slow_master}
        for name in ("second", "third"):
            port = free_port()
            address = addresses[name] = running.enter_context(slow_proxy(port))
            joined.append(running.enter_context(daemon(
                STAGE / "sbin" / "appendfs-master", "--data-dir", tmp_path / name,
                "--listen", f"127.0.0.1:{port}", "--advertise", address,
                env=environment(APPENDFS_JOIN=token),
            )))
        wait_until(lambda: count_voters() == 3, 90, "all masters vote")

        # After a silence the leader replaces its connection, and must give the new one time.
        with paused(joined[0].pid):
            wait_until(lambda: count_reachable() < 3, 30, "the silence is noticed")
        last_silence = time.monotonic()

        def stays_in_contact() -> bool:
            nonlocal last_silence
            if count_reachable() < 3:
                last_silence = time.monotonic()
            return time.monotonic() - last_silence > 2 * HANDSHAKE_SECONDS

        wait_until(stays_in_contact, 60, "the masters are in contact again")

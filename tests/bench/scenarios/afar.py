"""Runs a command as if the servers on this machine's loopback were far away. Needs root.

The command gets a network namespace, in which this file listens on the servers' ports. Unix sockets
lead from there to the caller's namespace, which delays the data and passes it on.
"""

import contextlib
import queue
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Sequence


def in_background(work: Callable[..., None], *arguments: object) -> None:
    threading.Thread(target=work, args=arguments, daemon=True).start()


def pump(source: socket.socket, target: socket.socket, delay: float) -> None:
    in_flight: queue.SimpleQueue[tuple[float, bytes]] = queue.SimpleQueue()

    def send() -> None:
        with contextlib.suppress(OSError):
            for due, data in iter(in_flight.get, (0.0, b"")):
                time.sleep(max(0, due - time.monotonic()))
                target.sendall(data)
            target.shutdown(socket.SHUT_WR)

    in_background(send)
    with contextlib.suppress(OSError):
        while data := source.recv(1 << 20):
            in_flight.put((time.monotonic() + delay, data))
    in_flight.put((0.0, b""))


def forward(listener: socket.socket, address: str | tuple[str, int], delay: float) -> None:
    with contextlib.suppress(OSError):
        while True:
            near = listener.accept()[0]
            time.sleep(2 * delay)  # TCP's handshake
            far = socket.socket(socket.AF_UNIX if isinstance(address, str) else socket.AF_INET)
            far.connect(address)
            for one, other in (near, far), (far, near):
                if one.family == socket.AF_INET:
                    one.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                in_background(pump, one, other, delay)


def elapsed_from_afar(command: str, ports: Sequence[int], round_trip: float,
                      env: dict[str, str]) -> float:
    with tempfile.TemporaryDirectory() as doors, contextlib.ExitStack() as stack:
        for port in ports:
            door = stack.enter_context(socket.create_server(f"{doors}/{port}",
                                                            family=socket.AF_UNIX))
            stack.callback(door.shutdown, socket.SHUT_RDWR)
            in_background(forward, door, ("127.0.0.1", port), round_trip / 2)
        elapsed = subprocess.check_output(
            ["unshare", "--net", sys.executable, __file__, doors, command, *map(str, ports)],
            env=env, timeout=600)
    return float(elapsed)


def run_inside(doors: str, command: str, *ports: str) -> None:
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    for port in ports:
        in_background(forward, socket.create_server(("127.0.0.1", int(port))), f"{doors}/{port}", 0)
    start = time.monotonic()
    subprocess.run(["bash", "-c", command], stdout=subprocess.DEVNULL, check=True)
    print(time.monotonic() - start)


if __name__ == "__main__":
    run_inside(*sys.argv[1:])

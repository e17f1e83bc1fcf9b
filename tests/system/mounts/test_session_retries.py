"""A client that retries the opening of its session leaves no unused session at the master."""

import contextlib
import select
import socket
import socketserver
import threading
from collections.abc import Callable, Iterator

from cluster import APPENDFS, Cluster, environment
from tools import daemon, wait_until


@contextlib.contextmanager
def lossy_proxy(target: str, repaired: threading.Event) -> Iterator[str]:
    """Yields the address of a proxy that drops all responses until `repaired` is set. It then
    closes the affected connections."""
    host, port = target.rsplit(":", 1)

    class Handler(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            lossy = not repaired.is_set()
            with contextlib.suppress(OSError), socket.create_connection((host, int(port))) as peer:
                while not (lossy and repaired.is_set()):
                    for source in select.select([self.request, peer], [], [], 0.05)[0]:
                        data = source.recv(1 << 16)
                        if not data:
                            return
                        if source is self.request:
                            peer.sendall(data)
                        elif not lossy:
                            self.request.sendall(data)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler) as proxy:
        proxy.daemon_threads = True
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        try:
            yield f"127.0.0.1:{proxy.server_address[1]}"
        finally:
            proxy.shutdown()


def test_a_lost_response_leaves_no_session_that_blocks_admin_close(
    make_cluster: Callable[..., Cluster],
) -> None:
    cluster = make_cluster(mounts=0, closed=False)
    repaired = threading.Event()
    with lossy_proxy(cluster.master, repaired) as address, daemon(
        APPENDFS, "ls", "/", "--timeout", "60s", env=environment(APPENDFS_MASTER=address)
    ) as client:
        wait_until(lambda: cluster.json("admin", "sessions"), what="a session")
        repaired.set()
        assert client.wait(60) == 0
    assert "The cluster is closed" in cluster.cli("admin", "close").stdout
    assert cluster.json("admin", "sessions") == []

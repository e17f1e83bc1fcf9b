"""Counts the master's work for readers of recent lines, as the logs get more rotated files."""

import contextlib
import importlib
import os
import sys
import tempfile
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from cluster import APPENDFS, PATIENCE, STAGE, Cluster, environment
from operations.scrape import metrics
from harness.versions import CURRENT_PROTOCOL
from tools import daemon, next_second, run, wait_until

CHECKOUT = Path(__file__).resolve().parents[3]
DIRECTORY = "/web"
PATTERN = f"{DIRECTORY}/*.log"
WRITERS = 16
# The master's background work only adds to a count, so the lowest count is the command's.
RUNS = 3
# A file that was rotated this long before a range can have lines of it, and is not old.
STAMP_LEAD_SECONDS = 2


class Cost(NamedTuple):
    requests: int
    rows: int


@contextlib.contextmanager
def rotator(cluster: Cluster) -> Iterator[Callable[[str], None]]:
    """Sends the request of `appendfs rotate --now`, which saves starting a process for each file.
    A rule would rotate only 128 files a second."""
    # Other tests in this process fork, and must not run gRPC's fork handlers.
    os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "0"
    import grpc

    with tempfile.TemporaryDirectory() as generated:
        run("protoc", f"--python_out={generated}", "proto/rotation.proto", "proto/types.proto",
            cwd=CHECKOUT)
        sys.path.append(generated)
        messages = importlib.import_module("proto.rotation_pb2")
        sys.path.remove(generated)
    with grpc.insecure_channel(cluster.master, [("grpc.enable_http_proxy", 0)]) as channel:
        send = channel.unary_unary("/appendfs.v1.Rotation/RotateFile")

        def rotate(path: str) -> None:
            request = messages.RotateFileRequest(version={"current": CURRENT_PROTOCOL},
                                                 path=path.encode())
            response = send(request.SerializeToString(), timeout=PATIENCE)
            assert messages.RotateFileResponse.FromString(response).rotated_path, path

        yield rotate


class RotatedLogs:
    """The logs of one directory in an open cluster. Each file has one line."""

    def __init__(self, cluster: Cluster, count: int) -> None:
        sys.path.append(str(STAGE / "lib" / "python3" / "dist-packages"))
        self._cluster = cluster
        self._client = importlib.import_module("appendfs").connect(cluster.master)
        self._client.mkdir(DIRECTORY)
        self._paths = [f"{DIRECTORY}/{number}.log" for number in range(count)]
        self._since = 0
        self._for_each(self._append)

    def close(self) -> None:
        self._client.close()

    def rotate(self, times: int) -> None:
        with rotator(self._cluster) as rotate:
            for left in reversed(range(times)):
                self._for_each(rotate)
                if not left:
                    for _ in range(STAMP_LEAD_SECONDS + 1):
                        self._since = next_second()
                self._for_each(self._append)

    def measure(self) -> dict[str, Cost]:
        costs = {}
        for name, command in (("grep --since", self._grep), ("tail -F", self._start_tail)):
            runs = [self._cost_of(command) for _ in range(RUNS)]
            costs[name] = Cost(min(one.requests for one in runs), min(one.rows for one in runs))
        return costs

    def _for_each(self, function: Callable[[str], None]) -> None:
        with ThreadPoolExecutor(WRITERS) as pool:
            list(pool.map(function, self._paths))

    def _append(self, path: str, line: bytes = b"error\n") -> None:
        with self._client.open_file(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT) as log:
            log.append(line)

    def _totals(self) -> Cost:
        samples = metrics(self._cluster.master)
        names = ("appendfs_master_call_seconds_count", "appendfs_master_rows_read_total")
        return Cost(*(int(sum(samples[key] for key in samples if key[0] == name))
                      for name in names))

    def _cost_of(self, command: Callable[[], None]) -> Cost:
        before = self._totals()
        command()
        after = self._totals()
        return Cost(after.requests - before.requests, after.rows - before.rows)

    def _grep(self) -> None:
        result = self._cluster.cli("grep", "-h", "--since", f"@{self._since}", "error", PATTERN)
        assert (result.stdout, result.stderr) == ("error\n" * len(self._paths), "")

    def _start_tail(self) -> None:
        """The start lasts until a new line arrives, so work after the first output counts too."""
        seen, marker = self._cluster.dir / "seen", f"{os.urandom(8).hex()}\n"
        with seen.open("wb") as output, daemon(
            APPENDFS, "tail", "-qF", PATTERN, stdout=output,
            env=environment(APPENDFS_MASTER=self._cluster.master),
        ):
            wait_until(lambda: seen.read_text().count("error") == len(self._paths), PATIENCE,
                       "tail prints each log's line")
            self._append(self._paths[-1], marker.encode())
            wait_until(lambda: marker in seen.read_text(), PATIENCE, "tail prints a new line")


def compare_costs(logs: int, rotations: int) -> dict[str, tuple[int, int]]:
    """Returns each count with one rotated file for each log, and with `rotations` of them."""
    with contextlib.closing(Cluster(chunkservers=2, mounts=0, closed=False)) as cluster, \
            contextlib.closing(RotatedLogs(cluster, logs)) as rotated:
        rotated.rotate(1)
        few = rotated.measure()
        rotated.rotate(rotations - 1)
        many = rotated.measure()
    return {f"{command}, {unit}": (few[command][index], many[command][index])
            for command in few for index, unit in enumerate(Cost._fields)}

"""The filter in front of a search leaves out files, and changes no output, warning or exit code."""

import contextlib
import os
import random
import re
import shutil
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from cluster import APPENDFS, PATIENCE, Cluster, environment
from harness.guests import invite
from harness.here import Here
from harness.logs import append_synced, rotate
from operations.scrape import metrics
from reading.plans import ask, master_calls
from tools import next_second, run, wait_until

SEED = int(os.environ.get("APPENDFS_TEST_SEED", "1"))
SERVERS = "cs1", "cs2", "cs3"
OUTPUTS: list[list[str]] = [[], [], [], ["-c"], ["-l"], ["-L"], ["-C1"], ["--merge"],
                            ["--last", "3"], ["--timestamps", "--json"]]


def chunks(cluster: Cluster, kind: str) -> int:
    """Returns how many chunks the servers have counted as `excluded` or `unindexed`."""
    return int(sum(metrics(cluster.process(name)["address"])[
        f"appendfs_search_{kind}_chunks_total", ()] for name in SERVERS))


def await_index(cluster: Cluster, top: str) -> None:
    def is_current() -> bool:
        before = chunks(cluster, "unindexed")
        cluster.cli("grep", "-r", "0123456789abcdef", top, check=False)
        return chunks(cluster, "unindexed") == before

    wait_until(is_current, PATIENCE)


class Logs:
    """Logs of lines with unique ids, which change at random."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.random = cluster, random.Random(SEED)
        self.paths = [cluster.m / f"hosts/web{host}/{log}" for host in range(6)
                      for log in ("app.log", "shop/access.log")]
        self.ids: list[str] = []  # the first and the last of each write
        self.seconds = [next_second()]
        for path in self.paths:
            path.parent.mkdir(parents=True, exist_ok=True)
            self.append(path)

    def append(self, path: Path, rotations: float = 0.5) -> None:
        count = self.random.choice([1, 3, 3, 900])
        ids = [self.random.randbytes(12).hex() for _ in range(count)]
        self.ids += ids[0], ids[-1]
        text = "".join(f"GET /orders/all/of/them 200 id={one}\n" for one in ids)
        # The last id may continue in the next write, chunk or file.
        cut = len(text) - self.random.choice([0, 0, 0, 12])
        append_synced(path, text[:cut])
        if self.random.random() < rotations and path.stat().st_nlink == 1:  # not with hard links
            rotate(self.cluster, f"/{path.relative_to(self.cluster.m)}", path.parent)
        if self.random.random() < 0.9:
            append_synced(path, text[cut:])

    def change(self) -> None:
        path = self.random.choice(self.paths)
        files = sorted(one for one in path.parent.iterdir() if one.is_file()) or [path]
        file, choice = self.random.choice(files), self.random.random()
        if choice < 0.6 or not file.exists():
            self.append(path)
        elif choice < 0.75:
            file.chmod(self.random.choice([0o600, 0o644]))
        elif choice < 0.83:
            file.unlink()
        elif choice < 0.9:
            file.rename(self.random.choice(self.paths).parent / f"moved{len(self.ids)}.log")
        elif choice < 0.93:
            os.link(file, path.parent / f"link{self.random.random()}.log")
        else:
            self.damage_index()

    def damage_index(self) -> None:
        for segment in self.cluster.dir.glob("cs?/index/*"):
            with contextlib.suppress(FileNotFoundError), segment.open("r+b") as file:
                size = file.seek(0, os.SEEK_END)
                file.write(bytes(size - file.seek(self.random.randrange(size + 1))))

    def search(self, top: str) -> list[str]:
        since, until = sorted(self.random.choices(self.seconds, k=2))
        times = self.random.choice([[], [], ["--since", f"@{since}"], ["--since", f"@{since}"],
                                    ["--since", f"@{since}", "--until", f"@{until + 1}"]])
        paths = self.random.choice([["-r", f"{top}/"], ["-r", f"{top}/"], ["-r", f"{top}/web[1-4]"],
                                    [f"{top}/*/app.log"], [f"{top}/*/shop/*"]])
        wanted = self.random.choice(self.ids[self.random.choice([0, -4]):])
        pattern = self.random.choice([[wanted], ["-i", wanted[3:15].upper()],
                                      ["-E", f"{wanted}|{self.ids[0]}"], ["GET", "--and", wanted]])
        return ["grep", *self.random.choice(OUTPUTS), *times, *pattern, *paths]


@pytest.fixture(name="logs")
def fixture_logs() -> Iterator[Logs]:
    with contextlib.closing(Cluster(mounts=1, chunk_bytes=256 << 10)) as cluster:
        logs = Logs(cluster)
        invite(cluster, "reader", "--directory", "/hosts", "--rights", "read")
        yield logs


def test_searches_agree_while_logs_and_servers_change(logs: Logs) -> None:
    cluster, with_lines = logs.cluster, 0
    for era in range(8):
        logs.seconds.append(next_second())
        if era == 3:
            cluster.cli("admin", "config", "set", "park-after", "1s")
        if era == 5:
            cluster.kill("cs2")
            cluster.restart("cs2")
            cluster.wait_healthy()
        for _ in range(12):
            logs.change()
            name, top = logs.random.choice([("operator", "/hosts"), ("reader", "")])
            command = logs.search(top)
            answer = ask(cluster, command, name)
            assert answer == ask(cluster, command, name, plans=False), (name, command)
            with_lines += bool(answer[1])
    assert with_lines > 30 and chunks(cluster, "excluded") > 300


@pytest.mark.slow
def test_searches_agree_while_chunks_are_merged_and_files_expire(logs: Logs) -> None:
    cluster = logs.cluster

    def files() -> set[Path]:
        return set((cluster.m / "hosts").rglob("*.log*"))

    def handles() -> set[int]:
        return {chunk["handle"] for path in files()
                for chunk in cluster.admin_file(f"/{path.relative_to(cluster.m)}")["chunks"]}

    def compare() -> None:
        command, before = logs.search("/hosts"), files()
        answers = ask(cluster, command), ask(cluster, command, plans=False)
        assert answers[0] == answers[1] or files() != before, command

    def compare_until(is_done: Callable[[], object]) -> None:
        deadline = time.monotonic() + PATIENCE
        while not is_done():
            assert time.monotonic() < deadline
            compare()
        for _ in range(15):
            compare()

    def can_be_merged(path: Path) -> bool:
        """The master leaves a file's last chunk alone, and one that outweighs its neighbours."""
        sealed = cluster.admin_file(f"/{path.relative_to(cluster.m)}")["chunks"][:-1]
        lengths = [chunk["length"] for chunk in sealed]
        return len(lengths) > 1 and 2 * max(lengths) <= sum(lengths) <= 256 << 10

    seen: set[int] = set()
    for name in SERVERS * 3:  # a loss usually seals the chunks that are being written
        if name == SERVERS[0] and (any(map(can_be_merged, logs.paths)) or seen - handles()):
            break
        cluster.kill(name)
        for path in logs.paths:
            logs.append(path, rotations=0)
        seen |= handles()
        cluster.restart(name)
        cluster.wait_healthy()
        compare()
    compare_until(lambda: seen - handles())

    stored = files()
    half = sum(one.stat().st_size for one in stored) // 2048
    cluster.cli("expire", "/hosts", "--above", f"{half}K", "--yes")
    compare_until(lambda: stored - files())
    assert chunks(cluster, "excluded") > 100


def test_search_opens_one_connection_to_each_server(here: Here, tmp_path: Path) -> None:
    for number in range(12):
        append_synced(here.m / f"{number}.log", "an ERROR in a growing chunk\n")
    found = run("strace", "-fo", tmp_path / "calls", "-e", "trace=connect", APPENDFS, "grep", "-r",
                "ERROR", here.name,
                env=environment(APPENDFS_MASTER=here.cluster.master, **here.cluster.identity()))
    ports = re.findall(r"htons\((\d+)\)", (tmp_path / "calls").read_text())
    assert found.stdout.count("\n") == 12 and len(ports) == len(set(ports)) > 1


def test_guest_gets_the_filter_and_a_deleted_index_returns(logs: Logs) -> None:
    cluster = logs.cluster
    for _ in range(2):
        await_index(cluster, "/hosts")
        assert list(cluster.dir.glob("cs?/index/*"))
        before = chunks(cluster, "excluded")
        assert ask(cluster, ["grep", "-r", "0123456789abcdef", "/"], "reader") == (1, "", "")
        assert chunks(cluster, "excluded") - before >= len(logs.paths) // 2
        for directory in cluster.dir.glob("cs?/index"):
            shutil.rmtree(directory)


def test_log_is_whole_wherever_its_files_are_named(here: Here) -> None:
    for directory in "app", "old":
        (here.m / directory).mkdir()
    append_synced(here.m / "app/a.log", "the first\nhalf of a NEED")
    rotated = Path(rotate(here.cluster, f"{here.name}/app/a.log", here.m / "app")).name
    append_synced(here.m / "app/a.log", "LE\n")
    (here.m / "old/current").symlink_to("../app/a.log")
    for paths in ["-R", here.name], ["-r", here.name, f"{here.name}/app/a.log"]:
        assert ask(here.cluster, ["grep", "0123456789abcdef", *paths]) == (1, "", "")
    (here.m / "app" / rotated).rename(here.m / "old" / rotated)
    assert ask(here.cluster, ["grep", "-r", "--last", "5", "NEEDLE", here.name]) == (
        0, f"{here.name}/app/a.log:half of a NEEDLE\n", "")


@pytest.mark.slow
def test_more_hosts_than_a_page_take_few_requests(tmp_path: Path) -> None:
    for host in range(4100):
        (tmp_path / f"hosts/i-{host:05}").mkdir(parents=True)
    (tmp_path / "hosts/i-04099/app.log").write_text("an ERROR\n")
    with contextlib.closing(Cluster(mounts=0)) as cluster:
        cluster.cli("put", "-r", tmp_path / "hosts", "/hosts", timeout=300)
        for paths in ["-r", "/hosts"], ["/hosts/*/app.log"]:
            for times in [], ["--since", "1h"]:
                before = master_calls(cluster)
                found = cluster.cli("grep", "-h", *times, "ERROR", *paths).stdout
                assert found == "an ERROR\n" and master_calls(cluster) - before < 50, (paths, times)

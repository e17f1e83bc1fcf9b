"""A search from the master's plan finds what a search of one file after the other does."""

import contextlib
import os
import signal
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from cluster import APPENDFS, EMULATING_APPENDFS, PATIENCE, Cluster, environment
from harness.guests import invite
from harness.here import Here
from harness.logs import append_synced
from reading.plans import ask, master_calls
from reading.random_tree import RandomTree
from tools import daemon, run, wait_until

CHUNK_BYTES = 256 << 10
SEED = int(os.environ.get("APPENDFS_TEST_SEED", "1"))


@pytest.fixture(scope="module", name="tree")
def fixture_tree() -> Iterator[RandomTree]:
    with contextlib.closing(Cluster(mounts=1, masters=3, chunk_bytes=CHUNK_BYTES)) as cluster:
        wait_until(lambda: cluster.all_masters_vote(3), PATIENCE)
        tree = RandomTree(cluster, "/hosts", SEED, CHUNK_BYTES)
        invite(cluster, "reader", "--directory", "/hosts", "--rights", "read")
        wait_until(lambda: list(cluster.dir.glob("cs?/chunks/*/*.zst")), PATIENCE)
        yield tree


def test_search_without_plans_asks_for_each_file(here: Here) -> None:
    """Otherwise the comparisons below would compare a plan with itself."""
    for number in range(20):
        append_synced(here.m / f"{number}.log", "a line\n")
    calls = {}
    for plans in True, False:
        before = master_calls(here.cluster)
        variables = environment(APPENDFS_MASTER=here.cluster.master, APPENDFS_WITHOUT_PLANS="1",
                                **here.cluster.identity())
        run(APPENDFS if plans else EMULATING_APPENDFS, "grep", "-r", "line", here.name,
            env=variables)
        calls[plans] = master_calls(here.cluster) - before
    assert calls[False] > calls[True]


@pytest.mark.parametrize("name, top", [("operator", "/hosts"), ("reader", "")])
def test_random_searches_agree(tree: RandomTree, name: str, top: str) -> None:
    with_lines = 0
    for _ in range(60):
        command = tree.search(top)
        answer = ask(tree.cluster, command, name)
        assert answer == ask(tree.cluster, command, name, plans=False), command
        with_lines += bool(answer[1])
    assert with_lines > 30


def test_and_selects_the_lines_with_all_patterns(tree: RandomTree) -> None:
    for _ in range(6):
        rest = ["-rh", *tree.times(), "/hosts"]
        lines = ask(tree.cluster, ["grep", "ERROR", *rest])[1].splitlines()
        for plans in True, False:
            found = ask(tree.cluster, ["grep", "--and", "pay.ent", "--and", "503", "ERROR", *rest],
                        plans=plans)[1].splitlines()
            assert found == [line for line in lines if "payment" in line and "503" in line]


def test_last_prints_the_end_of_a_merge(tree: RandomTree) -> None:
    for count in 1, 7, 300, 100_000:
        rest = ["-r", "--timestamps", *(tree.times() or ["--since", "1d"]), "ERROR", "/hosts"]
        merged = ask(tree.cluster, ["grep", "--merge", *rest])[1].splitlines()
        last = ask(tree.cluster, ["grep", "--last", str(count), *rest])[1].splitlines()
        assert last == merged[-count:]


@pytest.mark.parametrize("fault", ["growth", "chunkserver", "failover"])
def test_answers_stay_during(tree: RandomTree, fault: str) -> None:
    cluster = tree.cluster
    commands = [["grep", "-r", *output, *tree.times(), "ERROR", "/hosts"]
                for output in ([], ["--merge"], ["-c"])]
    answers = [ask(cluster, command)[:2] for command in commands]

    def disturb() -> None:
        if fault == "chunkserver":
            cluster.kill("cs2")
            cluster.restart("cs2")
        elif fault == "failover":
            cluster.cli("admin", "masters", "lead")
        else:
            for log in tree.logs:
                if (cluster.m / log[1:]).read_bytes().endswith(b"\n"):
                    cluster.cli("append", log, input="no match\n" * 20_000)

    with ThreadPoolExecutor() as pool:
        disturbed = pool.submit(disturb)
        for is_last in iter(disturbed.done, None):
            assert [ask(cluster, command)[:2] for command in commands] == answers
            if is_last:
                break
        disturbed.result()
    cluster.wait_healthy()


def test_file_that_is_removed_during_a_search_is_printed_or_reported(
    cluster: Cluster, tmp_path: Path
) -> None:
    names = [f"{number:03}.log" for number in range(120)]
    for name in names:
        (tmp_path / name).write_text(f"{'line ' * 200}\n" * 300)
    cluster.cli("put", "-r", tmp_path, "/expiring")
    variables = environment(APPENDFS_MASTER=cluster.master, **cluster.identity())
    with daemon(APPENDFS, "grep", "-r", "line", "/expiring", env=variables, text=True,
                stdout=subprocess.PIPE, stderr=subprocess.PIPE) as search:
        # The search waits for its reader, and has not got far.
        first = os.read(search.stdout.fileno(), 1).decode()
        cluster.cli("rm", "-r", "/expiring")
        wait_until(lambda: len(list(cluster.dir.glob("cs?/chunks/*/*"))) < 100, PATIENCE)
        found, said = search.communicate(timeout=PATIENCE)
    lost = [name for name in names if (first + found).count(f"/expiring/{name}:") != 300]
    assert lost and search.returncode == 2
    assert all(f"/expiring/{name}: lines may be missing" in said for name in lost), said


@pytest.mark.parametrize("words", ["tail -qF", "grep -h --follow o"])
def test_follower_keeps_the_last_lines_of_a_removed_log(here: Here, words: str) -> None:
    cluster, log = here.cluster, here.m / "app.log"
    variables = environment(APPENDFS_MASTER=cluster.master, **cluster.identity())
    log.write_text("one\n")
    opens = master_calls(cluster, "open")
    with daemon(APPENDFS, *words.split(), f"{here.name}/*.log", env=variables,
                stdout=subprocess.PIPE) as follower:
        assert follower.stdout.readline() == b"one\n"
        wait_until(lambda: master_calls(cluster, "open") > opens)
        follower.send_signal(signal.SIGSTOP)
        append_synced(log, b"last words\n")
        log.unlink()
        log.write_text("another log\n")
        follower.send_signal(signal.SIGCONT)
        assert follower.stdout.readline() == b"last words\n"


def test_requests_do_not_grow_with_hosts(tmp_path: Path) -> None:
    """A file without a plan needs the master. file_planner_test.cc counts the other requests."""
    with contextlib.closing(Cluster(mounts=0)) as cluster:
        calls, variables = {}, environment(APPENDFS_MASTER=cluster.master, **cluster.identity())
        for hosts in 10, 1000:
            for host in range(hosts):
                (tmp_path / f"{hosts}/web{host}/shop").mkdir(parents=True)
                (tmp_path / f"{hosts}/web{host}/shop/app.log").write_text("an ERROR\nfine\n")
            cluster.cli("admin", "config", "set", "park-after", "1h")
            cluster.cli("put", "-r", tmp_path / str(hosts), f"/{hosts}", timeout=300)
            commands = [("grep", "-r", "ERROR", f"/{hosts}"),
                        ("grep", "-r", "--since", "1h", "--merge", "ERROR", f"/{hosts}"),
                        ("grep", "-c", "--since", "1h", "ERROR", f"/{hosts}/*/shop/*.log"),
                        ("grep", "-r", "--last", "5", "ERROR", f"/{hosts}"),
                        ("cat", "--merge", "--since", "1h", f"/{hosts}/*/shop/app.log")]
            for number, command in enumerate(commands):
                before = master_calls(cluster)
                assert len(cluster.cli(*command).stdout.splitlines()) in (5, hosts, 2 * hosts)
                calls[number, hosts] = master_calls(cluster) - before

            def are_parked() -> bool:
                """Chunks that close during a search cost it a plan, not a request each."""
                is_over = cluster.admin_status()["open_chunks"] == 0
                before = master_calls(cluster)
                assert len(cluster.cli(*commands[0]).stdout.splitlines()) == hosts
                while_parking.append(master_calls(cluster) - before)
                return bool(is_over)

            # A follower opens the files that are being written, after its start.
            cluster.cli("admin", "config", "set", "park-after", "1s")
            while_parking: list[float] = []
            wait_until(are_parked, PATIENCE)
            assert max(while_parking) < 100
            for number, words in enumerate(["tail -qF -n1", "grep --follow fine"], len(commands)):
                before = master_calls(cluster)
                with daemon(APPENDFS, *words.split(), f"/{hosts}/*/shop/*.log", env=variables,
                            stdout=subprocess.PIPE) as follower:
                    assert all(follower.stdout.readline().endswith(b"fine\n") for _ in range(hosts))
                    calls[number, hosts] = master_calls(cluster) - before
        for number in range(7):
            assert calls[number, 1000] <= calls[number, 10] + 4 <= 30, number

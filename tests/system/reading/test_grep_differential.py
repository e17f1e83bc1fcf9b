"""`appendfs grep` prints what GNU grep prints for the same files, or refuses the pattern.

GREP_SEEDS=FIRST-LAST in the environment replays a failure or runs more random cases.
"""

import os
import subprocess
from collections.abc import Iterator

import pytest

from cluster import APPENDFS, Cluster, environment
from reading.grep_cases import CaseGenerator, make_log
from tools import run, wait_until

FIRST_SEED, LAST_SEED = map(int, os.environ.get("GREP_SEEDS", "1-100").split("-"))
# The chunkservers search files of more than 256 KiB.
SIZES = {"small": 8000, "raw": 280_000, "indexed": 280_000}
Result = subprocess.CompletedProcess[bytes]


@pytest.fixture(name="logs", scope="module")
def make_logs() -> Iterator[Cluster]:
    """A cluster with the same files as its directory `local`."""
    cluster = Cluster(mounts=0, chunk_bytes=1 << 20, closed=False)
    try:
        local = cluster.dir / "local"
        for locale in ("C", "C.UTF-8"):
            (local / locale).mkdir(parents=True)
            for seed, (name, size) in enumerate(SIZES.items()):
                (local / locale / name).write_bytes(make_log(seed, size, invalid=locale == "C"))
        (local / "tree/old").mkdir(parents=True)
        for name in ("a.log", "b.txt", "old/c.log"):
            (local / "tree" / name).write_text(f"before\nerror in {name}\nafter\n")
        for name, target in (("link.log", "a.log"), ("old/up", ".."), ("broken", "none")):
            (local / "tree" / name).symlink_to(target)
        (local / "patterns").write_text("in a\nin old\n")
        (local / "empty").write_text("")
        cluster.cli("compress", "/", "on")
        for name in ("C", "C.UTF-8", "tree"):
            cluster.cli("put", "-r", local / name, f"/{name}")
        indexed = ["/C/indexed", "/C.UTF-8/indexed"]
        cluster.cli("seal", *indexed)
        # A chunkserver looks for chunks to compress when it starts, and then only every 20 s.
        cluster.stop()
        cluster.start()

        def is_compressed() -> bool:
            chunks = [chunk for path in indexed for chunk in cluster.admin_file(path)["chunks"]]
            return all(one.get("stored_bytes") for chunk in chunks for one in chunk["replicas"])

        wait_until(is_compressed, what="the sealed logs are compressed")
        yield cluster
    finally:
        cluster.close()


def run_both(logs: Cluster, arguments: list[str], locale: str = "C.UTF-8") -> tuple[Result, Result]:
    """The results of GNU grep and of `appendfs grep`."""
    env = environment(APPENDFS_MASTER=logs.master, LC_ALL=locale)
    options = {"check": False, "text": False, "cwd": logs.dir / "local", "env": env}
    return run("grep", "-a", *arguments, **options), run(APPENDFS, "grep", *arguments, **options)


@pytest.mark.slow
def test_grep_random_commands_print_what_gnu_grep_prints(logs: Cluster) -> None:
    differences = []
    for seed in range(FIRST_SEED, LAST_SEED + 1):
        case = CaseGenerator(seed)
        names = [["small"], ["raw"], ["small", "indexed"]][seed % 3]
        arguments = case.arguments() + [f"{case.locale}/{name}" for name in names]
        gnu, ours = run_both(logs, arguments, case.locale)
        is_refused = not case.dialect and ours.returncode == 2 and b"is ambiguous" in ours.stderr
        if is_refused or b"backtracking limit" in gnu.stderr:
            continue
        if (ours.stdout, ours.returncode, ours.stderr) != (gnu.stdout, gnu.returncode, b""):
            lines = zip(gnu.stdout.split(b"\n"), ours.stdout.split(b"\n"))
            first = next((pair for pair in lines if pair[0] != pair[1]), None)
            differences.append(f"seed {seed}: {arguments!r:.300} {first} {ours.stderr!r}")
    assert not differences, "\n".join(differences)


@pytest.mark.parametrize(
    "command",
    [
        "-r error tree", "-R error tree", "-Rs error tree", "-s error none tree/a.log",
        "-r --include=*.log error tree", "-r --exclude=*.log --include=a* error tree",
        "-r --include=*.log --exclude a* error tree", "-r --exclude-dir=old error tree",
        "--exclude=a.* error tree/a.log tree/b.txt", "-r -f patterns -e b.txt tree",
        "-f empty tree/a.log", "-v -f empty tree/a.log", "-f none tree/a.log",
        "-a --color=never error tree/a.log", "--color error tree/a.log", "-A-1 error tree/a.log",
        "-G -E error tree/a.log",
    ],
)
def test_grep_file_options_select_what_gnu_grep_selects(logs: Cluster, command: str) -> None:
    gnu, ours = run_both(logs, command.split())
    # GNU grep does not sort directories.
    assert sorted(ours.stdout.splitlines()) == sorted(gnu.stdout.splitlines())
    assert (ours.returncode, bool(ours.stderr)) == (gnu.returncode, bool(gnu.stderr)), ours.stderr


@pytest.mark.parametrize("tool", ["gzip", "zstd", "xz", "bzip2", "lz4"])
def test_grep_archive_yields_what_its_tool_prints(logs: Cluster, tool: str) -> None:
    text = (logs.dir / "local/C/raw").read_bytes()
    small_blocks = {"lz4": ["-B4", "-BX"], "bzip2": ["-1"], "xz": ["-0"]}.get(tool, [])
    packed = run(tool, "-c", *small_blocks, input=text, text=False).stdout

    def flipped(at: int) -> bytes:
        return packed[:at] + bytes([packed[at] ^ 0x55]) + packed[at + 1:]

    logs.cli("put", "-", f"/two.{tool}", input=packed * 2, text=False)
    assert logs.cli("grep", "", f"/two.{tool}", text=False).stdout == text * 2 + b"\n"
    damaged = {"cut": packed[:-900], "end": flipped(-3), "late": flipped(-900)}
    for name, content in damaged.items():
        path = f"/{name}.{tool}"
        logs.cli("put", "-", path, input=content, text=False)
        own = run(tool, "-dc", input=content, text=False, check=False)
        ours = logs.cli("grep", "", path, text=False, check=False)
        assert own.returncode != 0 and ours.returncode == 2 and path.encode() in ours.stderr
        # Behind a flipped bit, decoders may produce different garbage.
        intact = os.path.commonprefix([own.stdout, text])
        # lz4 1.10 prints nothing of a small file that is damaged.
        assert ours.stdout.startswith(intact or text[:1000]), name
    counted = logs.cli("grep", "-c", "", f"/end.{tool}", check=False)
    assert (int(counted.stdout), counted.returncode) == (text.count(b"\n") + 1, 2)


def test_grep_archive_of_unsupported_format_is_an_error(logs: Cluster) -> None:
    packed = run("lz4", "-lc", input=b"error\n", text=False).stdout
    logs.cli("put", "-", "/legacy.lz4", input=packed, text=False)
    refused = logs.cli("grep", "missing", "/legacy.lz4", check=False)
    assert refused.returncode == 2 and "convert it first" in refused.stderr

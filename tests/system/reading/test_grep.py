"""`appendfs grep` finds what grep(1) finds in the same bytes."""

import gzip
import json
import os
import random
import re
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import APPENDFS, Cluster, environment
from tools import run

CHUNK = 1 << 20  # lines cross the borders


def log_text(seed: int, size: int) -> bytes:
    """Lines of a web server, of very different lengths, the last one without an end."""
    choice = random.Random(seed)
    lines: list[bytes] = []
    length = 0
    while length < size:
        name = choice.choice(["orders", "users", "basket"])
        extra = "x" * choice.choice([0, 10, 300, 70_000 if choice.random() < 0.01 else 0])
        line = (
            f"10.0.{choice.randrange(256)}.{choice.randrange(256)} GET /{name}/{len(lines)} "
            f"{choice.choice([200, 200, 200, 404, 502])} {choice.getrandbits(128):032x} {extra}\n"
        ).encode()
        if choice.random() < 0.01:
            line = b"\xff\xfe caf\xe9 " + line
        lines.append(line)
        length += len(line)
    return b"".join(lines)[:-1]


@pytest.fixture(name="logs", scope="module")
def make_logs() -> Iterator[Cluster]:
    """A cluster with a log of many chunks, and the same bytes here."""
    with_logs = Cluster(chunk_bytes=CHUNK)
    try:
        text = log_text(7, 12 * CHUNK)
        local = with_logs.dir / "local.log"
        local.write_bytes(text)
        (with_logs.m / "web").mkdir()
        with (with_logs.m / "web" / "access.log").open("ab") as file:
            for begin in range(0, len(text), 300_001):
                file.write(text[begin:begin + 300_001])
                file.flush()
        yield with_logs
    finally:
        with_logs.close()


@pytest.mark.parametrize(
    "arguments",
    [
        ["502"], ["-i", "get /USERS/"], ["-c", "404"], ["-v", "200"], ["-vc", "200"],
        ["-n", "basket/[0-9]*7 "], ["-m", "3", "orders"], ["-w", "50"], ["-F", "/users/1"],
        ["-e", "502 0", "-e", "404 f"], ["-H", "-c", "."], ["xxxxxxxx$"], ["-c", ""],
        ["-c", "-e", "[0-9]"], ["-F", "-c", "-e", "users", "-e", "[ERROR]"],
        ["-nb", "-C2", "502 0"], ["-Eob", r"\<[0-9]+ 404"],
    ],
    ids=" ".join,
)
def test_grep_any_flags_as_grep(logs: Cluster, arguments: list[str]) -> None:
    """Both print the same, and end with the same code."""
    expression = [] if "-F" in arguments else ["-E"]
    here = run(
        "grep", "-a", *expression, *arguments, logs.dir / "local.log", check=False, text=False,
        env={**os.environ, "LC_ALL": "C.UTF-8"},
    )
    there = logs.cli("grep", *arguments, "/web/access.log", check=False, text=False)
    name = str(logs.dir / "local.log").encode()
    assert there.stdout == here.stdout.replace(name, b"/web/access.log"), there.stderr[:500]
    assert there.returncode == here.returncode == 0, there.stderr


def test_grep_one_id_finds_its_line(logs: Cluster) -> None:
    text = (logs.dir / "local.log").read_bytes()
    wanted = text.splitlines(keepends=True)[-100]
    found = re.search(rb"[0-9a-f]{32}", wanted)
    assert found
    assert logs.cli("grep", found.group().decode(), "/web/access.log").stdout == wanted.decode()
    none = logs.cli("grep", "f" * 32, "/web/access.log", check=False)
    assert (none.returncode, none.stdout, none.stderr) == (1, "", "")


@pytest.mark.slow
def test_grep_of_a_growing_file_sees_what_another_mount_appended(logs: Cluster) -> None:
    with (logs.m2 / "growing.log").open("ab", buffering=0) as file:
        for number in range(50):
            file.write(f"line {number} of a growing file\n".encode())
            os.fsync(file.fileno())
            assert logs.cli("grep", "-c", "growing", "/growing.log").stdout == f"{number + 1}\n"


def test_grep_directories_and_packed_files(logs: Cluster) -> None:
    rotated = logs.m / "rotated"
    rotated.mkdir()
    text = (logs.dir / "local.log").read_bytes()[: 2 * CHUNK]
    (rotated / "a.1.gz").write_bytes(gzip.compress(text[:CHUNK]) + gzip.compress(text[CHUNK:]))
    run("zstd", "-q", "-o", rotated / "a.2.zst", input=text, text=False)
    (rotated / "b").mkdir()
    (rotated / "b" / "plain.log").write_bytes(text)
    lines = sum(b" 502 " in line for line in text.split(b"\n"))
    assert lines > 100
    names = ["/rotated/a.1.gz", "/rotated/a.2.zst", "/rotated/b/plain.log"]
    counts = logs.cli("grep", "-rc", " 502 ", "/rotated").stdout
    assert counts == "".join(f"{name}:{lines}\n" for name in names)
    assert logs.cli("grep", "-rl", " 502 ", "/rotated").stdout.split() == names
    refused = logs.cli("grep", "502", "/rotated", check=False)
    assert refused.returncode == 2
    assert refused.stderr == "appendfs: /rotated: is a directory; -r searches it\n"


def test_grep_searches_all_files_behind_a_pattern_of_e(logs: Cluster) -> None:
    for name in ("first", "second"):
        (logs.m / name).write_bytes(b"[ERROR] in the " + name.encode() + b" file\n")
    found = logs.cli("grep", "-F", "-e", "[ERROR]", "/first", "/second").stdout
    assert found == "/first:[ERROR] in the first file\n/second:[ERROR] in the second file\n"


def test_grep_of_what_pzstd_has_packed(logs: Cluster) -> None:
    text = (logs.dir / "local.log").read_bytes()[: 2 * CHUNK]
    (logs.dir / "packed.log").write_bytes(text)
    run("pzstd", "-q", logs.dir / "packed.log", "-o", logs.m / "packed.log.zst")
    lines = sum(b" 502 " in line for line in text.split(b"\n"))
    assert logs.cli("grep", "-c", " 502 ", "/packed.log.zst").stdout == f"{lines}\n"


@pytest.mark.parametrize(
    "arguments",
    [
        ["-L", "only a", "a"], ["-L", "only a", "a", "b"], ["-L", "only a", "b"],
        ["-L", "only a", "b", "missing"], ["-m", "0", "only", "a"], ["-c", "-m0", "only", "a", "b"],
        ["-q", "only b", "a", "b"], ["-q", "only b", "missing", "b"], ["-l", "only", "a", "b"],
    ],
    ids=" ".join,
)
def test_grep_ends_with_the_code_of_grep(logs: Cluster, arguments: list[str]) -> None:
    for name in ("a", "b"):
        if not (logs.m / name).exists():
            (logs.m / name).write_text(f"only {name}\n")
    here = run("grep", *arguments, check=False, cwd=logs.m)
    there = logs.cli("grep", *arguments, check=False)
    assert (there.stdout, there.returncode) == (here.stdout, here.returncode), there.stderr


@pytest.mark.parametrize(
    "arguments",
    [[r"502\|404"], ["502|404"], [r"\<GET\>"], [r"\d"], ["-e", "GET", "-e", "id=(7)"],
     ["GET", "--and", "50+"], ["-f", "-"]],
    ids=" ".join,
)
def test_grep_refuses_an_ambiguous_pattern_until_a_flag_chooses(
    logs: Cluster, arguments: list[str]
) -> None:
    """A user of grep(1) would trust a different answer."""
    def count(*flags: str) -> subprocess.CompletedProcess[str]:
        result: subprocess.CompletedProcess[str] = logs.cli(
            "grep", "-c", *flags, *arguments, "/web/access.log", check=False, input="GET\na?b\n")
        return result

    refused = count()
    assert (refused.returncode, refused.stdout) == (2, "") and "choose -G" in refused.stderr
    for flag in "-G", "-E", "-P", "-F":
        assert count(flag).returncode in (0, 1)


def test_grep_knows_the_letters_that_grep_knows(logs: Cluster) -> None:
    (logs.m / "letters").write_text("für\nf-r\n")
    found = run(APPENDFS, "grep", r"^f\wr\b", "/letters",
                env=environment(APPENDFS_MASTER=logs.master, LC_ALL="C.UTF-8", **logs.identity()))
    assert (found.stdout, found.stderr) == ("für\n", "")


@pytest.mark.alone
def test_grep_quiet_ends_with_the_first_line(logs: Cluster) -> None:
    """Not after all others that are searched at the same time."""
    large = logs.m / "large"
    large.mkdir()
    (large / "a.log").write_bytes(b"wanted\n")
    packed = gzip.compress(b"a line that nobody wants\n" * (16 << 20), compresslevel=6)
    (large / "b.log.gz").write_bytes(packed)
    begun = time.monotonic()
    assert logs.cli("grep", "-rc", "wanted", "/large").stdout.endswith(":0\n")
    whole = time.monotonic() - begun
    begun = time.monotonic()
    logs.cli("grep", "-rq", "wanted", "/large")
    assert time.monotonic() - begun < whole / 2


@pytest.mark.slow
def test_grep_refuses_what_no_line_can_be_searched_for(logs: Cluster) -> None:
    refused = logs.cli("grep", "-E", "a(b", "/web/access.log", check=False)
    assert refused.returncode == 2
    assert refused.stderr == (
        "appendfs: the pattern 'a(b' cannot be searched for: missing ): a(b\n"
    )
    missing = logs.cli("grep", "-c", "a", "/web/access.log", "/none", check=False)
    assert missing.returncode == 2 and missing.stdout and "/none" in missing.stderr


def test_grep_json_is_an_object_for_each_line(logs: Cluster) -> None:
    found = logs.cli("grep", "-m2", "--json", " 404 ", "/web/access.log").stdout.splitlines()
    first = json.loads(found[0])
    text = (logs.dir / "local.log").read_bytes()
    line = text[first["offset"]:].split(b"\n", 1)[0]
    assert len(found) == 2 and first["path"] == "/web/access.log" and b" 404 " in line
    assert text[:first["offset"]].count(b"\n") + 1 == first["line"]


def test_grep_since_passes_over_old_files(logs: Cluster) -> None:
    for name in ("old", "new"):
        (logs.m / f"{name}.log").write_bytes(b"a line\n")
    an_hour_ago = time.time() - 3600
    os.utime(logs.m / "old.log", (an_hour_ago, an_hour_ago))
    found = logs.cli("grep", "--since", "30m", "line", "/old.log", "/new.log").stdout
    assert found == "/new.log:a line\n"
    found = logs.cli("grep", "--since", "100000 days", "line", "/old.log", "/new.log").stdout
    assert found == "/old.log:a line\n/new.log:a line\n"


@pytest.mark.parametrize("lost", ["cs1", "cs2"])
def test_grep_goes_on_while_a_server_is_away(logs: Cluster, lost: str) -> None:
    expected = run("grep", "-ac", " 502 ", logs.dir / "local.log").stdout
    logs.kill(lost)
    try:
        assert logs.cli("grep", "-c", " 502 ", "/web/access.log").stdout == expected
    finally:
        logs.restart(lost)
        logs.wait_healthy()


def test_local_log_is_what_the_mount_shows(logs: Cluster) -> None:
    assert Path(logs.m2 / "web" / "access.log").read_bytes() == (
        logs.dir / "local.log"
    ).read_bytes()

"""The file subcommands and their patterns, side by side with coreutils and bash on a mount."""

import json
import os
import subprocess
from pathlib import Path

import pytest

from cluster import APPENDFS, Cluster, environment
from harness.here import Here
from tools import bash, run


@pytest.fixture(scope="module")
def tree(cluster: Cluster) -> Cluster:
    """The directory /t, which no test changes."""
    top = cluster.m / "t"
    (top / "sub" / "deep").mkdir(parents=True)
    contents = {
        "a.log": "".join(f"line {i}\n" for i in range(1000)).encode(),
        "b.log": b"x" * 1024 + b"\n",
        "c.txt": b"tab\there\r\n\n\n\n\x1b[0m \xc3\xa4\x7f\x89\nno newline",
        ".hidden.log": b"",
        "run.sh": b"exit\n",
        "sub/a.log": b"below\n",
        "sub/deep/z.log": b"z" * 3000 + b"\n",
    }
    for name, data in contents.items():
        (top / name).write_bytes(data)
    (top / "run.sh").chmod(0o755)
    (top / "link").symlink_to("a.log")
    for age, name in enumerate([*contents, "sub"]):
        os.utime(top / name, ns=(10**18, 10**18 - age % 3 * 10**12 + age // 6))
    return cluster


def theirs(cluster: Cluster, command: str) -> bytes:
    """Paths are relative, so that they mean the same on the mount and in the cluster."""
    variables = {**os.environ, "LC_ALL": "C"}
    return bytes(bash(command, cwd=cluster.m2, env=variables, text=False).stdout)


def ours(cluster: Cluster, command: str) -> bytes:
    variables = environment(APPENDFS_MASTER=cluster.master)
    return bytes(bash(f"set -f; {APPENDFS} {command}", env=variables, text=False).stdout)


def rows(output: bytes) -> list[list[bytes]]:
    return [line.split() for line in output.splitlines() if not line.startswith(b"total ")]


@pytest.mark.parametrize("command", [
    "cat t/*.log", "cat t/*/a.log t/[!a].???", "cat -n t/c.txt t/b.log", "cat -bs t/c.txt",
    "cat -A t/c.txt", "cat -v t/c.txt", "cat -ET t/c.txt",
    "tail -20 t/a.log", "tail -n -3 t/a.log", "tail -n +998 t/a.log", "tail -c 12 t/a.log",
    "tail -c1k t/a.log", "tail -c +8880 t/a.log", "tail -c 99 t/c.txt", "tail -c0 t/a.log",
    "tail -n1 t/*.log", "tail -qn2 t/*.log", "tail -v -n1 t/a.log", "tail -vq t/a.log t/b.log",
    "stat -c '%n %s %a %A %f %F %h %i %u %U %g %G %Y %X %%' t/* t/.hidden.log",
    "stat -c '%N|%-8s|%08s|%#a|%.3Y|%.Y|%y|%12.3n' t/link t/a.log", "stat -L -c %s t/link",
    r"stat --printf '%s\t%n\n\0' t/*.log",
    "grep -c line t/*.log",
])
def test_output_is_the_same(tree: Cluster, command: str) -> None:
    assert ours(tree, command) == theirs(tree, command)


@pytest.mark.parametrize("arguments", [
    "-1 t", "-lh t", "-ltr t", "-lS t", "-tS t", "-St t", "-r t", "-F t", "-i t", "-n t", "-Rt t",
    "-d t", "-ld t t/link", "-lt t/*.log", "-S t/b.log t/a.log t/sub", "t/*", "-d t/*/", "-l t/l*",
    "-R t/s*",
])
def test_ls_has_the_same_rows(tree: Cluster, arguments: str) -> None:
    """`appendfs ls` always shows dot files and full times, and has its own column widths."""
    expected = theirs(tree, f"ls -A --time-style='+%F %T' {arguments}")
    assert rows(ours(tree, f"ls {arguments}")) == rows(expected)


def test_ls_of_literal_paths_keeps_one_section_for_each(tree: Cluster) -> None:
    assert ours(tree, "ls t/b.log t/sub") == b"t/b.log:\nt/b.log\nt/sub:\na.log\ndeep\n"


@pytest.mark.parametrize("arguments", ["-a t/sub", "-ad1 t/sub", "-sc t/*.log", "-sk t/*.log"])
def test_du_has_the_same_sizes(tree: Cluster, arguments: str) -> None:
    """Only du(1) adds the size of a directory itself, so directories are compared by path."""
    def sizes(output: list[list[bytes]]) -> dict[bytes, bytes | None]:
        return {
            row[-1]: None if (tree.m2 / row[-1].decode()).is_dir() else row[0] for row in output
        }

    expected = theirs(tree, f"du --apparent-size -B1 {arguments}").splitlines()
    found = ours(tree, f"du {arguments}").splitlines()[1:]
    assert sizes([line.split() for line in found]) == sizes([line.split() for line in expected])


def test_df_has_the_same_size(tree: Cluster) -> None:
    for flag in ("-m", "-BG"):
        expected = rows(theirs(tree, f"df {flag} --output=size ."))[1][0].rstrip(b"G")
        assert rows(ours(tree, f"df {flag}"))[1][0] == expected
    assert rows(ours(tree, "df -h"))[1][0] == rows(ours(tree, "df"))[1][0]


def test_json_of_a_pattern_has_one_shape_for_any_number_of_matches(tree: Cluster) -> None:
    for verb in ("stat", "du", "ls"):
        assert [one["path"] for one in tree.json(verb, "/t/b.*")] == ["/t/b.log"]
    assert tree.json("tail", "/t/b.*")["path"] == "/t/b.log"


def test_bad_input_is_one_line(tree: Cluster) -> None:
    for code, arguments in (
        (3, ["cat", "/t/*.gz"]), (3, ["ls", "/t/*.gz"]), (2, ["stat", "-c", "%d", "/t"]),
        (2, ["tail", "-c", "x", "/t/a.log"]), (2, ["du", "-B0"]), (2, ["get", "/t/*.log", "-"]),
        (4, ["tail", "-F", "/t"]), (2, ["tail", "-F", ""]), (4, ["rm", "-d", "/t/sub"]),
        (4, ["mv", "/t/a.log", "/t/b.log", "/t/c.txt"]),
        (4, ["mv", "/t/a.log", "/t/sub/a.log", "/t/sub/deep"]),
    ):
        result = tree.cli(*arguments, check=False)
        assert (result.returncode, result.stdout) == (code, ""), (arguments, result.stderr)
        assert len(result.stderr.splitlines()) == 1, result.stderr


def test_changes_are_the_same(here: Here) -> None:
    top = here.name[1:]
    prepare = f"cd {top}; mkdir -p d/e empty to; touch d/e/f a.gz b.gz c.log x"
    commands = [
        "rm -Rv /TOP/d", "rm -dv TOP/empty", "mv -v GLOB /TOP/*.gz /TOP/to",
        "rm -v GLOB TOP/to/a*", "mv -fv /TOP/c.log /TOP/x /TOP/to", "mkdir -pv /TOP/p/q",
        "mv -Tv /TOP/to /TOP/p/q",
    ]
    listing = f"find {top} | sort; rm -r {top}/*"
    theirs(here.cluster, prepare)
    script = "; ".join(commands).replace("GLOB", "").replace("/TOP", top).replace("TOP", top)
    expected = theirs(here.cluster, f"{script}; {listing}").replace(b"mkdir: ", b"")
    theirs(here.cluster, prepare)
    printed = b"".join(
        ours(here.cluster, command.replace("GLOB", "--glob").replace("TOP", top))
        for command in commands
    )
    assert printed.replace(b"'/", b"'") + theirs(here.cluster, listing) == expected


def test_rm_and_mv_take_patterns_literally(here: Here) -> None:
    cli = here.cluster.cli
    for name in ("report1", "*"):
        (here.m / name).touch()
    cli("rm", "-f", f"{here.name}/report[1]")
    for arguments in (["rm", f"{here.name}/r*"], ["mv", f"{here.name}/r*", f"{here.name}/new"]):
        result = cli(*arguments, check=False)
        assert result.returncode == 3 and "--glob" in result.stderr
    cli("rm", "--glob", f"{here.name}/*")
    assert os.listdir(here.m2) == ["report1"]


def test_killed_rm_has_named_all_but_the_removals_in_flight(here: Here) -> None:
    for number in range(600):
        (here.m / f"{number:03}").touch()
    variables = environment(APPENDFS_MASTER=here.cluster.master, **here.cluster.identity())
    with subprocess.Popen([APPENDFS, "rm", "-rv", here.name], env=variables,
                          stdout=subprocess.PIPE, text=True) as rm:
        first = rm.stdout.readline()
        rm.kill()
        named = (first + rm.stdout.read()).count("\n")
    left = len(here.cluster.cli("ls", here.name).stdout.split())
    assert left > 0 and 0 <= 600 - left - named <= 32


def test_pattern_reports_a_directory_that_the_user_cannot_read(here: Here) -> None:
    here.m.chmod(0o755)
    for name, mode in (("open", 0o755), ("private", 0o700)):
        (here.m / name).mkdir()
        (here.m / name / "a.log").write_text(f"{name}\n")
        (here.m / name / "a.log").chmod(0o644)
        (here.m / name).chmod(mode)
    variables = here.cluster.environment_of(65534)

    def unprivileged(*arguments: str) -> "subprocess.CompletedProcess[str]":
        user = ("setpriv", "--reuid=65534", "--regid=65534", "--clear-groups")
        result: subprocess.CompletedProcess[str] = run(
            *user, APPENDFS, *arguments, check=False, env=variables
        )
        return result

    result = unprivileged("cat", f"{here.name}/*/*.log")
    assert (result.returncode, result.stdout) == (4, "open\n")
    assert "private/*.log: permission denied" in result.stderr
    assert f"{here.name}/open:\na.log\n" in unprivileged("ls", "-R", here.name).stdout


def test_get_and_put_take_the_flags_of_cp(tree: Cluster, here: Here, tmp_path: Path) -> None:
    (tmp_path / "b.log").write_text("mine\n")
    assert tree.cli("get", "/t/b.*", tmp_path, check=False).returncode == 4
    copied = tree.cli("get", "-npv", "/t/*.log", tmp_path).stdout
    assert copied == f"'/t/a.log' -> '{tmp_path}/a.log'\n"
    assert (tmp_path / "b.log").read_text() == "mine\n"
    assert tree.cli("get", "/t/r*", "-").stdout == "exit\n"
    assert tree.cli("get", "-v", "/t/run.sh", cwd=tmp_path).stdout == "'/t/run.sh' -> './run.sh'\n"

    local = tmp_path / "a.log"
    assert tree.cli("put", "-pv", local, here.name).stdout == f"'{local}' -> '{here.name}/a.log'\n"
    assert (here.m2 / "a.log").stat().st_mtime_ns == (tree.m2 / "t" / "a.log").stat().st_mtime_ns
    resumed = tree.cli("put", "-an", "--json", f"{tmp_path}/.", here.name).stdout
    assert sorted(Path(one["path"]).name for one in json.loads(resumed)) == ["b.log", "run.sh"]

"""`grep --entries`, with the traces that real programs print."""

import gzip
import json
import random
import shutil
import sys
from pathlib import Path

import pytest

from cluster import APPENDFS, environment
from harness.here import Here
from harness.whole_logs import app_log, next_time_argument, write_log
from tools import daemon, run, wait_until

# Each program logs three entries. The second has a trace, with `inner` in its middle.
PYTHON = """import datetime, logging
logging.basicConfig(format="%(asctime)s %(levelname)s %(message)s")
def inner():
    datetime.datetime.strptime("25:10:15 10:15:30", "%H:%M")
logging.error("first")
try:
    try: inner()
    except ValueError as error: raise Exception("at 10:15:30") from error
except Exception: logging.exception("second")
logging.error("third")"""
JAVA = """import java.util.logging.*;
public class Main {
  static void inner() { java.time.LocalDate.parse("10:15:30"); }
  public static void main(String[] arguments) {
    Logger log = Logger.getGlobal();
    log.info("first");
    try { inner(); } catch (Exception e) { log.log(Level.SEVERE, "second", new Error(e)); }
    log.info("third");
  }
}"""
GO = """package main
import ("log"; "runtime/debug")
func inner() { log.Printf("second\\n%s", debug.Stack()) }
func main() { log.Print("first"); inner(); log.Print("third") }"""
NODE = """const log = (...words) => console.error(new Date().toISOString(), ...words);
function inner() { require('fs').readFileSync('/missing'); }
log('first');
try { inner(); } catch (error) {
  log('second');
  console.error(new Error('at 10:15:30', { cause: error }));
}
log('third');"""
PROGRAMS = {
    "main.py": (PYTHON, sys.executable), "Main.java": (JAVA, "java"),
    "main.go": (GO, "go", "run"), "main.js": (NODE, "node"),
}
TRACE = "10:00:02 ERROR failed\n  at pay\n  at payAll\n\n  at main\n"
LOG = f"10:00:01 INFO started\n{TRACE}" + '{"message": "pay"}\n10:00:03 INFO stopped\n'


def entries(here: Here, *arguments: str) -> str:
    result = here.cluster.cli("grep", "--entries", *arguments)
    assert result.stderr == ""
    return str(result.stdout)


@pytest.mark.slow
@pytest.mark.parametrize("name", PROGRAMS)
def test_real_trace(here: Here, tmp_path: Path, name: str) -> None:
    source, *command = PROGRAMS[name]
    if not shutil.which(command[0]):
        pytest.skip(f"{command[0]} is not installed")
    (tmp_path / name).write_text(source)
    lines = run(*command, name, cwd=tmp_path, timeout=180).stderr.splitlines(keepends=True)
    header = 2 if name == "Main.java" else 1  # its time is on a line of its own
    entry = "".join(lines[header:-header])
    assert "second" in entry and entry.count("\n") > 5
    log = app_log(here, "".join(lines))
    for word in "inner", "second":
        assert entries(here, word, log) == entry


def test_lines_are_marked_and_numbered_like_context(here: Here) -> None:
    log = app_log(here, LOG)
    assert entries(here, "-n", "at pay", log) == (
        "2-10:00:02 ERROR failed\n3:  at pay\n4:  at payAll\n5-\n6-  at main\n")
    assert entries(here, "message", log) == '{"message": "pay"}\n'
    assert entries(here, "-m1", "pay", log) == TRACE
    lines = [json.loads(line) for line in entries(here, "--json", "payAll", log).splitlines()]
    assert [LOG[line["offset"]:].split("\n")[0] for line in lines] == TRACE.splitlines()
    assert [line["text"] for line in lines if "context" not in line] == ["  at payAll"]
    assert here.cluster.cli("grep", "--entries=^ *at pay$", "payAll", log).stdout == (
        LOG[LOG.index("  at pay"):])


@pytest.mark.parametrize("options", [(), ("--merge",), ("--last", "5")])
def test_and_matches_other_lines_of_the_entry(here: Here, options: tuple[str, ...]) -> None:
    log = app_log(here, LOG)
    assert entries(here, *options, "pay", "--and", "ERROR", log) == TRACE
    none = here.cluster.cli("grep", "--entries", *options, "pay", "--and", "INFO", log, check=False)
    assert (none.returncode, none.stdout) == (1, "")


def test_entry_continues_across_rotations_and_the_time_range(here: Here) -> None:
    log = app_log(here, "10:00:01 other\n10:00:02 head\n", "  one\n")
    since = next_time_argument()
    app_log(here, "  needle\n")
    until = next_time_argument()
    app_log(here, "  two\n", "  three\n10:00:03 other\n")
    entry = "10:00:02 head\n  one\n  needle\n  two\n  three\n"
    for options in ("--since", since, "--until", until), ("--last", "1"):
        assert entries(here, *options, "needle", log) == entry
    assert entries(here, "-rh", "needle", here.name) == entry


def test_merge_keeps_entries_together_and_last_counts_them(here: Here) -> None:
    for name, text in (("a", "10:00:01 a1\n"), ("b", "10:00:02 b1\n  needle\n"),
                       ("a", "  needle\n"), ("b", "  end\n10:00:03 b2 needle\n  needle\n")):
        write_log(here.cluster, f"{here.name}/{name}", text)
    merged = ["10:00:02 b1\n  needle\n  end\n", "10:00:01 a1\n  needle\n",
              "10:00:03 b2 needle\n  needle\n"]
    assert entries(here, "-rh", "--merge", "needle", here.name) == "".join(merged)
    assert entries(here, "-rh", "--last", "2", "needle", here.name) == "".join(merged[1:])


def test_random_entries_plain_and_compressed(here: Here) -> None:
    chance = random.Random(1)
    logged = [f"10:00:00 entry {number}\n" + "".join(
        f"  {'needle' if chance.random() < 0.002 else 'x' * chance.choice((9, 90, 900))}\n"
        for _ in range(chance.choice((0, 0, 3, 40, 400)))) for number in range(400)]
    text = "".join(logged) + "10:00:01 needle\n  unfinished"
    (here.m / "plain").write_text(text)
    (here.m / "packed.gz").write_bytes(gzip.compress(text.encode()))
    due = "".join(one for one in logged if "needle" in one) + "10:00:01 needle\n  unfinished\n"
    for name in "plain", "packed.gz":
        assert entries(here, "needle", f"{here.name}/{name}") == due


def test_endless_entry_is_cut_with_a_warning(here: Here) -> None:
    line = "x" * 1023 + "\n"
    log = app_log(here, line * 3000 + "needle\n" + line * 3000)
    result = here.cluster.cli("grep", "--entries", "needle", log)
    before, after = result.stdout.split("needle\n")
    assert (before, after) == (line * 1023, line * 1024)
    assert "cut 1 MiB" in result.stderr and "--entries=PATTERN" in result.stderr


def test_follower_prints_what_is_added_to_an_entry(here: Here, tmp_path: Path) -> None:
    log, output = app_log(here, "10:00:01 needle\n  old\n"), tmp_path / "output"
    due = "10:00:01 needle\n  old\n"
    with open(output, "wb") as file, daemon(
        APPENDFS, "grep", "--entries", "--follow", "needle", log, stdout=file,
        env=environment(APPENDFS_MASTER=here.cluster.master),
    ):
        long = "  frame\n" * 5000  # is searched on the chunkservers
        for texts, printed in (
            ((), ""), (("  new\n10:00:02 head\n  one\n",), "  new\n"),
            (("  needle\n",), "10:00:02 head\n  one\n  needle\n"),
            (("", "  rotated\n"), "  rotated\n"),
            ((f"{long}10:00:03 other\n{long}10:00:04 head\n{long}  needle\n",),
             f"{long}10:00:04 head\n{long}  needle\n"),
        ):
            app_log(here, *texts)
            due += printed
            wait_until(lambda: len(output.read_text()) >= len(due), what=printed[:40])
            assert output.read_text() == due


@pytest.mark.parametrize("option", ["-c", "-v", "-o", "-A1", "-l", "--entries=\\("])
def test_refusals(here: Here, option: str) -> None:
    options = [option] if "entries" in option else ["--entries", option]
    result = here.cluster.cli("grep", *options, "pay", app_log(here, LOG), check=False)
    assert (result.returncode, result.stdout) == (2, "") and result.stderr

"""`appendfs tail -F` and `-f` while a log is rotated on a mount."""

import json
from pathlib import Path

import pytest

from harness.here import Here
from harness.logs import rotate_by_rename
from harness.processes import paused
from harness.tail import Tail
from tools import wait_until


@pytest.mark.slow
def test_by_name_crosses_rotations_with_a_late_writer(here: Here, tmp_path: Path) -> None:
    log = here.m / "app.log"
    log.write_text("skipped\nfirst\n")
    with open(here.m2 / "app.log", "ab", buffering=0) as late, Tail(tmp_path).running(
        here, "-F", "-n1", f"{here.name}/app.log"
    ) as tail:
        tail.await_output("first\n")
        late.write(b"half")
        rotate_by_rename(log, "new\n")
        tail.await_output("first\nnew\n")
        late.write(b" a line\n")
        tail.await_output("first\nnew\nhalf a line\n")
        with paused(tail.process.pid):
            for number in range(3):
                rotate_by_rename(log, f"{number}\n")
        tail.await_output("first\nnew\nhalf a line\n0\n1\n2\n")
        tail.await_warning("has been replaced")


def test_by_name_waits_for_a_file_and_survives_its_removal(here: Here, tmp_path: Path) -> None:
    log = here.m / "later" / "app.log"
    with Tail(tmp_path).running(here, "--follow=name", "-n0", f"{here.name}/later/app.log") as tail:
        tail.await_warning("waiting for it to appear")
        log.parent.mkdir()
        with open(log, "ab", buffering=0) as writer:
            writer.write(b"one\n")
            tail.await_output("one\n")
            log.unlink()
            writer.write(b"removed\n")
        log.write_text("two\n")
        tail.await_output("one\nremoved\ntwo\n")


@pytest.mark.slow
def test_by_name_repeats_nothing_of_a_file_renamed_back(here: Here, tmp_path: Path) -> None:
    path = f"{here.name}/app.log"
    here.cluster.cli("append", path, input="one\n")
    with Tail(tmp_path).running(here, "-F", path) as tail:
        tail.await_output("one\n")
        here.cluster.cli("mv", path, f"{path}.1")
        tail.await_warning("no such file")
        here.cluster.cli("mv", f"{path}.1", path)
        tail.await_warning("has appeared")
        here.cluster.cli("append", path, input="two\n")
        tail.await_output("one\ntwo\n")


def test_by_name_prints_only_what_the_user_may_read(here: Here, tmp_path: Path) -> None:
    here.m.chmod(0o755)
    log = here.m / "app.log"
    log.touch(0o600)
    log.write_text("private\n")
    with Tail(tmp_path).running(here, "-F", f"{here.name}/app.log", user=65534) as tail:
        tail.await_warning("permission denied")
        rotate_by_rename(log, "public\n")
        log.chmod(0o644)
        tail.await_output("public\n")


def test_by_name_follows_each_match_of_a_pattern(here: Here, tmp_path: Path) -> None:
    for name in "ab":
        (here.m / f"{name}.log").write_text(f"{name}\n")
    with Tail(tmp_path).running(here, "-F", "--json", f"{here.name}/*.log") as tail:
        wait_until(lambda: tail.output.read_text().count("\n") == 2)
        rotate_by_rename(here.m / "a.log", "rotated\n")
        wait_until(lambda: tail.output.read_text().count("\n") == 3)
    lines = [json.loads(line) for line in tail.output.read_text().splitlines()]
    assert [(Path(line["path"]).name, line["text"]) for line in lines] == [
        ("a.log", "a"), ("b.log", "b"), ("a.log", "rotated"),
    ]
    assert "a.log" in json.loads(tail.errors.read_text().splitlines()[0])["warning"]["message"]


def test_by_descriptor_warns_and_keeps_the_old_file(here: Here, tmp_path: Path) -> None:
    log = here.m / "app.log"
    log.write_text("one\n")
    with Tail(tmp_path).running(here, "-f", f"{here.name}/app.log") as tail:
        tail.await_output("one\n")
        rotate_by_rename(log, "new\n")
        tail.await_warning("use -F")
        with open(f"{log}.1", "a", encoding="ascii") as old:
            old.write("two\n")
        tail.await_output("one\ntwo\n")


def test_by_name_crosses_a_rotation_after_a_master_restart(here: Here, tmp_path: Path) -> None:
    path = f"{here.name}/app.log"
    here.cluster.cli("append", path, input="one\n")
    with Tail(tmp_path).running(here, "-F", "--timeout", "2s", path) as tail:
        tail.await_output("one\n")
        here.cluster.kill("master")
        here.cluster.restart("master")
        here.cluster.cli("mv", path, f"{path}.1")
        here.cluster.cli("append", f"{path}.1", input="two\n")
        here.cluster.cli("append", path, input="three\n")
        tail.await_output("one\ntwo\nthree\n")

"""Readers that need help to get across a rotation by the cluster."""

import os
import signal
import subprocess
from pathlib import Path

import pytest

from cluster import STAGE, environment
from harness.here import Here
from harness.logs import rotate
from harness.whole_logs import next_time_argument
from software.recipes import recipe
from tools import daemon, run, wait_until

GO_SHIPPER = """package main

import (
    "fmt"
    "os"

    "github.com/nxadm/tail"
)

func main() {
    t, _ := tail.TailFile(os.Args[1], tail.Config{Follow: true, Pipe: true})
    for line := range t.Lines {
        fmt.Println(line.Text)
    }
}
"""


def numbers(begin: int, end: int) -> str:
    return "".join(f"{number}\n" for number in range(begin, end))


def test_logtail2_finishes_the_rotated_file(here: Here, tmp_path: Path) -> None:
    log, rules = f"{here.name}/app.log", "/usr/share/logtail/detectrotate"
    run("cp", "-r", rules, f"{STAGE}/share/logtail/detectrotate", tmp_path)

    def new_lines() -> str:
        return run("unshare", "--mount", "sh", "-ec", 'mount --bind "$0" "$1"; shift; "$@"',
                   tmp_path / "detectrotate", rules,
                   "logtail2", "-f", here.m / "app.log", "-o", tmp_path / "offset").stdout

    here.cluster.cli("append", f"{log}.1", input="from the time of logrotate\n")
    here.cluster.cli("append", log, input=numbers(0, 100))
    assert new_lines() == numbers(0, 100)
    for begin in 100, 300:
        here.cluster.cli("append", log, input=numbers(begin, begin + 100))
        rotate(here.cluster, log)
        here.cluster.cli("append", log, input=numbers(begin + 100, begin + 200))
        assert new_lines() == numbers(begin, begin + 200)

    next_time_argument()  # logtail2 compares whole seconds
    here.cluster.cli("append", log, input="before logrotate\n")
    (here.m / "app.log").rename(here.m / "app.log.1")
    here.cluster.cli("append", log, input="after logrotate\n")
    assert new_lines() == "before logrotate\nafter logrotate\n"


@pytest.mark.slow
def test_go_tail_reads_each_line_once_from_a_pipe(here: Here, tmp_path: Path) -> None:
    (tmp_path / "main.go").write_text(GO_SHIPPER)
    run("go", "build", "-o", tmp_path / "ship", tmp_path / "main.go", timeout=300, env={
        **os.environ, "GO111MODULE": "off", "GOPATH": "/usr/share/gocode",
        "GOCACHE": str(tmp_path / "cache")})
    log, output = f"{here.name}/app.log", tmp_path / "shipped"
    script = recipe("feed.sh", {"/var/lib/shipper": tmp_path, "'/hosts/*/shop/app.log'": log})
    variables = environment(**here.cluster.identity(), APPENDFS_MASTER=here.cluster.master)
    variables["PATH"] = f"{STAGE}/bin:{os.environ['PATH']}"
    here.cluster.cli("append", log, input=numbers(0, 100))
    for begin in 100, 500:  # both programs are restarted in between
        with open(output, "ab") as file, daemon(
            "bash", "-ec", script, env=variables, stderr=subprocess.DEVNULL,
            stop_signal=signal.SIGTERM,
        ) as feeder:
            wait_until((tmp_path / "app.pipe").exists)
            with daemon(tmp_path / "ship", tmp_path / "app.pipe", stdout=file):
                for first in range(begin, begin + 400, 100):
                    rotate(here.cluster, log)
                    here.cluster.cli("append", log, input=numbers(first, first + 100))
                wait_until(lambda end=begin + 399: output.read_text().endswith(f"\n{end}\n"))
                feeder.terminate()
                assert feeder.wait(30) == 0
    assert output.read_text() == numbers(0, 900)

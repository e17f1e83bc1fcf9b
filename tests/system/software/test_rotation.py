"""Programs that rotate: logrotate, svlogd, multilog."""

import errno
import gzip
import os
from pathlib import Path

from cluster import APPENDFS, environment
from harness.here import Here
from harness.logs import contents, rotate as rotate_in_cluster
from software.numbered import complete, lines
from software.recipes import write_recipe
from tools import fails_with, run, wait_until


def logrotate(tmp_path, text):
    conf = tmp_path / "logrotate.conf"
    conf.write_text(text)
    conf.chmod(0o644)
    return run("logrotate", "--force", "--state", tmp_path / "state", conf)


def test_logrotate_creates_and_compresses(here, tmp_path):
    log = here.m / "app.log"
    here.m.chmod(0o755)
    rule = f"{log} {{\n create 0640 root root\n rotate 3\n compress\n missingok\n}}\n"
    for generation in range(4):
        with open(log, "a", encoding="ascii") as file:
            file.writelines(f"generation {generation} line {i}\n" for i in range(1000))
        logrotate(tmp_path, rule)
    assert sorted(os.listdir(here.m2)) == ["app.log"] + [f"app.log.{i}.gz" for i in (1, 2, 3)]
    assert os.stat(here.m2 / "app.log").st_size == 0
    assert os.stat(here.m2 / "app.log").st_mode & 0o777 == 0o640
    newest = gzip.decompress((here.m2 / "app.log.1.gz").read_bytes()).decode()
    assert newest == "".join(f"generation 3 line {i}\n" for i in range(1000))


def test_logrotate_seals_the_previous_rotation(here: Here, tmp_path: Path) -> None:
    here.m.chmod(0o755)
    places = {
        "/mnt/logs": here.m, "logs.example:9400": here.cluster.master, "rotate 14": "rotate 3",
        "seal /": f"seal {here.name}/", "kill -USR1 $(cat /run/nginx.pid)": ":",
    }
    conf = write_recipe(tmp_path, "logrotate-seal.conf", places)
    env = environment(PATH=f"{APPENDFS.parent}:{os.environ['PATH']}", **here.cluster.identity())
    for generation in range(5):
        # The writer is on another host, and appends once more before it reopens the log.
        with open(here.m2 / "access.log", "ab", buffering=0) as log:
            log.write(b"%d early\n" % generation)
            os.fsync(log.fileno())
            run("logrotate", "--force", "--state", tmp_path / "state", conf, env=env)
            log.write(b"%d late\n" % generation)
    assert {path.name: path.read_bytes() for path in here.m2.iterdir()} == {
        "access.log": b"",
        **{f"access.log.{5 - i}": b"%d early\n%d late\n" % (i, i) for i in (2, 3, 4)},
    }
    for sealed in ("access.log.2", "access.log.3"):
        with fails_with(errno.EPERM):
            os.open(here.m / sealed, os.O_WRONLY | os.O_APPEND)


def run_service(tmp_path, script, here, first, end, changes=None):
    """A service that says these numbered lines, piped into the recipe's logger."""
    text = tmp_path / "lines"
    text.write_text(lines(first, end))
    places = {"some-service": f"cat {text}", "/mnt/logs/service": here.m / "service"}
    conf = write_recipe(tmp_path, script, places | (changes or {}))
    run("bash", "-e", "-o", "pipefail", conf, timeout=120)


def kept(directory):
    """All that a logger of the djb kind keeps, oldest first."""
    old = sorted(path for path in directory.iterdir() if path.name.startswith("@"))
    return "".join(run("zcat", "-f", path).stdout for path in [*old, directory / "current"])


def test_svlogd_leaves_the_rotation_to_the_cluster(here, tmp_path):
    run_service(tmp_path, "svlogd.sh", here, 0, 30_000)  # above its default limit of 1 MB
    rotate_in_cluster(here.cluster, f"{here.name}/service/current", here.m / "service")
    run_service(tmp_path, "svlogd.sh", here, 30_000, 31_000)
    directory = here.m2 / "service"
    assert complete(b"".join(contents(directory / "current")).decode(), 31_000)
    assert not list(directory.glob("@*"))


def test_svlogd_rotates_and_compresses(here, tmp_path):
    own_rotation = {"printf 's0": r"printf 's20000\nn30\n!gzip"}
    for start in range(0, 3000, 1000):  # it goes on where it was
        run_service(tmp_path, "svlogd.sh", here, start, start + 1000, own_rotation)
    directory = here.m2 / "service"
    wait_until(lambda: complete(kept(directory), 3000), what="all lines are kept")
    assert len(list(directory.glob("@*.s"))) >= 3
    assert all(path.read_bytes()[:2] == b"\x1f\x8b" for path in directory.glob("@*.s"))


def test_multilog_rotates(here, tmp_path):
    (here.m / "service").mkdir()
    for start in range(0, 3000, 1000):
        run_service(tmp_path, "multilog.sh", here, start, start + 1000)
    directory = here.m2 / "service"
    wait_until(lambda: complete(kept(directory), 3000), what="all lines are kept")
    assert len(list(directory.glob("@*.s"))) >= 3

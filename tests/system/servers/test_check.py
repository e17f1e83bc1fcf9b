"""appendfs-chunkserver --check: a data directory verified and explained, offline."""

from pathlib import Path

from cluster import STAGE, environment
from tools import run, wait_until

CHUNKSERVER = STAGE / "sbin" / "appendfs-chunkserver"


def check(data_dir):
    return run(CHUNKSERVER, "--check", data_dir, check=False, env=environment())


def test_check(make_cluster):
    cluster = make_cluster()
    (cluster.m / "f").write_bytes(b"some bytes\n" * 1000)
    data_dir = Path(cluster.process("cs1")["data_dir"])
    in_use = check(data_dir)
    assert in_use.returncode == 3
    assert str(data_dir) in in_use.stderr

    cluster.kill("cs1")
    killed = check(data_dir)
    assert killed.returncode == 0, killed.stdout
    assert "11000 bytes verified" in killed.stdout

    cluster.restart("cs1")
    wait_until(lambda: cluster.admin_status()["health"] == "ok")
    cluster.stop()
    stopped = check(data_dir)
    assert stopped.returncode == 0, stopped.stdout
    for path in data_dir.rglob("*"):
        if path.is_file() and path.name != "lock":
            assert f"{path}: " in stopped.stdout, "a file is not explained"

    raw = next(path for path in data_dir.rglob("*.data") if path.stat().st_size)
    with open(raw, "r+b") as file:
        file.seek(500)
        file.write(b"\xff")
    damaged = check(data_dir)
    assert damaged.returncode == 1
    problem = next(line for line in damaged.stdout.splitlines() if line.startswith("PROBLEM"))
    assert problem.count("chunk=") == 1
    assert "block at 0" in damaged.stdout


def test_check_of_what_is_no_data_directory(tmp_path):
    result = check(tmp_path)
    assert result.returncode == 3
    assert str(tmp_path) in result.stderr
    assert list(tmp_path.iterdir()) == []


def test_check_only_reads(make_cluster):
    cluster = make_cluster(mounts=1)
    (cluster.m / "f").write_bytes(b"some bytes\n" * 1000)
    cluster.stop()
    data_dir = cluster.dir / "cs1"
    (data_dir / "lock").unlink()
    before = {path: path.stat().st_mtime_ns for path in data_dir.rglob("*")}
    run("mount", "--bind", data_dir, data_dir)
    run("mount", "-o", "remount,bind,ro", data_dir)
    try:
        on_a_read_only_disk = check(data_dir)
    finally:
        run("umount", data_dir)
    assert on_a_read_only_disk.returncode == 0, on_a_read_only_disk.stderr
    assert check(data_dir).returncode == 0
    assert {path: path.stat().st_mtime_ns for path in data_dir.rglob("*")} == before


def test_check_without_permission(tmp_path):
    data_dir = tmp_path / "data"
    data_dir.mkdir(mode=0o700)
    result = run(
        "setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", CHUNKSERVER, "--check",
        data_dir, check=False, env=environment(),
    )
    assert result.returncode == 3, result.stderr
    assert str(data_dir) in result.stderr
    assert "Permission denied" in result.stderr
    assert result.stderr.count("\n") == 1

"""Masters and chunkservers that leave a closed cluster, or have to join it again."""

import json
import os
import pty
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from cluster import APPENDFS, STAGE, Cluster, environment
from harness.disks import move
from tools import daemon, run, wait_until


def test_status_after_a_restore_advises_inviting_the_chunkservers(
    make_cluster: Callable[..., Cluster], tmp_path: Path
) -> None:
    cluster = make_cluster(mounts=0)
    line = cluster.cli("admin", "invite", "viewer").stdout
    (tmp_path / "file").touch()
    unwritable = environment(APPENDFS_IDENTITY=str(tmp_path / "file" / "viewer.pem"))
    assert "not used" in run(APPENDFS, "join", input=line, env=unwritable, check=False).stderr
    cluster.join(line, "viewer")

    cluster.cli("admin", "backup", tmp_path / "backup")
    data_dir = cluster.process("master")["data_dir"]
    cluster.kill("master")
    move(data_dir, tmp_path / "lost")
    master = STAGE / "sbin" / "appendfs-master"
    run(master, "--data-dir", data_dir, "--restore", tmp_path / "backup", env=environment())
    listen = ("--listen", cluster.master, "--http", "none")
    with daemon(master, "--data-dir", data_dir, *listen, env=environment()):
        as_root = environment(APPENDFS_MASTER=f"unix:{data_dir}/admin.sock")

        def ask() -> list[str]:
            said = run(APPENDFS, "admin", "status", "--json", env=as_root, check=False)
            assert said.stdout, said.stderr
            assert "has not heard from all chunkservers yet" not in said.stdout
            return list(json.loads(said.stdout)["reasons"])

        reasons = wait_until(ask)
    assert sum("'appendfs admin invite server'" in reason for reason in reasons) == 3, reasons
    assert not any("admin forget" in reason for reason in reasons), reasons


@pytest.mark.slow
@pytest.mark.several_masters
def test_removing_the_third_master_asks_and_revokes_its_identity(
    make_cluster: Callable[..., Cluster]
) -> None:
    cluster = make_cluster(mounts=0, chunkservers=1, masters=3)
    wait_until(lambda: cluster.all_masters_vote(3))
    address = next(one for one, state in cluster.master_states().items() if not state["leads"])
    [name] = [one["name"] for one in cluster.status()["processes"] if one["address"] == address]

    def remove_at_a_terminal(answer: bytes) -> int:
        keyboard, terminal = pty.openpty()
        try:
            os.write(keyboard, answer)
            code = subprocess.call(
                [APPENDFS, "admin", "masters", "remove", address], stdin=terminal, stderr=terminal,
                env=environment(APPENDFS_MASTER=cluster.master, **cluster.identity()), timeout=90,
            )
            assert b"leaves two masters" in os.read(keyboard, 4096)
            return code
        finally:
            os.close(keyboard)
            os.close(terminal)

    assert remove_at_a_terminal(b"\n") != 0
    assert len(cluster.master_states()) == 3
    assert remove_at_a_terminal(b"y\n") == 0
    assert len(cluster.master_states()) == 2
    listed = cluster.json("admin", "identities")["identities"]
    assert sum(one["role"] == "master" and one["state"] != "ended" for one in listed) == 2, listed
    wait_until(lambda: not cluster.process(name)["pid"], what="the removed master exits")
    assert "was removed" in (cluster.dir / "log" / f"{name}.log").read_text()

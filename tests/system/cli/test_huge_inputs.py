"""A huge file that is given by mistake in place of a small one."""

from pathlib import Path

import pytest

from cluster import STAGE, Cluster, environment
from tools import bash


@pytest.mark.parametrize("command", [
    "appendfs grep -f /dev/zero /",
    "appendfs grep -f huge /",
    "head -c 100M huge | gzip -1 > small.gz; appendfs grep -f small.gz /",
    "appendfs --identity new.pem join < /dev/zero",
    "appendfs --config /dev/zero ls",
    "appendfs --identity huge ls",
    "mount.appendfs --config huge $APPENDFS_MASTER .",
    "appendfs-chunkserver --data-dir data --listen 127.0.0.1:0 --join $PWD/huge",
])
def test_huge_input_is_refused(cluster: Cluster, tmp_path: Path, command: str) -> None:
    said = bash(
        f"truncate -s 100G huge; PATH={STAGE}/bin:{STAGE}/sbin:$PATH; ulimit -v 4000000; {command}",
        cwd=tmp_path, check=False, env=environment(APPENDFS_MASTER=cluster.master))
    assert 0 < said.returncode < 124 and "larger than the limit of 16 MiB" in said.stderr

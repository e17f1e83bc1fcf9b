"""Each test installs nine machines, so only `./dev matrix runbooks` runs them."""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from installation.machines import machines_named

pytest.register_assert_rewrite("runbooks.site")

from runbooks.site import MASTERS, SERVERS, SPARES, WEBS, Site  # noqa: E402

collect_ignore_glob = [] if os.environ.get("APPENDFS_MATRIX") else ["test_*.py"]


@pytest.fixture
def site(tmp_path: Path) -> Iterator[Site]:
    with machines_named(MASTERS + SERVERS + WEBS + SPARES, tmp_path) as machines:
        yield Site(machines)
        for machine in machines.all.values():  # pytest shows this only after a failure
            if machine.enter:
                print(machine.shell("journalctl --lines 30", check=False).stdout)

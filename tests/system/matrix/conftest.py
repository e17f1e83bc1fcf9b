"""These tests need the systems and artifacts that `./dev matrix` prepares."""

import os
from collections.abc import Callable, Iterator

import pytest

from harness.checkout import CHECKOUT
from packages.machine import Machine

collect_ignore_glob = [] if os.environ.get("APPENDFS_MATRIX") else ["test_*.py"]


@pytest.fixture
def boot(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Callable[..., Machine]]:
    """Starts a minimal system of a Debian release."""
    machines = []

    def start(suite: str, network_of: int | None = None) -> Machine:
        system = CHECKOUT / f"build-{suite}" / "base"
        machines.append(Machine(tmp_path_factory.mktemp(suite), system, network_of))
        return machines[-1]

    yield start
    for machine in machines:
        machine.close()

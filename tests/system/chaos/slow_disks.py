"""The fault "slow disk": every sync of a server takes longer, as on a throttled cloud volume."""

import random
from collections.abc import Callable
from pathlib import Path

from chaos.hosts import Hosts
from chaos.plan import Fault
from tools import run

# From below the masters' election timeout to the longest sync at which they promise to elect.
DELAYS_MS = (100, 300, 500, 1000)
DIRECTORY = "slow-disks"  # in the scratch directory of a run


def prepare(scratch: Path) -> dict[str, str]:
    """Builds slow_sync.c and returns the environment variables that load it into a server."""
    directory = scratch / DIRECTORY
    directory.mkdir()
    library = directory / "slow_sync.so"
    source = Path(__file__).with_name("slow_sync.c")
    run("cc", "-O1", "-Wall", "-shared", "-fPIC", "-o", library, source, "-ldl")
    return {"LD_PRELOAD": str(library), "SLOW_SYNC_DIR": str(directory)}


def inject(cluster: Hosts, scratch: Path, fault: Fault) -> Callable[[], None]:
    """Slows down the syncs of the server's current process. Returns the function that ends it."""
    link = scratch / DIRECTORY / str(cluster.hosts[fault.name].process.pid)
    link.symlink_to(str(random.Random(fault.salt).choice(DELAYS_MS)))
    return link.unlink

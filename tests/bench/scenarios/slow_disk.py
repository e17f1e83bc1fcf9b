"""A disk that is slow for some processes, by a control group of their own. As root."""

import contextlib
import os
from collections.abc import Iterator
from pathlib import Path

GROUPS = Path("/sys/fs/cgroup")


def disk_of(directory: Path) -> str:
    """MAJOR:MINOR. Limits are of whole disks, not of their partitions."""
    number = directory.stat().st_dev
    device = Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}").resolve(strict=True)
    return ((device.parent if (device / "partition").exists() else device) / "dev").read_text()


def group_of(pid: int, controller: str) -> str:
    """Below the root of the controller; that of version 2 has no name."""
    lines = (line.split(":", 2) for line in Path(f"/proc/{pid}/cgroup").read_text().splitlines())
    return next(path for _, names, path in lines if controller in names.split(",")).lstrip("/")


@contextlib.contextmanager
def slow_disk(directory: Path, pids: list[int], bytes_per_second: int) -> Iterator[None]:
    """While the block runs these processes, all together, read no quicker from its disk."""
    disk = disk_of(directory).strip()
    if (GROUPS / "blkio").exists():
        controller, file, limit = "blkio", "blkio.throttle.read_bps_device", f"{bytes_per_second}"
    else:
        controller, file, limit = "", "io.max", f"rbps={bytes_per_second}"
    root = GROUPS / controller
    group = root / f"appendfs-slow-disk-{os.getpid()}"
    with contextlib.ExitStack() as undo:
        group.mkdir()
        undo.callback(group.rmdir)
        (group / file).write_text(f"{disk} {limit}")
        for pid in pids:
            before = root / group_of(pid, controller)
            (group / "cgroup.procs").write_text(str(pid))
            undo.callback((before / "cgroup.procs").write_text, str(pid))
        yield

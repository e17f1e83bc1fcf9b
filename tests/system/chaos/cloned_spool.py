"""The fault "cloned spool": a host is imaged while its spool holds records, and a second mount
starts from the image. Both then deliver the inherited records and append new ones to one file."""

import dataclasses
import shutil
import signal
from collections.abc import Callable

from chaos.hosts import START_SECONDS, Hosts
from chaos.load import Load, Writer
from chaos.plan import Fault
from cluster import mounts_below
from tools import Acks, finish_writer, start_writer, wait_until

LINES = 50


def inject(cluster: Hosts, load: Load, fault: Fault) -> Callable[[], None]:
    """Cuts the host off, so that its spool fills. Returns the function that ends the fault."""
    cluster.network.unplug(fault.name)

    def clone_and_reconnect() -> None:
        name = f"clone{len(load.finished)}"
        try:
            _copy_spool(cluster, fault.name, name)
        finally:
            cluster.network.plug(fault.name)
        _run_clone(cluster, load, fault.name, name)

    return clone_and_reconnect


def _copy_spool(cluster: Hosts, original: str, name: str) -> None:
    """The daemon is stopped meanwhile, so the copy is as consistent as a disk snapshot."""
    cluster.signal(original, signal.SIGSTOP)
    try:
        shutil.copytree(cluster.dir / f"spool-{original}", cluster.dir / f"spool-{name}")
    finally:
        cluster.signal(original, signal.SIGCONT)


def _run_clone(cluster: Hosts, load: Load, original: str, name: str) -> None:
    host = cluster.hosts[original]
    point = host.place.with_name(name)
    point.mkdir()
    swapped = {
        str(host.place): str(point),
        f"spool={cluster.dir}/spool-{original}": f"spool={cluster.dir}/spool-{name}",
    }
    command = [swapped.get(part, part) for part in host.command]
    cluster.hosts[name] = dataclasses.replace(
        host, name=name, command=command, place=point, process=None
    )
    cluster.start(name)
    wait_until(lambda: mounts_below(point), START_SECONDS, f"{name} is mounted")
    acks = load.scratch / f"{name}.acks"
    path, file = load.shared_file(original)
    writer = start_writer(point / path, name, LINES, acks, "--fsync")
    load.finished.append(Writer(name, file, acks, writer))
    finish_writer(writer)
    assert len(Acks(acks).sequences) == LINES, f"{name}: {Acks(acks).errors}"
    wait_until(
        lambda: cluster.json("mount-stats", point)["spool"]["bytes"] == 0,
        START_SECONDS, f"{name} has delivered what it inherited",
    )
    cluster.signal(name, signal.SIGTERM)
    cluster.wait_ended(name)
    del cluster.hosts[name]

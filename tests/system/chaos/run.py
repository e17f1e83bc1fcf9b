"""One run: load, rounds of faults, verdict, report."""

import os
import shutil
import subprocess
import tempfile
import time
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from chaos import disks, report, slow_disks
from chaos.archive import Archive
from chaos.faults import Injector
from chaos.fleet import FleetLoad, FleetVerdict
from chaos.hosts import DIRECTORY, GUESTS_DIRECTORY, Hosts, master_names
from chaos.load import Load
from chaos.network import Network
from chaos.plan import Planner
from chaos.verdict import Verdict
from distance.network import Distance, DistantNetwork
from tools import run

CHUNK_BYTES = 1 << 20  # small, so that chunks roll often
MOUNTS = 2
# Keys of grants as they never change so soon, and merged chunks that are deleted while all goes on.
CLOSED = {"APPENDFS_GRANT_KEY_PERIOD": "10s", "APPENDFS_KEEP_MERGED": "15s"}
PROGRESS_SECONDS = 60  # after everything runs again
REPAIR_SECONDS = 120


@dataclass(frozen=True)
class Settings:
    seed: int
    seconds: float
    servers: int = 4
    racks: int = 0  # 0: the servers declare no failure domains
    masters: int = 1
    closed: bool = False  # who has no identity is refused, and one mount is a guest
    fleet: bool = False  # README.md's setup, which includes `closed` and `spool`
    spool: bool = False  # mounts keep on a disk of theirs what the cluster does not take
    keeper: bool = False  # mounts have a keeper, and their daemons are killed too
    archive: bool = False  # all files are archived in a bucket that has outages, and go cold
    round_trip_ms: float = 0  # between any two hosts; needs a C++ compiler
    full_disks: bool = True
    power_loss: Path | None = None  # servers that lose what was not synced when they are killed
    plant: str | None = None  # a bug by name, for servers built to have it (common/planted.h)
    evidence: Path | None = None  # where what is left of a failed run is kept


def run_chaos(settings, say=print):
    """The problems found, in words; none: all is well. Says what it does and found."""
    start = time.monotonic()

    def tell(text):
        say(f"[{time.monotonic() - start:6.1f}] {text}")

    names = [f"cs{i + 1}" for i in range(settings.servers)]
    masters = master_names(settings.masters)
    full_disks = settings.full_disks and not settings.power_loss
    scratch = Path(tempfile.mkdtemp(prefix=f"{DIRECTORY}-{os.getpid()}-"))
    planted = {"APPENDFS_PLANT": settings.plant} if settings.plant else {}
    archive = Archive(scratch, settings.seed) if settings.archive else None
    cluster = load = None
    try:
        cluster = Hosts(
            settings.servers, MOUNTS, CHUNK_BYTES, settings.power_loss,
            {**(CLOSED if settings.closed else {}), **planted, **slow_disks.prepare(scratch),
             **(archive.variables if archive else {})},
            # With power loss a full disk would show at a sync, not at a write, and fail that
            # server.
            disks.prepare(names + (masters if len(masters) > 1 else [])) if full_disks else None,
            partial(DistantNetwork, distance=Distance(settings.round_trip_ms))
            if settings.round_trip_ms
            else Network,
            settings.masters,
            settings.closed or settings.fleet,
            settings.spool or settings.fleet,
            settings.keeper,
            settings.racks,
            fleet=settings.fleet,
        )
        if cluster.guest:
            cluster.cli("compress", GUESTS_DIRECTORY, "on")
        if archive:
            archive.start(cluster)
        load = (FleetLoad if settings.fleet else Load)(cluster, scratch)
        injector = Injector(cluster, load, tell, bool(settings.power_loss))
        planner = Planner(
            settings.seed, names, cluster.mounts, full_disks, bool(settings.power_loss), masters
        )
        problems = _rounds(planner, load, injector, tell, time.monotonic() + settings.seconds)
        problems += load.finish()
        tell("the load has ended; looking at what is there")
        verdict = (FleetVerdict if settings.fleet else Verdict)(cluster, load, injector)
        if archive:
            archive.end_outages()
        problems += verdict.reach(partial(archive.verify, cluster, tell) if archive else None)
        report.tell(load, injector, verdict, problems, start, say)
        if problems and settings.evidence:
            _keep(settings.evidence, cluster, scratch, verdict)
            say(f"logs, acknowledgements, files and data directories: {settings.evidence}")
        return problems
    finally:
        if load:
            load.kill()
        if archive:
            archive.close()
        if cluster:
            cluster.close()
        shutil.rmtree(scratch, ignore_errors=True)


def _rounds(planner, load, injector, tell, end):
    number = 0
    try:
        load.wait_for_progress(PROGRESS_SECONDS)
        rounds = planner.with_rollbacks(planner.rounds())
        if injector.cluster.racks:
            rounds = planner.with_lost_racks(rounds, injector.cluster.racks)
        if injector.cluster.keeper:
            rounds = planner.with_daemon_kills(rounds)
        for planned in planner.with_cloned_spools(rounds) if injector.cluster.spool else rounds:
            if time.monotonic() >= end:
                return []
            number = planned.number
            if planned.damages:
                injector.cluster.wait_healthy(REPAIR_SECONDS)
            tell(f"round {number}, {planned.what}: {len(planned.faults)} faults")
            injector.run(planned)
            injector.heal()
            load.wait_for_progress(PROGRESS_SECONDS)
    except (AssertionError, OSError, subprocess.SubprocessError) as error:
        injector.end_all()
        return [f"round {number}: {error}"]
    return []


def _keep(directory, cluster, scratch, verdict):
    shutil.rmtree(directory, ignore_errors=True)
    shutil.copytree(cluster.dir / "log", directory / "log")
    shutil.copytree(scratch, directory / "acks")
    verdict.save(directory / "files")
    for name in (*cluster.masters, *cluster.servers):
        run("cp", "-a", "--sparse=always", cluster.hosts[name].place, directory, timeout=300)

"""Starts each system with three replicas. The caller has PID, mount and network namespaces of its
own, and their end stops the system."""

import shutil
import subprocess
import uuid
from collections.abc import Callable
from pathlib import Path

from cluster import APPENDFS, STAGE, Questions, environment
from harness.fleet import Fleet
from peers.spool import METRICS_ADDRESSES
from tools import wait_until

# MooseFS and GlusterFS refuse servers on 127.0.0.0/8.
ADDRESS = "192.0.2.1"
NATS = "127.0.0.1:4221"
PRODUCTION = ("--masters", "3", "--closed")
Start = Callable[[Path, list[Path]], None]


def execute(*command: object) -> None:
    """Runs a command that may leave a daemon behind, which would keep a pipe open."""
    words = [str(word) for word in command]
    done = subprocess.run(words, stdin=subprocess.DEVNULL, stdout=2, env=environment(), timeout=300)
    assert done.returncode == 0, words


def output(*command: object) -> str:
    words = [str(word) for word in command]
    return subprocess.run(words, capture_output=True, text=True, timeout=300).stdout


def appendfs(*options: str) -> Start:
    def start(data: Path, mounts: list[Path]) -> None:
        execute(APPENDFS, "cluster", "start", "--dir", data / "cluster", "--port", "9400", *options,
                *(f"--mount={mount}" for mount in mounts))

    return start


def logger(data: Path, mounts: list[Path]) -> None:
    """Adds the mounts one by one, because each needs its own spool and metrics port."""
    for mount, address in zip(mounts, METRICS_ADDRESSES, strict=True):
        options = f"logger,local_lock,spool={data}/spool-{mount.name},metrics={address}"
        appendfs(*PRODUCTION, "-o", options)(data, [mount])


def fleet(data: Path, mounts: list[Path]) -> None:
    """Mounts one host of README.md twice, so that both mounts show the same files."""
    appendfs(*PRODUCTION)(data, [])
    cluster = Questions()
    cluster.dir, cluster.master = data / "cluster", "127.0.0.1:9400"
    Fleet(cluster).enrol("web1")
    for mount, address in zip(mounts, METRICS_ADDRESSES, strict=True):
        execute(STAGE / "sbin" / "mount.appendfs", cluster.master, mount, "-o",
                f"logger,local_lock,spool={data}/spool-{mount.name},metrics={address},"
                f"identity={cluster.identity('web1')['APPENDFS_IDENTITY']}")
    Fleet.prepare(mounts[0])


def local_disk(data: Path, mounts: list[Path]) -> None:
    (data / "files").mkdir()
    for mount in mounts:
        execute("mount", "--bind", data / "files", mount)


def moosefs(data: Path, mounts: list[Path]) -> None:
    def serve(program: str, name: str, **settings: object) -> None:
        (data / name).mkdir(exist_ok=True)
        settings |= {"WORKING_USER": "root", "WORKING_GROUP": "root", "NICE_LEVEL": 0,
                     "DATA_PATH": data / name}
        config = data / f"{name}.cfg"
        config.write_text("".join(f"{key} = {value}\n" for key, value in settings.items()))
        execute(program, "-c", config, "start")

    (data / "master").mkdir()
    shutil.copy("/var/lib/mfs/metadata.mfs.empty", data / "master/metadata.mfs")
    (data / "exports").write_text(f"{ADDRESS} / rw,alldirs,admin,maproot=0:0\n")
    serve("mfsmaster", "master", EXPORTS_FILENAME=data / "exports")
    for number in range(3):
        (data / f"disk{number}").mkdir()
        (data / f"disks{number}").write_text(f"{data}/disk{number}\n")
        serve("mfschunkserver", f"server{number}", HDD_CONF_FILENAME=data / f"disks{number}",
              MASTER_HOST=ADDRESS, BIND_HOST=ADDRESS, CSSERV_LISTEN_PORT=9422 + number)
    for mount in mounts:
        execute("mfsmount", mount, "-H", ADDRESS)
    execute("mfssetgoal", "3", mounts[0])

    def stores_three_copies() -> bool:
        probe = mounts[0] / str(uuid.uuid4())
        probe.write_text("probe")
        return output("mfsfileinfo", probe).count("copy ") == 3

    wait_until(stores_three_copies, 120)


def glusterfs(data: Path, mounts: list[Path]) -> None:
    gluster = ("gluster", "--mode=script", "volume")
    bricks = [data / f"brick{number}" for number in range(3)]
    execute("glusterd", f"--xlator-option=*.working-directory={data}")
    wait_until(lambda: subprocess.call([*gluster, "list"], stdout=2) == 0)
    execute(*gluster, "create", "bench", "replica", "3",
            *(f"{ADDRESS}:{brick}" for brick in bricks), "force")
    execute(*gluster, "set", "bench", "cluster.quorum-type", "auto")
    execute(*gluster, "start", "bench")
    for mount in mounts:
        execute("glusterfs", f"--volfile-server={ADDRESS}", "--volfile-id=bench", mount)

    def stores_three_copies(mount: Path) -> bool:
        name = str(uuid.uuid4())
        (mount / name).write_text("probe")
        return all((brick / name).read_text() == "probe" for brick in bricks)

    wait_until(lambda: all(map(stores_three_copies, mounts)), 120)


def cephfs(data: Path, mounts: list[Path]) -> None:
    """No manager runs, and so no telemetry."""
    monitor, cluster = "v2:127.0.0.1:3300", uuid.uuid4()
    settings = {
        "fsid": cluster, "mon host": monitor, "osd crush chooseleaf type": 0, "run dir": data,
        **{f"auth {part} required": "none" for part in ("cluster", "service", "client")},
        **{f"{part} data": f"{data}/$name" for part in ("mon", "mds", "osd")},
        "bluestore block size": 6 << 30, "bluestore block preallocate file": "true",
        "bluestore debug enforce settings": "ssd", "osd memory target": 1 << 30,
    }
    config = data / "ceph.conf"
    config.write_text(
        "[global]\n" + "".join(f"{key} = {value}\n" for key, value in settings.items())
        + "[mds]\npublic addr = 127.0.0.1\n"
        + "[osd]\npublic addr = 127.0.0.1\ncluster addr = 127.0.0.1\n"
    )

    def ceph(program: str, *arguments: object) -> None:
        execute(program, "-c", config, *arguments)

    for name in ("mon.a", "mds.a", "osd.0", "osd.1", "osd.2"):
        (data / name).mkdir()
    monmap = data / "monmap"
    execute("monmaptool", "--create", "--addv", "a", f"[{monitor}]", "--fsid", cluster, monmap)
    ceph("ceph-mon", "--mkfs", "-i", "a", "--monmap", monmap)
    ceph("ceph-mon", "-i", "a")
    for number in range(3):
        ceph("ceph", "osd", "create")
        ceph("ceph-osd", "-i", number, "--mkfs")
        ceph("ceph-osd", "-i", number)
    for pool in ("data", "metadata"):
        ceph("ceph", "osd", "pool", "create", pool, "16")
    ceph("ceph", "fs", "new", "bench", "metadata", "data")
    ceph("ceph-mds", "-i", "a")
    wait_until(lambda: "up:active" in output("ceph", "-c", config, "mds", "stat"), 120)
    for mount in mounts:
        ceph("ceph-fuse", mount)


def nats(data: Path, _mounts: list[Path]) -> None:
    routes = ",".join(f"nats://127.0.0.1:622{number}" for number in (1, 2, 3))
    for number in 1, 2, 3:
        subprocess.Popen([
            "nats-server", "-n", f"n{number}", "-a", "127.0.0.1", "-p", f"422{number}", "-js",
            "-sd", f"{data}/n{number}", "--cluster_name", "bench",
            "--cluster", f"nats://127.0.0.1:622{number}", "--routes", routes,
        ], stdout=2)


SYSTEMS: dict[str, Start] = {
    "AppendFS": appendfs("--closed=false"), "production": appendfs(*PRODUCTION), "logger": logger,
    "fleet": fleet,
    "MooseFS": moosefs, "GlusterFS": glusterfs, "CephFS": cephfs, "NATS": nats,
    "local": local_disk,
}
OURS = ("AppendFS", "production", "logger")
PEERS = ("MooseFS", "GlusterFS", "CephFS", "NATS")

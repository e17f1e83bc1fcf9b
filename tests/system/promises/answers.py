"""The keys of what `appendfs --json` prints, verb by verb, of a cluster to which much happens."""

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from cluster import APPENDFS, STAGE, Cluster, environment
from tools import DIES_WITH_US, daemon, run, wait_until

CHUNK = 64 << 10
# Objects whose keys are names of things: calls of a mount.
BY_NAME = {".calls"}


def keys_of(value: Any, path: str = "") -> Iterator[str]:
    """'.disks[].chunks number' for each value in it. What is null now may be anything."""
    if isinstance(value, dict):
        for key, inner in value.items():
            yield from keys_of(inner, path + ("{}" if path in BY_NAME else f".{key}"))
    elif isinstance(value, list):
        yield f"{path}[]"
        for inner in value:
            yield from keys_of(inner, f"{path}[]")
    elif value is not None:
        kinds = {bool: "boolean", int: "number", float: "number", str: "string"}
        yield f"{path} {kinds[type(value)]}"


def documents(text: str) -> Iterator[Any]:
    """One after the other, however they are broken into lines."""
    decoder, at = json.JSONDecoder(), 0
    while at < len(text):
        value, end = decoder.raw_decode(text, at)
        yield value
        at = end + len(text[end:]) - len(text[end:].lstrip())


class Asker:
    """Runs verbs with --json and keeps which keys they told."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.keys: set[str] = set()

    def note(self, verb: str, text: str) -> Any:
        """The last document in `text`, which is what `verb` said."""
        last = None
        for last in documents(text):
            self.keys |= {f"{verb} {key}" for key in keys_of(last)}
        return last

    def __call__(self, verb: str, *arguments: object, **options: Any) -> Any:
        """Its exit code is another test's business."""
        said = self.cluster.cli(*verb.split(), *arguments, "--json", check=False, **options)
        assert said.stdout, f"{verb} {arguments}: {said.stderr}"
        return self.note(verb, said.stdout)

    def refused(self, *arguments: object) -> None:
        said = self.cluster.cli(*arguments, "--json", check=False)
        assert said.returncode != 0
        self.note("(error)", said.stderr)


def ask_of_files(ask: Asker, scratch: Path) -> None:
    m = ask.cluster.m
    (scratch / "local").write_bytes(b"x" * 100_000)
    ask("mkdir", "/d")
    ask("append", "/d/log", input="one\ntwo\n")
    ask("append", "-v", "/d/log", input="three\n")
    ask("put", scratch / "local", "/d/copy")
    ask("get", "/d/copy", scratch / "back")
    ask("put", "-r", scratch / "local", "/d/copy2")
    ask("tail", "-n1", "/d/log")
    ask("tail", "/d/log", "/d/copy2")
    ask("du", "/")
    ask("du", "-a", "/")
    ask("ls", "-R", "/")
    os.symlink("log", m / "d" / "link")
    os.close(os.open(os.fsencode(m) + b"/d/\xff", os.O_CREAT | os.O_WRONLY))
    ask("ls", "-l", "/d")
    ask("stat", "/d/link")
    ask("stat", "/d/log")
    ask("quota set", "/d", "--bytes", "100M", "--files", "100")
    ask("quota get", "/d")
    ask("quota ls")
    ask("df", "/d")
    ask("quota rm", "/d")
    ask("mv", "/d/copy", "/d/moved")
    ask("trash keep", "1d")
    ask("rm", "/d/moved")
    ask("trash ls")
    ask("trash restore", "/d/moved")
    ask("trash purge", "--all")
    ask("grep", "one", "/d/log")
    ask("append", "/d/context", input="one\ntwo\n")
    ask("grep", "-A1", "-m1", "one", "/d/context")
    ask("compress", "/d", "on")
    ask("expire", "/d", "--above", "1B", "--dry-run")
    ask("expire", "/d", "--after", "30d", "--above", "500G")
    ask("expire", "/d", "--lift")
    ask("mkdir", "/kept")
    ask("retain", "/kept", "1s")
    ask("append", "/kept/log", input="one\n")
    ask("retain", "/kept/log")
    ask("seal", "/kept/log")
    # Otherwise only root could drain and forget a server.
    socket = f"unix:{ask.cluster.process('master')['data_dir']}/admin.sock"
    ask.cluster.cli("--master", socket, "retain", "/kept", "off")
    ask.refused("cat", "/none")


def ask_of_servers(ask: Asker, scratch: Path) -> None:
    for verb in ("servers", "status", "disks", "pressure", "balance", "repair", "safe-mode"):
        ask(f"admin {verb}")
    ask("admin file", "/d/log")
    ask("admin trace", "/d/log")
    ask("admin config get")
    ask("admin config set", "scrub-rate", "10M")
    ask("admin config reset", "scrub-rate")
    ask("admin scrub", "--now", "--wait")
    ask("admin fsck", "--read")
    ask("archive")
    ask("archive status")
    ask("admin restored")
    ask("admin backup", scratch / "backup")
    ask("admin maintenance", "1", "--for", "1m")
    ask("admin maintenance", "1", "--end")
    leaving = ask.cluster.process("cs4")
    ask("admin drain", leaving["address"], "--wait")
    ask.cluster.kill("cs4", "TERM")
    wait_until(lambda: ask.cluster.admin_status()["servers_alive"] == 3)
    ask("admin forget", leaving["address"])
    ask("mounts")
    with ask.cluster.mounted(f"spool={ask.cluster.dir}/spool2") as mount:
        (spool,) = ask("admin sessions", "--spools")
        ask("admin sessions dismiss", "--all")
        ask("admin sessions end-spool", str(spool["client_id"]))
        ask("mount-stats", mount)
    with ask.cluster.mounted("keeper") as mount:
        ask("mount-restart", mount)
    ask_of_a_spool(ask)


def ask_of_a_spool(ask: Asker) -> None:
    """A quota keeps records in the spool."""
    cluster, spool = ask.cluster, ask.cluster.dir / "spool3"
    cluster.cli("mkdir", "/limited")
    cluster.cli("quota", "set", "/limited", "--bytes", CHUNK)
    with cluster.mounted(f"spool={spool},ack=spool") as mount:
        with open(mount / "limited" / "log", "ab", buffering=0) as log:
            for _ in range(5):
                log.write(b"x" * CHUNK)
        wait_until(lambda: ask("spool ls", spool)["files"])
        cluster.cli("quota", "rm", "/limited")
        wait_until(lambda: not ask("spool ls", spool)["files"])
        ask("spool drop", mount, "/limited/log", "--yes")


# A process of its own: what one that has the file open starts closes it, and waits.
APPENDS_TWICE = """
import os, sys
log = os.open(sys.argv[1], os.O_WRONLY | os.O_APPEND | os.O_CREAT)
for line in b"before", b"after":
    os.write(log, line)
    os.fsync(log)
    print(flush=True)
    sys.stdin.readline()
"""


def ask_of_a_broken_cluster(ask: Asker) -> None:
    """Two of three servers are away."""
    cluster = ask.cluster
    with daemon(
        *DIES_WITH_US, sys.executable, "-c", APPENDS_TWICE, cluster.m / "d" / "stuck",
        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL,
    ) as program:
        program.stdout.readline()
        cluster.lose_power("cs1", "cs2")  # at once, or the others go on with the chunk
        wait_until(lambda: cluster.admin_status()["servers_alive"] == 1)
        program.stdin.write(b"\n")
        program.stdin.flush()

        def tells_of_both() -> bool:
            told = ask("mount-stats", cluster.m)
            return bool(told["queues"] and told["waiting"])

        wait_until(tells_of_both, what="a queue and a call that waits")
        ask("admin file", "/d/stuck")
        ask("admin events")
        ask("admin fsck")
        ask("admin scrub")
        wait_until(lambda: ask("admin force-seal", "/d/stuck")["missing"])
        ask("abort", cluster.m)


def ask_after_a_restore(ask: Asker, scratch: Path) -> None:
    """The master's disk is lost, with what came after the backup."""
    cluster = ask.cluster
    cluster.kill("mount1")
    cluster.kill("master")
    directory = Path(cluster.process("master")["data_dir"])
    shutil.rmtree(directory)
    run(
        STAGE / "sbin" / "appendfs-master", "--data-dir", directory, "--restore",
        scratch / "backup", env=environment(),
    )
    cluster.restart("master")
    ask("admin safe-mode")
    ask("admin restored")
    cluster.restart("cs1")
    cluster.restart("cs2")
    wait_until(lambda: any("path" in chunk for chunk in ask("admin restored")["chunks"]),
               what="a chunk that the backup does not know, of a file that it knows")
    ask("admin events")
    ask("admin restored", "--save-to", scratch / "saved")


def ask_of_identities(ask: Asker) -> None:
    """The cluster is open, and has an authority from the first invitation on."""
    made = ask("admin invite", "viewer", "--uses", "2")
    ask("admin invites")
    ask("admin invites rm", str(made["invitation"]))
    wait_until(lambda: ask("admin identities")["identities"], what="the master's identity")


def ask_of_names(ask: Asker, home: Path) -> None:
    own = environment(XDG_CONFIG_HOME=str(home))
    for verb, *arguments in (["add", "prod", "m1"], ["list"], ["remove", "prod"]):
        said = run(APPENDFS, "cluster-name", verb, *arguments, "--json", env=own)
        ask.note(f"cluster-name {verb}", said.stdout)


def answers(cluster: Cluster, scratch: Path) -> set[str]:
    """`cluster` has four chunkservers, a mount and chunks of 64 KiB; it is not whole afterwards."""
    ask = Asker(cluster)
    cluster.wait_healthy()
    ask_of_files(ask, scratch)
    ask_of_names(ask, scratch)
    ask_of_servers(ask, scratch)
    (cluster.m / "d" / "unknown").write_bytes(b"made after the backup\n")
    cluster.cli("append", "/d/log", input="a chunk after the backup\n" * (CHUNK // 10))
    ask_of_a_broken_cluster(ask)
    ask_after_a_restore(ask, scratch)
    ask_of_identities(ask)
    said = run(APPENDFS, "cluster", "status", "--dir", cluster.dir, "--json", check=False,
               env=environment())
    ask.note("cluster status", said.stdout)
    return ask.keys

"""The runbooks of docs/operations/troubleshooting.md and incidents.md."""

import functools
import re

import pytest

from cluster import PATIENCE
from harness.fleet import service_path
from runbooks.masters import RETURN_TO_SNAPSHOT, START, STOP, TAKE_SNAPSHOT
from runbooks.runbook import Runbook
from runbooks.site import MASTER_DATA, MASTERS, SERVER_DATA, SERVERS, WEBS, Site
from tools import wait_until

pytestmark = pytest.mark.seconds(600)
section = functools.partial(Runbook, "troubleshooting")

STATUS = "appendfs admin status"
STOP_SERVER, START_SERVER = (f"systemctl {verb} appendfs-chunkserver" for verb in ("stop", "start"))
START_SOON = "systemctl start --no-block appendfs-master"
LOG = service_path("web1")
ROTATED = re.compile(re.escape(LOG) + r"\.\d{8}T\d{6}Z")


def test_stuck_recovery_and_the_quarantine(site: Site) -> None:
    show, dry_run, seal = section("Stuck chunk recovery").script.replace(
        "/the/log", LOG).splitlines()
    # Both must fail at once, or the log continues in a new chunk that needs no force-seal.
    site.on(MASTERS, STOP)
    site.on(["s1", "s2"], STOP_SERVER)
    site.on(MASTERS, START_SOON)
    wait_until(lambda: site.ask("admin status")["stuck_recoveries"], PATIENCE)
    site.await_output(show, "s3")
    site.await_output(dry_run, "--yes-lose-data")
    site.type(seal)
    site.on(["s1", "s2"], START_SERVER)
    site.await_ok()
    site.type(section("Quarantined replicas").script)
    site.check()  # s3 was a member of the last quorum


def test_unavailable_and_lost_chunks(site: Site) -> None:
    fsck = section("Unavailable or lost chunks").quoted("admin fsck")
    site.on("m1", "echo line | appendfs append /hosts/web1/lost.log")
    lost = site.ask("rotate /hosts/web1/lost.log --now")["rotated_path"]
    (chunk,) = site.ask(f"admin file {lost}")["chunks"]
    site.on(SERVERS, STOP_SERVER)
    site.await_output(fsck, f"unavailable: {lost}")
    site.on(SERVERS, f"rm {SERVER_DATA}/chunks/*/{chunk['handle']:016x}.*; {START_SERVER}")
    site.await_output(fsck, f"lost: {lost}")
    site.type(f"appendfs rm {lost}; appendfs trash purge {lost}")
    site.check()


def test_chunkserver_starts_on_an_old_copy(site: Site) -> None:
    site.on("s1", f"{STOP_SERVER}; cp -a {SERVER_DATA} /root/snapshot; {START_SERVER}")
    site.await_ok()
    site.rotate()
    site.on("s1", f"{STOP_SERVER}; mv {SERVER_DATA} /root/newest; mv /root/snapshot {SERVER_DATA}; "
                  f"{START_SERVER}")
    site.await_output("appendfs admin events", section("Lost writes").quoted("writes-lost"))
    site.on("s1", f"{STOP_SERVER}; rm -r {SERVER_DATA}; mv /root/newest {SERVER_DATA}; "
                  f"{START_SERVER}")
    site.check()


def test_masters_disk_is_missing_and_then_full(site: Site) -> None:
    site.on("m1", f"{STOP}; mv {MASTER_DATA} /root/disk; {START_SOON}")
    site.await_output("journalctl -u appendfs-master",
                      section("The master does not start").quoted("is empty, but"))
    site.on("m1", f"{STOP}; mount -t tmpfs -o size=1g none {MASTER_DATA}; "
                  f"cp -a /root/disk/. {MASTER_DATA}; {START}")
    site.await_masters(MASTERS)
    if site.leader() != "m1":
        site.type("appendfs admin masters lead m1:9400")

    used = int(site.on("m1", f"df --block-size=1M --output=used {MASTER_DATA}").split()[1])
    site.on("m1", f"fallocate --length {1024 - used - 32}M {MASTER_DATA}/filler")
    wait_until(lambda: site.leader() != "m1", PATIENCE)
    site.await_output(STATUS, section("Master disk full").quoted("degraded"))
    site.rotate()
    site.on("m1", f"rm {MASTER_DATA}/filler")
    site.check()


def test_all_masters_are_rolled_back(site: Site) -> None:
    def while_stopped(script: str) -> None:
        site.on(MASTERS, STOP)
        site.on(MASTERS, f"{script}; {START_SOON}")

    while_stopped(TAKE_SNAPSHOT)
    site.rotate()
    while_stopped(RETURN_TO_SNAPSHOT)
    site.await_output(STATUS, "older than the cluster")
    site.type(section("Metadata rollback").quoted("admin backup").replace("FILE", "/root/backup"))
    while_stopped(f"rm -r {MASTER_DATA}; mv /root/newest {MASTER_DATA}")
    site.check()


def test_inspect_and_move_a_spool(site: Site) -> None:
    sessions, stats, files, records = section("Spool problems").blocks[0].splitlines()
    site.machines.network.unplug("web1")
    line = f"web1 {site.synced('web1') + 1}"
    site.await_output(sessions, "web1")
    for command, text in (stats, "spool"), (files, "/shop/app.log"), (records, line):
        site.await_output(command, text, "web1")
    spool = site.on("web1", "echo /var/spool/appendfs-logger/*").strip()
    site.on("web1", f"""
        systemctl stop app; appendfs umount /mnt/logs || [ ! -e /mnt/logs/shop ]
        mv {spool} /var/spool/moved; sed -i s:logger:logger,spool=/var/spool/moved: /etc/fstab
        mount /mnt/logs; systemctl start app""")
    site.machines.network.plug("web1")
    site.check()


@pytest.mark.parametrize("heading", ["A service floods its log", "A secret was logged"])
def test_incident_does_not_stop_the_services(site: Site, heading: str) -> None:
    site.on("web1", "echo password=x | setpriv --reuid www-data tee -a /mnt/logs/shop/app.log")
    site.await_output(f"appendfs cat {LOG}", "password")
    rotated = ""
    for line in Runbook("incidents", heading).lines:
        if "spool drop" in line:
            site.await_output("appendfs admin top --logs --once", line.split()[4])
            site.on("web1", f"{line} || [ $? = 3 ]")  # the spool may have no records of the log
            continue
        output = site.on("m1", ROTATED.sub(rotated, line))
        if "--now" in line:
            (rotated,) = ROTATED.findall(output)
    first = {host: site.synced(host) + 1 if host == "web1" else 0 for host in WEBS}
    found, written = site.final_lines(), site.written_lines()
    later = {line for line in written if int(line.split()[1]) >= first[line.split()[0]]}
    assert later <= set(found) <= set(written) and len(set(found)) == len(found)

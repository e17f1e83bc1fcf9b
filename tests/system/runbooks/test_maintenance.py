"""The runbooks of docs/operations/maintenance.md."""

import functools

import pytest

from cluster import PATIENCE
from runbooks.runbook import Runbook
from runbooks.site import SERVER_DATA, Site
from tools import wait_until

pytestmark = pytest.mark.seconds(600)
section = functools.partial(Runbook, "maintenance")

SECOND_DISK = "/srv/d2/appendfs"
NEW_DISK = f"mount -t tmpfs -o mode=755 none /srv/d2; install -d -o appendfs {SECOND_DISK}"


def add_disk(site: Site, server: str) -> None:
    machine = site.machines[server]
    machine.shell(f"mkdir -p /srv/d2; {NEW_DISK}")
    machine.shell("install -D /dev/stdin /etc/default/appendfs-chunkserver",
                  input=section("Add a disk").script)
    machine.shell("install -D /dev/stdin /etc/systemd/system/appendfs-chunkserver.service.d/a.conf",
                  input=Runbook("install", "Several disks").blocks[1])
    machine.shell("systemctl daemon-reload; systemctl restart appendfs-chunkserver")
    site.await_output("appendfs admin disks", SECOND_DISK)
    site.await_ok()


def test_settings_scrubbing_and_planned_downtime(site: Site) -> None:
    site.type(section("Change settings at run time").script)
    assert "50" in site.type("appendfs admin config get repair-rate")
    site.type(section("Repair rate").quoted("admin repair --rate"))
    assert "300" in site.type("appendfs admin config get repair-rate")
    site.type(section("Rebalancing").quoted("admin balance"))
    site.type(section("Scrubbing and fsck").script.replace("/logs", "/hosts"))

    begin, _, end = section("Planned downtime").lines
    machine = site.machines[site.server(3)]
    site.type(begin)
    machine.begin_shutdown()
    machine.await_off()
    site.rotate()
    machine.boot()
    site.type(end)
    site.check()


def test_add_and_decommission_a_chunkserver(site: Site) -> None:
    drain, disable, forget = section("Decommission a chunkserver").lines
    site.add_chunkserver()
    site.type(drain)
    site.on(site.server(3), disable)
    site.type(forget)
    site.check()


def test_remove_a_dead_chunkserver(site: Site) -> None:
    runbook = section("Remove a dead chunkserver")
    site.machines[site.server(3)].cut_power()
    site.await_output("appendfs admin status", "is down")
    site.add_chunkserver()
    site.await_output("appendfs admin status", runbook.quoted("under-replicated:"))
    site.type(runbook.script)
    site.check()


def test_move_the_disks_to_another_machine(site: Site) -> None:
    old, new = site.machines[site.server(3)], site.machines.start("s4")
    old.cut_power()
    new.shell("mkdir -p /var/lib/appendfs")
    (old.root / SERVER_DATA[1:]).rename(new.root / SERVER_DATA[1:])
    new.shell(f"chown -R 4711 {SERVER_DATA}")
    new.shell(section("Replace a chunkserver").quoted("chown").replace("/srv/d1/appendfs",
                                                                       SERVER_DATA))
    new.shell("systemctl enable --now appendfs-chunkserver")
    wait_until(lambda: site.server(3) == "s4", PATIENCE)
    site.check()


def test_add_a_disk_and_drain_the_old_one(site: Site) -> None:
    runbook, server = section("A disk that still works"), site.server(3)
    add_disk(site, server)
    site.type(runbook.script.replace("/data/old", SERVER_DATA))
    site.on(server, f"""
        systemctl stop appendfs-chunkserver
        {runbook.quoted("--check").replace("DIR", SECOND_DISK)}
        rm -r {SERVER_DATA}
        echo APPENDFS_DATA_DIR={SECOND_DISK} >/etc/default/appendfs-chunkserver
        systemctl start appendfs-chunkserver""")
    site.check()


def test_replace_a_failed_disk(site: Site) -> None:
    def second_disk() -> dict[str, object]:
        return next(disk for disk in site.ask("admin disks") if disk["directory"] == SECOND_DISK)

    server = site.server(3)
    add_disk(site, server)
    wait_until(lambda: site.rotate() and second_disk()["chunks"], PATIENCE)
    site.on(server, f"mv {SECOND_DISK} /srv/d2/gone")
    wait_until(lambda: site.rotate() and second_disk()["failure"], PATIENCE)
    wait_until(lambda: site.ask("admin status")["at_risk_chunks"] == 0, PATIENCE)
    begin, _, end = section("Planned downtime").lines
    site.type(begin)
    site.on(server, f"systemctl stop appendfs-chunkserver; umount /srv/d2; {NEW_DISK}")
    site.on(server, section("A failed disk").quoted("systemctl start"))
    site.type(end)
    site.check()


def test_replace_the_only_disk(site: Site) -> None:
    server = site.server(3)
    site.on(server, f"systemctl stop appendfs-chunkserver; rm -r {SERVER_DATA}")
    site.type(Runbook("install", "Start the cluster").lines[-1].replace("s1 s2 s3", server))
    wait_until(lambda: site.ask("admin status")["servers_known"] == 4, PATIENCE)
    site.await_output("appendfs admin status", "under-replicated: 0")
    site.type(section("A failed disk").quoted("admin forget") + " 3")
    site.check()

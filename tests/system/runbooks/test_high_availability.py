"""The runbooks of docs/operations/high-availability.md."""

import functools

import pytest

from cluster import PATIENCE
from runbooks.masters import (
    ERASE, RETURN_TO_SNAPSHOT, START, STOP, TAKE_SNAPSHOT, join_masters, save_and_delete_orphans,
    set_up_three_masters,
)
from runbooks.runbook import Runbook
from runbooks.site import MASTERS, Site
from tools import wait_until

pytestmark = pytest.mark.seconds(600)
section = functools.partial(Runbook, "high-availability")


def test_planned_failover_and_replacing_a_master(site: Site) -> None:
    before = site.leader()
    site.type(section("Planned failover").script)
    assert site.leader() != before

    runbook = section("Replace a master")
    site.machines.start("m4")
    join_masters(site, "m4", site.leader())
    site.await_output("appendfs admin masters", runbook.quoted("learns"))
    site.type(runbook.quoted("masters remove"))
    site.on("m2", f"{runbook.quoted('systemctl disable')}; {ERASE}")
    site.await_masters(["m1", "m3", "m4"])
    site.check()


def test_go_back_to_one_master_and_set_up_three(site: Site) -> None:
    runbook = section("Go back to one master")
    site.type(runbook.script)
    site.on(["m2", "m3"], runbook.quoted("systemctl disable"))
    site.rotate()
    site.await_ok()
    set_up_three_masters(site)
    site.check()


def test_rejoin_a_master_that_is_refused(site: Site) -> None:
    site.on("m2", f"{STOP}; {TAKE_SNAPSHOT}; {START}")
    site.await_masters(MASTERS)
    site.rotate()
    site.on("m2", f"{STOP}; {RETURN_TO_SNAPSHOT}; systemctl start --no-block appendfs-master")
    site.await_output("appendfs admin masters", section("A master is refused").quoted("refused"))
    site.on("m2", f"{STOP}; {ERASE}")
    join_masters(site, "m2", site.leader())
    site.await_masters(MASTERS)
    site.check()


def test_host_is_cut_from_the_leader(site: Site) -> None:
    runbook, network = section("A link is broken"), site.machines.network
    if site.leader() != "m1":
        site.type("appendfs admin masters lead m1:9400")
    network.block("web1", "m1")
    site.await_output("appendfs admin status --json", runbook.quoted("link-broken"))
    site.type(runbook.quoted("masters lead"))
    site.rotate()
    network.unblock("web1", "m1")
    site.check()


def test_recover_from_loss_of_quorum(site: Site) -> None:
    runbook = section("Recover from loss of quorum")
    stop, dry_run, alone = runbook.lines
    site.on(["m2", "m3"], f"{STOP}; {ERASE}")
    site.type(stop)
    site.await_output(dry_run, "--yes-lose-names")
    site.type(alone)
    site.unmount()
    site.type(runbook.quoted("systemctl start"))
    site.mount()
    site.type(f"{runbook.quoted('rotate --resume')}; {runbook.quoted('expire --resume')}")
    wait_until(lambda: "web1" in site.type(runbook.quoted("admin identities")), PATIENCE)
    assert save_and_delete_orphans(site) == []
    set_up_three_masters(site)
    site.check()

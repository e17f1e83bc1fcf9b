"""The runbooks of docs/operations/authentication.md."""

import functools

import pytest

from cluster import PATIENCE
from runbooks.runbook import Runbook
from runbooks.site import MASTERS, SERVERS, Site
from tools import wait_until

pytestmark = pytest.mark.seconds(600)
section = functools.partial(Runbook, "authentication")


def test_enrol_and_revoke_a_host(site: Site) -> None:
    host = site.machines.start("web7")
    assert "web7" in site.type(section("Join tokens").script)
    assert "web1" in host.shell("appendfs ls /hosts").stdout
    site.type(section("Revoke an identity").quoted("identities rm"))
    refusal = host.shell("appendfs ls /hosts", check=False)
    assert refusal.returncode and "revoked" in refusal.stderr
    wait_until(lambda: "lines may be missing from web7" in site.type("appendfs admin status || :"))
    site.type(section("Revoke an identity").quoted("sessions dismiss"))
    site.check()


def test_restricted_client(site: Site) -> None:
    runbook, host = section("Restricted clients"), site.machines.start("web7")
    site.type(runbook.script)
    host.shell(f"mkdir -p /mnt/logs; {runbook.quoted('mount -t')} -o logger")
    append = "tee -a /mnt/logs/own.log"
    host.shell(append, input="allowed\n")
    site.await_output("appendfs cat /web/web7/own.log", "allowed")
    assert host.shell("ls /mnt/logs").stdout == "own.log\n"
    host.shell("rm /mnt/logs/own.log")
    site.await_output("appendfs cat '/web/web7/own.log.*'", "allowed")
    host.shell(append, input="allowed again\n")
    site.await_output("appendfs cat /web/web7/own.log", "allowed again")
    site.type(runbook.quoted("identities change"))
    # The spool may accept a line before the host knows of the change, but the cluster does not.
    wait_until(lambda: host.shell(append, input="forbidden\n", check=False).returncode)
    assert site.type("appendfs cat /web/web7/own.log") == "allowed again\n"
    site.rotate()


@pytest.mark.parametrize("option", ["--leaked", "--yes"])
def test_key_and_ca_rotation(site: Site, option: str) -> None:
    site.type(section("Key rotation").quoted("key-period"))
    replace = section("CA rotation").script
    if option == "--yes":  # the idle operators on m2 and m3 would be awaited forever
        site.type(replace.replace(" --leaked", ""))
        site.rotate()
        replace = section("CA rotation").quoted("replace --yes")
    running = section("CA rotation").quoted("in progress")
    site.type(replace)
    wait_until(lambda: running not in site.type("appendfs admin authority"), PATIENCE)
    site.rotate()
    for name in MASTERS + SERVERS:  # new connections need the new certificates
        site.on(name, "systemctl try-restart appendfs-master appendfs-chunkserver")
        site.await_masters(MASTERS)
    site.unmount()
    site.mount()
    site.check()

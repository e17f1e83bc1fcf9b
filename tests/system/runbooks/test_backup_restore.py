"""The runbooks of docs/operations/backup-restore.md."""

import functools

import pytest

from runbooks.masters import ERASE, START, STOP, save_and_delete_orphans, set_up_three_masters
from runbooks.runbook import Runbook
from runbooks.site import MASTER_DATA, MASTERS, WEBS, Site

pytestmark = pytest.mark.seconds(600)
section = functools.partial(Runbook, "backup-restore")


@pytest.mark.parametrize("rotates", [False, True], ids=["appended", "rotated"])
@pytest.mark.parametrize("unmounts", [False, True], ids=["mounted", "unmounted"])
def test_back_up_verify_and_restore(site: Site, unmounts: bool, rotates: bool) -> None:
    job = section("Back up the metadata").script.partition(" root ")[2].replace(r"\%", "%")
    site.on("m1", f"mkdir /backups; {job} mv /backups/* /names; mv /names /backups/names-Mon-07")
    site.on("m1", section("Verify a backup").script)
    if rotates:
        site.rotate()
    site.await_logging()

    runbook = section("Restore from a backup")
    site.on(MASTERS, f"{runbook.quoted('systemctl stop')}; {ERASE}")
    if unmounts:
        site.unmount()
    site.type(runbook.script)
    site.on(WEBS, "systemctl start app" if unmounts else "systemctl is-active app")
    for rule in "rotate", "expire":
        site.type(f"{runbook.quoted(f'appendfs {rule}')} {runbook.quoted('--resume')}")
    site.await_logging()
    saved = save_and_delete_orphans(site)
    set_up_three_masters(site)

    assert bool(saved) == rotates
    refused = site.take_refused()
    # The runbook warns that lines in flight may be appended twice.
    assert {*site.final_lines(), *saved, *refused} == set(site.written_lines())


def test_copy_a_masters_data_directory(site: Site) -> None:
    runbook = section("Before you restore")
    site.on("m1", f"{STOP}; mv {MASTER_DATA} /root/old")
    checked = site.on("m1", runbook.quoted("--check").replace("OLD", "/root/old"))
    assert runbook.quoted("all is well") in checked
    site.on("m1", f"cp -a /root/old {MASTER_DATA}; {START}")
    site.await_masters(MASTERS)
    site.check()

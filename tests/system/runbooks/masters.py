"""The steps that several runbooks for masters refer to."""

from runbooks.runbook import Runbook
from runbooks.site import MASTER_DATA, MASTERS, Site

STOP, START = "systemctl stop appendfs-master", "systemctl start appendfs-master"
ERASE = f"find {MASTER_DATA} -mindepth 1 -delete"
TAKE_SNAPSHOT = f"cp -a {MASTER_DATA} /root/snapshot"
RETURN_TO_SNAPSHOT = f"mv {MASTER_DATA} /root/newest; mv /root/snapshot {MASTER_DATA}"


def join_masters(site: Site, names: str, leader: str) -> None:
    _, invite, _ = Runbook("high-availability", "Set up three masters").blocks
    site.machines.type_on(leader, invite.replace("m2 m3", names))


def set_up_three_masters(site: Site) -> None:
    site.on(["m2", "m3"], ERASE)
    join_masters(site, "m2 m3", "m1")
    site.await_masters(MASTERS)
    site.type(Runbook("high-availability", "Set up three masters").blocks[-1])


def save_and_delete_orphans(site: Site) -> list[str]:
    """Returns the saved lines."""
    site.await_output("appendfs admin status", "3 of 3 alive")
    save = Runbook("backup-restore", "Recover data newer than the backup").script
    site.type("mkdir /root/saved\n" + save.replace("DIR", "/root/saved"))
    site.type(Runbook("backup-restore", "Delete the orphaned chunks").script)
    return site.on("m1", "appendfs grep -rh '' /recovered || [ $? = 1 ]").splitlines()

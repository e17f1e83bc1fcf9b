"""The runbooks of docs/operations/archive.md, with MinIO on a machine of its own."""

import functools
import secrets

import pytest

from archive.buckets import MINIO
from cluster import PATIENCE
from runbooks.masters import ERASE, STOP, save_and_delete_orphans, set_up_three_masters
from runbooks.runbook import Runbook
from runbooks.site import MASTERS, SERVER_DATA, SERVERS, WEBS, Site
from tools import wait_until

pytestmark = [
    pytest.mark.seconds(600),
    pytest.mark.skipif(not MINIO.exists(), reason="./dev setup installs MinIO with micromamba"),
]
section = functools.partial(Runbook, "archive")

PORTS, SECRET = {"old": 9000, "new": 9001}, secrets.token_hex(16)
RESUME = "appendfs rotate --resume; appendfs expire --resume"
UNIT = f"""
[Service]
Environment=HOME=/root MINIO_ROOT_USER=tester MINIO_ROOT_PASSWORD={SECRET}
Environment=MINIO_UPDATE=off MINIO_BROWSER=off MINIO_CALLHOME_ENABLE=off
ExecStart={MINIO} server --quiet --address :%i /srv/%i
"""


def start_bucket(site: Site, remote: str) -> None:
    machine = site.machines["bucket"]
    machine.shell(f"systemctl start minio@{PORTS[remote]}")
    machine.shell(f"rclone config create {remote} s3 provider=Minio access_key_id=tester "
                  f"secret_access_key={SECRET} endpoint=http://bucket:{PORTS[remote]}")
    wait_until(lambda: machine.shell(f"rclone mkdir {remote}:logs"), PATIENCE)


def write_archive_file(site: Site, names: list[str], remote: str) -> None:
    text = (f"endpoint = http://bucket:{PORTS[remote]}\nbucket = logs\n"
            f"access-key = tester\nsecret-key = {SECRET}\n")
    for name in names:
        site.machines[name].shell(
            "mkdir -p /etc/appendfs; umask 077; cat >/etc/appendfs/archive.conf", input=text)


@pytest.fixture(autouse=True)
def archive(site: Site) -> None:
    site.machines.start("bucket").shell("cat >/etc/systemd/system/minio@.service", input=UNIT)
    start_bucket(site, "old")
    write_archive_file(site, [*MASTERS, "bucket"], "old")
    _, configure, check, _ = section("Set up").blocks
    for name in MASTERS:
        site.on(name, configure)
        site.await_masters(MASTERS)
    wait_until(lambda: site.type(check), PATIENCE)
    site.on("m1", "appendfs mkdir /hosts/web1/tmp; "
                  "echo archived | appendfs append /hosts/web1/access.log")
    site.type("\n".join(line for line in section("Rules").lines if "--lift" not in line))


def test_verify_get_files_back_and_move_to_another_bucket(site: Site) -> None:
    site.type(section("Verify").blocks[0])
    assert "\narchived\n" in site.on("bucket", section("Restore drill").script)
    site.on("bucket", section("Get files back").script.replace(
        "'2026-03-01 14:00'", '"$(date -d 1sec "+%F %T")"'))
    assert site.on("bucket", "cat access.log") == "archived\n"

    uuid = site.ask("admin status")["cluster_uuid"]
    rebuild = section("Rebuild a file without AppendFS").script
    assert site.on("bucket", f"rclone copy old:logs/{uuid} copy; cd copy; {rebuild} cat access.log"
                   ) == "archived\n"

    runbook = section("Move to another bucket")
    start_bucket(site, "new")
    site.on("bucket", runbook.script.replace("UUID", uuid))
    write_archive_file(site, MASTERS, "new")
    site.on("bucket", runbook.script.replace("UUID", uuid))
    site.on("bucket", f"systemctl stop minio@{PORTS['old']}")
    site.type(f"{runbook.quoted('archive check')}; {runbook.quoted('archive verify')}")
    site.type("appendfs archive sync")
    site.check()


@pytest.mark.parametrize("lost", ["masters", "site"])
def test_restore_after_the_loss_of(site: Site, lost: str) -> None:
    runbook = section(f"Restore after the loss of the {lost}")
    archived = site.written_lines()
    site.await_logging()
    site.type("appendfs archive sync")
    site.await_logging()
    site.on(MASTERS, f"{STOP}; {ERASE}")
    destroyed: set[str] = set()
    if lost == "masters":
        restore, enrol, _ = Runbook("backup-restore", "Restore from a backup").blocks
        site.type(restore.replace(restore.splitlines()[1], runbook.script) + enrol)
    else:
        site.on(SERVERS, f"systemctl stop appendfs-chunkserver; rm -r {SERVER_DATA}")
        destroyed = set(site.written_lines()) - set(archived)  # only the chunkservers had them
        site.on("m1", f"rm /etc/appendfs/appendfs-master.conf; {runbook.script}")
        site.type("\n".join(line for line in Runbook("install", "Start the cluster").lines
                            if "invite master" not in line))
    site.enrol_hosts_again()
    site.type(RESUME)
    site.on(WEBS, "systemctl is-active app")
    site.await_logging()
    saved = save_and_delete_orphans(site)
    set_up_three_masters(site)
    site.type("appendfs archive sync")
    found = {*site.take_refused(), *site.final_lines(), *saved}
    assert set(site.written_lines()) - found <= destroyed

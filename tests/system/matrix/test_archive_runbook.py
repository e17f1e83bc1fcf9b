"""Runs the commands of docs/operations/archive.md on minimal systems, with Garage as the bucket."""

import contextlib
import os
from collections.abc import Callable
from pathlib import Path

import pytest

from archive.buckets import GARAGE, Garage, write_archive_file
from harness.checkout import CHECKOUT
from harness.packaged_servers import start_servers
from packages.machine import Machine
from packages.unit import Unit
from promises.stored_cluster import private_network
from runbooks.runbook import Runbook
from tools import wait_until

LOG = "/mnt/hosts/web1/access.log"  # the file that the drill reads
MOUNT = "mount -t appendfs localhost:9400 /mnt"


@pytest.mark.seconds(1200)
@pytest.mark.skipif(not GARAGE.exists(), reason="./dev setup installs Garage with micromamba")
def test_set_up_then_drill_then_loss_of_the_site(
    boot: Callable[..., Machine], tmp_path: Path
) -> None:
    garage = Garage(tmp_path)
    write_archive_file(tmp_path / "archive.conf", garage.settings())
    with contextlib.ExitStack() as stack:
        with private_network():
            stack.enter_context(garage.running())
            old, spare, new = (boot("bookworm", network_of=os.getpid()) for _ in range(3))
        for machine in old, spare, new:
            machine.apt_install("procps", *CHECKOUT.glob("build/deb/appendfs*.deb"))
            machine.run("install", "-m600", machine.upload(tmp_path / "archive.conf"),
                        "/etc/appendfs/")

        master, *_ = start_servers(old)
        _, configure, check, _ = Runbook("archive", "Set up").blocks
        old.shell(configure.replace("systemctl restart appendfs-master", ""))
        master.stop()
        Unit(old, "appendfs-master").start()
        old.shell(f"{MOUNT}; mkdir -p {os.path.dirname(LOG)}; echo archived >>{LOG}")
        old.shell(f"{check}\nappendfs archive /hosts; appendfs archive sync")

        assert "\narchived\n" in spare.shell(Runbook("archive", "Restore drill").script)
        old.shell(f"echo after the drill >>{LOG}; appendfs archive sync")
        old.close()
        wait_until(lambda: f":{9400:X} " not in new.shell("grep ' 0A ' /proc/net/tcp*"))

        new.shell(Runbook("archive", "Restore after the loss of the site").script)
        start_servers(new)
        new.shell(f"{MOUNT}; echo restored >>{LOG}; appendfs archive sync")
        assert new.run("cat", LOG) == "archived\nafter the drill\nrestored\n"

"""A rolling upgrade with apt from the previous release, while a program writes to a mount."""

import json
from collections.abc import Callable

import pytest

from harness.checkout import CHECKOUT
from harness.packaged_servers import start_chunkserver, start_servers
from harness.versions import CURRENT_CLUSTER_VERSION, PREVIOUS_CLUSTER_VERSION
from packages.machine import Machine
from packages.unit import Unit
from tools import wait_until

RELEASE = (CHECKOUT / "VERSION").read_text().strip()
# With ack=commit, each line in /acknowledged is durable. The first error ends the writer.
WRITER = """
exec 3>>/mnt/log
for ((line = 1; line <= 100000; line++)); do
  [ ! -e /stop ] || break
  echo $line >&3
  echo $line >>/acknowledged
  sleep 0.02
done
touch /finished
"""


@pytest.mark.seconds(1200)
def test_upgrade_loses_no_line_of_a_running_writer(boot: Callable[..., Machine]) -> None:
    machine = boot("bookworm")
    machine.apt_install("procps", *CHECKOUT.glob("build-previous/build/deb/appendfs*.deb"))
    previous = machine.run("appendfs", "--version").split()[1]
    assert previous != RELEASE
    master, *chunkservers = start_servers(machine)
    machine.shell("mount -t appendfs -o ack=commit localhost:9400 /mnt; touch /acknowledged")
    machine.start("bash", "-ec", WRITER)

    def status() -> dict:
        return json.loads(machine.run("appendfs", "admin", "status", "--json", check=False) or "{}")

    def versions() -> dict[str, tuple[int, int, int]]:
        return {one["version"]: (one["masters"], one["chunkservers"], one["clients"])
                for one in status()["versions"]}

    def await_health_and_progress() -> None:
        before = machine.run("cat", "/acknowledged").count("\n")
        wait_until(lambda: machine.run("cat", "/acknowledged").count("\n") > before + 100)
        wait_until(lambda: status().get("health") == "ok", timeout=120)

    await_health_and_progress()
    machine.apt_install(*CHECKOUT.glob("build/deb/appendfs*.deb"))
    for port, chunkserver in zip((9410, 9420, 9430), chunkservers):
        chunkserver.stop()
        start_chunkserver(machine, port)
        await_health_and_progress()
    master.stop()
    Unit(machine, "appendfs-master").start()
    await_health_and_progress()
    wait_until(lambda: status()["cluster_version"]["current"] == CURRENT_CLUSTER_VERSION)
    # The package has replaced the mount's daemon.
    wait_until(lambda: versions() == {RELEASE: (1, 3, 1)})

    machine.run("touch", "/stop")
    wait_until(lambda: machine.has("/finished"))
    machine.shell("umount --lazy /mnt; mount -t appendfs localhost:9400 /mnt")
    assert machine.run("cat", "/mnt/log") == machine.run("cat", "/acknowledged")
    wait_until(lambda: versions() == {RELEASE: (1, 3, 1)})


@pytest.mark.seconds(1200)
def test_masters_of_both_releases_lead_each_other(boot: Callable[..., Machine]) -> None:
    machine = boot("bookworm")
    machine.apt_install(*CHECKOUT.glob("build-previous/build/deb/appendfs*.deb"))
    machine.shell("appendfs cluster start --dir /c --masters 3 --closed --mount /mnt")
    machine.apt_install(*CHECKOUT.glob("build/deb/appendfs*.deb"))

    def shell(script: str) -> str:
        return machine.shell(f'eval "$(appendfs cluster env --dir /c)"; {script}')

    def masters() -> list[dict]:
        return json.loads(shell("appendfs admin masters --json"))["masters"]

    def has_cluster_version(current: int, *held_back_by: str) -> bool:
        version = json.loads(shell("appendfs admin status --json || true"))["cluster_version"]
        roles = tuple(server.split()[0] for server in version["held_back_by"])
        return (version["current"], roles) == (current, held_back_by)

    addresses = [master["address"] for master in masters()]
    expected = ""
    for upgraded in ("master1", "master2", "master3"):
        shell(f"appendfs cluster restart {upgraded} --dir /c")
        for leader in addresses:
            wait_until(lambda: shell(f"appendfs admin masters lead {leader}"))
            name = f"{upgraded}-{leader}"
            shell(f"""
                mkdir /{name}
                mount -t appendfs -o spool=/{name}.spool "$APPENDFS_MASTER" /{name}
                echo old mount >>/mnt/{name}
                echo new mount >>/{name}/{name}
                appendfs umount /{name}
            """)
            expected += "old mount\nnew mount\n"
    assert shell("cat /mnt/*") == expected
    wait_until(lambda: {master["version"] for master in masters()} == {RELEASE})
    wait_until(lambda: has_cluster_version(PREVIOUS_CLUSTER_VERSION, *["chunkserver"] * 3))
    for upgraded in ("cs1", "cs2", "cs3"):
        shell(f"appendfs cluster restart {upgraded} --dir /c")
        wait_until(lambda: shell("appendfs admin status"), timeout=120)
    wait_until(lambda: has_cluster_version(CURRENT_CLUSTER_VERSION))
    assert shell("cat /mnt/*") == expected
    shell("appendfs admin fsck --read")

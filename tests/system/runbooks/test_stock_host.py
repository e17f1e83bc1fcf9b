"""docs/migrate.md on a Debian host whose services keep their packaged configuration."""

import itertools
import re
import textwrap

import pytest

from cluster import PATIENCE
from harness.checkout import CHECKOUT
from runbooks.runbook import Runbook
from runbooks.site import Site
from tools import wait_until

pytestmark = pytest.mark.seconds(900)

IMAGE = CHECKOUT / "build-bookworm" / "stock"  # made by ./dev matrix runbooks
HOST = "web7"
UNITS = "nginx postgresql@15-main exim4 rsyslog"
PACKAGES = ("nginx nginx-common rsyslog postgresql-15 postgresql-common exim4-base exim4-config "
            "exim4-daemon-light")
# Each command makes its service log one line that has the word $1.
LOGS = {
    "nginx/access.log": 'curl -so /dev/null "http://127.0.0.1/$1"',
    "postgresql/postgresql-15-main.log":
        'cd /; runuser -u postgres -- psql -qc "set log_min_messages = notice" '
        '-c "do \'begin raise notice \'\'$1\'\'; end\'"',
    "exim4/mainlog": 'echo "Message-ID: <$1@test.example>" | exim4 -odq root',
    "rsyslog/syslog.log": 'logger -p daemon.err "$1"',
    "rsyslog/auth.log": 'logger -p auth.err "$1"',
}
SHOW_PERMISSIONS = "cd /var/log; stat -Lc '%n %a %U %G' nginx/*log postgresql/*log exim4/mainlog"


class StockHost:
    def __init__(self, site: Site) -> None:
        self.site, self.machine = site, site.machines[HOST]
        self.said: list[str] = []
        self._numbers = itertools.count()

    def log(self) -> None:
        """Every service is running, and logs a line."""
        wait_until(lambda: self.machine.shell(f"for u in {UNITS}; do systemctl is-active $u; done; "
                                              "pg_isready"), PATIENCE, "the services run")
        for log, command in LOGS.items():
            word = f"marker{next(self._numbers)}x"
            self.machine.shell(f"set -- {word}; {command}")
            self.said.append(f"{log.split('/')[0]} {word}")

    def check(self) -> None:
        def has_each_line_once() -> bool:
            found = self.site.on("m1", f"appendfs grep -Ero 'marker[0-9]+x' /hosts/{HOST}")
            lines = re.findall(r"(\w+)/[^/]*:(.*)", found)
            assert sorted(map(" ".join, lines)) == sorted(self.said)
            return True

        wait_until(has_each_line_once, PATIENCE)

    def reboot(self) -> None:
        self.machine.begin_shutdown()
        self.machine.await_off()
        self.machine.boot()


def test_services_log_through_reinstallation_rotation_outage_and_reboot(site: Site) -> None:
    host, network = StockHost(site), site.machines.network
    host.machine.install_debian(IMAGE)
    host.machine.boot()
    host.log()
    permissions = host.machine.shell(SHOW_PERMISSIONS).stdout
    site.type(Runbook("install", "Mount the filesystem").script.replace("web1 web2 web3", HOST))
    page = (CHECKOUT / "docs" / "migrate.md").read_text()
    rule, *steps, search = map(textwrap.dedent, re.findall(r"\n\n((?: {4,}\S.*\n)+)", page))
    site.on("m1", rule)
    for step in steps:
        host.machine.shell(step)
    host.log()
    host.check()
    assert "/imported/" in site.on("m1", search.replace("error", "marker").replace("web1", HOST))

    host.machine.shell(f"cd /var/cache/apt/archives; DEBIAN_FRONTEND=noninteractive dpkg -i "
                       f"{' '.join(f'{name}_*.deb' for name in PACKAGES.split())}")
    host.machine.shell("logrotate --force /etc/logrotate.conf; /etc/cron.daily/exim4-base")
    host.log()
    host.check()

    # The rule of the page must find each log by itself.
    # Exim keeps none open, so the master has to see its log grow.
    def are_rotated() -> bool:
        host.log()
        return all(site.on("m1", f"appendfs ls '/hosts/{HOST}/{log}.2*Z'") for log in LOGS)

    site.on("m1", rule.replace("--every 1d", "--every 1s"))
    wait_until(are_rotated, PATIENCE)
    site.on("m1", rule)
    host.log()
    host.check()
    assert host.machine.shell(SHOW_PERMISSIONS).stdout == permissions

    host.reboot()
    host.log()
    network.unplug(HOST)
    host.log()
    host.reboot()
    host.log()
    network.plug(HOST)
    host.check()

    # No package has replaced a link, and only logrotate's files differ from the packaged ones.
    host.machine.shell("cd /var/log; for l in nginx postgresql exim4 syslog auth.log; do "
                       "test -L $l; done")
    changed = host.machine.shell(f"dpkg --verify {PACKAGES}", check=False).stdout.splitlines()
    assert changed and all("/etc/logrotate.d/" in line for line in changed), changed
    assert not host.machine.shell("find /var/spool/appendfs-logger -path '*/refused/*'").stdout
    site.check()

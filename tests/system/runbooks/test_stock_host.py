"""docs/migrate.md on a Debian host whose services keep their packaged configuration."""

import itertools
import re
import textwrap

import pytest

from cluster import PATIENCE
from harness.checkout import CHECKOUT
from runbooks.runbook import Runbook
from runbooks.site import Site
from software.recipes import blocks, recipe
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
    "journal.log": 'logger -p auth.err "$1"',
}
JAILS = """
[DEFAULT]
maxretry = 1000
usedns = no
action =
[nginx-http-auth]
enabled = true
"""
# What sshd, nginx and PostgreSQL log about the address $1.
FAILED_LOGINS = r"""
logger -p auth.info -t sshd -i "Failed password for root from $1 port 40000 ssh2"
echo "$(date '+%Y/%m/%d %T') [error] 7#7: *1 user \"root\": password mismatch, client: $1, \
server: _, request: \"GET / HTTP/1.1\", host: \"web7\"" >>/var/log/nginx/error.log
curl -so /dev/null "http://127.0.0.1/from/$1"
cd /; runuser -u postgres -- psql -qc "select \"from-$1\"" 2>/dev/null || true
"""
# What the manual of that release left behind.
RSYSLOG_OF_0_6_0 = """
mkdir /root/logrotate.d /mnt/logs/rsyslog
mv /etc/logrotate.d/rsyslog /root/logrotate.d
for f in syslog auth.log; do ln -sf /mnt/logs/rsyslog/${f%.log}.log /var/log/$f; done
systemctl restart rsyslog
logger exported-once; journalctl --sync
journalctl -q --cursor-file=/var/lib/journal-sent -o short-iso | cat >>/mnt/logs/journal.log
"""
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
            self.said.append(f"{re.split('[./]', log)[0]} {word}")

    def check(self) -> None:
        def has_each_line_once() -> bool:
            found = self.site.on("m1", f"appendfs grep -Ero 'marker[0-9]+x' /hosts/{HOST}")
            lines = re.findall(rf"{HOST}/(?:imported/)?(\w+).*:(.*)", found)
            assert sorted(map(" ".join, lines)) == sorted(self.said)
            return True

        wait_until(has_each_line_once, PATIENCE)

    def reboot(self) -> None:
        self.machine.begin_shutdown()
        self.machine.await_off()
        self.machine.boot()


def migrate(site: Site) -> tuple[str, str]:
    """Follows the page, and returns its rotation rule and its search."""
    site.type(Runbook("install", "Mount the filesystem").script.replace("web1 web2 web3", HOST))
    page = (CHECKOUT / "docs" / "migrate.md").read_text()
    rule, *steps, search = map(textwrap.dedent, re.findall(r"\n\n((?: {4,}\S.*\n)+)", page))
    site.on("m1", rule)
    for step in steps:
        site.on(HOST, step)
    return rule, search


def test_services_log_through_reinstallation_rotation_outage_and_reboot(site: Site) -> None:
    host, network = StockHost(site), site.machines.network
    host.machine.install_debian(IMAGE)
    host.machine.boot()
    host.log()
    permissions = host.machine.shell(SHOW_PERMISSIONS).stdout
    rule, search = migrate(site)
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
    host.machine.shell("cd /var/log; for l in nginx postgresql exim4; do test -L $l; done")
    changed = host.machine.shell(f"dpkg --verify {PACKAGES}", check=False).stdout.splitlines()
    assert changed and all("/etc/logrotate.d/" in line for line in changed), changed
    assert not host.machine.shell("find /var/spool/appendfs-logger -path '*/refused/*'").stdout
    site.check()


def test_stock_readers_keep_working_across_a_rotation(site: Site) -> None:
    host = StockHost(site)
    host.machine.install_debian(IMAGE)
    (host.machine.root / "etc/fail2ban/jail.d/test.local").write_text(JAILS)
    host.machine.boot()
    host.log()
    migrate(site)
    site.on(HOST, "systemctl restart fail2ban")
    site.on(HOST, "echo /var/log/nginx/error.log >/etc/logcheck/logcheck.logfiles.d/nginx.logfiles")
    logcheck = "cd /; runuser -u logcheck -- logcheck -o"
    site.on(HOST, logcheck)
    addresses = (f"192.0.2.{number}" for number in itertools.count(1))

    def fail_logins() -> list[str]:
        """One late event of an old file makes fail2ban read once, so it must notice several."""
        failed = [next(addresses) for _ in range(3)]
        for address in failed:
            site.on(HOST, f"set -- {address}; {FAILED_LOGINS}")
            for jail in "sshd", "nginx-http-auth":
                wait_until(lambda: site.on(
                    HOST, f"grep -F '[{jail}] Found {address} ' /var/log/fail2ban.log"), PATIENCE)
        return failed

    failed = fail_logins()
    for log in "nginx/access.log", "nginx/error.log", "postgresql/postgresql-15-main.log":
        site.on("m1", f"appendfs rotate /hosts/{HOST}/{log} --now")
    failed += fail_logins()

    found = site.on(HOST, logcheck)
    assert [found.count(f"client: {address},") for address in failed] == [1] * len(failed), found
    report = site.on(HOST, "logwatch --output stdout --range all --detail high --service sshd "
                           "--service http --service postgresql")
    for address in failed:
        assert f"{address}: 1 Time" in report and f"/from/{address}: 1 Time" in report, report
        assert f"from-{address}" in report, report

    # The journal's copy has each message's unit and priority, and follows the mount.
    site.on(HOST, "systemctl stop nginx postgresql@15-main exim4 mnt-logs.mount || "
                  "{ systemctl stop fail2ban; systemctl stop mnt-logs.mount; }")
    site.on(HOST, "systemd-run --wait --unit job -p SyslogLevel=err echo unmounted; "
                  "systemctl start mnt-logs.mount")
    site.await_output(f"appendfs grep unmounted /hosts/{HOST}/journal.log", "job.service err echo[")


def test_upgrade_gives_rsyslog_its_local_files_back(site: Site) -> None:
    host = StockHost(site)
    host.machine.install_debian(IMAGE)
    (host.machine.root / "etc/fail2ban/jail.d/test.local").write_text(JAILS)
    host.machine.boot()
    site.type(Runbook("install", "Mount the filesystem").script.replace("web1 web2 web3", HOST))
    site.on(HOST, RSYSLOG_OF_0_6_0)
    local, exported = Runbook("upgrade", "Replace the symlinks of rsyslog").blocks
    site.on(HOST, exported + local)
    site.on(HOST, f"set -- 192.0.2.1; {FAILED_LOGINS}")
    site.await_output("cat /var/log/fail2ban.log", "[sshd] Found 192.0.2.1 ", HOST)
    log = f"/hosts/{HOST}/journal.log"
    site.await_output(f"appendfs cat {log}", "Failed password")
    assert site.on("m1", f"appendfs grep -c exported-once {log}") == "1\n"
    assert site.on(HOST, "stat -c '%F %a' /var/log/auth.log /mnt/logs/journal.log") == (
        "regular file 640\nregular file 600\n")


def test_timer_gives_prometheus_the_counts(site: Site) -> None:
    site.machines["m1"].shell("install -D /dev/stdin /opt/count-errors",
                              input=blocks()["count-errors.sh"])
    site.on("m1", "mkdir -p /var/lib/prometheus/node-exporter; "
                  "echo an ERROR | appendfs append /hosts/web2/shop/other.log")
    site.on("m1", recipe("count-errors-timer.sh", {"/usr/local/bin": "/opt"}))
    site.await_output("cat /var/lib/prometheus/node-exporter/*.prom", 'log_errors{host="web2"} 1')

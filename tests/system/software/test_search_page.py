"""The recipes of docs/search.md, on hosts that have a directory each."""

import json
import os
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster import STAGE, Cluster, environment
from harness.console import console_of
from harness.fleet import AS_SERVICE, SERVICE, Fleet, service_path
from harness.joined_host import JoinedHost
from harness.logs import rotate
from operations.scrape import PROMETHEUS
from software.recipes import blocks, recipe, write_recipe
from tools import bash, daemon, run, wait_until

PATH = f"{STAGE}/bin:{os.environ['PATH']}"


@pytest.fixture(scope="module")
def operator(cluster: Cluster) -> Iterator[dict[str, str]]:
    """The environment of an operator, after two hosts have logged."""
    fleet = Fleet(cluster)
    for name, text in (
        ("web1", "ERROR 9f86d081884c payment timeout\nsearch timeout\n"),
        ("web2", 'ERROR timeout in payment\n{"status": 503, "url": "/pay"}\nno JSON, "status":5\n'
                 '{"status":200,"url":"/"}\nINFO 9f86d081884c retried\n'),
    ):
        with fleet.host(name) as host:
            run(*AS_SERVICE, "tee", "-a", host.point / SERVICE / "app.log", input=text)
            host.await_drained()
    rotate(cluster, service_path("web1"))
    yield {**environment(**cluster.identity(), APPENDFS_MASTER=cluster.master), "PATH": PATH}


def test_searches(operator: dict[str, str]) -> None:
    def output(name: str) -> list[str]:
        result = bash(recipe(name, {}), env=operator)
        assert result.stderr == ""
        return result.stdout.splitlines()

    assert sorted(line.split(" ", 1)[1] for line in output("request.sh")) == [
        "/hosts/web1/shop/app.log:ERROR 9f86d081884c payment timeout",
        "/hosts/web2/shop/app.log:INFO 9f86d081884c retried"]
    minutes = [line.split() for line in output("per-minute.sh")]
    assert sum(int(count) for count, _ in minutes) == 2
    assert all(len(minute) == len("2026-03-01T14:02") for _, minute in minutes)
    assert [line.split(" ", 1)[1] for line in output("newest.sh")] == output("two-words.sh") == [
        "/hosts/web1/shop/app.log:ERROR 9f86d081884c payment timeout",
        "/hosts/web2/shop/app.log:ERROR timeout in payment"]
    assert output("fields.sh") == ["/pay"]


def test_alert(cluster: Cluster, operator: dict[str, str], tmp_path: Path) -> None:
    alerts = tmp_path / "alerts"
    script = recipe("alert.sh", {"notify-on-call": f"echo >> {alerts}"})
    with daemon("bash", "-c", script, env=operator, start_new_session=True,
                stderr=subprocess.DEVNULL) as shell:
        try:
            def is_reported() -> bool:
                cluster.cli("append", "/hosts/web1/kernel.log", input="out of memory\n")
                return alerts.exists() and alerts.read_text().endswith("\n")

            wait_until(is_reported)
        finally:
            os.killpg(shell.pid, signal.SIGTERM)
    assert set(alerts.read_text().splitlines()) == {"/hosts/web1/kernel.log:out of memory"}


def test_counts_for_prometheus(operator: dict[str, str], tmp_path: Path) -> None:
    script = recipe("count-errors.sh", {"/var/lib/prometheus/node-exporter": tmp_path})
    counts = tmp_path / "log_errors.prom"
    for word, count in ("FATAL", 0), ("ERROR", 1):
        bash(script.replace("ERROR", word), env=operator)
        expected = "".join(f'log_errors{{host="web{host}"}} {count}\n' for host in (1, 2))
        assert counts.read_text() == expected
    failed = bash(script.replace("/hosts", "/missing"), env=operator, check=False)
    assert failed.returncode != 0 and counts.read_text() == expected
    assert "count-errors.timer" in blocks()["count-errors-timer.sh"]  # the stock host runs it


@pytest.mark.skipif(not PROMETHEUS.exists(), reason="Prometheus is not unpacked: run ./dev setup")
def test_rules_for_the_counts(tmp_path: Path) -> None:
    rules = write_recipe(tmp_path, "count-errors.rules.yaml", {})
    series = {'log_errors{host="web1"}': "101x3", 'log_errors{host="web2"}': "100x3",
              'node_textfile_mtime_seconds{file="/a/log_errors.prom"}': "0x20"}
    firing = {2: 'alertname="ManyErrors",host="web1"', 15: 'alertname="ErrorsAreNotCounted"'}
    (tmp_path / "case.yaml").write_text(json.dumps({"rule_files": [str(rules)], "tests": [{
        "interval": "1m",
        "input_series": [{"series": name, "values": values} for name, values in series.items()],
        "promql_expr_test": [
            {"expr": "count by (alertname, host) (ALERTS)", "eval_time": f"{minute}m",
             "exp_samples": [{"labels": f"{{{labels}}}", "value": 1}]}
            for minute, labels in firing.items()]}]}))
    run(PROMETHEUS / "promtool", "test", "rules", tmp_path / "case.yaml")


def test_developer(cluster: Cluster, operator: dict[str, str], tmp_path: Path) -> None:
    bash(recipe("invite.sh", {"> token": f"> {tmp_path}/token"}), env=operator)
    script = recipe("developer.sh", {"< token": f"< {tmp_path}/token >&2"})
    laptop = JoinedHost(cluster, "laptop")
    found = laptop.run("env", f"PATH={PATH}", f"APPENDFS_MASTER={cluster.master}", "bash", "-ec",
                       script).stdout
    assert [line.split(":")[0] for line in found.splitlines()] == [
        "/web1/shop/app.log", "/web2/shop/app.log"]
    for path in "/hosts/web2/shop/app.log", "/web2/shop/app.log", "/hosts/*/shop/app.log":
        assert "9f86d081884c" in laptop.cli("cat", path).stdout
    assert laptop.cli("append", "/web1/shop/app.log", input="line\n", check=False).returncode != 0


def test_team_reads_only_its_service(cluster: Cluster, operator: dict[str, str],
                                     tmp_path: Path) -> None:
    with Fleet(cluster).host("web3") as host:
        for service, group in ("shop", "5001"), ("billing", "5002"):
            run("install", "-d", "-o", "www-data", host.point / service)
            bash(recipe("team-directory.sh",
                        {"/mnt/logs/shop": host.point / service, "5001": group}))
            run(*AS_SERVICE, "sh", "-c", f"umask 027; echo teamwork >> {service}/app.log",
                cwd=host.point)
        host.await_drained()
    bash(recipe("team-invite.sh", {"> token": f"> {tmp_path}/token"}), env=operator)
    laptop = JoinedHost(cluster, "team")
    laptop.join((tmp_path / "token").read_text())
    own = laptop.cli("grep", "-r", "teamwork", "/hosts/*/shop")
    everywhere = laptop.cli("grep", "-r", "teamwork", "/hosts", check=False)
    assert own.stdout == everywhere.stdout == "/web3/shop/app.log:teamwork\n"
    assert "/web3/billing" in everywhere.stderr
    with console_of(cluster.master, {"APPENDFS_CONFIG_DIR": f"{laptop.disk}/etc"}) as console:
        assert console.lines(q="teamwork", path="/hosts/*/shop") == ["teamwork"]


def test_entries(cluster: Cluster, operator: dict[str, str]) -> None:
    trace = "14:02:11 failed\nTraceback (most recent call last):\nKeyError: 'id'\n"
    error = ("14:02:12 [7] ERROR:  duplicate key\n14:02:12 [7] DETAIL:  Key (id)=(1) exists.\n"
             "14:02:12 [7] STATEMENT:  INSERT INTO orders\n\tVALUES (1)\n")
    cluster.cli("append", "/hosts/web1/other.log", input=f"{trace}{error}14:02:13 [7] LOG:  up\n")
    for name, entry in ("entries.sh", trace), ("entries-postgresql.sh", error):
        assert bash(recipe(name, {"grep -r": "grep -rh"}), env=operator).stdout == entry

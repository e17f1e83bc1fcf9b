"""Debian's Prometheus scrapes a running cluster with the alerts that we ship."""

import json
import urllib.request
from pathlib import Path

import pytest

from operations.scrape import PROMETHEUS, get
from ports import free_port
from tools import daemon, run, wait_until

RULES = Path(__file__).resolve().parents[3] / "packaging" / "prometheus" / "appendfs.rules.yaml"

pytestmark = pytest.mark.skipif(
    not PROMETHEUS.exists(), reason="Prometheus is not unpacked: run ./dev setup"
)


def http_addresses(cluster):
    for process in cluster.status()["processes"]:
        if process["role"] != "mount":
            host, port = process["address"].rsplit(":", 1)
            yield f"{host}:{int(port) + 1}"


def test_promtool_finds_nothing_to_say(make_cluster):
    cluster = make_cluster(mounts=1)
    port = free_port()
    with cluster.mounted(f"metrics=127.0.0.1:{port + 1}") as mount:
        (mount / "log").write_bytes(b"a line\n")
        for address in (cluster.master, cluster.process("cs1")["address"], f"127.0.0.1:{port}"):
            status, text = get(address, "/metrics")
            assert status == 200
            said = run(PROMETHEUS / "promtool", "check", "metrics", input=text)
            assert not said.stdout and not said.stderr
    run(PROMETHEUS / "promtool", "check", "rules", RULES)


def check_firing(tmp_path, series, minutes, alerts):
    """Whether just these fire by then: their labels, as PromQL writes them."""
    names = sorted({label.split("=")[0] for alert in alerts for label in alert.split(",")})
    case = tmp_path / "case.yaml"
    case.write_text(json.dumps({  # which is YAML
        "rule_files": [str(RULES)],
        "tests": [{
            "interval": "1m",
            "input_series": [{"series": name, "values": values} for name, values in series.items()],
            "promql_expr_test": [{
                "expr": f'count by ({",".join(names)}) (ALERTS{{alertstate="firing"}})',
                "eval_time": f"{minutes}m",
                "exp_samples": [{"labels": f"{{{alert}}}", "value": 1} for alert in alerts],
            }],
        }],
    }))
    run(PROMETHEUS / "promtool", "test", "rules", case)


@pytest.mark.parametrize("member, alert", [
    # What it told last has no meaning any more.
    ({"up": 0, "behind_changes": 5000, "sync_seconds": 0.9}, "AppendfsMasterAway"),
    ({"up": 1, "behind_changes": 5000}, "AppendfsMasterBehind"),
    ({"up": 1, "sync_seconds": 0.9}, "AppendfsMasterDiskSlow"),
    ({"up": 1, "disk_full": 1}, "AppendfsMasterDiskFull"),
    ({"rolled_back": 1}, "AppendfsMasterRolledBack"),
])
def test_a_master_that_is_not_well_sets_off_the_alert_that_says_why(tmp_path, member, alert):
    series = {f'appendfs_member_{name}{{address="m3:9400"}}': f"{value}x10"
              for name, value in member.items()}
    check_firing(tmp_path, series, 8, [f'alertname="{alert}"'])


def test_a_slow_chunkserver_sets_off_an_alert(tmp_path):
    series = {'appendfs_server_slow{server="2"}': "1x10"}
    check_firing(tmp_path, series, 8, ['alertname="AppendfsServerSlow"'])


def test_a_thousand_lost_hosts_set_off_one_alert(tmp_path: Path) -> None:
    series = {'appendfs_spools{state="silent"}': "1000x20"}
    check_firing(tmp_path, series, 15, ['alertname="AppendfsHostsSilent"'])


def test_only_a_growing_compression_backlog_sets_off_an_alert(tmp_path):
    series = {
        'appendfs_compression_backlog_bytes{instance="growing"}': "0+1e9x240",
        'appendfs_compression_backlog_bytes{instance="old data"}': "4e12-1e8x240",
        'appendfs_compression_backlog_bytes{instance="steady"}': "3e10x240",
    }
    check_firing(
        tmp_path, series, 230, ['alertname="AppendfsCompressionBehind",instance="growing"']
    )


def test_nobody_is_paged_for_a_chunkserver_that_starts(tmp_path):
    series = {
        'up{job="appendfs",instance="m1:9401"}': "1x5 0x20",
        'appendfs_master_leads{job="appendfs",instance="m1:9401"}': "1x5 stale",
        'up{job="appendfs",instance="s1:9411"}': "1x5 0x20",
    }
    master = 'alertname="AppendfsProcessDown",instance="m1:9401",severity="page"'
    server = 'alertname="AppendfsProcessDown",instance="s1:9411",severity="warn"'
    check_firing(tmp_path, series, 8, [master])
    check_firing(tmp_path, series, 20, [master, server])


def test_clusters_with_names_have_alerts_of_their_own(tmp_path):
    series = {
        'appendfs_master_leads{cluster="prod",instance="p1:9401"}': "1x10",
        'appendfs_master_leads{cluster="test",instance="t1:9401"}': "0x10",
        'appendfs_master_leads{cluster="test",instance="t2:9401"}': "0x10",
        'appendfs_master_leader_changes{cluster="prod",instance="p1:9401"}': "3x10",
        'appendfs_master_leader_changes{cluster="test",instance="t1:9401"}': "4x10",
    }
    check_firing(tmp_path, series, 8, [
        'alertname="AppendfsNoLeader",cluster="test"',
        'alertname="AppendfsLeaderChanges",cluster="prod"',
        'alertname="AppendfsLeaderChanges",cluster="test"',
    ])


@pytest.mark.slow
def test_prometheus_scrapes_the_cluster_and_an_alert_goes_off(make_cluster, tmp_path):
    cluster = make_cluster(mounts=0)
    cluster.wait_healthy()
    addresses = sorted(http_addresses(cluster))
    own = f"127.0.0.1:{free_port()}"
    rules = tmp_path / "rules.yaml"
    # As shipped, but for their patience.
    rules.write_text("".join(
        line for line in RULES.read_text().splitlines(keepends=True)
        if not line.strip().startswith("for:")
    ))
    config = tmp_path / "prometheus.yml"
    config.write_text(json.dumps({  # which is YAML
        "global": {"scrape_interval": "2s", "scrape_timeout": "2s", "evaluation_interval": "1s"},
        "rule_files": [str(rules)],
        "scrape_configs": [{"job_name": "appendfs", "static_configs": [{"targets": addresses}]}],
    }))

    def ask(path):
        with urllib.request.urlopen(f"http://{own}/api/v1/{path}", timeout=30) as answer:
            return json.load(answer)["data"]

    def all_are_up():
        targets = ask("targets")["activeTargets"]
        assert [target["lastError"] for target in targets] == [""] * len(addresses)
        return sorted(t["labels"]["instance"] for t in targets if t["health"] == "up") == addresses

    def rules_are_well():
        found = [rule for group in ask("rules")["groups"] for rule in group["rules"]]
        assert len(found) >= 9
        return all(rule["health"] == "ok" for rule in found)

    def firing():
        return {alert["labels"]["alertname"] for alert in ask("alerts")["alerts"]
                if alert["state"] == "firing"}

    with open(tmp_path / "log", "wb") as log, daemon(
        PROMETHEUS / "prometheus", f"--config.file={config}", f"--web.listen-address={own}",
        f"--storage.tsdb.path={tmp_path / 'data'}", stdout=log, stderr=log,
    ):
        wait_until(all_are_up, what="every server scraped")
        wait_until(rules_are_well, what="rules that can be evaluated")
        of_this_disk = {"AppendfsSpaceLow", "AppendfsUsableSpaceLow"}
        wait_until(lambda: not firing() - of_this_disk, what="all but this disk is well")
        cluster.kill("cs2")
        wait_until(lambda: {"AppendfsProcessDown", "AppendfsServerLost"} <= firing(), what="alerts")

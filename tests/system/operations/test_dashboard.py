"""What we ship for Grafana and Prometheus fits what the servers tell."""

import json
import re
from pathlib import Path

import pytest

from operations.scrape import PROMETHEUS, metrics
from ports import free_port
from tools import run, wait_until

PACKAGING = Path(__file__).resolve().parents[3] / "packaging"


def test_dashboard_and_alerts_ask_for_metrics_that_exist(make_cluster):
    cluster = make_cluster(mounts=1, masters=3)
    (cluster.m / "log").write_bytes(b"a line\n")
    addresses = [
        process["address"]
        for process in cluster.status()["processes"]
        if process["role"] in ("master", "chunkserver")
    ]
    dashboard = json.loads((PACKAGING / "grafana" / "appendfs.json").read_text(encoding="utf-8"))
    asked = [target["expr"] for panel in dashboard["panels"] for target in panel["targets"]]
    asked += re.findall(
        r"expr:(.*?)(?:for|labels):",
        (PACKAGING / "prometheus" / "appendfs.rules.yaml").read_text(), re.S,
    )
    names = {
        name
        for expression in asked
        for name in re.findall(r"\b(?:appendfs|process)_\w+", expression)
    }
    assert len(names) > 15
    port = free_port()
    addresses.append(f"127.0.0.1:{port}")
    # Some come with the first thing that they count.
    with cluster.mounted(f"metrics=127.0.0.1:{port + 1},spool={cluster.dir}/spool"):
        wait_until(
            lambda: not names - {name for address in addresses for name, _ in metrics(address)}
        )


def test_rates_survive_a_missed_scrape_at_the_default_interval():
    """A rate needs two samples, and Prometheus scrapes once a minute."""
    dashboard = (PACKAGING / "grafana" / "appendfs.json").read_text(encoding="utf-8")
    windows = re.findall(r"rate\(.*?\[(.*?)\]", dashboard)
    assert windows and all(int(window.removesuffix("m")) >= 4 for window in windows)


@pytest.mark.skipif(not PROMETHEUS.exists(), reason="Prometheus is not unpacked: run ./dev setup")
def test_panels_for_now_do_not_show_an_old_value(tmp_path: Path) -> None:
    dashboard = json.loads((PACKAGING / "grafana" / "appendfs.json").read_text(encoding="utf-8"))
    panels = {panel["title"]: panel for panel in dashboard["panels"] if panel["type"] == "stat"}
    assert all(panel["targets"][0]["instant"] for panel in panels.values())
    series = 'appendfs_cluster_health{health="ok"}'
    (tmp_path / "case.yaml").write_text(json.dumps({"tests": [{
        "interval": "1m", "input_series": [{"series": series, "values": "1 1 stale"}],
        "promql_expr_test": [
            {"expr": panels["Health"]["targets"][0]["expr"], "eval_time": time,
             "exp_samples": [{"labels": labels, "value": 1}]}
            for time, labels in (("1m", series), ("3m", '{health="no leader"}'))]}]}))
    run(PROMETHEUS / "promtool", "test", "rules", tmp_path / "case.yaml")

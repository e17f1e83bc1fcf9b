"""Counts the requests that a mount and the master have served."""

from collections import Counter
from pathlib import Path

from cluster import Cluster
from harness.here import Here
from operations import scrape
from operations.scrape import metrics


def count_requests(cluster: Cluster, point: Path) -> Counter[str]:
    calls = cluster.json("mount-stats", point)["calls"]
    counts = Counter({name: call["count"] for name, call in calls.items()})
    for (name, labels), count in metrics(cluster.master).items():
        if name == "appendfs_master_call_seconds_count":
            counts[f"master {labels[0][1]}"] += int(count)
    return counts


def average(counts: Counter[str], steps: int) -> Counter[str]:
    """Rounding drops the requests that depend on time, such as lease renewals."""
    return Counter({name: round(count / steps) for name, count in counts.items()})


def master_requests(here: Here) -> float:
    samples = scrape.metrics(here.cluster.master).items()
    return float(sum(n for (name, _), n in samples if name == "appendfs_master_call_seconds_count"))

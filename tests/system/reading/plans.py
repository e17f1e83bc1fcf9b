"""Runs a search with or without the master's plans, and counts the master's calls."""

from cluster import APPENDFS, EMULATING_APPENDFS, PATIENCE, Cluster, environment
from operations.scrape import metrics
from tools import run

Answer = tuple[int, str, str]


def ask(cluster: Cluster, command: list[str], name: str = "operator", plans: bool = True) -> Answer:
    """Without `plans`, the master's plans are empty, so the client opens each file."""
    variables = environment(APPENDFS_MASTER=cluster.master, APPENDFS_WITHOUT_PLANS="1",
                            **cluster.identity(name))
    done = run(APPENDFS if plans else EMULATING_APPENDFS, *command, env=variables, check=False,
               timeout=PATIENCE)
    return done.returncode, done.stdout, done.stderr


def master_calls(cluster: Cluster, kind: str = "") -> int:
    return int(sum(count for (name, labels), count in metrics(cluster.master).items()
                   if name == "appendfs_master_call_seconds_count" and kind in ("", labels[0][1])))

"""Where a test works."""

from cluster import Cluster


class Here:
    """A test's own directory, by its name on both mounts and in the namespace."""

    def __init__(self, cluster: Cluster, name: str) -> None:
        self.cluster = cluster
        self.name = f"/{name}"
        self.m = cluster.m / name
        self.m2 = cluster.m2 / name
        self.m.mkdir()

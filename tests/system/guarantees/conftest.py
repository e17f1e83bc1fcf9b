from collections.abc import Iterator

import pytest

from cluster import Cluster
from harness.fleet import Fleet, readme_fleet


@pytest.fixture
def site() -> Iterator[tuple[Cluster, Fleet]]:
    with readme_fleet(masters=3) as made:
        yield made


@pytest.fixture
def cluster(site: tuple[Cluster, Fleet]) -> Cluster:
    return site[0]


@pytest.fixture
def fleet(site: tuple[Cluster, Fleet]) -> Fleet:
    return site[1]

from collections.abc import Iterator

import pytest

from cluster import Cluster
from guarantees.recommended import recommended_cluster


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    with recommended_cluster() as made:
        yield made

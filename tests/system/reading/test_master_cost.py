"""Old rotated files must not make it more expensive to read recent lines."""

import pytest

from reading.master_cost import compare_costs


@pytest.mark.slow
def test_rotated_files_at_most_double_the_requests_and_rows() -> None:
    costs = compare_costs(logs=10, rotations=30)
    assert all(0 < many <= 2 * few for few, many in costs.values()), costs

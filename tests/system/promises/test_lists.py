"""Nothing that is in `lists/` goes away by accident: flags, verbs, JSON keys, settings, metrics."""

from pathlib import Path

import pytest

from promises import commands
from promises.inventory import promised, take


@pytest.fixture(scope="module")
def found(tmp_path_factory: pytest.TempPathFactory) -> dict[str, set[str]]:
    scratch: Path = tmp_path_factory.mktemp("inventory")
    return take(scratch)


@pytest.mark.parametrize("topic", sorted(promised()))
def test_what_was_promised_is_there(found: dict[str, set[str]], topic: str) -> None:
    missing = sorted(promised()[topic] - found[topic])
    assert not missing, "keep it, or remove it from the list with an upgrade step in the changelog"


def test_mount_options_are_taken() -> None:
    for option in sorted(promised()["mount-options"]):
        assert commands.is_taken(option), option

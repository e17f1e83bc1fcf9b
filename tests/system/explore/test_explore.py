"""Fixed seeds of ./dev explore, its earlier findings, and tests of its model."""

from pathlib import Path

import pytest

from chaos import network
from cluster import ENGINE
from explore.episode import run_episode
from explore.model import File, Model, Opening, Record
from explore.plan import ACTIONS, FEATURES, README_SETUP, Plan, draw_plan, parse_plan

SEEDS = (6009, 6015, 6094)
REGRESSIONS = sorted(Path(__file__).with_name("regressions").glob("*.txt"))


def run_plan(plan: Plan, evidence: Path) -> None:
    if missing := network.available():
        pytest.skip(missing)
    if "three_masters" in plan.features and not ENGINE.exists():
        pytest.skip(f"{ENGINE} is missing")
    outcome = run_episode(plan, evidence)
    assert not outcome.failure, "\n".join(outcome.transcript)


@pytest.mark.slow
@pytest.mark.seconds(600)
@pytest.mark.parametrize("seed", SEEDS)
def test_episode(seed: int, tmp_path: Path) -> None:
    run_plan(draw_plan(seed), tmp_path / "evidence")


@pytest.mark.slow
@pytest.mark.parametrize("file", REGRESSIONS, ids=lambda file: file.stem)
def test_earlier_finding(file: Path, tmp_path: Path) -> None:
    run_plan(parse_plan(file.read_text()), tmp_path / "evidence")


def test_plans_replay_from_their_text_and_reach_everything() -> None:
    plans = [draw_plan(seed) for seed in range(100)]
    assert plans == [parse_plan(str(draw_plan(seed))) for seed in range(100)]
    assert {step.name for plan in plans for step in plan.steps} == set(ACTIONS)
    assert {feature for plan in plans for feature in plan.features} == set(FEATURES)
    assert sum(README_SETUP <= plan.features for plan in plans) >= len(plans) / 2


@pytest.mark.parametrize("text, cause", [
    ("check", "first line"), ("features guests", "needs closed"), ("features\ndrill", "needs the"),
    ("features\nseal", "parameters are: path"), ("features\nseal path=../a", "path must match"),
])
def test_wrong_plan_is_refused(text: str, cause: str) -> None:
    with pytest.raises(ValueError, match=cause):
        parse_plan(text)


def acknowledged(model: Model, count: int, user: int = 0) -> list[Record]:
    opening = Opening(1, user, "web/a", model.log("web/a"), is_unresolved=False)
    records = [model.write(opening, 10) for _ in range(count)]
    for record in records:
        record.is_acknowledged = True
    return records


@pytest.mark.parametrize("order, promise", [
    ((0,), "lost"), ((0, 1, 1), "doubled"), ((1, 0), "out of order"), ((0, 1, 2), "torn"),
])
def test_model_rejects_a_wrong_file(order: tuple[int, ...], promise: str) -> None:
    model = Model()
    lines = [record.line for record in acknowledged(model, 2)] + [b"0000"]
    with pytest.raises(AssertionError, match=promise):
        model.account({"web/a": File(5, 0, 0o666, b"".join(lines[at] for at in order))})


def test_model_excuses_a_file_only_when_its_last_name_is_removed() -> None:
    model = Model()
    acknowledged(model, 1)
    model.link("web/a", "tmp/a")
    model.remove("web/a", has_trash=False)
    with pytest.raises(AssertionError, match="lost"):
        model.account({})
    model.remove("tmp/a", has_trash=False)
    model.account({})
    assert not list(model.due())


def test_model_keeps_the_successor_of_a_rotated_file_that_may_have_expired() -> None:
    model = Model()
    (record,) = acknowledged(model, 1)
    model.cut("web/a", "web/a.20261231T000000Z", 0, [])
    model.log("web/a.20261231T000000Z").may_expire = True
    model.account({"web/a.20261231T000000Z": File(5, 0, 0o666, record.line)})
    assert model.log("web/a.20261231T000000Z").successor is not None


def test_model_rejects_an_append_that_the_mode_forbids() -> None:
    model = Model()
    (record,) = acknowledged(model, 1, user=1001)
    with pytest.raises(AssertionError, match="without permission"):
        model.account({"web/a": File(5, 0, 0o644, record.line)})

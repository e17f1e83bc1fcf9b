"""Runs one plan on a new cluster."""

import shutil
import subprocess
import time
import traceback
from dataclasses import dataclass, field
from pathlib import Path

from explore import (  # noqa: F401 (they register)
    fault_actions, operator_actions, rotation_actions, user_actions,
)
from explore.model import require
from explore.oracle import apply_rules, verify
from explore.plan import ACTIONS, Plan, Step
from explore.world import REFUSALS, NotApplicable, World


@dataclass
class Outcome:
    plan: Plan  # up to the step that has failed
    failure: str = ""
    seconds: float = 0
    idle_steps: int = 0  # they did not apply, or were refused
    covered: set[str] = field(default_factory=set)  # the features, and the actions that applied
    transcript: list[str] = field(default_factory=list)

    @property
    def kind(self) -> str:
        return self.failure.partition(":")[0]


def run_step(world: World, step: Step) -> bool:
    """Returns whether the step has done anything."""
    action = ACTIONS[step.name]
    world.say(str(step))
    try:
        is_fault = action.run.__module__ == fault_actions.__name__
        if is_fault and world.faults and "lone_faults" in world.features:
            verify(world)
        action.run(world, **dict(step.arguments))
    except NotApplicable as reason:
        world.say(f"    not applicable: {reason}")
        return False
    except OSError as error:
        world.say(f"    {error}")
        require(error.errno in REFUSALS or not world.promises_service,
                "call fails although the cluster should work", f"{step}: {error}")
        return error.errno not in REFUSALS
    finally:
        apply_rules(world)
    return True


def resolve_doubt(world: World) -> None:
    world.say("    checking, because a name or a rule is in doubt")
    world.model.are_rules_known = False
    for log in world.model.logs:
        log.may_expire |= "expiry" in world.features
    verify(world)


def finish(world: World) -> None:
    """With `health: ok`, every file can be appended to, and the archive has what it claims."""
    world.say("the last check")
    for path in verify(world):
        if not path.endswith(".gz") and not world.model.log(path).is_sealed:
            try:
                user_actions.append(world, 2, 0, path, 666, 1, 20)
            except PermissionError:
                require(world.cluster.admin_file(world.path(path)).get("sealed"),
                        "file cannot be appended to", path)
            apply_rules(world)
    verify(world)
    if "archive" in world.features:
        operator_actions.archive_sync(world)


def run_episode(plan: Plan, evidence: Path | None = None, is_verbose: bool = False) -> Outcome:
    """After a failure, `evidence` gets the logs of all processes and the transcript."""
    def say(text: str) -> None:
        outcome.transcript.append(f"[{time.strftime('%H:%M:%S')}] {text}")
        if is_verbose:
            print(outcome.transcript[-1], flush=True)

    began, done = time.monotonic(), 0
    outcome, world = Outcome(plan, covered=set(plan.features)), World(plan.features, say)
    try:
        world.start(masters=3 if "three_masters" in plan.features else 1)
        user_actions.make_directories(world)
        if "trash" in plan.features:
            world.cluster.cli("trash", "keep", "1d")
        if "expiry" in plan.features:
            # The model cannot follow the rotations of a size limit. The storms and hosts do.
            world.cluster.cli("rotate", world.path(""), "--never")
        for done, step in enumerate(plan.steps, 1):
            if run_step(world, step):
                outcome.covered.add(step.name)
            else:
                outcome.idle_steps += 1
            if world.is_in_doubt:
                resolve_doubt(world)
        finish(world)
    except (AssertionError, OSError, subprocess.SubprocessError) as error:
        is_promise = isinstance(error, AssertionError) and str(error)[:1].islower()
        outcome.failure = str(error) if is_promise else f"unexpected error: {error}"
        outcome.plan = Plan(plan.features, plan.steps[:done])
        outcome.transcript.append(traceback.format_exc())
        if evidence:
            shutil.rmtree(evidence, ignore_errors=True)
            evidence.mkdir(parents=True)
            if hasattr(world, "cluster") and world.cluster.dir.exists():
                shutil.copytree(world.cluster.dir / "log", evidence / "log")
            (evidence / "transcript").write_text("\n".join(outcome.transcript))
            (evidence / "plan").write_text(f"{outcome.plan}\n")
    finally:
        world.close()
    outcome.seconds = time.monotonic() - began
    return outcome

"""Runs random episodes on real processes and mounts, and checks them against a model."""

import argparse
import itertools
import random
import signal
import sys
import tempfile
import time
from collections.abc import Iterable, Iterator
from concurrent.futures import FIRST_COMPLETED, Future, ProcessPoolExecutor, wait
from pathlib import Path

import own_mounts
from chaos import network
from explore.episode import Outcome, run_episode
from explore.plan import ACTIONS, FEATURES, Plan, draw_plan, parse_plan, smaller_plans


class Runner:
    """Runs several episodes at a time, because each of them mostly waits."""

    def __init__(self, jobs: int) -> None:
        self.jobs, self.pool = jobs, ProcessPoolExecutor(jobs, initializer=own_mounts.enter)

    def explore(
        self, seeds: Iterator[int], deadline: float, evidence: Path
    ) -> Iterator[tuple[int, Outcome]]:
        running: dict[Future[Outcome], int] = {}
        while True:
            free = self.jobs - len(running) if time.monotonic() < deadline else 0
            for seed in itertools.islice(seeds, free):
                running[self.pool.submit(run_episode, draw_plan(seed), evidence / str(seed))] = seed
            if not running:
                return
            for future in wait(running, return_when=FIRST_COMPLETED).done:
                yield running.pop(future), future.result()

    def shrink(self, failed: Outcome, deadline: float) -> Plan:
        """Removes ever shorter runs of steps, as long as the same promise is broken."""
        plan, size = failed.plan, max(len(failed.plan.steps) // 3, 1)
        while size > 0 and time.monotonic() < deadline:
            smaller = self._first_failing(smaller_plans(plan, size), failed.kind, deadline)
            plan, size = smaller or plan, size if smaller else size // 2
        return plan

    def _first_failing(self, plans: Iterable[Plan], kind: str, deadline: float) -> Plan | None:
        left = iter(plans)
        while time.monotonic() < deadline and (batch := list(itertools.islice(left, self.jobs))):
            failing = [one.plan for one in self.pool.map(run_episode, batch) if one.kind == kind]
            if failing:
                return min(failing, key=lambda plan: len(plan.steps))
        return None


def print_coverage(outcomes: list[Outcome]) -> None:
    names = [*FEATURES, *ACTIONS]
    met = {pair for one in outcomes for pair in itertools.product(one.covered, repeat=2)}
    print("features and actions that have met in an episode (#); the columns are like the rows:")
    for row, name in enumerate(names):
        cells = ("#" if (name, other) in met else "." for other in names[:row + 1])
        print(f"  {name:20}", "".join(cells))
    pairs = list(itertools.combinations(names, 2))
    print(f"covered {sum(pair in met for pair in pairs)} of {len(pairs)} pairs")


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev explore", description=__doc__)
    parser.add_argument("--minutes", type=float, help="start episodes for this long (default: 10)")
    parser.add_argument("--seed", type=int, help="the first one; without --minutes, the only one")
    parser.add_argument("--jobs", type=int, default=4, choices=range(1, 65), metavar="N")
    parser.add_argument("--shrink-minutes", type=float, default=5, help="for all failures together")
    parser.add_argument("--replay", type=Path, metavar="FILE", help="run the steps in this file")
    return parser.parse_args()


def replay(file: Path, evidence: Path) -> int:
    try:
        plan = parse_plan(file.read_text())
    except (OSError, ValueError) as error:
        sys.exit(f"explore: {file}: {error}")
    own_mounts.enter()
    outcome = run_episode(plan, evidence / "replay", is_verbose=True)
    print(f"FAILED: {outcome.failure}\nlogs: {evidence}/replay" if outcome.failure else "passed")
    return 1 if outcome.failure else 0


def main() -> int:
    arguments = parse_arguments()
    if missing := network.available():
        sys.exit(f"explore: {missing}")
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, lambda *_: sys.exit("explore: stopped"))  # and clean up
    evidence = Path(tempfile.mkdtemp(prefix="appendfs-explore-"))
    if arguments.replay:
        return replay(arguments.replay, evidence)
    first = random.SystemRandom().getrandbits(32) if arguments.seed is None else arguments.seed
    is_single = arguments.seed is not None and arguments.minutes is None
    seeds = iter([first]) if is_single else itertools.count(first)
    began, runner = time.monotonic(), Runner(arguments.jobs)
    outcomes: list[Outcome] = []
    failures: dict[str, tuple[int, Outcome]] = {}  # the first of each kind
    for seed, outcome in runner.explore(seeds, began + 60 * (arguments.minutes or 10), evidence):
        outcomes.append(outcome)
        result = f"FAILED: {outcome.failure[:300]}" if outcome.failure else "passed"
        print(f"[{time.monotonic() - began:5.0f} s] seed {seed}, {outcome.seconds:.0f} s: {result}",
              flush=True)
        if outcome.failure:
            failures.setdefault(outcome.kind, (seed, outcome))
    print_coverage(outcomes)
    print(f"{len(outcomes)} episodes of {sum(one.seconds for one in outcomes) / 60:.0f} minutes in "
          f"total; {sum(bool(one.failure) for one in outcomes)} failed", flush=True)
    for seed, outcome in failures.values():
        deadline = time.monotonic() + 60 * arguments.shrink_minutes / len(failures)
        plan, file = runner.shrink(outcome, deadline), evidence / str(seed) / "shrunk"
        file.write_text(f"{plan}\n")
        print(f"\nseed {seed}: {outcome.failure}\n{plan}\nreplay: ./dev explore --replay {file}",
              flush=True)
    if not failures:
        evidence.rmdir()
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())

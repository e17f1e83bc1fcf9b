"""Runs random episodes on real processes and mounts, and checks them against a model."""

import argparse
import itertools
import multiprocessing
import random
import signal
import sys
import tempfile
import time
from collections.abc import Callable, Collection, Iterable, Iterator
from concurrent.futures import FIRST_COMPLETED, Future, ProcessPoolExecutor, wait
from pathlib import Path
from typing import Any

import own_mounts
from chaos import network
from cluster import STAGE
from explore.campaign import Campaign, Fleet, Suite
from explore.episode import Outcome, run_episode
from explore.habits.sequences import SUITE as HABITS
from explore.hosts.sequences import SUITE as HOSTS
from explore.plan import ACTIONS, FEATURES, Plan, draw_plan, parse_plan, smaller_plans
from explore.readers.sequences import SUITE as READERS
from explore.storms.sequences import SUITE as STORMS

SUITES: tuple[Suite[Any], ...] = (HABITS, READERS, STORMS, HOSTS)
STOP_SIGNALS = (signal.SIGTERM, signal.SIGINT, signal.SIGHUP)
DEFAULT_MINUTES = 10
READERS_SHARE = 0.2  # of the time of a run with fresh seeds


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

    def shrink(self, failed: Outcome, deadline: float) -> Outcome:
        """Removes ever shorter runs of steps, as long as the same promise is broken."""
        size = max(len(failed.plan.steps) // 3, 1)
        while size > 0 and time.monotonic() < deadline:
            print(f"shrinking '{failed.kind}': {len(failed.plan.steps)} steps", flush=True)
            smaller = self._first_failing(smaller_plans(failed.plan, size), failed.kind, deadline)
            failed, size = smaller or failed, size if smaller else size // 2
        if time.monotonic() >= deadline:
            print("the time for shrinking is over, so the list may not be the shortest")
        return failed

    def _first_failing(self, plans: Iterable[Plan], kind: str, deadline: float) -> Outcome | None:
        left = iter(plans)
        while time.monotonic() < deadline and (batch := list(itertools.islice(left, self.jobs))):
            failing = [one for one in self.pool.map(run_episode, batch) if one.kind == kind]
            if failing:
                return min(failing, key=lambda one: len(one.plan.steps))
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


def names_of(known: Collection[str]) -> Callable[[str], list[str]]:
    def parse(text: str) -> list[str]:
        if unknown := set(text.split(",")).difference(known):
            raise argparse.ArgumentTypeError(f"no '{min(unknown)}'; there are {', '.join(known)}")
        return text.split(",")

    return parse


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev explore", usage="see './dev help explore'")
    parser.add_argument("--minutes", type=float)
    parser.add_argument("--seed", type=int)
    parser.add_argument("--jobs", type=int, default=4)
    parser.add_argument("--shrink-minutes", type=float, default=5)
    parser.add_argument("--replay", type=Path)
    suites = parser.add_mutually_exclusive_group()
    for suite in SUITES:
        suites.add_argument(f"--{suite.name}", type=names_of(suite.programs), nargs="?",
                            const=suite.programs)
    known = parser.parse_known_args()[0]
    chosen = next((suite for suite in SUITES if getattr(known, suite.name)), None)
    parser.add_argument("--events", type=names_of((chosen or HABITS).events), action="append")
    arguments = parser.parse_args()
    arguments.suite = chosen or (HABITS if arguments.events else None)
    if arguments.replay and arguments.suite:
        parser.error(f"--replay cannot be combined with --{arguments.suite.name} or --events")
    if arguments.jobs < 1 or arguments.minutes is not None and not arguments.minutes > 0:
        parser.error("--jobs and --minutes must be positive")
    return arguments


def stop(*_: object) -> None:
    """Each process removes its cluster while it exits, which a second signal must not interrupt."""
    for number in STOP_SIGNALS:
        signal.signal(number, lambda *_: None)
    for worker in multiprocessing.active_children():
        worker.terminate()
    sys.exit("explore: stopped")


def replay(file: Path, evidence: Path) -> bool:
    try:
        plan = parse_plan(file.read_text(encoding="utf-8-sig"))
    except (OSError, ValueError) as error:
        sys.exit(f"explore: {file}: {error}")
    own_mounts.enter()
    outcome = run_episode(plan, evidence / "replay", is_verbose=True)
    print(f"FAILED: {outcome.failure}" if outcome.failure else
          f"passed; {outcome.idle_steps} of {len(plan.steps)} steps were refused or did not apply")
    return not outcome.failure


def explore(arguments: argparse.Namespace, minutes: float, evidence: Path) -> bool:
    first = random.SystemRandom().getrandbits(32) if arguments.seed is None else arguments.seed
    is_single = arguments.seed is not None and arguments.minutes is None
    seeds = iter([first]) if is_single else itertools.count(first)
    began, runner = time.monotonic(), Runner(arguments.jobs)
    outcomes: list[Outcome] = []
    failures: dict[str, tuple[int, Outcome]] = {}  # the first of each kind
    for seed, outcome in runner.explore(seeds, began + 60 * minutes, evidence):
        outcomes.append(outcome)
        result = f"FAILED: {outcome.failure[:300]}" if outcome.failure else "passed"
        print(f"[{time.monotonic() - began:5.0f} s] seed {seed}, {outcome.seconds:.0f} s: {result}",
              flush=True)
        if outcome.failure:
            failures.setdefault(outcome.kind, (seed, outcome))
    if not is_single:
        print_coverage(outcomes)
    print(f"{len(outcomes)} episodes of {sum(one.seconds for one in outcomes) / 60:.0f} minutes in "
          f"total; {sum(bool(one.failure) for one in outcomes)} failed", flush=True)
    for seed, outcome in failures.values():
        deadline = time.monotonic() + 60 * arguments.shrink_minutes / len(failures)
        shrunk, file = runner.shrink(outcome, deadline), evidence / str(seed) / "shrunk.txt"
        file.write_text(f"{shrunk.plan}\n")
        print(f"\nseed {seed}: {shrunk.failure}\n{shrunk.plan}\n"
              f"replay: ./dev explore --stage {STAGE} --replay {file}", flush=True)
    return not failures


def explore_suite(suite: Suite[Fleet], arguments: argparse.Namespace, evidence: Path) -> bool:
    seed, minutes = arguments.seed, arguments.minutes or 0
    if arguments.events:
        given = [tuple(events) for events in arguments.events]
    elif seed is None and not suite.reuses_fleet:  # a new cluster for each pair would take hours
        given, minutes = [(event,) for event in suite.events], minutes or 2
    elif seed is None:
        given, minutes = list(itertools.product(suite.events, repeat=2)), minutes or 2
    else:
        given = [] if minutes else [suite.draw_events(seed)]
    first = random.SystemRandom().getrandbits(32) if seed is None else seed
    chosen = getattr(arguments, suite.name) or suite.programs
    programs = [name for name in suite.programs if name in chosen]
    return Campaign(suite, given, first, 60 * minutes, programs, arguments.jobs, evidence).run()


def explore_fresh_seeds(arguments: argparse.Namespace, evidence: Path) -> bool:
    minutes, first = arguments.minutes or DEFAULT_MINUTES, random.SystemRandom().getrandbits(32)
    readers_passed = Campaign(READERS, [], first, 60 * minutes * READERS_SHARE, READERS.programs,
                              arguments.jobs, evidence).run()
    return explore(arguments, minutes * (1 - READERS_SHARE), evidence) and readers_passed


def main() -> int:
    arguments = parse_arguments()
    if missing := network.available():
        sys.exit(f"explore: {missing}")
    for number in STOP_SIGNALS:
        signal.signal(number, stop)
    evidence = Path(tempfile.mkdtemp(prefix="appendfs-explore-"))
    try:
        if arguments.replay:
            passed = replay(arguments.replay, evidence)
        elif arguments.suite:
            passed = explore_suite(arguments.suite, arguments, evidence)
        elif arguments.seed is None:
            passed = explore_fresh_seeds(arguments, evidence)
        else:
            passed = explore(arguments, arguments.minutes or DEFAULT_MINUTES, evidence)
    finally:
        if any(evidence.iterdir()):
            print(f"the plan, the transcript and the logs of each failure: {evidence}")
        else:
            evidence.rmdir()
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())

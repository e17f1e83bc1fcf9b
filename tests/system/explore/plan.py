"""The features and steps of an episode, drawn from a seed, and their text form.

A plan does not depend on what happens, and a step that does not apply does nothing. So every
subsequence of a plan is a plan, which is all that shrinking needs.
"""

import inspect
import random
import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import TypeVar

# Each feature with the one that it needs.
FEATURES = {
    "three_masters": "", "closed": "", "guests": "closed", "spool": "", "offline": "spool",
    "ack_commit": "", "ack_spool": "spool", "short_timeout": "", "trash": "", "quota": "",
    "retention": "", "expiry": "", "archive": "", "cold": "archive", "compression": "",
    "small_chunks": "", "rotation": "",
    "lines": "",  # programs write their lines in pieces
    "lone_faults": "",  # a check precedes each fault, so that more is promised during it
    "many_rules": "expiry",
}
LOGGER = frozenset({"spool", "offline", "ack_spool", "lines"})
README_SETUP = LOGGER | {"rotation", "expiry"}
DIRECTORIES = {"web": 0o1777, "web/keep": 0o1777, "tmp": 0o1777, "audit": 0o1777, "private": 0o700}
# What a written step may give for each parameter. The others are numbers.
VALUES = {
    **dict.fromkeys(("path", "target"), f"({'|'.join(DIRECTORIES)})/[a-z]"),
    "directory": "|".join(DIRECTORIES), "host": "[1-3]", "server": "[1-4]", "mode": "[0-7]{3}",
}
STEPS = 50
# Steps that share a host, a user or a file interact more often than independent ones.
REUSE = 0.6

Function = TypeVar("Function", bound=Callable[..., None])


@dataclass(frozen=True)
class Action:
    run: Callable[..., None]
    needs: str
    weight: float
    is_basic: bool

    @property
    def parameters(self) -> list[str]:
        return list(inspect.signature(self.run).parameters)[1:]


ACTIONS: dict[str, Action] = {}


def action(
    needs: str = "", weight: float = 1, is_basic: bool = False
) -> Callable[[Function], Function]:
    """Registers a function of the world and of parameters that `choices` knows by their names.
    An episode has the basic actions, and a random part of the others that its features allow."""
    def register(function: Function) -> Function:
        ACTIONS[function.__name__] = Action(function, needs, weight, is_basic)
        return function

    return register


@dataclass(frozen=True)
class Step:
    name: str
    arguments: tuple[tuple[str, int | str], ...] = ()

    def __str__(self) -> str:
        return " ".join([self.name, *(f"{name}={value}" for name, value in self.arguments)])


@dataclass(frozen=True)
class Plan:
    features: frozenset[str]
    steps: tuple[Step, ...]

    def __str__(self) -> str:
        return "\n".join([" ".join(["features", *sorted(self.features)]), *map(str, self.steps)])


def parse_step(words: list[str], features: frozenset[str]) -> Step:
    name, given = words[0], dict(word.partition("=")[::2] for word in words[1:])
    if name not in ACTIONS:
        raise ValueError(f"no such action; there are {', '.join(ACTIONS)}")
    keys = ACTIONS[name].parameters
    if set(given) != set(keys):
        raise ValueError(f"its parameters are: {', '.join(keys) or 'none'}")
    if ACTIONS[name].needs not in ("", *features):
        raise ValueError(f"it needs the feature {ACTIONS[name].needs}")
    for key, value in given.items():
        if not re.fullmatch(pattern := VALUES.get(key, "[0-9]+"), value):
            raise ValueError(f"{key} must match {pattern}")
    return Step(name, tuple((key, int(given[key]) if given[key].isdigit() else given[key])
                            for key in keys))


def parse_plan(text: str) -> Plan:
    rows = [words for line in text.splitlines() if (words := line.partition("#")[0].split())]
    if not rows or rows[0][0] != "features":
        raise ValueError("the first line must be 'features' and their names")
    features, steps = frozenset(rows[0][1:]), []
    for name in features:
        if name not in FEATURES:
            raise ValueError(f"no feature {name}; there are {', '.join(FEATURES)}")
        if FEATURES[name] not in ("", *features):
            raise ValueError(f"the feature {name} needs {FEATURES[name]}")
    for words in rows[1:]:
        try:
            steps.append(parse_step(words, features))
        except ValueError as error:
            raise ValueError(f"'{' '.join(words)}': {error}") from None
    return Plan(features, tuple(steps))


def choices(features: frozenset[str], draw: random.Random) -> dict[str, list[int] | list[str]]:
    """The values of each parameter in one episode. Few files make for many collisions."""
    directories = ["web", draw.choice(list(DIRECTORIES))]
    directories += ["audit"] if "retention" in features else []
    paths = [f"{directory}/{name}" for directory in directories for name in "ab"]
    paths = draw.sample(paths, draw.randint(2, 4))
    return {
        "host": [1, 2, 3] if "guests" in features else [1, 2],
        "user": draw.choice(([0], [0, 0, 1001], [0, 1001, 1002])),
        "path": paths, "target": paths, "directory": directories,
        "mode": draw.choice(([666], [666, 644, 622, 600])),
        "slot": [1, 2], "count": [1, 1, 3, 30], "size": [20, 200, 5000],
        "seconds": [3, 6, 10], "server": [1, 2, 3, 4], "variant": list(range(12)),
    }


def draw_plan(seed: int) -> Plan:
    draw = random.Random(f"explore {seed}")
    drawn: set[str] = set()
    for name, needed in FEATURES.items():
        if name == "many_rules":  # its steps take seconds, so few episodes have it
            drawn |= {name, needed} if seed % 5 == 3 else set()
        elif (not needed or needed in drawn) and draw.random() < (0.7 if needed else 0.5):
            drawn.add(name)
    if seed % 2 == 0:  # most users run this setup, and independent draws would seldom give it
        drawn |= README_SETUP
    features = frozenset(drawn - {"ack_commit"} if drawn & {"ack_spool", "lines"} else drawn)
    values = choices(features, draw)
    allowed = [name for name in sorted(ACTIONS) if ACTIONS[name].needs in ("", *features)]
    # With fewer actions, each of them is repeated more often. Features bring their own.
    share = draw.choice((0.2, 0.3, 0.5))
    names = [name for name in allowed if ACTIONS[name].is_basic
             or draw.random() < (0.6 if ACTIONS[name].needs else share)]
    last: dict[str, int | str] = {}

    def make(name: str, **fixed: int | str) -> Step:
        keys = ACTIONS[name].parameters
        for key in keys:
            if key not in last or key in ("target", "variant") or draw.random() > REUSE:
                last[key] = values[key][draw.randrange(len(values[key]))]
        return Step(name, tuple((key, fixed.get(key, last[key])) for key in keys))

    # The first variant of each rule turns its feature on.
    rules = [make(name, directory="web", variant=0) for name in allowed if name.endswith("_rule")]
    files = [make("append", path=path) for path in values["path"] if draw.random() < 0.7]
    rest = draw.choices(names, [ACTIONS[name].weight for name in names], k=STEPS)
    return Plan(features, (*rules, *files, Step("check"), *map(make, rest)))


def smaller_plans(plan: Plan, size: int) -> Iterable[Plan]:
    """The plan without each run of `size` steps, and for single steps also without each feature."""
    for feature in sorted(plan.features) if size == 1 else ():
        left = frozenset(one for one in plan.features if feature not in (one, FEATURES[one]))
        steps = (step for step in plan.steps if ACTIONS[step.name].needs in ("", *left))
        yield Plan(left, tuple(steps))
    for end in range(len(plan.steps), 0, -size):
        yield Plan(plan.features, plan.steps[:max(end - size, 0)] + plan.steps[end:])

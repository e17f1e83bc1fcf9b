"""What goes wrong, and when: drawn from the seed alone, so that a run can be repeated.

A plan is a list of rounds. Within one, faults overlap; between rounds everything is healed and
has to make progress. Every kind of fault once has a round alone, which tells what it costs; these
rounds come first, mixed with others. What a fault needs to draw when it happens (which
chunk, which byte) it draws from `salt`.
"""

import random
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace

LONGEST_OUTAGE = 6.0  # seconds of one fault
LONGEST_ALONE = 3.0
SPREAD = 4.0  # seconds within which the faults of a round begin

# kind → (how often, whom it can hit)
TEMPORARY = {
    "kill": (5, ("server", "master")),
    "restart": (1, ("server", "master")),
    "pause": (3, ("server", "master", "mount")),
    "reset connections": (1, ("server", "master", "mount")),
    "unplug": (2, ("server", "master", "mount")),
    "full disk": (1, ("server",)),
    "slow disk": (2, ("server", "master")),
}
PARTITIONS = {"partition": 3, "one-way partition": 3}
# Who may be unable to talk to whom.
PAIRS = (("server", "server"), ("server", "master"), ("mount", "server"), ("mount", "master"))
DAMAGE = ("flip in chunk", "flip in journal")


@dataclass(frozen=True)
class Fault:
    at: float  # seconds into the round
    kind: str
    name: str  # of the process
    lasts: float  # seconds; until it is restarted, goes on, or has room again
    salt: int
    other: str = ""  # of partitions: who is not reached

    def __str__(self):
        return f"{self.kind} {self.name}{' ' + self.other if self.other else ''}"


@dataclass(frozen=True)
class Round:
    number: int
    what: str
    faults: tuple
    # It begins the moment somebody has been told that his line is safe.
    after_acknowledgement: bool = False

    @property
    def damages(self):
        """Before it every chunk must have all its replicas, and be whole on the others:
        so that the one replica that this round damages is the only one lost for good."""
        return any(fault.kind in DAMAGE for fault in self.faults)


class Planner:
    def __init__(
        self, seed, servers, mounts, full_disks=True, power_loss=False, masters=("master",)
    ):
        self._random = random.Random(f"chaos {seed}")
        self._of = {"server": list(servers), "master": list(masters), "mount": list(mounts)}
        self._kinds = dict(TEMPORARY)
        self._pairs: tuple[tuple[str, str], ...] = PAIRS
        if len(masters) > 1:
            self._kinds["full disk"] = (1, ("server", "master"))
            self._pairs += (("master", "master"),)
        if not full_disks:
            del self._kinds["full disk"]
        # Losing unsynced bytes is what such a run is for.
        self._everybody_share = 0.6 if power_loss else 0.25
        self._tour = not power_loss

    def rounds(self):
        """Without end."""
        alone = self._everything_alone() if self._tour else []
        number = 0
        while True:
            number += 1
            if alone and number % 3:
                yield Round(number, "alone", (alone.pop(),))
            else:
                yield self._round(number)

    def with_cloned_spools(self, rounds: Iterable[Round]) -> Iterator[Round]:
        """Adds a cloned spool before every sixth round. It lasts long enough to fill the spool."""
        for planned in rounds:
            if planned.number % 6 == 2:
                fault = self._fault("cloned spool", self._random.choice(self._of["mount"]), at=0)
                yield Round(planned.number, "clone", (replace(fault, lasts=max(fault.lasts, 2)),))
            yield planned

    def with_daemon_kills(self, rounds: Iterable[Round]) -> Iterator[Round]:
        """Adds kills of the mounts' daemons to every round in which faults overlap."""
        for planned in rounds:
            if planned.what in ("alone", "rollback"):
                yield planned
                continue
            kills = [
                self._fault("kill daemon", self._random.choice(self._of["mount"]), longest=0.1)
                for _ in range(self._random.randint(2, 8))
            ]
            yield replace(planned, faults=self._ordered([*planned.faults, *kills]))

    def with_rollbacks(self, rounds: Iterable[Round]) -> Iterator[Round]:
        """Adds a rollback of all masters before every ninth round."""
        for planned in rounds:
            if planned.number % 9 == 4:
                yield Round(planned.number, "rollback", (
                    self._fault("rollback", self._of["master"][0], at=0, longest=LONGEST_ALONE),
                ))
            yield planned

    def with_lost_racks(self, rounds: Iterable[Round], racks: list[list[str]]) -> Iterator[Round]:
        """Adds the failure of a whole rack before every fifth round."""
        for planned in rounds:
            if planned.number % 5 == 2:
                kind = self._random.choice(["kill", "unplug"])
                yield Round(planned.number, "rack", tuple(
                    replace(self._fault(kind, name, at=0), lasts=LONGEST_OUTAGE)
                    for name in self._random.choice(racks)
                ))
            yield planned

    def _round(self, number):
        what = self._random.random()
        if what < self._everybody_share:
            return Round(number, "everybody", self._everybody(), after_acknowledgement=True)
        what = (what - self._everybody_share) / (1 - self._everybody_share)
        if what < 0.3:
            return Round(number, "damage", self._damage())
        if what < 0.5:
            return Round(number, "interrupted recovery", self._interrupted_recovery())
        if what > 0.85 and len(self._of["master"]) > 1:
            return Round(number, "slow election", self._slow_election())
        return Round(number, "some", self._some())

    # --- rounds ------------------------------------------------------------------------

    def _everything_alone(self):
        faults = [
            self._fault(kind, self._random.choice(self._of[role]), at=0, longest=LONGEST_ALONE)
            for kind, (_, roles) in self._kinds.items()
            for role in roles
        ]
        faults += [
            self._partition(kind, pair, at=0, longest=LONGEST_ALONE)
            for kind in PARTITIONS
            for pair in self._pairs
        ]
        faults += [
            self._fault(kind, self._random.choice(self._of["server"]), at=0) for kind in DAMAGE
        ]
        self._random.shuffle(faults)
        return faults

    def _some(self):
        names = self._random.sample(sum(self._of.values(), []), self._random.randint(1, 3))
        faults = [self._temporary(name) for name in names]
        # Where most masters have no room, programs are told that there is none.
        full = [one for one in faults if one.kind == "full disk" and one.name in self._of["master"]]
        return self._ordered(
            [one for one in faults if one not in full[1:]] + self._partitions(2)
        )

    def _everybody(self):
        """All chunkservers lose power at once; the masters too, or not."""
        names = self._of["server"] + (self._of["master"] if self._random.random() < 0.5 else [])
        return self._ordered([self._fault("kill", name, at=0, longest=3.0) for name in names])

    def _damage(self):
        """One server's bytes, while another may be away for a while."""
        names = self._random.sample(self._of["server"], 2)
        faults = [self._fault(self._random.choice(DAMAGE), names[0])]
        if self._random.random() < 0.5:
            faults.append(self._temporary(names[1]))
        return self._ordered(faults)

    def _interrupted_recovery(self):
        """A server goes; the master, or one of several, does when clients have told it so, or
        when it has missed the server itself."""
        masters = self._of["master"]
        master = masters[0] if len(masters) == 1 else self._random.choice(masters)
        kind = self._random.choice(["kill", "pause", "unplug"])
        begin, end = self._random.choice([(0.0, 0.4), (1.8, 2.6)])
        return self._ordered([
            self._fault(kind, self._random.choice(self._of["server"]), at=0),
            self._fault("kill", master, at=self._random.uniform(begin, end), longest=1.0),
        ] + self._partitions(1))

    def _slow_election(self) -> tuple[Fault, ...]:
        """One master, which may be the leader, hangs while the disks of all others are slow."""
        lost = self._random.choice(self._of["master"])
        return tuple(
            replace(
                self._fault("pause" if name == lost else "slow disk", name, at=0),
                lasts=LONGEST_OUTAGE,
            )
            for name in self._of["master"]
        )

    # --- faults ------------------------------------------------------------------------

    @staticmethod
    def _ordered(faults):
        return tuple(sorted(faults, key=lambda fault: fault.at))

    def _fault(self, kind, name, at=None, longest=LONGEST_OUTAGE, other=""):
        draw = self._random
        return Fault(
            at=round(draw.uniform(0, SPREAD) if at is None else at, 2),
            kind=kind,
            name=name,
            lasts=round(draw.uniform(0.1, longest), 2),
            salt=draw.getrandbits(32),
            other=other,
        )

    def _temporary(self, name):
        role = next(role for role, names in self._of.items() if name in names)
        kinds = {kind: often for kind, (often, roles) in self._kinds.items() if role in roles}
        return self._fault(self._random.choices(list(kinds), list(kinds.values()))[0], name)

    def _partitions(self, most):
        faults = {}
        for _ in range(self._random.randint(0, most)):
            kind = self._random.choices(list(PARTITIONS), list(PARTITIONS.values()))[0]
            fault = self._partition(kind, self._random.choice(self._pairs))
            faults[frozenset((fault.name, fault.other))] = fault  # one for each pair
        return list(faults.values())

    def _partition(self, kind, roles, **more):
        name = self._random.choice(self._of[roles[0]])
        other = self._random.choice([one for one in self._of[roles[1]] if one != name])
        if self._random.random() < 0.5:
            name, other = other, name
        return self._fault(kind, name, other=other, **more)

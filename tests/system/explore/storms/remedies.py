"""An operator who knows only what `admin status` prints."""

import re
import shlex

from explore.storms.fleet import SERVERS
from explore.storms.services import STORMS
from explore.storms.trial import Trial


def quoted_commands(text: str) -> list[list[str]]:
    return [shlex.split(command) for command in re.findall(r"'appendfs ([^']+)'", text)]


def disks_to_extend(text: str) -> tuple[str, ...]:
    if "add a disk" in text:
        return SERVERS
    return ("master",) if "master" in text and "free space on it" in text else ()


def follow_status(trial: Trial) -> None:
    def is_ok() -> bool:
        status = trial.cluster.admin_status()
        for problem in status["problems"]:
            for command in quoted_commands(problem["text"]):
                result = trial.cluster.cli(*command, check=False)
                # The admin commands only show more, and their exit status repeats the problem.
                if result.returncode and (result.stderr or command[0] != "admin"):
                    trial.differs("remedy", f"{shlex.join(command)} fails: {result.stderr}")
            for name in disks_to_extend(problem["text"]):
                trial.fleet.disks[name].remove_ballast()
        assert status["health"] == "ok", status["reasons"]
        return trial.are_served(trial.services)

    trial.expect("the advice of admin status leads back to ok", is_ok)


def recover(trial: Trial) -> None:
    """Follows the advice, and then lifts the limits that have caused no problem."""
    follow_status(trial)
    for disk in trial.fleet.disks.values():
        disk.remove_ballast()
    if trial.limits.quota:
        trial.cluster.cli("quota", "rm", STORMS)
    trial.await_service()

"""Readers that act on an error: they take it for the end of the log, or pad their copy."""

import contextlib
import subprocess
from collections.abc import Callable, Iterator

from cluster import PATIENCE
from explore.habits.trial import Trial
from harness.logs import append_synced, opened, write_synced
from tools import daemon, run, wait_until

# They are short, because a shell reads one byte at a time, and the cluster may be distant.
FIRST, SECOND, THIRD = b"first\n" * 10, b"second\n" * 10, b"third\n"
COPIERS = {
    "rsync": 'rsync -a --append "$0" "$1"',
    "a shell loop": 'while read -r line; do echo "$line"; done < "$0" > "$1"',
}


@contextlib.contextmanager
def copied_and_rotated(trial: Trial) -> Iterator[Callable[[], None]]:
    """The block calls the result in an outage that outlasts the follower's timeout.

    One log is then copied. Another is rotated, while tail follows it beside its writer.
    """
    mount = trial.fleet.follower
    copied, tailed = (mount.point / trial.local.name / name for name in ("copied", "tailed"))
    copiers: dict[str, subprocess.Popen[bytes]] = {}

    def begin() -> None:
        append_synced(copied, SECOND)
        write_synced(writer, SECOND)
        for name, script in COPIERS.items():
            copiers[name] = stack.enter_context(daemon("sh", "-c", script, copied,
                                                       trial.local / name))
        # Long enough for tail to have seen the size that counts the spooled lines.
        wait_until(lambda: trial.cluster.json("mount-stats", mount.point)["spool"]["trouble"])
        trial.cluster.cli("rotate", f"{trial.path}/{tailed.name}", "--now")

    with contextlib.ExitStack() as stack:
        append_synced(copied, FIRST)
        writer = stack.enter_context(opened(tailed))
        write_synced(writer, FIRST)
        mount.await_drained()
        run("sh", "-c", COPIERS["rsync"], copied, trial.local / "rsync")
        seen = trial.local / "seen"
        stack.enter_context(daemon("tail", "-n", "+1", "-F", tailed, stderr=subprocess.DEVNULL,
                                   stdout=stack.enter_context(seen.open("wb"))))
        wait_until(lambda: seen.read_bytes() == FIRST, what="tail has started")
        yield begin
        for name, copier in copiers.items():
            copier.wait(PATIENCE)
            if (data := (trial.local / name).read_bytes()) != FIRST + SECOND:
                trial.neighbour_differs(f"{name} copies {len(data)} bytes, {data.count(0)} NUL")
        write_synced(writer, THIRD)
        with contextlib.suppress(AssertionError):
            wait_until(lambda: seen.read_bytes().endswith(THIRD), PATIENCE)
        if seen.read_bytes() != FIRST + SECOND + THIRD:
            trial.neighbour_differs("tail -F does not follow a log that was rotated in the outage")
    mount.await_drained()
    for file in [trial.observed / copied.name, *trial.observed.glob(f"{tailed.name}*")]:
        file.unlink()

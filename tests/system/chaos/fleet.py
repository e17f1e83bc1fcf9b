"""The load and the verdict of `./dev chaos --fleet`: README.md's hosts, which share no file.

A file is named by its path below the hosts' directory, and stands for all its rotated files.
"""

import os
import subprocess

from chaos.load import BATCH_PACE, PACE, Load
from chaos.verdict import HEALTHY_SECONDS, Verdict
from cluster import APPENDFS, environment
from harness.fleet import SERVICE, TOP, WWW_DATA
from lines import examine
from tools import DIES_WITH_US, wait_until

HABITS = {
    "app.log": ("--fsync", "--pace", PACE),
    "batches.log": ("--batch", "20", "--pace", BATCH_PACE),
    "audit.log": ("--dsync", "--pace", BATCH_PACE),
}


class FleetLoad(Load):
    """Services that are not root, logs that the cluster rotates, and an operator's `tail -F`."""

    def _start(self) -> None:
        cluster = self.cluster
        os.chown(self.scratch, WWW_DATA, WWW_DATA)
        cluster.cli("rotate", TOP, "--every", "10s")
        for name, point in zip(cluster.mounts, cluster.mount_points):
            for log, habit in HABITS.items():
                self._write(point, f"{SERVICE}/{log}", *habit, "--user", str(WWW_DATA))
                self.writers[-1].file = f"{name}/{SERVICE}/{log}"
        self.followed = self.scratch / "followed"
        with open(self.followed, "wb") as output:
            self.follower = subprocess.Popen(
                [*DIES_WITH_US, *cluster.enter, APPENDFS, "tail", "-qF", "--since", "1h",
                 f"{TOP}/*/{SERVICE}/*.log"], stdout=output,
                env=environment(APPENDFS_MASTER=cluster.master, **cluster.identity()))

    def shared_file(self, mount: str) -> tuple[str, str]:
        return f"{SERVICE}/app.log", f"{mount}/{SERVICE}/app.log"

    def kill(self) -> None:
        self.follower.kill()
        super().kill()


class FleetVerdict(Verdict):
    def _check_file(self, file: str) -> None:
        host, _, path = file.partition("/")
        point = self.cluster.hosts[host].place
        self.cluster.cli("rotate", TOP, "--every", "1d")  # so that the files stay as they are

        def is_drained() -> bool:
            stats = self.cluster.json("mount-stats", point)
            return not stats["spool"]["bytes"] and not stats["queued_bytes"]

        wait_until(is_drained, HEALTHY_SECONDS, f"{host} has delivered its lines")
        log = point / path
        data = b""
        for one in *sorted(log.parent.glob(f"{log.name}.*")), log:
            self._contents[f"{host}/{one.relative_to(point)}"] = content = one.read_bytes()
            data += content
        read = self.cluster.cli("cat", "--since", "1d", self.cluster.path(file), text=False)
        assert (read.stdout, read.stderr) == (data, b""), f"{file}: cat differs: {read.stderr}"
        self._examine(file, data, self._acks(file))
        if file == self.load.files[-1]:
            wait_until(self._has_followed_all, HEALTHY_SECONDS, "tail -F prints each line once")

    def _has_followed_all(self) -> bool:
        acks = {name: one for file in self.load.files for name, one in self._acks(file).items()}
        findings = examine(self.load.followed.read_bytes(),
                           {name: one.sequences for name, one in acks.items()},
                           {name: one.attempted() for name, one in acks.items()})
        assert not str(findings), findings
        return True

"""Runs a reader, stops it in the middle, and parses what it has printed."""

import contextlib
import fcntl
import gzip
import json
import os
import re
import select
import signal
import subprocess
from pathlib import Path

from cluster import APPENDFS, PATIENCE, STAGE, environment
from explore.readers.directory import Directory
from explore.readers.oracle import Answer, Query, Verdict
from tools import DIES_WITH_US, daemon

# A request of a stopped reader must not time out.
CLI = (str(APPENDFS), "--timeout", "10m")
SMALL_PIPE_BYTES, LARGE_PIPE_BYTES = 4096, 1 << 20
TEXT = r"line \d+ [A-Z]+ x*;"
OUTPUT = re.compile(rf"==> \S*/(\S+) <==\n|(?:/[\w/]*/([\w.-]+):)?({TEXT})\n")

# How a reader spends the events. Before SIGSTOP, a follower catches up.
PIPE, SIGSTOP, RUNNING = "a full pipe", "SIGSTOP", "running"
SOME_RUNS, ALL_RUNS, BROKEN_PIPE = "a run at the end", "a run after each event", "a broken pipe"


class Reader:
    """A command that prints lines. The sequence polls all readers, so no method waits for one."""

    def __init__(self, logs: Directory, command: list[str], query: Query, pause: str,
                 scratch: Path) -> None:
        self.logs, self.command, self.query, self.pause = logs, command, query, pause
        self.scratch = scratch
        self.output = bytearray()
        self._resources = contextlib.ExitStack()
        self._runs: list[subprocess.Popen[bytes]] = []
        self._pipe = -1
        self._judged = (-1, -1, -1)
        self._is_complete = False

    def start(self) -> None:
        self._run(self.command)

    def try_pause(self) -> bool:
        """Returns whether the reader has got to where it spends the next event."""
        if self.query.follows and self.pause != PIPE:
            self._read()
            has_begun = self._has_printed_last_line()
        else:
            has_begun = self._has_begun()
        if has_begun and self.pause == SIGSTOP:
            self._signal(signal.SIGSTOP)
        return has_begun or self._has_exited()

    def after_event(self) -> bool:
        """Returns whether the reader has to pause again."""
        if self.pause == RUNNING:
            self._read()
        return False

    def resume(self) -> None:
        fcntl.fcntl(self._pipe, fcntl.F_SETPIPE_SZ, LARGE_PIPE_BYTES)
        self._signal(signal.SIGCONT)

    def try_finish(self) -> bool:
        has_exited = self._has_exited()
        self._read()
        return has_exited or self.query.follows and self._has_caught_up()

    def interrupt(self) -> None:
        self._runs[-1].terminate()

    def try_reap(self) -> bool:
        has_exited = self._has_exited()
        self._read()
        return has_exited

    def close(self) -> None:
        self._resources.close()

    def verdict(self) -> Verdict:
        return Verdict(self.logs.model, self.query, self._answer())

    def _spawn(self, command: list[str], output: int, errors: str) -> subprocess.Popen[bytes]:
        variables = environment(APPENDFS_MASTER=self.logs.cluster.master,
                                PYTHONPATH=str(STAGE / "lib" / "python3" / "dist-packages"))
        with open(self.scratch / errors, "ab") as messages:
            return self._resources.enter_context(daemon(
                *DIES_WITH_US, *command, stdout=output, stderr=messages, env=variables,
                cwd=self.scratch, stop_signal=signal.SIGKILL))

    def _run(self, command: list[str]) -> None:
        self._pipe, output = os.pipe()
        self._reading_end = self._resources.enter_context(open(self._pipe, "rb", buffering=0))
        os.set_blocking(self._pipe, False)
        blocks = self.pause == PIPE or not self.query.follows
        fcntl.fcntl(output, fcntl.F_SETPIPE_SZ, SMALL_PIPE_BYTES if blocks else LARGE_PIPE_BYTES)
        self._runs.append(self._spawn(command, output, "stderr"))
        os.close(output)

    def _signal(self, number: int) -> None:
        self._runs[-1].send_signal(number)

    def _read(self) -> None:
        self.output += self._reading_end.read() or b""

    def _has_begun(self) -> bool:
        return bool(select.select([self._pipe], [], [], 0)[0])

    def _has_exited(self) -> bool:
        return self._runs[-1].poll() is not None

    def _has_printed_last_line(self) -> bool:
        last = next(line for line in reversed(self.logs.model.lines.values())
                    if self.query.word in line.text and self.query.matches(line.file.name))
        return f"line {last.number} ".encode() in self.output

    def _has_caught_up(self) -> bool:
        state = (len(self.output), (self.scratch / "stderr").stat().st_size, self.logs.model.step)
        if state != self._judged:  # a verdict is too expensive for each poll
            self._judged, self._is_complete = state, not self.verdict().missing()
        return self._is_complete

    def _text(self) -> str:
        return self.output.decode("latin-1")

    def _answer(self) -> Answer:
        text, header = self._text(), ""
        answer = Answer(other_output=OUTPUT.sub("", text).strip())
        for name, label, line in OUTPUT.findall(text):
            header = name or header
            if line in self.logs.model.lines:
                answer.lines.append((label or header, line))
            else:
                answer.other_output += line
        answer.messages = (self.scratch / "stderr").read_text(errors="replace").splitlines()
        good = {None, 0, -signal.SIGTERM} if self.query.follows else {0}
        if "grep" in self.command and not answer.lines:
            good.add(1)
        answer.has_failed = any(run.returncode not in good for run in self._runs)
        if self.query.follows and "--cursor" not in self.command and not answer.has_failed:
            answer.has_failed = None
        return answer


class CursorReader(Reader):
    """Runs to its end several times, as from a timer."""

    _broken: subprocess.Popen[bytes] | None = None

    def try_pause(self) -> bool:
        if not self.try_reap():
            return False
        if self.pause == BROKEN_PIPE:
            self._run([*self.command, "-F"])
            self._broken = self._runs.pop()
        return True

    def after_event(self) -> bool:
        if self.pause == ALL_RUNS:
            self.start()
        return self.pause == ALL_RUNS

    def resume(self) -> None:
        if self._broken:
            self._reading_end.close()
        else:
            self.start()

    def try_finish(self) -> bool:
        if self._broken:
            if self._broken.poll() is None:
                return False
            self._broken = None
            self.start()
        return self.try_reap()

    def _read(self) -> None:
        if not self._broken:
            super()._read()

    def _answer(self) -> Answer:
        answer = super()._answer()
        if self.pause == BROKEN_PIPE:  # the run that has reported a gap may have died of SIGPIPE
            answer.has_failed = answer.has_failed or None
        return answer


class CountReader(Reader):
    def _answer(self) -> Answer:
        answer = super()._answer()
        answer.count = sum(int(row.rpartition(":")[2]) for row in answer.other_output.splitlines())
        answer.other_output = ""
        return answer


class CopyReader(Reader):
    """Its lines are those of the files in the local directory `copy`."""

    def _has_begun(self) -> bool:
        return any(self.scratch.glob("copy/*"))

    def _text(self) -> str:
        rows = []
        for path in self.scratch.glob("copy/*"):
            data = gzip.decompress(path.read_bytes()) if path.suffix == ".gz" else path.read_bytes()
            rows.append(f"==> /{path.name} <==\n{data.decode('latin-1')}")
        return "".join(rows)


class ConsoleReader(Reader):
    """Its command is the query of a search. It has a console of its own, which it can stop."""

    def start(self) -> None:
        self._console = self._spawn([*CLI, "console"], subprocess.PIPE, "console")
        assert self._console.stdout
        with self._console.stdout as output:
            assert select.select([output], [], [], PATIENCE)[0], "the console prints no address"
            url = f"{output.readline().decode().split()[-1]}matches?{'&'.join(self.command)}"
        self._run(["curl", "--noproxy", "*", "-fgsSN", url])

    def _signal(self, number: int) -> None:
        self._console.send_signal(number)

    def _has_begun(self) -> bool:
        self._read()
        return b'"match"' in self.output

    def _answer(self) -> Answer:
        answer = Answer()
        for event in map(json.loads, self.output.split(b"\n")[:-1]):
            if event["type"] == "match":
                text = "".join(event["parts"])
                assert text in self.logs.model.lines, event
                answer.lines.append((Path(event["path"]).name, text))
            elif event["type"] == "warning":
                answer.messages += event.get("details", [event["text"]])
            elif event["type"] == "end":
                answer.has_failed = event["failed"]
        return answer

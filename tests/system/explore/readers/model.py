"""What was written to one directory, and what has happened to its files.

A step is the number of events that have begun. Readers start only between two events.
"""

from dataclasses import dataclass, field


@dataclass(eq=False)
class Log:
    """The files with one log id. A rotation by rename starts another log of the same name."""

    names: list[str]  # of its current file, oldest first
    lines: list["Line"] = field(default_factory=list)

    @property
    def size(self) -> int:
        return self.lines[-1].end if self.lines else 0


@dataclass(eq=False)
class File:
    log: Log
    names: list[tuple[int, str]]  # with the step that gave each name
    lines: list["Line"] = field(default_factory=list)
    rotated_step: int | None = None  # by the cluster
    rotated_time: float = float("inf")
    lost_step: int | None = None  # removed, or moved out of the directory
    was_growing: bool = False  # when it was lost, so that its final length is unknown
    is_compressed: bool = False  # its lines are then those of the original
    is_imported: bool = False

    @property
    def name(self) -> str:
        return self.names[-1][1]

    def name_at(self, step: int) -> str:
        """Returns an empty name if the file was not in the directory."""
        if self.lost_step is not None and self.lost_step <= step:
            return ""
        return next((name for since, name in reversed(self.names) if since <= step), "")

    def is_rotated_at(self, step: int) -> bool:
        return self.rotated_step is not None and self.rotated_step <= step

    def is_lost_after(self, step: int) -> bool:
        return self.lost_step is not None and self.lost_step > step

    def labels(self) -> set[str]:
        """Returns the names under which a reader may show the file's lines."""
        return {*self.log.names, *(name for _, name in self.names)}

    def __str__(self) -> str:
        history = [f"{name}@{step}" for step, name in self.names]
        return " > ".join(history + [f"lost@{self.lost_step}"] * self.is_lost_after(-1))


@dataclass(eq=False)
class Line:
    number: int
    text: str
    file: File
    begin: int  # in the log
    step: int
    time: float
    is_late: bool = False  # it has waited in a spool

    @property
    def end(self) -> int:
        return self.begin + len(self.text) + 1


@dataclass
class Model:
    files: list[File] = field(default_factory=list)
    lines: dict[str, Line] = field(default_factory=dict)  # by text
    step: int = 0

    def present(self) -> dict[str, File]:
        return {file.name: file for file in self.files if file.lost_step is None}

    def create(self, name: str, log: Log | None = None) -> File:
        self.files.append(File(log or Log([name]), [(self.step, name)]))
        return self.files[-1]

    def append(self, file: File, level: str, padding: int, time: float) -> Line:
        number = len(self.lines)
        text = f"line {number} {level} {'x' * padding};"
        line = self.lines[text] = Line(number, text, file, file.log.size, self.step, time)
        file.lines.append(line)
        file.log.lines.append(line)
        return line

    def rename(self, file: File, name: str) -> None:
        file.names.append((self.step, name))
        if file.rotated_step is None:
            file.log.names.append(name)

    def rotate(self, file: File, rotated_name: str, time: float) -> None:
        self.create(file.name, file.log)
        file.rotated_step, file.rotated_time = self.step, time
        self.rename(file, rotated_name)

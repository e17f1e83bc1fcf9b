"""The connection, and the names in the cluster."""

import ctypes
import io
import os
import stat
from collections.abc import Iterator
from types import TracebackType
from typing import BinaryIO, Literal, NamedTuple, cast, overload

from appendfs._buffers import BufferedFile, ReaderAndWriter, Writer
from appendfs._file import File, Follower, LogFollower, NameFollower
from appendfs._library import Handle, Space, Status, call

PathLike = str | bytes | os.PathLike[str] | os.PathLike[bytes]

TextMode = Literal["r", "r+", "a", "a+", "x", "x+", "rt", "r+t", "at", "a+t", "xt", "x+t"]
BinaryMode = Literal["rb", "r+b", "rb+", "ab", "a+b", "ab+", "xb", "x+b", "xb+"]

BUFFER_BYTES = 128 << 10
VALUE_BYTES = 64 << 10  # all extended attributes of a file have no more, and no link's target

# As open() has them; what is written stays, so "w" is refused for a file that is there.
MODES = {
    "r": os.O_RDONLY,
    "r+": os.O_RDWR,
    "a": os.O_WRONLY | os.O_CREAT,
    "a+": os.O_RDWR | os.O_CREAT,
    "x": os.O_WRONLY | os.O_CREAT | os.O_EXCL,
    "x+": os.O_RDWR | os.O_CREAT | os.O_EXCL,
}


def connect(master: str | None = None, **options: str | float) -> "Client":
    """`master` is host[:port], several separated by commas; None stands for APPENDFS_MASTER in the
    environment, or localhost:9400. `options` are those of appendfs(3): timeout="10s", queue="64M"
    ..."""
    given = ",".join(f"{name}={value}" for name, value in options.items())
    handle = Handle(call("connect", master and master.encode(), given.encode()), "disconnect")
    return Client(handle, master, options)


def stat_result(status: Status) -> os.stat_result:
    times = (status.atime_ns, status.mtime_ns, status.ctime_ns)
    return os.stat_result((
        status.mode, status.inode, 0, status.nlink, status.uid, status.gid, status.size,
        *(ns // 10**9 for ns in times), *(ns / 1e9 for ns in times), *times,
    ))


class Usage(NamedTuple):
    """As shutil.disk_usage tells it, in bytes."""

    total: int
    used: int
    free: int


class DirEntry:
    """As os.DirEntry. All of it was told with the name."""

    def __init__(self, directory: str, name: str, status: os.stat_result) -> None:
        self.name = name
        self.path = f"{directory.rstrip('/')}/{name}"
        self._status = status

    def inode(self) -> int:
        return self._status.st_ino

    def is_dir(self) -> bool:
        return stat.S_ISDIR(self._status.st_mode)

    def is_file(self) -> bool:
        return stat.S_ISREG(self._status.st_mode)

    def is_symlink(self) -> bool:
        return stat.S_ISLNK(self._status.st_mode)

    def stat(self) -> os.stat_result:
        """Of a symbolic link: its own."""
        return self._status

    def __repr__(self) -> str:
        return f"<DirEntry {self.name!r}>"


class Client:
    """A connection, for all threads and files of a program. The functions that os has, too, do what
    they do there; paths are absolute, from the root of the cluster's namespace."""

    def __init__(
        self, handle: Handle, master: str | None, options: dict[str, str | float]
    ) -> None:
        self._handle: Handle | None = handle
        self._arguments = master, options  # to connect so again

    @property
    def _open(self) -> Handle:
        if self._handle is None:
            raise ValueError("the connection is closed")
        return self._handle

    def close(self) -> None:
        """Files that are still open go on, until they are closed."""
        self._handle = None

    def __enter__(self) -> "Client":
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        self.close()

    # --- files ------------------------------------------------------------------

    @overload
    def open(
        self, path: PathLike, mode: TextMode = "r", buffering: int = -1,
        encoding: str | None = None, errors: str | None = None, newline: str | None = None,
        permissions: int = 0o644,
    ) -> io.TextIOWrapper: ...

    @overload
    def open(
        self, path: PathLike, mode: BinaryMode, buffering: Literal[0], *, permissions: int = 0o644
    ) -> File: ...

    @overload
    def open(
        self, path: PathLike, mode: BinaryMode, buffering: Literal[-1] = -1, *,
        permissions: int = 0o644,
    ) -> BinaryIO: ...

    @overload
    def open(
        self, path: PathLike, mode: BinaryMode, buffering: int, *, permissions: int = 0o644
    ) -> BinaryIO | File: ...

    def open(
        self, path: PathLike, mode: str = "r", buffering: int = -1, encoding: str | None = None,
        errors: str | None = None, newline: str | None = None, permissions: int = 0o644,
    ) -> io.TextIOWrapper | BinaryIO | File:
        """As open(), but "w" is no mode: what is written stays. Writing is appending; what was
        written is durable when flush() or close() returns. With buffering=0 and a binary mode it
        returns a File, which can do more."""
        binary = "b" in mode
        flags = MODES.get(mode.replace("b", "").replace("t", ""))
        if flags is None:
            raise ValueError(f"mode {mode!r}: not one of r, r+, a, a+, x and x+, with b or without")
        if buffering == 0 and not binary:
            raise ValueError("can't have unbuffered text I/O")
        if buffering == 0:
            return self.open_file(path, flags, permissions, mode)
        handle = self._open_handle(path, flags, permissions)
        raw = BufferedFile(handle, os.fsdecode(path), mode, flags)
        size = buffering if buffering > 1 else BUFFER_BYTES
        buffered: io.BufferedRandom | io.BufferedReader | io.BufferedWriter
        if raw.readable() and raw.writable():
            buffered = ReaderAndWriter(raw, size)
        elif raw.readable():
            buffered = io.BufferedReader(raw, size)
        else:
            buffered = Writer(raw, size)
        if binary:
            return cast(BinaryIO, buffered)
        return io.TextIOWrapper(
            buffered, encoding or "utf-8", errors, newline, line_buffering=buffering == 1
        )

    def open_file(
        self, path: PathLike, flags: int = os.O_RDWR | os.O_CREAT, permissions: int = 0o644,
        mode: str = "",
    ) -> File:
        """By the flags of os.open."""
        return File(self._open_handle(path, flags, permissions), os.fsdecode(path), mode, flags)

    def _open_handle(self, path: PathLike, flags: int, permissions: int) -> Handle:
        return Handle(call("open", self._open, os.fsencode(path), flags, permissions), "close")

    def follow(
        self, path: PathLike, start: int | None = 0, *, wait: float | None = None,
        delimiter: bytes = b"\n",
    ) -> Follower:
        """The lines of a log from `start` on, and those that are yet to come; with None only these.
        Ends when none came for `wait` seconds; None: never."""
        return Follower(self.open_file(path, os.O_RDONLY), start, wait, delimiter)

    def follow_name(
        self, path: PathLike, start: int | None = 0, *, wait: float | None = None,
        delimiter: bytes = b"\n",
    ) -> Follower:
        """Like follow(), but follows the name, as `tail -F` does: after a rotation it continues
        with the new file, and also yields what is still appended to the old one. The path need not
        exist yet. `start` applies to the file that has the path now."""
        return NameFollower(self._open, os.fsencode(path), start, wait, delimiter)

    def follow_logs(
        self, pattern: PathLike, cursor: str | None = None, *, from_end: bool = False,
        wait: float | None = None, delimiter: bytes = b"\n",
    ) -> LogFollower:
        """Like follow_name(), for a path or all files that match a pattern, including later ones.
        It continues at `cursor` if that is given, and `from_end` then has no effect."""
        return LogFollower(self._open, os.fsencode(pattern), cursor, from_end, wait, delimiter)

    # --- names ------------------------------------------------------------------

    def stat(self, path: PathLike, *, follow_symlinks: bool = True) -> os.stat_result:
        status = Status()
        function = "stat" if follow_symlinks else "lstat"
        call(function, self._open, os.fsencode(path), ctypes.byref(status), ctypes.sizeof(status))
        return stat_result(status)

    def lstat(self, path: PathLike) -> os.stat_result:
        return self.stat(path, follow_symlinks=False)

    def exists(self, path: PathLike) -> bool:
        try:
            self.stat(path)
        except (FileNotFoundError, NotADirectoryError):
            return False
        return True

    def scandir(self, path: PathLike = "/") -> Iterator[DirEntry]:
        """In the order of the names. Fails at a file of which nobody can say how long it is."""
        encoded = os.fsencode(path)
        directory = Handle(call("opendir", self._open, encoded), "closedir")
        return self._entries(directory, os.fsdecode(encoded))

    @staticmethod
    def _entries(directory: Handle, path: str) -> Iterator[DirEntry]:
        name, status = ctypes.c_char_p(), Status()
        while call(
            "readdir", directory, ctypes.byref(name), ctypes.byref(status), ctypes.sizeof(status)
        ):
            yield DirEntry(path, os.fsdecode(name.value or b""), stat_result(status))

    def listdir(self, path: PathLike = "/") -> list[str]:
        """Also while nobody can say how long some of the files are."""
        directory = Handle(call("opendir", self._open, os.fsencode(path)), "closedir")
        name = ctypes.c_char_p()
        names = []
        while call("readdir", directory, ctypes.byref(name), None, 0):
            names.append(os.fsdecode(name.value or b""))
        return names

    def mkdir(self, path: PathLike, mode: int = 0o755) -> None:
        call("mkdir", self._open, os.fsencode(path), mode)

    def makedirs(self, path: PathLike, mode: int = 0o755, exist_ok: bool = False) -> None:
        name = os.fsdecode(path).rstrip("/")
        above = os.path.dirname(name)
        if above not in ("", "/") and not self.exists(above):
            self.makedirs(above, mode, exist_ok=True)
        try:
            self.mkdir(name, mode)
        except FileExistsError:
            if not exist_ok or not stat.S_ISDIR(self.stat(name).st_mode):
                raise

    def rmdir(self, path: PathLike) -> None:
        call("rmdir", self._open, os.fsencode(path))

    def remove(self, path: PathLike) -> None:
        call("unlink", self._open, os.fsencode(path))

    unlink = remove

    def rename(self, source: PathLike, target: PathLike) -> None:
        """Replaces what is at `target`."""
        call("rename", self._open, os.fsencode(source), os.fsencode(target))

    replace = rename

    def symlink(self, source: PathLike, target: PathLike) -> None:
        """Makes a symbolic link at `target` that leads to `source`."""
        call("symlink", self._open, os.fsencode(source), os.fsencode(target))

    def readlink(self, path: PathLike) -> str:
        return os.fsdecode(self._value("readlink", os.fsencode(path)))

    # --- what is kept about files -------------------------------------------------

    def getxattr(self, path: PathLike, attribute: str) -> bytes:
        """Attributes are named "user." and something."""
        return self._value("getxattr", os.fsencode(path), os.fsencode(attribute))

    def setxattr(self, path: PathLike, attribute: str, value: bytes, flags: int = 0) -> None:
        """`flags`: os.XATTR_CREATE, os.XATTR_REPLACE or neither."""
        name = os.fsencode(attribute)
        call("setxattr", self._open, os.fsencode(path), name, value, len(value), flags)

    def removexattr(self, path: PathLike, attribute: str) -> None:
        call("removexattr", self._open, os.fsencode(path), os.fsencode(attribute))

    def listxattr(self, path: PathLike = "/") -> list[str]:
        names = self._value("listxattr", os.fsencode(path))
        return [os.fsdecode(name) for name in names.split(b"\0")[:-1]]

    def _value(self, function: str, *arguments: bytes) -> bytes:
        room = ctypes.create_string_buffer(VALUE_BYTES)
        size = call(function, self._open, *arguments, room, VALUE_BYTES)
        return room.raw[:size]

    def disk_usage(self, path: PathLike = "/") -> Usage:
        """The room in the cluster, or what the quota that holds there leaves of it."""
        space = Space()
        call(
            "statfs", self._open, os.fsencode(path), ctypes.byref(space), ctypes.sizeof(space)
        )
        return Usage(space.total, space.total - space.free, space.available)

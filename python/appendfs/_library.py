"""libappendfs.so.1 (appendfs(3)) as ctypes calls it."""

import ctypes
import os
from collections.abc import Callable
from ctypes import POINTER, c_char, c_char_p, c_int, c_int64, c_size_t, c_ssize_t, c_uint32
from ctypes import c_uint64, c_void_p
from pathlib import Path
from typing import Any

FROM_END = 2**64 - 1


class InDoubtError(OSError):
    """The record may be in the file, or may still reach it, once. Appending it again may double
    it."""


class SpooledError(OSError):
    """The cluster did not store the record in time. It is in the spool on the local disk and will
    be appended later, so do not append it again."""


class NotAtEndError(PermissionError):
    """File.append_at has appended nothing, because the file does not end at the given offset."""


class Status(ctypes.Structure):
    """struct appendfs_status"""

    _fields_ = [
        ("inode", c_uint64), ("size", c_uint64),
        ("atime_ns", c_uint64), ("mtime_ns", c_uint64), ("ctime_ns", c_uint64),
        ("mode", c_uint32), ("nlink", c_uint32), ("uid", c_uint32), ("gid", c_uint32),
    ]


class Space(ctypes.Structure):
    """struct appendfs_space"""

    _fields_ = [
        ("total", c_uint64), ("free", c_uint64), ("available", c_uint64),
        ("files", c_uint64), ("free_files", c_uint64),
    ]


# What each returns, and takes.
FUNCTIONS: dict[str, tuple[Any, list[Any]]] = {
    "version": (c_char_p, []),
    "error": (c_char_p, []),
    "reason": (c_char_p, []),
    "connect": (c_void_p, [c_char_p, c_char_p]),
    "disconnect": (None, [c_void_p]),
    "open": (c_void_p, [c_void_p, c_char_p, c_int, c_uint32]),
    "close": (c_int, [c_void_p]),
    "append": (c_int, [c_void_p, c_void_p, c_size_t, POINTER(c_uint64)]),
    "append_at": (c_int, [c_void_p, c_void_p, c_size_t, c_uint64]),
    "append_async": (c_int, [c_void_p, c_void_p, c_size_t, c_void_p, c_void_p]),
    "append_parts": (c_int, [c_void_p, c_void_p, c_size_t, c_void_p, c_size_t, c_void_p, c_void_p]),
    "flush": (c_int, [c_void_p]),
    "record_limit": (c_uint64, [c_void_p]),
    "read": (c_ssize_t, [c_void_p, c_void_p, c_size_t, c_uint64]),
    "size": (c_int64, [c_void_p]),
    "offset_at_time": (c_int64, [c_void_p, c_int64, POINTER(c_uint64)]),
    "lock": (c_int, [c_void_p, c_int, c_int]),
    "follow": (c_void_p, [c_void_p, c_uint64, c_char]),
    "follow_name": (c_void_p, [c_void_p, c_char_p, c_uint64, c_char]),
    "next": (c_ssize_t, [c_void_p, POINTER(c_void_p), c_int]),
    "follow_logs": (c_void_p, [c_void_p, c_char_p, c_char_p, c_uint64, c_char]),
    "record_path": (c_char_p, [c_void_p]),
    "cursor": (c_char_p, [c_void_p]),
    "gaps": (c_uint64, [c_void_p]),
    "gap_message": (c_char_p, [c_void_p, c_uint64]),
    "position": (c_uint64, [c_void_p]),
    "unfollow": (None, [c_void_p]),
    "stat": (c_int, [c_void_p, c_char_p, POINTER(Status), c_size_t]),
    "lstat": (c_int, [c_void_p, c_char_p, POINTER(Status), c_size_t]),
    "opendir": (c_void_p, [c_void_p, c_char_p]),
    "readdir": (c_int, [c_void_p, POINTER(c_char_p), POINTER(Status), c_size_t]),
    "closedir": (None, [c_void_p]),
    "mkdir": (c_int, [c_void_p, c_char_p, c_uint32]),
    "rmdir": (c_int, [c_void_p, c_char_p]),
    "unlink": (c_int, [c_void_p, c_char_p]),
    "rename": (c_int, [c_void_p, c_char_p, c_char_p]),
    "symlink": (c_int, [c_void_p, c_char_p, c_char_p]),
    "readlink": (c_ssize_t, [c_void_p, c_char_p, c_void_p, c_size_t]),
    "getxattr": (c_ssize_t, [c_void_p, c_char_p, c_char_p, c_void_p, c_size_t]),
    "setxattr": (c_int, [c_void_p, c_char_p, c_char_p, c_void_p, c_size_t, c_int]),
    "removexattr": (c_int, [c_void_p, c_char_p, c_char_p]),
    "listxattr": (c_ssize_t, [c_void_p, c_char_p, c_void_p, c_size_t]),
    "statfs": (c_int, [c_void_p, c_char_p, POINTER(Space), c_size_t]),
}


def _load() -> dict[str, Any]:
    """By name without "appendfs_". What was installed with this package comes first."""
    name = "libappendfs.so.1"
    package = Path(__file__).resolve().parent
    # A wheel has the library inside the package, and an installed tree in its lib directory.
    candidates = (package / "lib" / name, package.parent.parent.parent / name)
    path = next((str(candidate) for candidate in candidates if candidate.exists()), name)
    library = ctypes.CDLL(path, use_errno=True)
    found = {}
    for function, (returns, takes) in FUNCTIONS.items():
        found[function] = getattr(library, f"appendfs_{function}")
        found[function].restype = returns
        found[function].argtypes = takes
    return found


_functions = _load()


def version() -> str:
    """The release of the library."""
    return str(_functions["version"]().decode())


def call(function: str, *arguments: Any) -> Any:
    """What it returns, unless it fails."""
    result = _functions[function](*arguments)
    if result is not None and result != -1:
        return result
    raise last_error(ctypes.get_errno())


def last_error(number: int) -> OSError:
    """Returns this thread's last failure, whose errno is `number`."""
    words = os.fsdecode(_functions["error"]())
    if _functions["reason"]() == b"in doubt":
        return InDoubtError(number, words)
    if _functions["reason"]() == b"spooled":
        return SpooledError(number, words)
    if _functions["reason"]() == b"not at end of file":
        return NotAtEndError(number, words)
    return OSError(number, words)  # Python makes it a FileNotFoundError and so on


class Handle:
    """A pointer of the library's. It is freed when nobody uses it any more: not even a call of
    another thread that is under way while its owner is closed."""

    def __init__(self, pointer: int, free: str) -> None:
        self._as_parameter_ = c_void_p(pointer)
        self._free: Callable[[c_void_p], object] = _functions[free]

    def __del__(self) -> None:
        # Whoever is collected with it may still call: that fails, by a null pointer.
        pointer, self._as_parameter_ = self._as_parameter_, c_void_p()
        self._free(pointer)

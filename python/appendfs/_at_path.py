"""The file that is at a path by now."""

import contextlib
import ctypes
import os
import time
from array import array
from queue import SimpleQueue

from appendfs._client import Client
from appendfs._file import File, view
from appendfs._library import call, last_error

LOOK_SECONDS = 60.0  # who rotates renames first, and compresses or removes much later


def _put_outcome(outcomes: SimpleQueue[OSError | None], error: int, _offset: int) -> None:
    outcomes.put(last_error(error) if error else None)


_ON_APPENDED = ctypes.CFUNCTYPE(None, ctypes.py_object, ctypes.c_int, ctypes.c_uint64)(_put_outcome)


class FileAtPath:
    """Appends to a file, and goes on in a new one at its path when it was renamed or removed. The
    open file would take more, which no reader would find. Of one thread."""

    def __init__(self, client: Client, path: str, look_seconds: float) -> None:
        self._client = client
        self._look_seconds = look_seconds
        self._path = path
        self._file = self._open()
        self._look_at = time.monotonic() + self._look_seconds

    @property
    def record_limit(self) -> int:
        return self._file.record_limit

    def append(self, record: memoryview, parts: list[int]) -> None:
        """Waits through an outage of any length. File.append would time out, and never tell whether
        the record has reached the file. `parts` has the fields of consecutive appendfs_part."""
        self._look()
        outcomes: SimpleQueue[OSError | None] = SimpleQueue()
        fields = array("Q", parts)
        call("append_parts", self._file._open, *view(record), fields.buffer_info()[0],
             len(fields) // 2, _ON_APPENDED, id(outcomes))
        with contextlib.suppress(OSError):  # the flush only ends the batching delay
            call("flush", self._file._open)
        if error := outcomes.get():
            raise error

    def close(self) -> None:
        self._file.close()

    def _open(self) -> File:
        return self._client.open_file(self._path, os.O_WRONLY | os.O_CREAT)

    def _look(self) -> None:
        if time.monotonic() < self._look_at:
            return
        try:
            file = self._open()
        except FileNotFoundError:  # its directory is gone
            raise
        except OSError:  # no master is reachable; the open file still accepts appends
            return
        finally:
            self._look_at = time.monotonic() + self._look_seconds
        with contextlib.suppress(OSError):  # each append has told its own failure
            self._file.close()
        self._file = file

"""A table of mounts for this process and its children alone.

Some tests copy the mount namespace, as containers do. The copy holds every mount that was in it,
so that of a test beside them would outlive its `umount`, and its daemon with it.
"""

import ctypes
import os

CLONE_NEWNS = 0x20000
MS_REC = 0x4000
MS_PRIVATE = 0x40000


def enter() -> None:
    """For the calling thread, and what it starts from now on. As root."""
    libc = ctypes.CDLL(None, use_errno=True)
    private = ctypes.c_ulong(MS_REC | MS_PRIVATE)
    if libc.unshare(CLONE_NEWNS) != 0 or libc.mount(None, b"/", None, private, None) != 0:
        error = ctypes.get_errno()
        raise OSError(error, f"a mount namespace for the tests: {os.strerror(error)}")

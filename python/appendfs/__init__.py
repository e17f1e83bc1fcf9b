"""Append to and read files of an AppendFS cluster, without a mount.

    import appendfs

    client = appendfs.connect("logs.example:9400", timeout="10s")
    with client.open("/web/access.log", "a") as log:
        log.write("GET / 200\\n")        # durable on two servers once it is flushed or closed
    for line in client.follow("/web/access.log"):
        print(line)

    logging.getLogger().addHandler(appendfs.LogHandler("/web/error.log"))

What goes wrong is raised as OSError, or the subclass that Python has for it (FileNotFoundError,
PermissionError ...), and InDoubtError for an append that may have been done. With the option
spool="/var/spool/app", an append that times out raises SpooledError and is delivered later.

All may be used by several threads. A process that was forked from one that had connected cannot
connect (errno is EOWNERDEAD): connect after the fork.

The package needs libappendfs.so.1, which the wheel includes.
"""

from appendfs._client import Client, DirEntry, connect
from appendfs._file import File, Follower, LogFollower
from appendfs._library import InDoubtError, NotAtEndError, SpooledError, version
from appendfs._logging import LogHandler

__all__ = [
    "Client", "DirEntry", "File", "Follower", "InDoubtError", "LogFollower", "LogHandler",
    "NotAtEndError", "SpooledError", "connect", "version",
]

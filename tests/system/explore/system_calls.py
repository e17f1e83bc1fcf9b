"""The process behind a Program. It imports little, because an episode starts it for most steps."""

import fcntl
import marshal
import os
import sys

user = int(sys.argv[1])
os.setgroups([])
os.setgid(user)
os.setuid(user)
os.umask(0)
while True:
    try:
        name, arguments = marshal.load(sys.stdin.buffer)
    except EOFError:
        break
    try:
        result = getattr(fcntl if name == "flock" else os, name)(*arguments)
        reply = (0, tuple(result) if isinstance(result, os.stat_result) else result)
    except OSError as error:
        reply = (error.errno, None)
    marshal.dump(reply, sys.stdout.buffer)
    sys.stdout.buffer.flush()

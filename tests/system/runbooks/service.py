"""Appends numbered, synced lines through one descriptor until SIGTERM. An error ends it."""

import os
import signal
import socket
from pathlib import Path

COUNT = Path("/var/lib/app/synced")  # has a byte for each line


def main() -> None:
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    with open("/mnt/logs/shop/app.log", "a") as log, open(COUNT, "ab", buffering=0) as count:
        while not signal.sigtimedwait([signal.SIGTERM], 0.1):
            print(socket.gethostname(), count.tell(), file=log, flush=True)
            os.fsync(log.fileno())
            count.write(b".")


if __name__ == "__main__":
    main()

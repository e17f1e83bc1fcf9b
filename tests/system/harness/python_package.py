"""The installed Python package."""

import importlib
import sys

from cluster import STAGE

sys.path.append(str(STAGE / "lib" / "python3" / "dist-packages"))
appendfs = importlib.import_module("appendfs")

APPEND_AND_FOLLOW = """
import importlib.metadata, logging, sys
import appendfs

master, path = sys.argv[1:]
assert appendfs.version() == importlib.metadata.version("appendfs")
client = appendfs.connect(master)
with client.open(path, "a") as log:
    log.write("direct\\n")
import lzma, ssl  # the bundled libraries must not shadow those of the host
lines = iter(client.follow(path))
assert next(lines) == b"direct\\n"
logging.getLogger().addHandler(appendfs.LogHandler(path, master=master))
logging.error("logged")
assert next(lines) == b"logged\\n"
"""

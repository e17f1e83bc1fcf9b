"""usage: join_messages.py OUTPUT SOURCE...

Writes a C++ source that includes several of protoc's sources, so that their headers are compiled
once. Meson's unity build cannot do that, because protoc uses the same static names in every source.
"""

import sys
from pathlib import Path

STATIC_NAMES = ("schemas", "file_default_instances")


def join(protos: list[str]) -> str:
    # The headers come first, so that the macros do not rename their members.
    lines = [f'#include "proto/{proto}.pb.h"' for proto in protos]
    for proto in protos:
        lines += [f"#define {name} {name}_{proto}" for name in STATIC_NAMES]
        lines.append(f'#include "proto/{proto}.pb.cc"')
        lines += [f"#undef {name}" for name in STATIC_NAMES]
    return "\n".join(lines) + "\n"


if __name__ == "__main__":
    names = [Path(source).name.removesuffix(".pb.cc") for source in sys.argv[2:]]
    Path(sys.argv[1]).write_text(join(names), encoding="utf-8")

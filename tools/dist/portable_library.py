"""Builds a libappendfs that needs only the host's C and C++ runtime.

    libappendfs.so.1                the shim that programs link with
    appendfs/appendfs-client.so     the client, with private copies of gRPC and OpenSSL
    appendfs/lib*.so.*              dependencies whose static archives are not position-independent
    appendfs/third-party/           their versions and licences
"""

import re
import shutil
from pathlib import Path

from linking import SOURCE, inputs_of, libraries_of, link, output_of, write_notices

SHIM = "client/c/libappendfs.so.1.0.0"
CLIENT = "client/c/appendfs-client.so"

STATIC = {"-lgrpc++", "-lgrpc", "-lgpr", "-lupb", "-laddress_sorting", "-lcares", "-lssl",
          "-lcrypto", "-lz"}
FROM_HOST = ("libc.so", "libm.so", "libpthread.so", "libdl.so", "librt.so",
             "libstdc++.so", "libgcc_s.so")
# These have process-wide state, so a program that uses the same version must share one copy with
# the client. The others get private names, or they would shadow newer versions of the host.
KEEP_NAME = ("libprotobuf.", "libglog.", "libgflags.", "libabsl_")


def build_library(build: Path, out: Path) -> None:
    """Writes the files above into `out`, from a Meson directory with SHIM and CLIENT compiled."""
    client = out / "appendfs" / "appendfs-client.so"
    options = libraries_of("grpc++", "protobuf", "libglog", "libisal", "openssl")
    archives = link(
        client, "-shared", "-static-libstdc++",
        f"-Wl,--version-script={SOURCE}/client/c/client.map",
        "-Wl,--undefined=appendfs_client_calls", *inputs_of(build, CLIENT),
        "-l:libgrpc++_reflection.a",
        *(f"-l:lib{option[2:]}.a" if option in STATIC else option for option in options),
    )
    write_notices(client.parent / "third-party", archives | bundle_dependencies(client))
    shim = out / "libappendfs.so.1"
    output_of("strip", "-o", shim, build / SHIM)
    output_of("patchelf", "--set-rpath", "$ORIGIN/appendfs", shim)


def bundle_dependencies(client: Path) -> set[Path]:
    """Copies the shared libraries of `client` next to it, and returns the originals."""
    needed = {
        name: Path(path).resolve()
        for name, path in re.findall(r"(\S+) => (/\S+)", output_of("ldd", client))
        if not name.startswith(FROM_HOST)
    }
    renames = []
    for name, path in needed.items():
        private = name if name.startswith(KEEP_NAME) else name.replace(".so", "-appendfs.so")
        shutil.copy(path, client.parent / private)
        if private != name:
            output_of("patchelf", "--set-soname", private, client.parent / private)
            renames += ["--replace-needed", name, private]
    for library in client.parent.glob("*.so*"):
        output_of("patchelf", *renames, library)
        output_of("patchelf", "--set-rpath", "$ORIGIN", library)
    return set(needed.values())


def newest_symbol_version(directory: Path, prefix: str) -> int:
    """Returns the highest N for which a library in `directory` needs the version `prefix`.N."""
    headers = output_of("objdump", "--private-headers", *directory.rglob("*.so*"))
    return max(map(int, re.findall(rf" {re.escape(prefix)}\.(\d+)", headers)))

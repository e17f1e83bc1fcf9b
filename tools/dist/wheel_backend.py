"""The build backend (PEP 517) of the Python package.

It uses only the standard library, so `pip install` works without a package index.
APPENDFS_WHEEL_LIBRARY selects the libappendfs in the wheel:

    unset        compile it from this source tree
    a directory  take it from the lib directory of an unpacked client tarball
    system       include none, and use the installed libappendfs.so.1
"""

import base64
import hashlib
import io
import os
import platform
import shutil
import subprocess
import tarfile
import tempfile
import zipfile
from pathlib import Path

from linking import SOURCE, VERSION, output_of
from portable_library import CLIENT, SHIM, build_library, newest_symbol_version

NAME = f"appendfs-{VERSION}"
METADATA = f"""Metadata-Version: 2.1
Name: appendfs
Version: {VERSION}
Summary: Append to and read files of an AppendFS cluster, without a mount
License: Apache-2.0
Requires-Python: >=3.11
"""


def write_wheel(directory: Path, library: Path | None) -> str:
    """Writes a wheel with the portable library from `library`, if any, and returns its name."""
    package = SOURCE / "python" / "appendfs"
    paths = {f"appendfs/{path.name}": path for path in package.iterdir() if path.is_file()}
    tag = "py3-none-any"
    if library:
        for path in [library / "libappendfs.so.1", *(library / "appendfs").rglob("*")]:
            if path.is_file():
                paths[f"appendfs/lib/{path.relative_to(library)}"] = path
        glibc = newest_symbol_version(library / "appendfs", "GLIBC_2")
        tag = f"py3-none-manylinux_2_{glibc}_{platform.machine()}"
    files = {name: path.read_bytes() for name, path in sorted(paths.items())}
    info = f"{NAME}.dist-info"
    files[f"{info}/LICENSE"] = (SOURCE / "LICENSE").read_bytes()
    files[f"{info}/METADATA"] = METADATA.encode()
    files[f"{info}/WHEEL"] = (
        "Wheel-Version: 1.0\nGenerator: appendfs\n"
        f"Root-Is-Purelib: {'false' if library else 'true'}\nTag: {tag}\n"
    ).encode()
    record = ""
    filename = f"{NAME}-{tag}.whl"
    with zipfile.ZipFile(directory / filename, "w", zipfile.ZIP_DEFLATED) as wheel:
        for name, content in files.items():
            wheel.writestr(name, content)
            digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).rstrip(b"=")
            record += f"{name},sha256={digest.decode()},{len(content)}\n"
        wheel.writestr(f"{info}/RECORD", f"{record}{info}/RECORD,,\n")
    return filename


def compile_library(out: Path) -> None:
    environment = {**os.environ, "CCACHE_NOHASHDIR": "1", "CCACHE_BASEDIR": str(SOURCE)}
    # pip's build isolation would hide the system's Python packages from Meson.
    environment.pop("PYTHONPATH", None)
    build = SOURCE / "build"
    try:
        for program in ("meson", "ninja", "patchelf", "dpkg-query"):
            if not shutil.which(program):
                raise FileNotFoundError(f"{program} is not installed")
        subprocess.run([SOURCE / "dev", "compile", SHIM, CLIENT], env=environment, check=True)
        build_library(build, out)
    except (OSError, subprocess.CalledProcessError) as error:
        raise SystemExit(
            f"cannot compile libappendfs ({error}): run './dev setup' on Debian, install the wheel "
            "of './dev dist', or set APPENDFS_WHEEL_LIBRARY=system to use an installed library"
        ) from error


def build_wheel(
    wheel_directory: str, config_settings: object = None, metadata_directory: object = None
) -> str:
    choice = os.environ.get("APPENDFS_WHEEL_LIBRARY")
    if choice == "system":
        return write_wheel(Path(wheel_directory), None)
    if choice:
        if not Path(choice, "appendfs", "third-party").is_dir():
            raise SystemExit(
                f"APPENDFS_WHEEL_LIBRARY={choice} has no self-contained library: set it to the "
                "absolute path of lib in an unpacked client tarball, or to 'system'"
            )
        return write_wheel(Path(wheel_directory), Path(choice))
    with tempfile.TemporaryDirectory() as library:
        compile_library(Path(library))
        return write_wheel(Path(wheel_directory), Path(library))


def build_sdist(sdist_directory: str, config_settings: object = None) -> str:
    filename = f"{NAME}.tar.gz"
    with tarfile.open(Path(sdist_directory, filename), "w:gz") as archive:
        for name in output_of("git", "-C", SOURCE, "ls-files", "-z").split("\0")[:-1]:
            archive.add(SOURCE / name, f"{NAME}/{name}")
        metadata = tarfile.TarInfo(f"{NAME}/PKG-INFO")
        metadata.size = len(METADATA)
        archive.addfile(metadata, io.BytesIO(METADATA.encode()))
    return filename

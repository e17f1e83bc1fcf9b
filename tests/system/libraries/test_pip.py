"""`pip install` into a virtual environment. `./dev matrix client` has more cases."""

import shutil
import sys
from pathlib import Path

import pytest

from cluster import STAGE, environment
from harness.here import Here
from harness.python_package import APPEND_AND_FOLLOW
from tools import run

CHECKOUT = Path(__file__).resolve().parents[3]


@pytest.fixture(scope="module")
def venv(tmp_path_factory: pytest.TempPathFactory) -> Path:
    directory = tmp_path_factory.mktemp("venv")
    run(sys.executable, "-m", "venv", directory, timeout=120)
    return directory


def install(venv: Path, library: str | Path, check: bool = True) -> str:
    return run(venv / "bin/pip", "install", "--no-index", "--force-reinstall", CHECKOUT,
               env=environment(APPENDFS_WHEEL_LIBRARY=str(library)), check=check).stderr


@pytest.mark.slow
def test_wheel_carries_the_library(here: Here, venv: Path, tmp_path: Path) -> None:
    script = ("import pathlib, sys, portable_library;"
              "portable_library.build_library(*map(pathlib.Path, sys.argv[1:]))")
    run(sys.executable, "-c", script, CHECKOUT / "build", tmp_path / "lib",
        cwd=CHECKOUT / "tools/dist", timeout=120)
    if "=bookworm" in Path("/etc/os-release").read_text():  # where releases are built
        script = "import make_dist as m, sys; m.check_baseline(m.Path(sys.argv[1]))"
        run(sys.executable, "-c", script, tmp_path / "lib", cwd=CHECKOUT / "tools/dist")
    assert not list(tmp_path.rglob("libc6.copyright")), "a part of glibc was bundled"
    install(venv, tmp_path / "lib")
    shutil.rmtree(tmp_path / "lib")
    script = APPEND_AND_FOLLOW + "print(open('/proc/self/maps').read())"
    maps = run(venv / "bin/python", "-c", script,
               here.cluster.master, f"{here.name}/log", env=environment()).stdout
    assert "appendfs/lib/appendfs/libprotobuf" in maps and "libgrpc" not in maps


@pytest.mark.slow
def test_wheel_without_a_library_uses_the_installed_one(here: Here, venv: Path) -> None:
    install(venv, "system")
    assert not list(venv.rglob("libappendfs*"))
    run(venv / "bin/python", "-c", APPEND_AND_FOLLOW, here.cluster.master, f"{here.name}/log",
        env=environment(LD_LIBRARY_PATH=str(STAGE / "lib")))


def test_directory_without_the_library_is_refused(venv: Path, tmp_path: Path) -> None:
    assert f"{tmp_path} has no self-contained library" in install(venv, tmp_path, check=False)

"""The Go package, as it is installed, in a module of its own: go/."""

import shutil
from pathlib import Path

import pytest

from cluster import STAGE, Cluster
from harness.go_module import LIBRARY, MODULE_PATH, PACKAGE, PROGRAM, Module, git_environment
from harness.here import Here
from tools import bash, run

TYPES = LIBRARY / "types" / "main.go"


@pytest.fixture(scope="module")
def module(cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> Module:
    if not shutil.which("go"):
        pytest.skip("no Go here: run ./dev setup")
    made = Module(cluster, tmp_path_factory.mktemp("program"))
    made.go("build", "-o", "program")
    return made


@pytest.mark.slow
def test_program_appends_follows_and_gives_up(here: Here, module: Module) -> None:
    with module.program("well", here.name) as program:
        assert program.stdout is not None
        for number in range(10_000):
            assert program.stdout.readline() == f"line {number}\n"
        assert program.stdout.readline() == "last\n"
        with open(here.m2 / "log", "a", encoding="ascii") as log:
            log.write("from a mount\nenough\n")
        assert program.stdout.read() == "from a mount\n"
        assert program.wait(60) == 0
    assert (here.m / "log").read_text().endswith("last\nfrom a mount\nenough\n")


def test_log_fatal_keeps_its_message(here: Here, module: Module) -> None:
    with module.program("fatal", here.name) as program:
        assert program.wait(60) == 1
    assert (here.m / "log").read_bytes() == bytes(2 << 20) + b"\nlast words\n"


def test_calls_end_with_their_context_while_the_servers_hang(here: Here, module: Module) -> None:
    with module.program("stalled", here.name) as program:
        assert program.stdout is not None and program.stdin is not None
        chunkservers = ("cs1", "cs2", "cs3")
        for signal_name, servers in (
            ("STOP", chunkservers), ("STOP", ("master",)), ("CONT", ("master", *chunkservers)),
        ):
            assert program.stdout.readline()
            for server in servers:
                here.cluster.kill(server, signal_name)
            program.stdin.write("\n")
            program.stdin.flush()
        assert program.wait(60) == 0
    first, *in_doubt, last = (here.m / "log").read_text().splitlines()
    assert (first, last) == ("before", "after")
    assert in_doubt in ([], ["in doubt"], ["in doubt, too"], ["in doubt", "in doubt, too"])


@pytest.mark.slow
def test_spool_keeps_records_while_the_servers_hang(
    here: Here, module: Module, tmp_path: Path
) -> None:
    with module.program("spooled", here.name, str(tmp_path / "spool")) as program:
        assert program.stdout is not None and program.stdin is not None
        for signal_name in ("STOP", "CONT"):
            assert program.stdout.readline()
            for server in ("cs1", "cs2", "cs3"):
                here.cluster.kill(server, signal_name)
            program.stdin.write("\n")
            program.stdin.flush()
        assert program.wait(60) == 0
    assert (here.m / "log").read_text() == "spooled\n"


@pytest.mark.slow
def test_examples_of_the_package_do_what_they_say(module: Module) -> None:
    """With what `go vet` finds in them and in the package."""
    module.go("vet", "appendfs")
    module.go("test", "-run", "^Example($|Client)", "appendfs")


def test_slog_example_passes(module: Module) -> None:
    if "go1.21" not in module.go("list", "-f", "{{context.ReleaseTags}}", "runtime"):
        pytest.skip("log/slog needs Go 1.21: run ./dev matrix trixie")
    assert "--- PASS: Example_slog" in module.go("test", "-v", "-run", "slog", "appendfs")


@pytest.mark.slow
def test_module_is_fetched_from_git_under_both_import_paths(module: Module, tmp_path: Path) -> None:
    repository = tmp_path / "repository"
    shutil.copytree(PACKAGE, repository / "go")
    bash("git init -b main && git add . && git -c user.name=test"
         " -c user.email=test@appendfs.invalid commit -m test", cwd=repository)
    variables = module.environment | git_environment(repository, tmp_path / "modules")
    for path, add in (
        (MODULE_PATH, f"get {MODULE_PATH}@main"),
        ("appendfs", f"mod edit -require appendfs@v0.0.0 -replace appendfs={MODULE_PATH}@main"),
    ):
        directory = tmp_path / Path(path).name
        directory.mkdir()
        source = PROGRAM.read_text().replace('\t"appendfs"', f'\t"{path}"')
        (directory / "main.go").write_text(source)
        bash(f"go mod init program && go {add} && go mod tidy && go build", cwd=directory,
             env=variables, timeout=200)
        assert MODULE_PATH in module.go("version", "-m", str(directory / "program"))


@pytest.mark.slow
def test_types_of_the_package_fit_another_processor(module: Module, tmp_path: Path) -> None:
    """Without a C compiler for it: cgo writes the package in Go alone, as for this one."""
    sources = [path for path in PACKAGE.glob("*.go") if not path.name.endswith("_test.go")]
    with_c = [path for path in sources if 'import "C"' in path.read_text()]
    include = STAGE / "include" / "appendfs"
    module.go("tool", "cgo", "-objdir", str(tmp_path), "--", f"-I{include}", *map(str, with_c))
    # Newer versions of Go use a type that runtime/cgo has only with a C compiler.
    generated = tmp_path / "_cgo_gotypes.go"
    text = generated.read_text().replace("_cgopackage.Incomplete", "struct{}")
    generated.write_text(text.replace("import _cgopackage", "import _"))
    for path in set(sources) - set(with_c):
        shutil.copy(path, tmp_path)
    module.go("build", "-o", "types", str(TYPES))
    other = {**module.environment, "GOARCH": "arm64", "CGO_ENABLED": "0"}
    run(module.directory / "types", tmp_path, env=other)


def test_package_is_formatted() -> None:
    assert run("gofmt", "-l", PACKAGE, PROGRAM, TYPES).stdout == ""

"""Fixtures of the system tests: clusters of real processes, mounted by the kernel.

They need root, /dev/fuse and an installed tree (`./dev build` makes build/stage;
APPENDFS_STAGE names another one).
"""

import contextlib
import itertools
import os
import random
import re
import shutil
import signal
import threading

import pytest

import own_mounts
from cluster import APPENDFS, ENGINE, STAGE, Cluster, live_clusters
from harness import disks
from harness.file_times import recorded_seconds
from harness.here import Here
from harness.random_pauses import random_pauses
from tools import unchanged

# No test takes longer, unless it is marked with another bound: @pytest.mark.seconds(N). A mount
# that hangs is killed then.
TEST_SECONDS = 240

# Tests draw from the module `random`, which is seeded from this and the test's name.
SEED = os.environ.get("APPENDFS_TEST_SEED", "1")

FAILED = pytest.StashKey[bool]()


def reason_to_skip():
    if os.geteuid() != 0:
        return "system tests mount file systems: run them as root"
    if not os.path.exists("/dev/fuse"):
        return "system tests need /dev/fuse: load the fuse module or give the container the device"
    if not shutil.which("fusermount3"):
        return "system tests need fusermount3: run ./dev setup"
    return None


def pytest_configure(config):
    # A shell's background jobs ignore it, and so would every program that a test interrupts.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    # Likewise under nohup. A handler keeps this process alive, and programs do not inherit it.
    if signal.getsignal(signal.SIGHUP) == signal.SIG_IGN:
        signal.signal(signal.SIGHUP, lambda *_: None)
    if reason_to_skip() is None:
        own_mounts.enter()
    random.seed(SEED)  # for the constants of modules
    config.addinivalue_line("markers", "seconds(n): how long this test may take")
    config.addinivalue_line(
        "markers",
        "alone: fills disks, takes all cores or measures; ./dev test runs no other test beside it",
    )
    config.addinivalue_line("markers", "slow: takes more than about 5 s; runs in --long")
    config.addinivalue_line("markers", "seeded: runs again in --long, with a fresh seed")
    config.addinivalue_line("markers", "real_disk: the clusters of this file are on ext4")
    config.addinivalue_line("markers", "several_masters: needs the consensus engine")


def pytest_sessionstart(session):
    if reason_to_skip() is None and not APPENDFS.exists():
        pytest.exit(f"{APPENDFS} is missing: run ./dev build, or set APPENDFS_STAGE", returncode=2)
    print(f"system tests of {STAGE}, with APPENDFS_TEST_SEED={SEED}")


def pytest_collection_modifyitems(items):
    # The slowest files start first, so that no worker waits for one of them at the end.
    seconds = recorded_seconds()
    items.sort(key=lambda item: -seconds.get(item.path, 0))
    reason = reason_to_skip()
    if reason:
        for item in items:
            item.add_marker(pytest.mark.skip(reason=reason))
    elif not ENGINE.exists():
        reason = f"{ENGINE} is missing: it was built for one master (./dev setup brings what lacks)"
        for item in items:
            if item.get_closest_marker("several_masters"):
                item.add_marker(pytest.mark.skip(reason=reason))


def pytest_terminal_summary(terminalreporter):
    reason = reason_to_skip()
    if reason:
        terminalreporter.write_sep("!", f"NOTHING WAS TESTED: {reason}", red=True)
        return
    skipped = terminalreporter.stats.get("skipped", [])
    if skipped:
        terminalreporter.write_sep("!", f"{len(skipped)} NOT TESTED HERE", yellow=True)
    for report in skipped:
        why = report.longrepr[2] if isinstance(report.longrepr, tuple) else str(report.longrepr)
        terminalreporter.write_line(
            f"{report.nodeid}: {why.removeprefix('Skipped: ')}", yellow=True
        )


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item):
    """Runs before all fixtures, also those that a file shares."""
    random.seed(f"{SEED} {item.path.name} {item.name}")
    disks.kind = disks.Disk.EXT4 if item.get_closest_marker("real_disk") else disks.Disk.TMPFS


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_call(item):
    is_wanted = os.environ.get("APPENDFS_TEST_PAUSES") == "1"
    with random_pauses(item.path) if is_wanted else contextlib.nullcontext():
        yield


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    outcome = yield
    report = outcome.get_result()
    if report.when != "teardown":
        item.stash[FAILED] = report.failed
    if report.failed:
        for cluster in live_clusters:
            report.sections.append((f"logs of {cluster.dir}", cluster.logs()))


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_teardown(item):
    """Ends a file's shared cluster after a failed test, which may have left it in any state.
    pytest has no public function for that."""
    if item.stash.get(FAILED, False):
        item.session._setupstate.teardown_exact(None)


@pytest.fixture(autouse=True)
def watchdog(request):
    """Frees a test that waits in the kernel for a mount daemon that hangs."""
    hung = []
    marker = request.node.get_closest_marker("seconds")
    seconds = marker.args[0] if marker else TEST_SECONDS

    def bark():
        hung.append(True)
        for cluster in list(live_clusters):
            cluster.abort_mounts()

    timer = threading.Timer(seconds, bark)
    timer.start()
    yield
    timer.cancel()
    assert not hung, f"the test took longer than {seconds} s; its mounts were killed"


@pytest.fixture(autouse=True)
def settled(watchdog):
    """What the test before has killed or stopped in a cluster that a file shares is back."""
    for one in live_clusters:
        one.settle()


@pytest.fixture(scope="module")
def cluster():
    """One cluster for the quick tests of a file, with mounts M and M2."""
    shared = Cluster()
    yield shared
    shared.close()


@pytest.fixture
def make_cluster():
    """Clusters for tests that break things: make_cluster(**arguments of Cluster)."""
    made = []

    def make(**arguments):
        made.append(Cluster(**arguments))
        return made[-1]

    yield make
    for one in made:
        one.close()


numbers = itertools.count(1)


@pytest.fixture
def here(cluster, request):
    name = re.sub(r"[^A-Za-z0-9_]", "_", request.node.originalname)
    return Here(cluster, f"{name}_{next(numbers)}")


@pytest.fixture
def file(here):
    """A file with two lines, which must have the same bytes and inode after the test, on
    both mounts."""
    path = here.m / "log"
    path.write_bytes(b"first\nsecond\n")
    with unchanged(path), unchanged(here.m2 / "log"):
        yield path

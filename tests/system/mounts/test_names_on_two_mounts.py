"""What one mount changes, the other one sees: names, attributes and lengths, though both
keep what the master has told them."""

import contextlib
import errno
import os
import random
import stat
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.here import Here
from tools import fails_with, wait_until


@pytest.mark.parametrize("existing", [0, 1200])
def test_names_stay_current_after_missing_ones_have_made_a_mount_list_them(here, existing):
    for number in range(existing):
        (here.m / f"old{number}").touch()
    for turn in range(5):
        assert not any((here.m2 / f"missing{number}").exists() for number in range(40))
        assert not (here.m2 / f"new{turn}").exists()
        (here.m / f"new{turn}").touch()
        assert (here.m2 / f"new{turn}").exists()
    assert not any((here.m2 / f"absent{number}").exists() for number in range(40))
    assert all((here.m2 / f"old{number}").exists() for number in range(existing))


@pytest.mark.slow
@pytest.mark.seeded
def test_change_on_one_mount_is_seen_on_the_other_at_once(here):
    """A program looks on both mounts after every change, so that both keep what they see."""
    seed = random.randrange(1 << 32)
    print(f"seed {seed}")
    rng = random.Random(seed)
    (here.m / "a").mkdir()
    (here.m / "b").mkdir()
    names = [f"{d}/{n}" for d in "ab" for n in "xyz"]
    expected = {}  # name: (mode, content)
    for step in range(300):
        mount = rng.choice((here.m, here.m2))
        name, other = rng.sample(names, 2)
        what = rng.choice(("create", "append", "unlink", "rename", "chmod"))
        if what == "create" and name not in expected:
            os.close(os.open(mount / name, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o644))
            expected[name] = (0o644, b"")
        elif what == "append" and name in expected:
            fd = os.open(mount / name, os.O_WRONLY | os.O_APPEND)
            os.write(fd, b"%d\n" % step)
            os.fsync(fd)
            os.close(fd)
            mode, content = expected[name]
            expected[name] = (mode, content + b"%d\n" % step)
        elif what == "unlink" and name in expected:
            os.unlink(mount / name)
            del expected[name]
        elif what == "rename" and name in expected:
            os.rename(mount / name, mount / other)
            expected[other] = expected.pop(name)
        elif what == "chmod" and name in expected:
            mode = rng.choice((0o600, 0o640, 0o644))
            os.chmod(mount / name, mode)
            expected[name] = (mode, expected[name][1])
        for looker in (here.m2, here.m):
            for n in names:
                try:
                    status = os.stat(looker / n)
                    seen = (stat.S_IMODE(status.st_mode), status.st_size)
                except FileNotFoundError:
                    seen = None
                mode_and_content = expected.get(n)
                want = mode_and_content and (mode_and_content[0], len(mode_and_content[1]))
                assert seen == want, f"step {step}: {what} {name} on {mount}: {n} on {looker}"
            for d in "ab":
                listed = sorted(f"{d}/{e}" for e in os.listdir(looker / d))
                assert listed == sorted(n for n in expected if n[0] == d)
    for n, (_, content) in expected.items():
        assert (here.m / n).read_bytes() == (here.m2 / n).read_bytes() == content


def test_length_of_a_file_that_is_appended_to_again(here):
    """It was at rest, and its length known; the next append is seen all the same."""
    (here.m / "f").write_bytes(b"")
    for i in range(1, 40):
        assert os.stat(here.m2 / "f").st_size == i - 1
        assert os.stat(here.m2 / "f").st_size == i - 1
        fd = os.open(here.m / "f", os.O_WRONLY | os.O_APPEND)
        os.write(fd, b"x")
        os.fsync(fd)
        assert os.stat(here.m2 / "f").st_size == i
        os.close(fd)


def append_line(path, line, flags=os.O_CREAT):
    """As `echo line >> path` does it."""
    fd = os.open(path, os.O_WRONLY | os.O_APPEND | flags, 0o644)
    try:
        assert os.write(fd, line) == len(line)
        os.fsync(fd)
    finally:
        os.close(fd)


def test_open_to_append_follows_what_the_other_mount_did(here):
    """The master registers such a file when it answers what the name means."""
    first, second = here.m2 / "first", here.m2 / "second"
    for round_ in range(10):
        first.write_bytes(b"1")
        append_line(here.m / "first", b"2")
        first.unlink()
        with fails_with(errno.ENOENT):
            append_line(here.m / "first", b"lost", flags=0)
        second.write_bytes(b"3")
        second.rename(first)
        append_line(here.m / "first", b"4")
        assert first.read_bytes() == b"34", round_
        with fails_with(errno.EEXIST):
            append_line(here.m / "first", b"lost", os.O_CREAT | os.O_EXCL)
        with fails_with(errno.EPERM):
            append_line(here.m / "first", b"lost", os.O_CREAT | os.O_TRUNC)
        assert first.read_bytes() == b"34"
        first.unlink()


def test_open_to_append_asks_whether_it_may(here):
    """The one who changes the mode, and the one who is refused, have a mount each."""
    for directory in (here.cluster.dir, here.cluster.dir / "mnt", here.m):
        directory.chmod(0o755)
    log = here.m2 / "log"
    log.write_bytes(b"")
    for mode, may in ((0o666, True), (0o644, False), (0o622, True), (0o600, False)) * 3:
        log.chmod(mode)
        before = log.read_bytes()
        echo = subprocess.run(
            ["sh", "-c", f"echo x >> {here.m / 'log'}"],
            user=65534, group=65534, extra_groups=[], capture_output=True, check=False,
        )
        assert (echo.returncode == 0) == may, (oct(mode), echo.stderr)
        assert log.read_bytes() == before + b"x\n" * may


def test_file_that_is_opened_while_it_is_removed_takes_its_line(here):
    """Either it is made anew, or it can be written to until it is closed."""
    old = 0
    for number in range(40):
        log = here.m2 / f"log{number}"
        log.write_bytes(b"1")
        remover = threading.Thread(target=log.unlink)
        remover.start()
        fd = os.open(here.m / log.name, os.O_WRONLY | os.O_APPEND | os.O_CREAT)
        remover.join()
        assert os.write(fd, b"2") == 1
        os.fsync(fd)
        status = os.fstat(fd)
        os.close(fd)
        if status.st_nlink == 0:
            old += 1
            assert status.st_size == 2
            assert not log.exists()
        else:
            assert log.read_bytes() == b"2"
    assert old > 0


def test_two_mounts_make_and_remove_in_one_directory(here):
    """Whoever loses gets the right error, and both see the same in the end."""
    (here.m / "d").mkdir()
    failures = []

    def work(mount, mine):
        try:
            for i in range(150):
                name = mount / "d" / f"{mine}{i % 5}"
                os.close(os.open(name, os.O_WRONLY | os.O_CREAT | os.O_EXCL))
                os.rename(name, mount / "d" / f"{mine}-done{i % 3}")
                assert not name.exists()
                assert (mount / "d" / f"{mine}-done{i % 3}").exists()
                assert not (mount / "d" / f"nobody{i}").exists()
        except BaseException as failure:
            failures.append(failure)

    threads = [threading.Thread(target=work, args=a) for a in ((here.m, "a"), (here.m2, "b"))]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert not failures, failures
    want = sorted(f"{who}-done{i}" for who in "ab" for i in range(3))
    assert sorted(os.listdir(here.m / "d")) == sorted(os.listdir(here.m2 / "d")) == want


def test_mount_that_stands_still_holds_nobody_up_for_long_and_sees_the_change(cluster):
    (cluster.m / "f").write_bytes(b"1")
    (cluster.m2 / "f").stat()
    cluster.kill("mount2", "STOP")
    try:
        os.rename(cluster.m / "f", cluster.m / "g")  # returns, though nobody there hears of it
        (cluster.m / "f2").write_bytes(b"2")
    finally:
        cluster.kill("mount2", "CONT")
    with fails_with(2):
        (cluster.m2 / "f").stat()
    assert (cluster.m2 / "g").read_bytes() == b"1"
    assert (cluster.m2 / "f2").read_bytes() == b"2"


def old_attributes_seen(here, bodies_of):
    """What was seen of f0 on the second mount that was older than the last change that had
    returned on the first, by the number of that change; `bodies_of` (look, list) is what
    runs meanwhile, each in a thread of its own."""
    count, done, old, failures = 400, [0], {}, []
    for i in range(20):
        (here.m / f"f{i}").touch()

    def work(body):
        try:
            while done[0] < count and not failures:
                body()
        except BaseException as failure:
            failures.append(failure)

    def look():
        at_least = done[0]
        seen = os.stat(here.m2 / "f0").st_mtime_ns // 1000
        if seen < at_least:
            old[at_least] = seen

    def listing(mount):
        for entry in os.scandir(mount):
            entry.stat()

    threads = [threading.Thread(target=work, args=(body,)) for body in bodies_of(look, listing)]
    for thread in threads:
        thread.start()
    for i in range(1, count + 1):
        os.utime(here.m / "f0", ns=(i * 1000, i * 1000))
        done[0] = i
    for thread in threads:
        thread.join()
    assert not failures, failures
    return old


def test_attributes_are_never_older_than_the_last_change_though_both_mounts_list(here):
    """The kernel keeps what a listing shows; what was changed and returned is seen."""

    def bodies(look, listing):
        def look_and_list():
            look()
            listing(here.m2)

        return [look_and_list, lambda: listing(here.m)]

    assert not old_attributes_seen(here, bodies)


def test_many_look_at_once_old_attributes_are_the_exception(here):
    """A stat while another thread takes in new attributes may show those before, by the
    kernel's own doing: it reads without a lock. That is one moment in many thousands; what the
    kernel was not made to forget is seen after dozens of changes."""

    def bodies(look, listing):
        return [look, look, lambda: listing(here.m), lambda: listing(here.m2)]

    old = old_attributes_seen(here, bodies)
    assert len(old) <= 2, old


def test_two_mounts_rename_and_list_one_directory(here):
    """Nobody waits for the other in a circle, and in the end both see the same."""
    failures = []
    ending = threading.Event()

    def rename(mount, who):
        try:
            (mount / f"{who}0").touch()
            for i in range(100):
                os.rename(mount / f"{who}{i}", mount / f"{who}{i + 1}")
                assert (mount / f"{who}{i + 1}").exists() and not (mount / f"{who}{i}").exists()
        except BaseException as failure:
            failures.append(failure)

    def listing(mount):
        while not ending.is_set():
            for entry in os.scandir(mount):
                with contextlib.suppress(FileNotFoundError):
                    entry.stat()

    renamers = [threading.Thread(target=rename, args=a) for a in ((here.m, "a"), (here.m2, "b"))]
    listers = [threading.Thread(target=listing, args=(m,)) for m in (here.m, here.m2)]
    for thread in listers + renamers:
        thread.start()
    for thread in renamers:
        thread.join()
    ending.set()
    for thread in listers:
        thread.join()
    assert not failures, failures
    for mount in (here.m, here.m2):
        wait_until(lambda mount=mount: sorted(os.listdir(mount)) == ["a100", "b100"])
        wait_until(
            lambda mount=mount: not any(
                (mount / f"{w}{i}").exists() for w in "ab" for i in range(100)
            )
        )


def test_directory_renamed_while_it_is_listed_keeps_its_new_name(here):
    """What is read on shows the names as they were when the listing began."""
    current, old, new = (here.m / name for name in ("z-current", "z-old", "z-new"))
    current.mkdir()
    new.mkdir()
    for number in range(400):  # with names so long, more than the kernel takes at a time
        (here.m / f"{number:0250}").symlink_to("nowhere")
    with os.scandir(here.m) as listing:
        next(listing).stat(follow_symlinks=False)
        was, will_be = current.stat().st_ino, new.stat().st_ino
        current.rename(old)
        new.rename(current)
        assert current.name in [entry.name for entry in listing]
        assert (current.stat().st_ino, old.stat().st_ino) == (will_be, was)


def test_file_that_is_replaced_over_and_over_is_never_stale(here: Here) -> None:
    """The kernel repeats a system call only once after ESTALE."""

    def replace(directory: str) -> None:
        (here.m2 / directory).mkdir()
        for _ in range(150):
            os.mknod(here.m2 / directory / "next")
            os.rename(here.m2 / directory / "next", here.m2 / "log")

    log = here.m / "log"
    log.touch()
    with ThreadPoolExecutor() as pool:
        renames = [pool.submit(replace, directory) for directory in ("a", "b")]
        while not all(one.done() for one in renames):
            os.close(os.open(log, os.O_WRONLY | os.O_APPEND | os.O_CREAT))
            os.close(os.open(log, os.O_RDONLY))
            os.stat(log)
            os.chmod(log, 0o644)
        for one in renames:
            one.result()

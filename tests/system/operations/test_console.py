"""`appendfs console`: identities, failover, and the search in files, also in a real browser."""

import bz2
import contextlib
import gzip
import json
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.parse import urljoin, urlsplit

import pytest

from cluster import APPENDFS, Cluster, environment
from harness.console import MARKUP, Console, check_page, console_of, resize, shown
from operations import scrape
from tools import run, wait_until


def append(cluster: Cluster, path: str, data: bytes) -> None:
    cluster.cli("append", path, input=data, text=False)


def join(cluster: Cluster, name: str, *invitation: str) -> dict[str, str]:
    cluster.join(cluster.cli("admin", "invite", *invitation).stdout, name)
    return dict(cluster.identity(name))


@pytest.fixture(scope="module")
def closed() -> Iterator[Cluster]:
    cluster = Cluster(mounts=0)
    try:
        cluster.cli("mkdir", "/web", "/rotated", "/timed", "/endless", "/shown")
        append(cluster, "/web/a.log", b"one\nconfidential two\n")
        # After the match in a.log, the search has 100 GB to decompress.
        append(cluster, "/endless/a.log", b"needle\n")
        append(cluster, "/endless/b.bz2", bz2.compress(b"\n" * 5_000_000) * 20_000)
        yield cluster
    finally:
        cluster.close()


@pytest.fixture(scope="module")
def console(closed: Cluster) -> Iterator[Console]:
    with console_of(closed.master, closed.identity()) as running:
        yield running


def test_operator_sees_pages_and_log_text(closed: Cluster, console: Console) -> None:
    pages = ("", "top", "files", "clients", "quotas", "trash", "settings", "search", "page.css")
    for page in pages:
        assert console.get(page)[0] == 200, page
    assert "a.log" in console.get("files", path="/web")[1]
    assert "confidential two" in console.get("text", path="/web/a.log")[1]
    assert console.lines(q="t[wo]+$", regex="on", path="/web") == ["confidential two"]
    assert console.get("nothing")[0] == 404
    status, refusal = scrape.get(closed.master, "/")
    assert status == 403 and "'appendfs console'" in refusal


def test_file_modes_apply_to_the_local_user(closed: Cluster) -> None:
    closed.cli("mkdir", "-m", "700", "/private")
    append(closed, "/private/log", b"confidential\n")
    user = 65534
    join(closed, "mount1", "mount")  # the identity that environment_of copies
    with console_of(closed.master, closed.environment_of(user), user=user) as other:
        assert "confidential two" in other.get("text", path="/web/a.log")[1]
        for page in ("text", "lines", "matches"):
            body = other.get(page, path="/private/log")[1]
            assert "permission denied" in body and "confidential" not in body


def test_console_needs_its_secret(console: Console) -> None:
    for page in ("/", "/text", "/matches", "/lines", "/local/page.css"):
        status, body = console.get(page, path="/web/a.log")
        assert status == 403 and "confidential" not in body


def test_console_does_not_start_without_an_identity_or_a_port(
    closed: Cluster, console: Console
) -> None:
    refused = closed.cli("console", "--identity", "none", check=False)
    assert refused.returncode == 4 and "appendfs join" in refused.stderr
    refused = closed.cli("console", "--port", str(urlsplit(console.url).port), check=False)
    assert refused.returncode != 0 and "choose another --port" in refused.stderr


def test_viewer_sees_no_log_text_unless_the_master_allows_it(closed: Cluster) -> None:
    def restart_master(**settings: str) -> None:
        closed.kill("master")
        run(APPENDFS, "cluster", "restart", "master", "--dir", closed.dir,
            env=environment(**settings))

    with console_of(closed.master, join(closed, "viewer", "viewer")) as viewer:
        status, body = viewer.get("files", path="/web/a.log")
        assert status == 200 and "Chunks" in body and "confidential" not in body
        for page in ("text", "grep", "matches", "lines"):
            status, body = viewer.get(page, path="/web/a.log")
            assert status == 403 and "may not read files" in body, page

        restart_master(APPENDFS_VIEWER_PREVIEW="all")
        wait_until(lambda: "confidential" in viewer.get("text", path="/web/a.log")[1])
        assert viewer.get("matches", q="two")[0] == 403


def test_guest_searches_only_its_directory(closed: Cluster, tmp_path: Path) -> None:
    guest = join(closed, "reader", "mount", "--directory", "/web", "--rights", "read")
    with console_of(closed.master, guest) as reader:
        assert reader.url.endswith("/grep")
        assert {match["path"] for match in reader.matches(q="e")} == {"/a.log"}
        assert reader.get("./")[0] == 403

    # The host of an operator may be a guest too. The search must not use the guest's root.
    saved = tmp_path / "identities"
    saved.mkdir()
    (saved / "guest.pem").symlink_to(guest["APPENDFS_IDENTITY"])
    with console_of(closed.master, {"APPENDFS_CONFIG_DIR": str(tmp_path)}) as operator:
        assert operator.lines(q="two", path="/web") == ["confidential two"]


def test_context_links_survive_rotation_and_reach_into_archives(
    closed: Cluster, console: Console
) -> None:
    append(closed, "/rotated/log", b"before\nneedle\nafter\n")
    numbered = b"".join(b"line %d\n" % number for number in range(50_000))
    append(closed, "/rotated/old.gz", gzip.compress(numbered + b"packed needle\nlast\n"))
    links = {match["path"]: match["link"] for match in console.matches(q="needle", path="/rotated")}
    plain, packed = links["/rotated/log"], links["/rotated/old.gz"]
    assert "line 49999\n</span><mark>packed needle\n</mark>last\n" in console.get(packed)[1]

    closed.cli("mv", "/rotated/log", "/rotated/log.1")
    append(closed, "/rotated/log", b"a new file with the same name\n")
    page = console.get(plain)[1]
    assert "before\n</span><mark>needle\n</mark>after\n" in page and "log.1" in page
    closed.cli("rm", "/rotated/log.1")
    status, page = console.get(plain)
    assert status == 404 and "moved or removed" in page


def test_time_range_selects_lines(closed: Cluster, console: Console) -> None:
    append(closed, "/timed/log", b"early\n")
    second = int(time.time()) + 1
    # A chunkserver may read a coarse clock, which lags by a few milliseconds.
    wait_until(lambda: time.time() >= second + 0.1)
    between = f"@{second}"
    append(closed, "/timed/log", b"late\n")
    assert console.lines(path="/timed", until=between) == ["early"]
    (late,) = console.matches(path="/timed", since=between)
    page = console.get(late["link"])[1]
    assert "<mark>late\n</mark>" in page and "was written at" in page


def test_results_arrive_early_and_a_disconnect_stops_the_search(console: Console) -> None:
    with contextlib.ExitStack() as searches:
        for _ in range(4):
            response = searches.enter_context(console.open("matches", q="needle", path="/endless"))
            assert any(json.loads(line)["type"] == "match" for line in response)
        assert console.get("matches", q="one", path="/web")[0] == 429
    wait_until(lambda: console.lines(q="one", path="/web") == ["one"], what="a free search slot")


@pytest.mark.several_masters
def test_console_follows_the_leader(make_cluster: Any) -> None:
    cluster = make_cluster(mounts=0, masters=3, closed=False)
    wait_until(lambda: cluster.all_masters_vote(3))
    append(cluster, "/log", b"needle\n")
    leader = wait_until(cluster.leader)
    assert "appendfs --master HOST:PORT console" in scrape.get(leader, "/grep")[1]
    # The console is given only the master that is about to fail.
    with console_of(leader, {}) as following:
        cluster.kill(cluster.name_of_server(leader))
        wait_until(lambda: 'id="health"' in following.get("")[1], what="the new leader's page")
        wait_until(lambda: following.lines(q="needle") == ["needle"])
    # A clean stop would wait for the master that is down.
    cluster.lose_power(*(one["name"] for one in cluster.status()["processes"] if one["pid"]))


def search_and_read(browser: Any, console: Console, width: int) -> None:
    resize(browser, width)
    browser.get(urljoin(console.url, "files?path=/shown"))
    browser.find_element("link text", "Search in these files").click()
    browser.find_element("name", "since").send_keys("1h")
    browser.find_element("css selector", "main [name=q]").send_keys("<img", "\n")
    wait_until(lambda: shown(browser, "#progress") == "1 matching line; 1 file searched.")
    assert shown(browser, "#results .file") == f"/shown/{MARKUP}"
    assert shown(browser, "#results code").startswith(f"</code>{MARKUP}www")
    assert shown(browser, "#results mark") == "<img"
    check_page(browser, width)

    browser.find_element("css selector", "#results li a").click()
    wait_until(lambda: MARKUP in shown(browser, "#context mark"))
    wait_until(lambda: browser.execute_script(
        "const {left, top} = document.querySelector('mark').getBoundingClientRect();"
        "return document.elementFromPoint(left + 2, top + 2)?.localName === 'mark'"
    ), what="the marked line in sight")
    check_page(browser, width)

    browser.find_element("link text", MARKUP).click()
    wait_until(lambda: MARKUP in shown(browser, "#text pre"), what="the tail")
    check_page(browser, width)


@pytest.mark.slow
def test_search_in_a_browser(closed: Cluster, console: Console, browser: Any) -> None:
    path, filler = f"/shown/{MARKUP}", "filler\n" * 200
    append(closed, path, f"{filler}</code>{MARKUP}\x1b[0m{'w' * 300}\n{filler}".encode())
    for width in (1300, 400):
        search_and_read(browser, console, width)
    append(closed, path, b"a live line\n")
    wait_until(lambda: "a live line" in shown(browser, "#text pre"))

    closed.cli("mv", path, "/shown/rotated")
    append(closed, "/shown/rotated", b"the old file's last line\n")
    append(closed, path, b"a \0 byte\nthe new file\n")
    wait_until(lambda: "the new file" in shown(browser, "#text pre"))
    assert "a live line\nthe old file's last line\n" in shown(browser, "#text pre")

    browser.get(urljoin(console.url, "grep?q=needle&path=/endless"))
    wait_until(lambda: shown(browser, "#results code") == "needle")
    browser.find_element("css selector", "#progress button").click()
    wait_until(lambda: shown(browser, "#progress") == "Stopped. The result is incomplete.")


@pytest.mark.slow
@pytest.mark.parametrize("width", [1300, 400])
def test_incident_in_a_browser(closed: Cluster, console: Console, browser: Any, width: int) -> None:
    def lines() -> list[str]:
        return list(browser.execute_script(
            "return [...document.querySelectorAll('#results code')].map((line) => line.innerText)"
        ))

    def await_progress(text: str) -> None:
        wait_until(lambda: shown(browser, "#progress output").startswith(text), what=text)
        check_page(browser, width)

    directory = f"/incident{width}"
    closed.cli("mkdir", directory)
    early = [f"error {number}" for number in range(250)]
    append(closed, f"{directory}/z.log", "".join(f"{line}\r\nfine\r\n" for line in early).encode())
    second = int(time.time()) + 1
    wait_until(lambda: time.time() >= second + 0.1)
    append(closed, f"{directory}/a.log", b"error late\n")
    newest_first = ["error late", *reversed(early)]

    resize(browser, width)
    browser.get(urljoin(console.url, f"grep?q=error&path={directory}"))
    await_progress("251 matching lines; 2 files")
    assert lines() == newest_first[:200]
    assert shown(browser, "#counts ul").split() == [
        f"{directory}/z.log", "250", f"{directory}/a.log", "1",
    ]
    browser.find_element("link text", "older lines").click()
    wait_until(lambda: lines() == newest_first[200:], what="the second page")

    await_progress("251 matching lines")
    browser.find_elements("css selector", "#histogram a[href]")[-1].click()
    await_progress("1 matching line;")
    assert lines() == ["error late"] and "since=" in browser.current_url

    browser.get(urljoin(console.url, f"grep?q=error&path={directory}&live=on"))
    await_progress("251 matching lines; 2 files searched. Waiting")
    append(closed, f"{directory}/new.log", f"fine\nerror {MARKUP}\n".encode())
    await_progress("252 matching lines")
    assert lines() == [f"error {MARKUP}", *newest_first[:199]]
    browser.get("about:blank")

"""The console during an incident: whole logs, excluding, pausing, downloading and colors."""

import json
import os
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, urljoin, urlparse

import pytest

from harness.console import MARKUP, Console, check_page, console_of, resize, shown
from harness.fleet import Fleet
from harness.here import Here
from harness.joined_host import JoinedHost, invite_hosts
from harness.logs import opened, write_synced
from harness.outages import outage
from harness.timeline import to_ms
from harness.whole_logs import app_log, rotated
from tools import next_second, wait_until


@pytest.fixture(name="console")
def make_console(here: Here) -> Iterator[Console]:
    with console_of(here.cluster.master, here.cluster.identity()) as running:
        yield running


def test_context_continues_across_rotations_and_ends_at_a_gap(here: Here, console: Console) -> None:
    log = app_log(here, "before\n", "needle\n")
    (match,) = console.matches(q="needle", path=log)
    app_log(here, "", "after\n", "last\n")
    assert "before\n</span><mark>needle\n</mark>after\nlast\n" in console.get(match["link"])[1]
    first, second, third = rotated(here)
    (again,) = console.matches(q="needle", path=here.name, names="*.log", since="1h")
    assert (again["log"], again["path"]) == (log, f"{here.name}/{second.name}")
    first.unlink()
    third.unlink()
    page = console.get(match["link"])[1]
    assert "<span></span><mark>needle\n</mark></pre>" in page
    assert "preceding lines were removed" in page and "following lines were removed" in page


def test_download_has_all_matches_and_shows_a_failure(here: Here, console: Console) -> None:
    log = app_log(here, "error old\nerror NOISE\n" * 20_000, "error new\n")
    text = console.get("download", q="error", exclude="noise", icase="on", path=log)[1]
    lines = [line.split(" ", 1)[1] for line in text.splitlines()]
    assert lines == [f"{log}:error old"] * 20_000 + [f"{log}:error new"]
    (here.m / "damaged.gz").write_bytes(b"\x1f\x8b\x08" + bytes(20))
    text = console.get("download", q="new", path=here.name)[1]
    assert "error new" in text and f"appendfs: {here.name}/damaged.gz: " in text
    assert text.endswith("appendfs: the result is incomplete\n")


@pytest.mark.slow
def test_live_status_shows_an_outage_after_many_warnings(make_cluster: Any) -> None:
    cluster = make_cluster(mounts=1, closed=False)
    for number in range(25):
        (cluster.m / f"{number}.gz").write_bytes(b"\x1f\x8b\x08" + bytes(20))
    with console_of(cluster.master, {"APPENDFS_TIMEOUT": "5s"}) as console, console.open(
        "matches", q="error", live="on"
    ) as stream:
        def await_event(text: str) -> Any:
            deadline = time.monotonic() + 90
            while text not in (event := json.loads(stream.readline())).get("text", ""):
                assert time.monotonic() < deadline, event
            return event

        await_event("Further warnings")
        await_event("Waiting for new lines")
        cluster.stop()
        assert await_event("Lost the cluster")["outage"]
        cluster.start()
        assert "outage" not in await_event("has been back since")
        cluster.cli("append", "/app.log", input="error\n")
        await_event("1 matching line")


def is_red(browser: Any, selector: str) -> bool:
    red, green, blue = map(int, browser.execute_script(
        r"return getComputedStyle(document.querySelector(arguments[0])).color.match(/\d+/g)",
        selector,
    ))
    return red > max(green, blue) + 100


@pytest.mark.slow
def test_live_view_in_a_browser(here: Here, console: Console, browser: Any, tmp_path: Path) -> None:
    log = app_log(here, f"\x1b[1;31merror {MARKUP}\x1b[0m \x1b[2J\n", "error noise\n")
    resize(browser, 400)
    browser.get(urljoin(console.url, f"grep?q=error&path={here.name}&live=on"))
    browser.find_element("name", "exclude").send_keys("noise", "\n")
    wait_until(lambda: "1 matching line; 2 files searched. Waiting" in shown(browser, "#progress"))
    first = f"error {MARKUP} \\x1b[2J"
    assert (shown(browser, "#results .file"), shown(browser, "#results code")) == (log, first)
    assert is_red(browser, "#results mark") and not is_red(browser, "#results code :last-child")

    browser.find_element("id", "pause").click()
    app_log(here, "", "error noise\nerror new\n")
    wait_until(lambda: shown(browser, "#progress").startswith("Paused. 2 matching lines"))
    assert shown(browser, "#results code") == first
    check_page(browser, 400)
    browser.find_element("id", "pause").click()
    assert shown(browser, "#results code") == "error new"
    assert shown(browser, "#counts ul").split() == [log, "2"]

    browser.execute_cdp_cmd(
        "Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": str(tmp_path)}
    )
    browser.find_element("id", "download").click()
    saved = tmp_path / "matches.log"
    wait_until(lambda: saved.exists() and saved.read_text().count(f" {log}:") == 2)

    browser.find_element("css selector", "#results li:last-child a").click()
    wait_until(lambda: "error new" in shown(browser, "#context"))
    assert is_red(browser, "#context mark span")
    check_page(browser, 400)
    browser.find_element("link text", "app.log").click()
    wait_until(lambda: "error new" in shown(browser, "#text pre"))
    app_log(here, f"\x1b[38;5;196m{MARKUP}\nplain\n")
    wait_until(lambda: shown(browser, "#text pre span") == MARKUP)
    assert is_red(browser, "#text pre span")
    check_page(browser, 400)
    browser.get("about:blank")


@pytest.mark.parametrize("path, narrower", [
    ("", "/a"), ("/*/*/*.log", "/a/*/*.log"), ("/**/*.log", "/a/**/*.log"),
])
def test_matches_are_counted_by_the_first_directory(
    here: Here, console: Console, path: str, narrower: str
) -> None:
    for name in "a/x/1.log", "a/y/2.log", "b/x/1.log", "top.log":
        (here.m / name).parent.mkdir(parents=True, exist_ok=True)
        (here.m / name).write_text("error\n")
    body = console.get("matches", q="error", path=here.name + path)[1]
    events = map(json.loads, body.splitlines())
    counts = [event for event in events if event["type"] == "summary"][-1]["directories"]
    assert [(one["label"], one["count"]) for one in counts] == [("a", 2), ("b", 1)]
    assert parse_qs(urlparse(counts[0]["link"]).query)["path"] == [here.name + narrower]


@pytest.mark.slow
def test_browser_shows_which_host_wrote_a_line(here: Here, console: Console, browser: Any) -> None:
    def texts(selector: str) -> list[str]:
        return sorted(" ".join(one.text.split())
                      for one in browser.find_elements("css selector", selector))

    token, names = invite_hosts(here.cluster), ["web1", "web2", "web3"]
    for name in names:
        host = JoinedHost(here.cluster, name).start(token)
        host.log("upstream timed out\n" * (2 if name == "web2" else 1))
        host.run_hook()
    for width in 400, 1280:
        resize(browser, width)
        browser.get(urljoin(console.url, "grep?q=timed+out&path=/hosts"))
        wait_until(lambda: "4 matching lines; 3 files" in shown(browser, "#progress"))
        assert texts("#directories li") == ["web1 1", "web2 2", "web3 1"]
        assert set(texts("#results .file")) == {f"/hosts/{name}/app.log" for name in names}
        check_page(browser, width)
    browser.find_element("link text", "web2").click()
    wait_until(lambda: "2 matching lines; 1 file" in shown(browser, "#progress"))
    assert texts("#results .file") == ["/hosts/web2/app.log"] * 2


@pytest.mark.slow
def test_chart_shows_the_errors_of_an_outage_when_they_happened(
    make_cluster: Any, browser: Any
) -> None:
    cluster = make_cluster(mounts=1)
    with Fleet(cluster).host("web2") as host, opened(host.point / "app.log") as log:
        write_synced(log, b"started\n")
        with outage(cluster, kill=True):
            seconds = []
            for _ in range(3):
                seconds.append(next_second())
                os.write(log, b"ERROR\n")
            end = next_second()
            wait_until(lambda: time.time() > end + 3)
        host.await_drained()
    with console_of(cluster.master, cluster.identity()) as console:
        browser.get(urljoin(console.url, f"grep?q=ERROR&path=/hosts&since=@{seconds[0] - 5}"
                                         f"&until=@{end + 10}"))
        wait_until(lambda: "3 matching lines; 1 file searched" in shown(browser, "#progress"))
        links = [parse_qs(urlparse(bar.get_attribute("href")).query)
                 for bar in browser.find_elements("css selector", "#histogram a[href]")]
        assert len(links) == len(seconds)
        for link in links:
            assert console.lines(q="ERROR", path="/hosts", since=link["since"][0],
                                 until=link["until"][0]) == ["ERROR"]
            assert to_ms(link["until"][0].replace(" +", "+")) <= end * 1000


@pytest.mark.slow
def test_entries_in_a_browser(here: Here, console: Console, browser: Any) -> None:
    entry = f"14:02:11 failed {MARKUP}\n  at pay (shop.js:3)\n  at payAll (shop.js:9)\n  at main"
    app_log(here, f"14:02:10 started\n{entry}\n14:02:12 stopped\n")
    resize(browser, 400)
    browser.get(urljoin(console.url, f"grep?q=pay&path={here.name}"))
    wait_until(lambda: "2 matching lines" in shown(browser, "#progress"))
    browser.find_element("name", "entries").click()
    browser.find_element("name", "exclude").send_keys("\n")
    rows = "return [...document.querySelectorAll('#results li')].filter((row) => row.offsetHeight)"
    wait_until(lambda: browser.execute_script(f"{rows}.map((row) => row.lastChild.innerText)")
               == [entry])
    check_page(browser, 400)
    saved = console.get("download", q="pay", entries="on", path=here.name)[1]
    assert [line.split("app.log")[1][1:] for line in saved.splitlines()] == entry.splitlines()

"""The console as people use it: Back, pauses, sloppy input, and the figures that it shows."""

import contextlib
import time
from collections.abc import Iterator
from typing import Any
from urllib.parse import urljoin

import pytest

from harness.console import Console, check_page, console_of, resize, shown
from harness.here import Here
from harness.logs import opened, write_synced
from harness.whole_logs import app_log
from tools import wait_until

LONG_TEXT = ("error " + "x" * 200 + "\n") * 80_000  # more than the sockets hold


@pytest.fixture(name="console")
def make_console(here: Here) -> Iterator[Console]:
    with console_of(here.cluster.master, here.cluster.identity()) as running:
        yield running


def search(browser: Any, console: Console, query: str, result: str) -> None:
    browser.get(urljoin(console.url, f"grep?{query}"))
    wait_until(lambda: result in shown(browser, "#progress"))


def test_listing_has_the_length_of_a_growing_log(here: Here, console: Console) -> None:
    with opened(here.m / "app.log") as log:
        write_synced(log, b"x" * 776 + b"\n")
        page = console.get("files", path=here.name)[1]
    assert '<td>777 B</td><td><i class="ok">growing</i>' in page


def test_size_beside_an_expiry_rule_has_the_growing_logs(here: Here, console: Console) -> None:
    def listed() -> tuple[int, int]:
        (rule,) = here.cluster.json("expire", here.name)["directories"]
        return rule["files"], rule["bytes"]

    with opened(here.m / "app.log") as log:
        write_synced(log, b"x" * 699 + b"\n")
        here.cluster.cli("expire", here.name, "--after", "30d")
        wait_until(lambda: listed()[0] == 1)
        assert listed() == (1, 700)
        write_synced(log, b"x" * 76 + b"\n")
        assert listed() == (1, 777)
        assert "<div>777 B</div>" in console.get("rules")[1]


@pytest.mark.slow
def test_download_goes_on_after_a_pause(here: Here, console: Console) -> None:
    with console.open("download", q="error", path=app_log(here, LONG_TEXT)) as download:
        text = download.read(1000)
        time.sleep(15)  # the pause itself
        assert (text + download.read()).count(b"\n") == 80_000


def test_console_ends_although_a_download_is_paused(here: Here) -> None:
    log = app_log(here, LONG_TEXT)
    with contextlib.ExitStack() as downloads:
        with console_of(here.cluster.master, here.cluster.identity()) as console:
            download = downloads.enter_context(console.open("download", q="error", path=log))
            assert download.read(1000)


def test_download_beside_four_live_searches(here: Here, console: Console) -> None:
    log = app_log(here, "error\n")
    with contextlib.ExitStack() as stack:
        for _ in range(4):
            live = stack.enter_context(console.open("matches", q="x", path=log, live="on"))
            assert live.readline()
        assert console.get("download", q="error", path=log)[1].endswith(":error\n")


@pytest.mark.slow
def test_back_restores_form_and_position(here: Here, console: Console, browser: Any) -> None:
    log = app_log(here, "error one\n" * 100 + "error two\n" * 50)
    resize(browser, 1280)
    search(browser, console, f"q=error&path={log}", "150 matching lines")
    browser.find_element("name", "exclude").send_keys("two", "\n")
    wait_until(lambda: "100 matching lines" in shown(browser, "#progress"))
    browser.back()
    wait_until(lambda: "150 matching lines" in shown(browser, "#progress"))
    assert browser.find_element("name", "exclude").get_property("value") == ""

    link = browser.find_elements("css selector", "#results .file")[90]
    position = browser.execute_script("arguments[0].scrollIntoView(); return scrollY", link)
    assert position > 1000
    link.click()
    wait_until(lambda: "/files" in browser.current_url)
    browser.back()
    wait_until(lambda: browser.execute_script("return scrollY") == position)


@pytest.mark.slow
def test_paths_are_whole_and_counted_by_host(here: Here, console: Console, browser: Any) -> None:
    for host in "frontend-eu-1", "frontend-eu-2":
        (here.m / host / "checkout-service").mkdir(parents=True)
        (here.m / host / "checkout-service/application.log").write_text("wholepath\n")
    for width in 400, 1280:
        resize(browser, width)
        search(browser, console, "q=wholepath", "2 matching lines")
        assert [text.split("/")[-1] for text in shown(browser, "#directories ul").split()] == [
            "frontend-eu-1", "1", "frontend-eu-2", "1"]
        # For each name but the test's own, the number of lines over which it is spread.
        assert set(browser.execute_script("""
            return [...document.querySelectorAll('#results .file bdi, #counts li bdi')]
              .flatMap((path) => [...path.children].slice(2))
              .map((name) => {
                const range = new Range();
                range.selectNodeContents(name);
                return range.getClientRects().length;
              })""")) == {1}
        assert browser.execute_script("const file = document.querySelector('#results .file');"
                                      "return file.scrollWidth <= file.clientWidth")
        check_page(browser, width)


@pytest.mark.slow
def test_sloppy_input(here: Here, console: Console, browser: Any) -> None:
    log = app_log(here, "one\ntwo\n")
    browser.get(urljoin(console.url, f"grep?path={log}"))
    assert not shown(browser, "#progress")
    browser.find_element("name", "path").send_keys("\n")
    wait_until(lambda: "2 matching lines" in shown(browser, "#progress"))
    search(browser, console, f"q=one&path=+{log}&since=Yesterday", "1 matching line")
    search(browser, console, f"q=one&path={log}&since=00:00&until=00:00", "0 matching lines")
    assert "the time range is empty" in shown(browser, "#warnings")
    browser.get(console.url)
    assert shown(browser, ".tiles").lower().startswith("free space")

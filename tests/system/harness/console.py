"""Runs `appendfs console`, and reads its pages."""

import contextlib
import json
import signal
import subprocess
import urllib.error
import urllib.request
from collections.abc import Iterator
from typing import Any
from urllib.parse import urlencode, urljoin

from cluster import APPENDFS, environment
from tools import daemon

MARKUP = "<img src=x onerror=document.title='taken'>"


class Console:
    """The pages of a running `appendfs console`."""

    def __init__(self, url: str) -> None:
        self.url = url

    def open(self, page: str, /, **query: str) -> Any:
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            return opener.open(
                urljoin(self.url, f"{page}?{urlencode(query)}" if query else page), timeout=90
            )
        except urllib.error.HTTPError as refusal:
            return refusal

    def get(self, page: str, /, **query: str) -> tuple[int, str]:
        with self.open(page, **query) as response:
            return response.status, response.read().decode()

    def matches(self, **query: str) -> list[dict[str, Any]]:
        status, body = self.get("matches", **query)
        assert status == 200, body
        events = [json.loads(line) for line in body.splitlines()]
        assert events[-1]["type"] == "end" and not events[-1]["failed"], body
        return [event for event in events if event["type"] == "match"]

    def lines(self, **query: str) -> list[str]:
        return ["".join(match["parts"]) for match in self.matches(**query)]


@contextlib.contextmanager
def console_of(master: str, settings: dict[str, str], **options: Any) -> Iterator[Console]:
    with daemon(
        APPENDFS, "console", "--json", stdout=subprocess.PIPE, stop_signal=signal.SIGINT,
        env=environment(**{**settings, "APPENDFS_MASTER": master}), **options,
    ) as process:
        yield Console(json.loads(process.stdout.readline())["url"])
    assert process.returncode == 0


def shown(browser: Any, selector: str) -> str:
    script = "return document.querySelector(arguments[0])?.innerText ?? ''"
    return str(browser.execute_script(script, selector))


def check_page(browser: Any, width: int) -> None:
    assert browser.execute_script("return innerWidth") == width
    assert browser.execute_script("return document.documentElement.scrollWidth") <= width
    assert not browser.find_elements("css selector", "main img, main script")
    assert browser.title != "taken"


def resize(browser: Any, width: int) -> None:
    browser.execute_cdp_cmd(
        "Emulation.setDeviceMetricsOverride",
        {"width": width, "height": 800, "deviceScaleFactor": 1, "mobile": False},
    )

"""The status page in a real browser: it follows the cluster, and names are only text."""

import pytest

from tools import wait_until

HOSTILE = "<img src=x onerror=document.title='taken'>\"'&#?%.log"


def text(browser, selector):
    return browser.execute_script("return document.querySelector(arguments[0]).innerText", selector)


@pytest.mark.slow
def test_page_follows_the_cluster(make_cluster, browser):
    cluster = make_cluster(mounts=1, closed=False)
    cluster.wait_healthy()
    (cluster.m / "logs").mkdir()
    (cluster.m / "logs" / HOSTILE).write_bytes(b"a line\n" * 100)
    host, port = cluster.master.rsplit(":", 1)
    browser.get(f"http://{host}:{int(port) + 1}/")
    assert text(browser, "#health") == "ok"
    assert text(browser, "#alive") == "3"

    # Without a reload by anybody, and whoever is at a link stays there.
    browser.execute_script("document.querySelector('main a').focus()")
    cluster.kill("cs3")
    wait_until(
        lambda: text(browser, "#alive") == "2" and text(browser, "#health") == "degraded"
    )
    assert "is down" in text(browser, ".health")
    assert "server?id=" in browser.switch_to.active_element.get_attribute("href")
    assert "server-lost" in text(browser, ".events")
    cluster.restart("cs3")
    wait_until(lambda: text(browser, "#alive") == "3")

    browser.find_element("link text", "Files").click()
    browser.find_element("link text", "logs/").click()
    browser.find_element("link text", HOSTILE).click()
    assert HOSTILE in text(browser, "h1")
    assert text(browser, "tbody").count(" B") >= 2, "replicas with their lengths"
    follow_a_log(cluster.m / "logs" / HOSTILE, browser)
    lose_the_master(cluster, browser)
    search(browser)
    assert "taken" not in browser.title or HOSTILE in browser.title


def follow_a_log(path, browser):
    """What is appended appears by itself, as text, and the page stays at the end."""
    assert text(browser, "pre").count("a line") == 100
    hostile = "</pre><script>document.title = 'taken'</script>\n"
    with path.open("a", encoding="utf-8") as log:
        log.write(hostile)
    wait_until(lambda: hostile in text(browser, "pre") + "\n", what="the new line")
    wait_until(
        lambda: browser.execute_script(
            "const pre = document.querySelector('pre');"
            "return pre.scrollTop + pre.clientHeight >= pre.scrollHeight - 1"
        ), what="the end in sight",
    )


def lose_the_master(cluster, browser):
    """The page says that nobody answers, goes on asking, and is well again by itself."""
    cluster.kill("master")
    wait_until(lambda: "No response since" in text(browser, "#stale"))
    assert "a line" in text(browser, "pre"), "what was there can still be read"
    cluster.restart("master")
    wait_until(lambda: not text(browser, "#stale"))
    browser.get_log("browser")  # the requests that failed


def search(browser):
    """From the keyboard."""
    browser.find_element("tag name", "body").send_keys("/")
    field = browser.switch_to.active_element
    assert field.get_attribute("name") == "q"
    field.send_keys("ONERROR", "\n")
    wait_until(lambda: "searched" in text(browser, "main"), what="the answer")
    browser.find_element("link text", f"/logs/{HOSTILE}")

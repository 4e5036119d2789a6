"""A browser has six connections to a node, for all its tabs and the pages that it has cached."""

import os
import shutil
import time
from contextlib import contextmanager

import pytest

from tests.integration.page.everyday_browsers import HOST, chromium, firefox
from tests.integration.page.farm import eventually
from tests.support.idle_stopwatch import IdleStopwatch

LOAD_S = 2
# A page from the cache has its pictures anyway; it asks for news of them once its stream works.
SHOWN = """[...document.images].some((image) => image.naturalWidth)
    && performance.getEntriesByType('resource').some(({ name }) => name.endsWith('v1/stills'))
    && performance.now() - performance.getEntriesByType('resource').at(-1).responseEnd > 80"""


@contextmanager
def loading(tabs, url):
    """Check that a page soon shows a picture. Time that other tests take away does not count."""
    tabs.evaluate("performance.clearResourceTimings()")
    stopwatch = IdleStopwatch()
    yield
    is_shown = False
    while not is_shown:
        time.sleep(0.2)
        is_shown = tabs.is_at(url) and tabs.evaluate(SHOWN)
        if stopwatch.uncounted_s > min(1, LOAD_S - stopwatch.counted_s):
            assert stopwatch.read_s() < LOAD_S, url


@pytest.fixture(scope="module")
def job(farm):
    job = farm.submit("shot", "1")
    eventually(lambda: farm.ask("GET", f"/api/p2p/v1/jobs/{job}/stills")["stills"])
    return job


@pytest.fixture(params=["chromium", "firefox"])
def tabs(request, browser, tmp_path):
    is_firefox = request.param == "firefox"
    if is_firefox and not shutil.which("firefox-esr"):
        pytest.skip("Firefox (firefox-esr) is not installed")
    with firefox(tmp_path) if is_firefox else chromium(browser.browser_type) as tabs:
        yield tabs


def test_many_navigations_and_ten_tabs_load_at_once(farm, job, tabs):
    views = ("", "jobs", f"jobs/{job}")
    urls = [f"{farm.url.replace('127.0.0.1', HOST)}/{views[at % 3]}" for at in range(10)]
    tabs.new_tab()
    for url in urls[:8]:
        with loading(tabs, url):
            tabs.open(url)
        tabs.evaluate("document.body.dataset.seen = 'before'")
    assert tabs.evaluate("window.isSecureContext") is False
    at, from_cache = 7, 0
    rounds = 7 if tabs.caches_streams or os.environ.get("LONG_TESTS") else 1  # loads cost much
    for step in (-1, -1, -1, 1, 1, 1) * rounds:
        at += step
        with loading(tabs, urls[at]):
            tabs.go(step)
        from_cache += tabs.evaluate("document.body.dataset.seen") == "before"
    assert from_cache or not tabs.caches_streams
    for url in urls[1:]:
        tabs.new_tab()
        with loading(tabs, url):
            tabs.open(url)

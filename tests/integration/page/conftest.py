"""One browser for all tests of the page.

A page costs three times as much in a new tab, or from a new address, since the browser then loads
and compiles all its modules again. So tests get emptied tabs of earlier ones, and nodes share one
`port`. Even so, loading takes most of the time: see `tabs` for ways around it.

A test fails if the browser's console shows an error, also for an image that does not exist: some
names on the farm contain markup that would load one.
"""

import socket
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any, Protocol

import pytest
from playwright.sync_api import (
    Browser,
    BrowserContext,
    ConsoleMessage,
    Error,
    Page,
    ViewportSize,
    expect,
    sync_playwright,
)

from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.page.farm import FLAGS, LIMIT_S, Farm
from tests.integration.page.tabs import Interceptor, network, new_tab, resize
from tests.support.forked_farm import forking_farms
from tests.support.leftovers import leaving_nothing_behind

BROKEN = "Failed to load resource: net::"
BLANK = "about:blank"
# The page stores things when it is left; this listener runs after its own.
FORGET_WHEN_LEFT = """() => addEventListener('pagehide', () => {
  localStorage.clear();
  sessionStorage.clear();
})"""
expect.set_options(timeout=LIMIT_S * 1000)


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Mark all of these tests: they need a browser and have a long time limit."""
    for item in items:
        if item.nodeid.startswith("tests/integration/page/"):
            item.add_marker("chromium-headless-shell")
            item.add_marker(pytest.mark.timeout(3 * LIMIT_S))


@pytest.fixture(scope="package", autouse=True)
def nothing_left_behind() -> Iterator[None]:
    """Check once for all tests: they share farms and the browser."""
    with leaving_nothing_behind():
        yield


@pytest.fixture(scope="package")
def forked_farm(nothing_left_behind: None) -> Iterator[None]:
    """Let nodes and their Blenders start at once."""
    with forking_farms():
        yield


@pytest.fixture(scope="module")
def farm(forked_farm: None, port: int, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Farm]:
    """One node that renders. Each file has its own, so lists of jobs stay short."""
    with Farm(tmp_path_factory.mktemp("farm"), ("anna",), port).running() as farm:
        yield farm


@pytest.fixture(scope="package")
def browser(nothing_left_behind: None) -> Iterator[Browser]:
    """A headless browser."""
    with sync_playwright() as playwright:
        program = Path(__file__).with_name("chromium.sh")
        browser = playwright.chromium.launch(executable_path=program, args=FLAGS)
        yield browser
        browser.close()


@pytest.fixture(scope="package")
def desk(browser: Browser) -> BrowserContext:
    """A large screen with the dark theme, and without animations: each one takes many frames."""
    return browser.new_context(
        viewport={"width": 1440, "height": 900}, color_scheme="dark", reduced_motion="reduce"
    )


@pytest.fixture(scope="package")
def phone(browser: Browser) -> BrowserContext:
    """A small phone with the light theme."""
    return browser.new_context(viewport={"width": 360, "height": 740}, has_touch=True)


class OpenTab(Protocol):
    """Open a tab. Console messages that begin with `allowed` do not fail the test.

    By default only broken connections are allowed: the page connects again. `script` runs before
    each page of the tab, and its requests have the `headers`.
    """

    def __call__(
        self,
        where: BrowserContext,
        allowed: str = BROKEN,
        script: str = "",
        headers: dict[str, str] | None = None,
    ) -> Page: ...


@pytest.fixture
def open_tab(desk: BrowserContext, phone: BrowserContext) -> Iterator[OpenTab]:
    """Return the function that opens tabs and checks their consoles."""
    pages: list[Page] = []
    wrong: list[str] = []
    afterwards = ExitStack()

    def open_tab(where: BrowserContext, allowed=BROKEN, script="", headers=None) -> Page:
        def check(message: ConsoleMessage) -> None:
            if message.type in ("error", "warning") and not message.text.startswith(allowed):
                wrong.append(f"{message.text} ({message.location['url']})")

        page = where.pages[0] if where.pages and where.pages[0] not in pages else new_tab(where)
        pages.append(page)
        if where in (desk, phone) and page is where.pages[0]:
            afterwards.callback(_empty, page, page.viewport_size)
        else:
            afterwards.callback(page.close)
        page.set_default_timeout(LIMIT_S * 1000)
        if headers:
            afterwards.enter_context(network(page, headers))
        if script:
            afterwards.enter_context(page.add_init_script(script))
        listeners: dict[Any, Callable[[Any], None]] = {
            "console": check,
            "pageerror": lambda error: wrong.append(str(error)),
            "dialog": lambda dialog: wrong.append(f"a dialog: {dialog.message}"),
        }
        for event, listener in listeners.items():
            page.on(event, listener)
            afterwards.callback(page.remove_listener, event, listener)
        return page

    with afterwards:
        yield open_tab
    assert wrong == []


def _empty(page: Page, size: ViewportSize) -> None:
    """Make a tab like a new one. If that fails, close it: the next test then opens another."""
    try:
        if page.url != BLANK:
            page.evaluate(FORGET_WHEN_LEFT)
            page.goto(BLANK)
        page.mouse.move(-1, -1)  # or it would hover over something on the next page
        if page.viewport_size != size:
            resize(page, **size)
    except Error:
        page.close()


@pytest.fixture
def page(open_tab: OpenTab, desk: BrowserContext) -> Page:
    """A tab on the large screen."""
    return open_tab(desk)


@pytest.fixture
def intercept(open_tab: OpenTab) -> Iterator[Interceptor]:
    """Return the function that holds requests until the test ends."""
    with closing(Interceptor()) as interceptor:
        yield interceptor


@pytest.fixture(scope="package")
def port() -> int:
    """The port of one node after the other. If it is taken by then, a node uses the next one."""
    with socket.create_server(("127.0.0.1", 0)) as probe:
        return int(probe.getsockname()[1])


@pytest.fixture
def node(tmp_path_factory: pytest.TempPathFactory, port: int) -> Iterator[NodeInAThread]:
    """A new node without a worker, which listens only on this machine."""
    with NodeInAThread(tmp_path_factory.mktemp("node"), port=port) as node:
        yield node

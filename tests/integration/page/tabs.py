"""Cheap ways to do what would make the browser load all modules again, or paint and report much."""

import base64
import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Any

from playwright.sync_api import BrowserContext, CDPSession, Error, Locator, Page

from tests.integration.page.farm import eventually

_DRAW = """async () => {
  for (let frame = 0; frame < 3; frame++) await new Promise(requestAnimationFrame);
}"""
_FOLLOW_LINK = """async (href) => {
  const ask = window.fetch, asked = [];
  window.fetch = (...request) => {
    const answer = ask(...request);
    asked.push(answer.then((one) => one.clone().blob()));
    return answer;
  };
  const link = document.body.appendChild(Object.assign(document.createElement('a'), { href }));
  link.click();
  link.remove();
  do {
    await Promise.allSettled(asked.splice(0));
    for (let frame = 0; frame < 3; frame++) await new Promise(requestAnimationFrame);
  } while (asked.length);
  window.fetch = ask;
}"""


def new_tab(where: BrowserContext) -> Page:
    """Open a tab that paints only a corner."""
    page = where.new_page()
    _paint_only_a_corner(page)
    return page


def resize(page: Page, width: int, height: int) -> None:
    """Change the size of a tab, which still paints only a corner; return when it is drawn."""
    page.set_viewport_size({"width": width, "height": height})
    _paint_only_a_corner(page)
    page.evaluate(_DRAW)


def _paint_only_a_corner(page: Page) -> None:
    """Spare pixels that no test looks at. The page is laid out and clicked in its whole size."""
    session = page.context.new_cdp_session(page)
    session.send("Emulation.setVisibleSize", {"width": 16, "height": 16})
    session.detach()


def follow_link(page: Page, address: str) -> None:
    """Open another view of the loaded page; return when what it requests is drawn.

    The page still knows the last click: another one at the same place may count as a double click.
    """
    page.evaluate(_FOLLOW_LINK, address)


def open_menu(page: Page, name: str = "More actions") -> Locator:
    """Open the menu of a job or set, or another one, and return it."""
    button = page.get_by_role("button", name=name, exact=True)
    button.focus()
    button.dispatch_event("click")  # two quick strokes of a key would count as one
    return page.get_by_role("group", name=name, exact=True)


def press_in_menu(page: Page, button: str, menu: str = "More actions") -> None:
    open_menu(page, menu).get_by_role("button", name=button, exact=True).click()


def open_details(page: Page, part: str) -> None:
    """Open a part of a job's tab Details."""
    for name in ("Details", part):
        page.get_by_role("link", name=name, exact=True).click()


def unfold_filters(page: Page) -> None:
    if page.locator(".filter").get_attribute("open") is None:
        page.locator(".filter summary").click()


def forget(page: Page, origin: str) -> None:
    """Delete what the page has stored at an address that the tab has left."""
    session = page.context.new_cdp_session(page)
    session.send("Storage.clearDataForOrigin", {"origin": origin, "storageTypes": "local_storage"})
    session.detach()


def skip_time(page: Page, seconds: int) -> None:
    """Put the browser's clock forward. The page corrects this for the farm's times at any event."""
    page.evaluate("ms => { const { now } = Date; Date.now = () => now() + ms; }", seconds * 1000)


def skip_farm_time(page: Page, seconds: int) -> None:
    """Put the farm's clock forward as the loaded page sees it, also after later events."""
    script = """async ms => {
        const { farm } = await import(document.querySelector('[href$="/farm/farm.js"]').href);
        let offset = farm.clockOffset;
        const shifted = { get: () => offset + ms, set: (value) => { offset = value; } };
        Object.defineProperty(farm, 'clockOffset', shifted);
    }"""
    page.evaluate(script, seconds * 1000)


@contextmanager
def network(page: Page, headers: dict[str, str] | None = None) -> Iterator[CDPSession]:
    """Yield a session that reports a tab's requests, and add headers to them meanwhile.

    Playwright's own ways to watch, route or change requests do not work: see `chromium.sh`.
    """
    session = page.context.new_cdp_session(page)
    session.send("Network.enable", {"maxPostDataSize": 0})  # with a parameter, it gets through
    session.send("Network.setExtraHTTPHeaders", {"headers": headers or {}})
    try:
        yield session
    finally:
        session.detach()


@contextmanager
def expect_answer(page: Page, path: str) -> Iterator[None]:
    """Wait at the end until the tab has got an answer from this path."""
    answered: list[str] = []
    with network(page) as session:
        session.on("Network.responseReceived", lambda got: answered.append(got["response"]["url"]))
        yield
        # A call lets events arrive.
        eventually(lambda: page.title() and any(url.endswith(path) for url in answered))


class HeldRequest:
    """A request that waits until one of these methods is called."""

    def __init__(self, session: CDPSession, event: dict[str, Any]) -> None:
        self._session = session
        self._id = event["requestId"]
        self.url: str = event["request"]["url"]

    def pass_on(self) -> None:
        """Send it to the node."""
        self._end("continueRequest")

    def break_off(self) -> None:
        """Let its connection fail."""
        self._end("failRequest", errorReason="Failed")

    def answer(self, body: object, status: int = 200) -> None:
        """Answer with JSON in place of the node."""
        self.answer_text(json.dumps(body), "application/json", status)

    def answer_text(self, text: str, content_type: str, status: int = 200) -> None:
        """Answer in place of the node."""
        headers = [{"name": "Content-Type", "value": content_type}]
        encoded = base64.b64encode(text.encode()).decode()
        self._end("fulfillRequest", responseCode=status, responseHeaders=headers, body=encoded)

    def _end(self, how: str, **details: object) -> None:
        with suppress(Error):  # the page has given it up
            self._session.send(f"Fetch.{how}", {"requestId": self._id, **details})


class Interceptor:
    """Holds requests of a tab. It leaves the browser's cache on."""

    def __init__(self) -> None:
        self._sessions: list[CDPSession] = []

    def __call__(
        self,
        page: Page,
        pattern: str,
        handle: Callable[[HeldRequest], object],
        *,
        once: bool = False,
    ) -> None:
        """Give `handle` the requests whose address matches; `*` stands for any text."""
        session = page.context.new_cdp_session(page)
        self._sessions.append(session)
        handlers = [handle]

        def hold(event: dict[str, Any]) -> None:
            handler = handlers[-1]
            if once:
                handlers.append(HeldRequest.pass_on)
            handler(HeldRequest(session, event))

        session.on("Fetch.requestPaused", hold)
        session.send("Fetch.enable", {"patterns": [{"urlPattern": pattern}]})

    def close(self) -> None:
        """Let all requests pass again."""
        for session in self._sessions:
            with suppress(Error):  # its tab is closed
                session.detach()

"""Chromium and Firefox as people have them: with the back/forward cache, and no secure context.

Playwright loses track of pages that return from that cache, and cannot drive Debian's Firefox.
"""

import json
import os
import socket
import subprocess
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import psutil
from playwright.sync_api import Error

from tests.integration.page.farm import FLAGS, LIMIT_S, eventually
from tests.integration.page.tabs import new_tab

HOST = "farm.lan"
"""Both browsers take it for 127.0.0.1, but trust it no more than any address of a LAN."""

_PREFERENCES = {
    "marionette.port": 0,
    "network.dns.localDomains": HOST,
    "network.proxy.type": 0,
    "browser.sessionhistory.max_total_viewers": 8,
    "ui.prefersReducedMotion": 1,
    # Each process takes a second to start.
    "dom.ipc.processCount": 1,
    "dom.ipc.processCount.webIsolated": 1,
    "dom.ipc.processPrelaunch.enabled": False,
    "dom.ipc.keepProcessesAlive.web": 1,
    "fission.webContentIsolationStrategy": 0,
    "extensions.webextensions.remote": False,
    "browser.startup.page": 0,
    "layout.frame_rate": 20,
    "browser.newtabpage.enabled": False,
    "layout.css.devPixelsPerPx": "0.3",  # fewer pixels to paint
}


class Chromium:
    """All its tabs are visible, like windows side by side."""

    caches_streams = True

    def __init__(self, context):
        self._context = context

    def new_tab(self):
        self._session = self._context.new_cdp_session(new_tab(self._context))

    def open(self, url):
        self._session.send("Page.navigate", {"url": url})

    def go(self, step):
        self.evaluate(f"history.go({step})")

    def is_at(self, url):
        return self.evaluate("location.href") == url

    def evaluate(self, code):
        """Return the value of an expression; None between two pages."""
        with suppress(Error):
            answer = self._session.send("Runtime.evaluate", {"expression": code})
            return answer["result"].get("value")
        return None


@contextmanager
def chromium(browser_type):
    browser = browser_type.launch(
        executable_path=Path(__file__).with_name("chromium.sh"),
        args=[
            *FLAGS,
            "--enable-bfcache",
            "--no-proxy-server",
            f"--host-resolver-rules=MAP {HOST} 127.0.0.1",
        ],
        ignore_default_args=["--disable-back-forward-cache"],
    )
    try:
        yield Chromium(browser.new_context(reduced_motion="reduce"))
    finally:
        browser.close()


class Firefox:
    """Driven by its protocol Marionette. Only the newest tab is visible."""

    caches_streams = False  # it loads a page anew that was left with an open request

    def __init__(self, connection):
        self._connection = connection
        self._receive()
        self._send("NewSession", pageLoadStrategy="none")

    def _receive(self):
        length = b""
        while (digit := self._connection.read(1)).isdigit():
            length += digit
        return json.loads(self._connection.read(int(length)))

    def _send(self, command, **parameters):
        message = json.dumps([0, 0, f"WebDriver:{command}", parameters]).encode()
        self._connection.write(b"%d:%s" % (len(message), message))
        self._connection.flush()
        *_, error, result = self._receive()
        if error:
            raise RuntimeError(error["message"])
        return result

    def new_tab(self):
        tab = self._send("NewWindow", type="tab", focus=True)
        self._send("SwitchToWindow", handle=tab["handle"])

    def open(self, url):
        self._send("Navigate", url=url)

    def go(self, step):
        self._send("Back" if step < 0 else "Forward")

    def is_at(self, url):
        """Ask without a script: one that runs keeps the page out of the cache."""
        return self._send("GetCurrentURL")["value"] == url

    def evaluate(self, code):
        """Return the value of an expression; None between two pages."""
        with suppress(RuntimeError):
            return self._send("ExecuteScript", script=f"return {code}", args=[])["value"]
        return None


@contextmanager
def firefox(profile):
    lines = (f'user_pref("{name}", {json.dumps(value)});' for name, value in _PREFERENCES.items())
    (profile / "user.js").write_text("\n".join(lines))
    with ExitStack() as stack:
        process = psutil.Popen(
            ["firefox-esr", "--headless", "--marionette", "--no-remote", "--profile", profile],
            env=os.environ | {"HOME": str(profile), "MOZ_CRASHREPORTER_DISABLE": "1"},
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
        )
        stack.callback(_kill, process)
        port = profile / "MarionetteActivePort"
        eventually(lambda: port.exists() and port.read_text())
        connection = socket.create_connection(("127.0.0.1", int(port.read_text())), LIMIT_S)
        yield Firefox(stack.enter_context(stack.enter_context(connection).makefile("rwb")))


def _kill(process):
    for one in (process, *process.children(recursive=True)):
        with suppress(psutil.NoSuchProcess):
            one.kill()
    process.wait()

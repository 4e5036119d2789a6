"""Opens a page in the user's browser from a node that runs in the background."""

import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from flamenco_p2p.system.tools import runs_on

_FAILS_WITHIN_S: Final = 5.0  # a command that has started a browser may run as long as that does


def open_in_browser(url: str) -> bool:
    """Return whether a browser was asked to open a page. Blocks."""
    if sys.platform == "win32":
        with suppress(OSError):
            os.startfile(url)  # noqa: S606 -- this node's address
            return True
    return any(_succeeds(*command, url) for command in _commands())


def _commands() -> Iterator[tuple[str, ...]]:
    if runs_on("darwin"):
        yield ("open",)
        return
    if "INVOCATION_ID" in os.environ:
        # systemd would end the browser with the node's unit, which may also lack the display.
        yield ("systemd-run", "--user", "--wait", "--collect", "-pKillMode=process", "xdg-open")
    if os.environ.get("DISPLAY") or os.environ.get("WAYLAND_DISPLAY"):
        yield ("xdg-open",)


def _succeeds(*command: str) -> bool:
    try:
        process = subprocess.Popen(  # noqa: S603 -- a program of the desktop
            command, cwd=Path.home(), start_new_session=True,
            stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
        )  # fmt: skip
    except OSError:
        return False
    with suppress(subprocess.TimeoutExpired):
        return process.wait(_FAILS_WITHIN_S) == 0
    return True

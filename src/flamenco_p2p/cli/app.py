"""A start from the Start menu or the Mac's app, where no terminal shows why the node fails."""

import os
import shutil
import subprocess
import sys
import tempfile
import warnings
from collections.abc import Callable, Mapping
from contextlib import suppress
from html import escape
from pathlib import Path
from typing import Final

import click

from flamenco_p2p.system.tools import NO_WINDOW

_TITLE: Final = "The render farm cannot run"
_ALERT: Final = "display alert (item 1 of texts) message (item 2 of texts) as critical"
_MESSAGE_BOX: Final = (  # with an error's icon, in the foreground
    "import ctypes, sys; ctypes.windll.user32.MessageBoxW(0, *sys.argv[1:], 0x10010)"
)


def open_app() -> None:
    """Run `flamenco-p2p --open` without a window, and return at once.

    On Windows the node gets an invisible console. With none, each Blender would open its own.
    """
    python, nothing = sys.executable.replace("pythonw.exe", "python.exe"), subprocess.DEVNULL
    subprocess.Popen(  # noqa: S603 -- this program
        (python, "-P", "-m", "flamenco_p2p.cli", "--open", *sys.argv[1:]), cwd=Path.home(),
        stdin=nothing, stdout=nothing, stderr=nothing,
        creationflags=NO_WINDOW, start_new_session=True,
    )  # fmt: skip


def dialog_command(
    platform: str, message: str, exists: Callable[[str], object]
) -> tuple[str, ...] | None:
    if platform == "darwin":
        return ("osascript", "-e", "on run texts", "-e", _ALERT, "-e", "end run", _TITLE, message)
    if platform == "win32":
        return (sys.executable, "-c", _MESSAGE_BOX, message, _TITLE)
    commands = (
        ("zenity", "--error", "--no-markup", f"--title={_TITLE}", f"--text={message}"),
        ("kdialog", "--title", _TITLE, "--error", message),
        ("notify-send", "--urgency=critical", "--", _TITLE, message),
        ("xmessage", "-center", f"{_TITLE}: {message}"),
    )
    return next((command for command in commands if exists(command[0])), None)


def has_only_a_desktop(platform: str, environ: Mapping[str, str], *, has_terminal: bool) -> bool:
    """Return whether a person would not see what the program prints."""
    has_display = bool(environ.get("DISPLAY") or environ.get("WAYLAND_DISPLAY"))
    return not has_terminal and (platform in ("darwin", "win32") or has_display)


def _has_terminal() -> bool:
    try:
        os.get_terminal_size(2)  # on Windows, `isatty` is also true for NUL
    except OSError, ValueError:
        return False
    return True


def show_failure(message: str) -> None:
    """Show a message in a dialog, else in the browser, unless a terminal shows it. Never waits."""
    if not has_only_a_desktop(sys.platform, os.environ, has_terminal=_has_terminal()):
        return
    with suppress(OSError):
        if (command := dialog_command(sys.platform, message, shutil.which)) is None:
            _show_as_page(message)
            return
        with warnings.catch_warnings(action="ignore", category=ResourceWarning):
            subprocess.Popen(  # noqa: S603 -- a program of the desktop, which outlives this one
                command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL, start_new_session=True,
            )  # fmt: skip


def _show_as_page(message: str) -> None:
    with tempfile.NamedTemporaryFile(
        "w", encoding="utf-8", prefix="render-farm-", suffix=".html", delete=False
    ) as page:
        page.write(f'<meta charset="utf-8"><h1>{_TITLE}</h1><p>{escape(message)}</p>')
    click.launch(page.name)

"""Who uses this machine, as jobs and the journal name people."""

from __future__ import annotations

import getpass
import os
import socket
from contextlib import suppress
from pathlib import Path

from flamenco_p2p.system.tools import runs_on, user_id


def user_name() -> str:
    """Return the name of this user. Blocks briefly."""
    try:
        return getpass.getuser()
    except (OSError, KeyError):  # a user id without a name, as in some containers
        return "somebody"


def give_home() -> None:
    """Set HOME if this user of Linux or macOS has no home folder, as in some containers.

    Blender, and much of what this program uses, needs one.
    """
    if runs_on("win32"):
        return  # every user has one
    try:
        Path.home()
    except RuntimeError:
        os.environ["HOME"] = _temporary_home()


def _temporary_home() -> str:
    """Return a folder that stays the same, unless somebody else has taken its place."""
    import tempfile  # rarely needed, and every command would wait for it

    with suppress(OSError):
        folder = Path(tempfile.gettempdir(), f"flamenco-p2p-{user_id()}")
        folder.mkdir(mode=0o700, exist_ok=True)
        if folder.lstat().st_uid == user_id() and not folder.is_symlink():
            return str(folder)
    return tempfile.mkdtemp()


def user_and_host() -> str:
    """Return USER@HOST, as jobs and the journal show it. Blocks briefly."""
    return f"{user_name()}@{socket.gethostname()}"

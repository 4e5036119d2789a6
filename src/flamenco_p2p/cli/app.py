"""What a click on the Start menu's entry or on the Mac's app does."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

from flamenco_p2p.system.tools import NO_WINDOW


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

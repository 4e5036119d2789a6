"""Opens folders in the system's file manager."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

from flamenco_p2p.farm.errors import Refused


def open_folder(folder: Path) -> None:
    """Open a folder, or the next existing one above it. Blocks."""
    existing = next((one for one in (folder, *folder.parents) if one.is_dir()), None)
    if existing is None:
        raise Refused(
            f"The folder {folder} does not exist.", remedy="Is its disk or network drive connected?"
        )
    try:
        if sys.platform == "win32":
            os.startfile(existing)  # noqa: S606 -- a folder
        else:
            program = "open" if sys.platform == "darwin" else "xdg-open"
            subprocess.run([program, str(existing)], check=True, capture_output=True)  # noqa: S603
    except (OSError, subprocess.CalledProcessError) as error:
        raise Refused(
            "The file manager could not be started.", remedy=f"Open {existing} yourself."
        ) from error

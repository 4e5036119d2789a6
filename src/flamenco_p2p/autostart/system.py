"""Write and remove the entries of a system."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path
from typing import Final

from flamenco_p2p.wire.farm_info import Autostart

NAME: Final = "flamenco-p2p"
OFF: Final = Autostart(is_on=False)


def write_file(path: Path, content: bytes) -> None:
    """Write an entry, with its folders. Raises `OSError`."""
    path.parent.mkdir(parents=True, exist_ok=True)
    try:
        path.write_bytes(content)
    except OSError as error:
        with suppress(OSError):
            path.unlink()  # a part of an entry would count as "on"
        error.filename = str(path)
        raise


def remove_file(path: Path, above: Path) -> None:
    """Remove an entry, and its folders below `above` if nothing else is in them."""
    path.unlink(missing_ok=True)
    with suppress(OSError):  # not empty, or missing
        for folder in path.parents:
            if above not in folder.parents:
                break
            folder.rmdir()

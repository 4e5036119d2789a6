"""Continues with the data folder of an earlier system on this computer.

The default folder has a name of its own under each system, as machines may share a home folder.
"""

from __future__ import annotations

from pathlib import Path

from flamenco_p2p.cli.output import print_note
from flamenco_p2p.data_folder import LOCK_FILE, NODE_FILE, default_folder, was_on_this_computer
from flamenco_p2p.system.disk import lock, replace, unlock
from flamenco_p2p.system.node_search import OWN_FOLDER


def adopt_data_folder(folder: Path) -> None:
    """Rename an earlier system's folder to this one, if this is the default and does not exist."""
    if folder.exists() or folder.parent.name != OWN_FOLDER or folder != default_folder():
        return
    for path in sorted(folder.parent.glob(f"*/{NODE_FILE}")):
        if was_on_this_computer(path.parent) and not _is_in_use(path.parent):
            replace(path.parent, folder)
            print_note("This computer's node continues with the data of the earlier system.")
            return


def _is_in_use(folder: Path) -> bool:
    """Return whether a node runs there, such as that of the host of a container."""
    file = (folder / LOCK_FILE).open("a+b")
    try:
        return not lock(file)
    finally:
        unlock(file)

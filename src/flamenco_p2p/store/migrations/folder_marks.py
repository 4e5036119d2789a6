"""Marks a data folder from before version 0.5.0, and the trees that its node has made.

The program deletes only marked trees, so these would otherwise fill the disk for ever. Only their
names can tell them from a person's: each has a digest or an id in it.
"""

import re
from contextlib import suppress
from pathlib import Path
from typing import Final

from flamenco_p2p.common.machine.node_search import DATA_MARK
from flamenco_p2p.common.machine.own_folders import is_link, mark_folder

_DIGEST: Final = r"[0-9a-f]{16}"
_ID: Final = r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}"
_TREES: Final = {
    "work/inputs": rf"{_DIGEST}(-own)?(~[0-9]+)?",
    "work/outputs": _ID,
    "programs": rf"(blender-[0-9.]+|ffmpeg)-{_DIGEST}",
}


def add_missing_marks(data_dir: Path) -> None:
    """Mark the trees of a locked data folder without a mark, and then the folder. Blocks."""
    if (data_dir / DATA_MARK).exists():
        return
    with suppress(OSError):  # the node also starts on a full disk, and tries again next time
        for place, name in _TREES.items():
            for tree in data_dir.glob(f"{place}/*/"):
                if re.fullmatch(name, tree.name) and not is_link(tree):
                    mark_folder(tree, beside=place == "work/outputs")
        (data_dir / DATA_MARK).touch()

"""Lets this machine's node start Blender for `submit` before the command is even imported."""

from __future__ import annotations

import os
from collections.abc import Sequence
from itertools import pairwise
from pathlib import Path
from typing import Final

from flamenco_p2p.library.own_node import expect_submission
from flamenco_p2p.system.node_search import read_address, usual_folders

_OPTION: Final = "--data-dir"
_RENDERS_NOTHING_HERE: Final = frozenset({"--check", "--paused", "--manager", "--help", "-h"})


def announce_early(arguments: Sequence[str], data_dir: Path | None) -> None:
    """Announce the scene of a `submit`. Blocks briefly.

    The arguments are not parsed yet. A wrong guess only starts Blender later, or in vain.
    """
    if "submit" not in arguments or os.environ.get("FLAMENCO_P2P_MANAGER"):
        return
    if _RENDERS_NOTHING_HERE.isdisjoint(word.partition("=")[0] for word in arguments):
        for word in arguments:
            if word.lower().endswith(".blend") and "=" not in word:
                folders = [data_dir] if data_dir else usual_folders(os.environ)
                if running := next(filter(read_address, folders), None):
                    expect_submission(running, Path(word), only_blender=True)
                return


def data_dir_in(arguments: Sequence[str]) -> Path | None:
    """Return the data folder that the arguments or the environment name, if any."""
    named = os.environ.get("FLAMENCO_P2P_DATA_DIR", "")
    for before, word in pairwise(("", *arguments)):
        if before == _OPTION or word.startswith(f"{_OPTION}="):
            named = word.removeprefix(f"{_OPTION}=")
    return Path(named).absolute() if named else None

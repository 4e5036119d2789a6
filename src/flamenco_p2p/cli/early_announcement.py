"""Lets this machine's node start Blender for `submit` before the command is even imported."""

from __future__ import annotations

import os
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from flamenco_p2p.library.own_node import expect_submission

_RENDERS_NOTHING_HERE: Final = frozenset({"--check", "--paused", "--manager", "--help", "-h"})


def announce_early(arguments: Sequence[str], data_dir: Path) -> None:
    """Announce the scene of a `submit`. Blocks briefly.

    The arguments are not parsed yet. A wrong guess only starts Blender later, or in vain.
    """
    if "submit" not in arguments or os.environ.get("FLAMENCO_P2P_MANAGER"):
        return
    if _RENDERS_NOTHING_HERE.isdisjoint(word.partition("=")[0] for word in arguments):
        for word in arguments:
            if word.lower().endswith(".blend") and "=" not in word:
                expect_submission(data_dir, Path(word), only_blender=True)
                return

"""The embedded Blender of the tests. It has a Python of its own, without this program."""

import os
import sys
from pathlib import Path
from typing import Final

from flamenco_p2p.distribution import blender_wheel
from flamenco_p2p.distribution.blender_wheel import PYTHON_VARIABLE
from flamenco_p2p.worker.programs import EMBEDDED_SCRIPT

PINNED: Final = blender_wheel.pinned(blender_wheel.own_system())
FOLDER: Final = Path(sys.prefix, blender_wheel.FOLDER)
"""Not the user's own folder, which tests of the removal might reach."""
USUAL_PYTHON: Final = str(PINNED.python_below(FOLDER) if PINNED else FOLDER / "none")
EMBEDDED_PYTHON: Final = os.environ.setdefault(PYTHON_VARIABLE, USUAL_PYTHON)
EMBEDDED_BLENDER: Final = (EMBEDDED_PYTHON, str(EMBEDDED_SCRIPT))
WITH_EMBEDDED: Final = {PYTHON_VARIABLE: EMBEDDED_PYTHON}
"""Add this to environments that inherit nothing, if their nodes are to have that Blender."""


def inherited_variables() -> dict[str, str]:
    """Return the variables for a node: none of this user's settings, but the tests' Blender."""
    kept = {name: value for name, value in os.environ.items() if "FLAMENCO" not in name}
    return kept | WITH_EMBEDDED

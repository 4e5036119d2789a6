"""The embedded Blender of the tests. It has a Python of its own, without this program."""

import os
import sys
from pathlib import Path
from typing import Final

from flamenco_p2p.worker.programs import EMBEDDED_SCRIPT, PYTHON_VARIABLE

USUAL_PYTHON: Final = Path(sys.prefix, "blenders", "5.2", "bin", "python")
EMBEDDED_PYTHON: Final = os.environ.setdefault(PYTHON_VARIABLE, str(USUAL_PYTHON))
EMBEDDED_BLENDER: Final = (EMBEDDED_PYTHON, str(EMBEDDED_SCRIPT))
WITH_EMBEDDED: Final = {PYTHON_VARIABLE: EMBEDDED_PYTHON}
"""Add this to environments that inherit nothing, if their nodes are to have that Blender."""


def inherited_variables() -> dict[str, str]:
    """Return the variables for a node: none of this user's settings, but the tests' Blender."""
    kept = {name: value for name, value in os.environ.items() if "FLAMENCO" not in name}
    return kept | WITH_EMBEDDED

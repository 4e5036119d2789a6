"""Bring this package into any Blender. This is the only module that is loaded by its path.

The package gets a name of its own, and `sys.path` stays as it is. So Blender finds none of the
node's libraries, which are built for another Python, and a scene's script that imports
`flamenco_p2p` gets the one that its studio has installed.
"""

from __future__ import annotations

import importlib
import sys
from collections.abc import Callable
from importlib.machinery import ModuleSpec
from importlib.util import module_from_spec
from pathlib import Path
from types import ModuleType
from typing import ParamSpec

NAME = "flamenco_p2p_in_blender"
FOLDER = Path(__file__).parent

_Parameters = ParamSpec("_Parameters")


def load() -> ModuleType:
    """Make the package importable as `NAME`, unless it is already; return its module `calls`."""
    if NAME not in sys.modules:
        spec = ModuleSpec(NAME, loader=None)
        spec.submodule_search_locations = [str(FOLDER)]
        sys.modules[NAME] = module_from_spec(spec)
    return importlib.import_module(f"{NAME}.calls")


def call_arguments(
    function: Callable[_Parameters, None], *values: _Parameters.args, **named: _Parameters.kwargs
) -> tuple[str, str]:
    """Return the arguments with which Blender loads the package and runs a function of `calls`."""
    arguments = [*map(repr, values), *(f"{name}={value!r}" for name, value in named.items())]
    call = f"{function.__name__}({', '.join(arguments)})"
    return "--python-expr", f"import runpy; runpy.run_path({__file__!r})['load']().{call}"

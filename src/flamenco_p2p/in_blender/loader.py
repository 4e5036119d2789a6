"""Bring this package and `common` into any Blender. Only this module is loaded by its path.

The program gets another name, and `sys.path` stays as it is. So Blender finds none of the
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

NAME = "flamenco_p2p_loaded"
FOLDER = Path(__file__).parent
PACKAGES = (FOLDER, FOLDER.with_name("common"))
"""The parts of the program that Blender's Python can run."""

_Parameters = ParamSpec("_Parameters")


def load() -> ModuleType:
    """Make the program importable as `NAME`, unless it is already; return the module `calls`."""
    if NAME not in sys.modules:
        spec = ModuleSpec(NAME, loader=None)
        spec.submodule_search_locations = [str(FOLDER.parent)]
        sys.modules[NAME] = module_from_spec(spec)
    return importlib.import_module(f"{NAME}.in_blender.calls")


def call_arguments(
    function: Callable[_Parameters, None], *values: _Parameters.args, **named: _Parameters.kwargs
) -> tuple[str, str]:
    """Return the arguments with which Blender loads the package and runs a function of `calls`."""
    arguments = [*map(repr, values), *(f"{name}={value!r}" for name, value in named.items())]
    call = f"{function.__name__}({', '.join(arguments)})"
    return "--python-expr", f"import runpy; runpy.run_path({__file__!r})['load']().{call}"

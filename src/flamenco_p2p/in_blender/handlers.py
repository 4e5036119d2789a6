"""Add this package's handlers to Blender's, and tell them from those of the artist."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from .loader import FOLDER


def is_ours(handler: object) -> bool:
    """Return whether a handler is a function of this package."""
    code = getattr(handler, "__code__", None)
    return code is not None and Path(code.co_filename).is_relative_to(FOLDER)


@contextmanager
def handling(handlers: list[Any], function: Any, *, first: bool = False) -> Iterator[None]:
    handlers.insert(0 if first else len(handlers), function)
    try:
        yield
    finally:
        if function in handlers:  # a script of the file may have removed it
            handlers.remove(function)

"""Add this package's handlers to Blender's, and tell them from those of the artist."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, TypeVar

from .loader import FOLDER

_Handler = TypeVar("_Handler", bound=Callable[..., None])


def forgets_frames(handler: _Handler) -> _Handler:
    """Mark a handler as independent of earlier frames, for `scripts/script_memory`.

    The attribute is public: artists set it on their own handlers, too.
    """
    vars(handler)["forgets_frames"] = True
    return handler


def is_ours(handler: object) -> bool:
    """Return whether a handler is a function of this package."""
    code = getattr(handler, "__code__", None)
    return code is not None and Path(code.co_filename).is_relative_to(FOLDER)


@contextmanager
def handling(handlers: list[Any], function: Any, *, first: bool = False) -> Iterator[None]:
    """Keep a function at the end, or the start, of one of Blender's handler lists in a context."""
    handlers.insert(0 if first else len(handlers), function)
    try:
        yield
    finally:
        if function in handlers:  # a script of the file may have removed it
            handlers.remove(function)

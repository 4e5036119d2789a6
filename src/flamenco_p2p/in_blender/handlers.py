"""Add handlers to Blender's, mute or call them, and tell ours from those of the artist."""

from __future__ import annotations

import sys
import types
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from functools import cache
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
    return code is not None and _is_our_file(code.co_filename)


@cache
def _is_our_file(name: str) -> bool:
    return Path(name).is_relative_to(FOLDER)


@contextmanager
def handling(handlers: list[Any], function: Any, *, first: bool = False) -> Iterator[None]:
    """Keep a function at the end, or the start, of one of Blender's handler lists in a context."""
    handlers.insert(0 if first else len(handlers), function)
    try:
        yield
    finally:
        if function in handlers:  # a script of the file may have removed it
            handlers.remove(function)


@contextmanager
def muted(*handler_lists: list[Any]) -> Iterator[None]:
    """Keep Blender from calling the present functions of some handler lists in a context."""
    functions_before = [list(handlers) for handlers in handler_lists]
    for handlers in handler_lists:
        handlers.clear()
    try:
        yield
    finally:
        for handlers, functions in zip(handler_lists, functions_before, strict=True):
            handlers[:0] = functions


def call_handlers(handlers: Iterable[Any], scene: Any, depsgraph: Any = None) -> None:
    """Call handlers as Blender does: the error of one is printed, and the next one runs."""
    for function in handlers:
        takes_one = isinstance(function, types.FunctionType) and function.__code__.co_argcount == 1
        try:
            function(*((scene,) if takes_one else (scene, depsgraph)))
        except Exception as error:
            in_handler = error.__traceback__ and error.__traceback__.tb_next
            sys.excepthook(type(error), error.with_traceback(in_handler), in_handler)

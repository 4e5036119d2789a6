"""Asks the program's libraries to start sooner and to use less memory."""

from __future__ import annotations

import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from importlib import import_module
from typing import Final

_M_ARENA_MAX: Final = -8  # of glibc's malloc.h
_FOR_AIOHTTP: Final = {
    # Else it reads the system's certificates twice. `client/trust` reads them if needed.
    "SSL_CERT_FILE": os.devnull,
    # Its compiled lists need the library of C++, and gain nothing for so few items.
    "FROZENLIST_NO_EXTENSIONS": "1",
}


@contextmanager
def lean_imports() -> Iterator[None]:
    """Set the variables that `aiohttp` reads at its import. Start no program meanwhile."""
    before = {name: os.environ[name] for name in _FOR_AIOHTTP if name in os.environ}
    os.environ.update(_FOR_AIOHTTP)
    try:
        yield
    finally:
        for name in _FOR_AIOHTTP:
            del os.environ[name]
        os.environ.update(before)


def use_less_memory() -> None:
    """Save a node 4 MiB. Call this before threads are started and `aiohttp` is imported."""
    if sys.platform == "linux":
        with suppress(AttributeError):  # musl
            import_module("ctypes").CDLL(None).mallopt(_M_ARENA_MAX, 1)  # one heap for all threads
    with lean_imports():
        import_module("aiohttp")

"""Write to Blender's standard output, which the node reads."""

from __future__ import annotations

import ctypes
import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import cache


def print_lines(*lines: str) -> None:
    """Print lines at once, without buffering, so that progress shows immediately."""
    sys.stdout.write("".join(f"{line}\n" for line in lines))
    sys.stdout.flush()


def print_on_new_line(line: str) -> None:
    """Print a line at a moment when Blender's own line may be unfinished."""
    print_lines("", line)


def end_answer(text: str) -> None:
    """Print a line after everything that Blender and its scripts have printed."""
    flush_output()
    os.write(1, f"{text}\n".encode())


def flush_output() -> None:
    """Flush Python's output buffers, and those of the C library through which Blender prints."""
    sys.stdout.flush()
    sys.stderr.flush()
    with suppress(Exception):
        _c_library().fflush(None)


@cache
def _c_library() -> ctypes.CDLL:
    return ctypes.cdll.ucrtbase if os.name == "nt" else ctypes.CDLL(None)


@contextmanager
def silence(descriptor: int = 1) -> Iterator[None]:
    """Discard the output in this context, as it is not about the task's frames."""
    flush_output()
    original = os.dup(descriptor)
    null_device = os.open(os.devnull, os.O_WRONLY)
    os.dup2(null_device, descriptor)
    os.close(null_device)
    try:
        yield
    finally:
        flush_output()
        os.dup2(original, descriptor)
        os.close(original)

"""Find the error in Blender's output. Its last line is often only about how it has cleaned up."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from flamenco_p2p.farm.patterns import lazy_pattern

# `Error: …`, `ERROR (bke.modifier): …`, since Blender 5 also `00:05.274  cycles  | ERROR …`, and
# after a crash `  what():  …` or Windows' `Error   : …`. Tracebacks follow messages about Python.
_ERROR: Final = lazy_pattern(
    r"^(?:(?:Error|ERROR)(?: \([\w.]+\))? *:|[\d:.]+ +[\w.]+ +\| ERROR|  what\(\): ) "
    r"(?!Python|Not freed memory)(.+)"
)
_EXCEPTION: Final = lazy_pattern(r"^(?:Error: Python: )?[\w.]*(?:\wError|Exception): ")
_EPILOGUE: Final = lazy_pattern(r"^Blender quit|^Error: (?:Not freed memory|script failed)|^\s*$")


def error_in(line: str) -> str:
    """Return the text of the error that a line reports, or ""."""
    match = _ERROR.match(line)
    return "" if match is None else match[1]


def error_line(lines: Iterable[str]) -> str:
    """Return the line that best explains a failure: the last error, else the last line, else ""."""
    told = [line for line in lines if not _EPILOGUE.match(line)]
    errors = [line for line in told if error_in(line) or _EXCEPTION.match(line)]
    return (errors or told or [""])[-1].strip()


def quote_error(lines: Iterable[str]) -> str:
    """Return `error_line` as a sentence."""
    line = error_line(lines)
    return f"Its output: {line.removesuffix('.')}." if line else "It printed nothing."

"""Tell whether a file in a shared folder is still the one that was submitted."""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

_ROUNDED_MS = 2000  # machines may see the time of one file with different precision


class FileVersion(NamedTuple):
    name: str
    size: int
    mtime_ms: int


def was_saved_again(opened: FileVersion, submitted: Iterable[FileVersion]) -> bool:
    namesakes = [one for one in submitted if one.name == opened.name]
    return bool(namesakes) and not any(_is_same(one, opened) for one in namesakes)


def _is_same(one: FileVersion, other: FileVersion) -> bool:
    is_rounded = one.mtime_ms % 1000 == 0 or other.mtime_ms % 1000 == 0
    tolerance_ms = _ROUNDED_MS if is_rounded else 1
    return one.size == other.size and abs(one.mtime_ms - other.mtime_ms) <= tolerance_ms

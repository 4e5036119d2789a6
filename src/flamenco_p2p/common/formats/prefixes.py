"""Compare the beginnings of texts or of lists of names."""

from __future__ import annotations

from collections.abc import Iterable, Sequence


def shared_length(sequences: Iterable[Sequence[str]]) -> int:
    """Return how many items all sequences have in common at their start."""
    length = 0
    for items in zip(*sequences, strict=False):
        if items.count(items[0]) < len(items):
            break
        length += 1
    return length

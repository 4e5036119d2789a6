"""Tell people what happens to their retouched frames before a job renders those frames again."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from ..text import join_names


def retouches_text(retouched: Collection[str], frames: Mapping[str, int]) -> str:
    """Return a message that names the retouched files and says what happens to them.

    `frames` maps paths, with forward slashes, to frame numbers. Other files are given by name.
    """
    numbers = sorted({frames[one] for one in retouched if one in frames})
    names = [
        *map(str, numbers),
        *sorted(one.rpartition("/")[2] for one in retouched if one not in frames),
    ]
    if not names:
        return ""
    noun = f"Frame{'s' * (len(numbers) > 1)} " if numbers else ""
    return (
        f"{noun}{join_names(names, 6)} {'are' if names[1:] else 'is'} retouched. A retouch stays "
        "unless its picture changes; then it is kept with the ending .old."
    )

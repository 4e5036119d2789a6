"""Lists of frames as text, such as "1-10, 20, 30-60x3"."""

from __future__ import annotations

from collections.abc import Iterable

from flamenco_p2p.common.frames.frame_grammar import read_ranges

MIN_FRAMES_WITH_STEP = 4


def frames_of(text: str) -> list[int]:
    """Return the frames of a text such as "1-3, 7" in ascending order; [] if it is invalid."""
    return [frame for span in _spans(text) for frame in span]


def count_frames(text: str) -> int:
    """Return how many frames a text such as "1-3, 7" names; 0 if the text is invalid."""
    return sum(map(len, _spans(text)))


def frames_text(frames: Iterable[int]) -> str:
    """Format frame numbers as a text such as "1-10, 30-60x3", leaving out negative frames."""
    remaining = sorted({frame for frame in frames if frame >= 0})
    parts, index = [], 0
    while index < len(remaining):
        step = remaining[index + 1] - remaining[index] if index + 1 < len(remaining) else 1
        end = index + 1
        while end < len(remaining) and remaining[end] - remaining[end - 1] == step:
            end += 1
        if end - index >= (3 if step == 1 else MIN_FRAMES_WITH_STEP):
            span = f"{remaining[index]}-{remaining[end - 1]}"
            parts.append(f"{span}x{step}" if step > 1 else span)
            index = end
        else:
            parts.append(str(remaining[index]))
            index += 1
    return ", ".join(parts)


def _spans(text: str) -> list[range]:
    try:
        return [range(first, last + 1) for first, last in read_ranges(text)]
    except ValueError:
        return []

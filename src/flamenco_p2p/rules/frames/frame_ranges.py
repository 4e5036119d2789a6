"""Read and write frame ranges such as "1-10, 20, 30-60x3", and say how to correct invalid ones."""

import re
from collections.abc import Iterable
from typing import Final

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.frames import frame_grammar as grammar
from flamenco_p2p.common.text import truncate

_HOW_TO_WRITE: Final = 'Write frames like "1-10, 20, 25..30", or "1-10x3" for every third one.'


class InvalidFrames(Refused):
    """The text is no frame range, or has no frames or too many."""

    def __init__(self, text: str, problem: str, *, remedy: str = _HOW_TO_WRITE) -> None:
        super().__init__(f'invalid range "{truncate(text)}": {problem}.', remedy=remedy)


def parse_frames(text: str) -> list[int]:
    """Return sorted, distinct frames, at least one. Raises `InvalidFrames`."""
    if not (spans := _parse_ranges(text)):
        remedy = "The first frame comes after the last one: write the smaller number first."
        raise InvalidFrames(text.strip(), "empty range", remedy=remedy)
    return [frame for span in spans for frame in range(span.first, span.last + 1)]


def listed_frames(text: str) -> list[int]:
    """Return the frame numbers in a task's field `frames`, which may be empty."""
    return [int(text)] if text.isdecimal() else parse_frames(text) if text else []


def count_frames(text: str) -> int:
    """Count distinct frames; 0 if all ranges run backwards. Raises `InvalidFrames`."""
    return sum(span.length for span in _parse_ranges(text))


def format_frames(frames: Iterable[int]) -> str:
    """Return the shortest text for `frames`: `5`, two neighbours `5,6`, three or more `5-7`."""
    return ",".join(
        _format_range(span)
        for span in grammar.merge_ranges(grammar.FrameRange(f, f) for f in frames)
    )


def _parse_ranges(text: str) -> list[grammar.FrameRange]:
    text = text.strip()
    try:
        return grammar.read_ranges(text)
    except grammar.NoFrames:
        remedy = f"Enter the frames. {_HOW_TO_WRITE}"
        raise InvalidFrames("", "empty range", remedy=remedy) from None
    except grammar.InvalidPart as error:
        problem = f'"{truncate(error.part)}" is neither a frame nor a range of frames'
        raise InvalidFrames(text, problem, remedy=_remedy_for(error.part)) from None
    except grammar.TooManyFrames as error:
        remedy = (
            f"A job has at most {grammar.MAX_FRAMES:,} frames: check the last frame, or split it."
        )
        raise InvalidFrames(text, f"{error.count:,} frames", remedy=remedy) from None


def _remedy_for(part: str) -> str:
    if not part:
        return "Remove the extra comma."
    if re.search(grammar.THOUSANDS_SEPARATOR, part):
        return 'Write large numbers without separators, as in "1000-1200".'
    if re.fullmatch(r"[0-9]+(\s+[0-9]+)+", part):
        first, *_, last = numbers = part.split()
        return f'Write "{",".join(numbers)}" for these frames, "{first}-{last}" for a range.'
    if re.search(r"^-|[-.:]\s*-", part):
        return "Frames cannot be negative, and a range has one first and one last frame."
    return _HOW_TO_WRITE


def _format_range(span: grammar.FrameRange) -> str:
    if span.length == 1:
        return str(span.first)
    return f"{span.first}{',' if span.length == 2 else '-'}{span.last}"

"""The grammar of frame ranges such as "1-10, 20, 30-60x3".

Parts are separated by commas. A part is `N`, `A-B` (both ends included; no frames if B is smaller)
or `A-BxS`, every S-th frame from A on. Frames are never negative. Similar characters that people
type or paste are accepted: other dashes, `..`, `:`, `;`, line breaks, digits of other scripts,
spaces. Ambiguous texts are rejected.

Job types have the same grammar in JavaScript (`frame_ranges.js`).
"""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

MAX_FRAMES: Final = 1_000_000
"""A range with more frames is a typing mistake, and would fill the node's memory."""

THOUSANDS_SEPARATOR: Final = r"(?:^|[^0-9])[1-9][0-9]?,0[0-9]{2}(?:[^0-9]|$)"
_PART: Final = (
    r"(?i)\+?([0-9]+)"
    r"(?:\s*(?:-|:|\.{2,}|to)\s*\+?([0-9]+)(?:\s*(?:x|by|step|every)\s*([0-9]+))?)?"
)
# Ranges in this form take a fast path, because a page may request 100,000 tasks at once.
_CANONICAL: Final = (
    r"[1-9][0-9]{0,9}(?:(?:-|\.\.)[0-9]{1,10})?(?:,[1-9][0-9]{0,9}(?:(?:-|\.\.)[0-9]{1,10})?)*"
)
_LARGEST_NUMBER: Final = 2**53 - 1  # This is the largest safe integer in JavaScript.
_MAX_DIGITS: Final = 4000  # Python refuses to convert numbers of more than 4300 digits.
_PLAIN_CHARACTERS: Final = (
    ("[\u2010-\u2015\u2043\u2212\u301c\u30fc~]", "-"),
    ("[\u2025\u2026]", ".."),
    ("[;\u060c\u3001]", ","),
    ("\u00d7", "x"),
    ("[\"'\u2018-\u201f\u200b-\u200f\u202a-\u202e\u2060-\u2069\ufeff]", ""),
)
_GROUPED: Final = r"(?<=[0-9])\s(?=[0-9]{3}(?![0-9]))"


class NoFrames(ValueError):
    """The text is empty."""


class InvalidPart(ValueError):
    """A part of the text is neither a frame nor a range."""

    def __init__(self, part: str) -> None:
        super().__init__(part)
        self.part = part


class TooManyFrames(ValueError):
    def __init__(self, count: int) -> None:
        super().__init__(count)
        self.count = count


class FrameRange(NamedTuple):
    first: int
    last: int  # The range includes this frame.

    @property
    def length(self) -> int:
        return self.last - self.first + 1


def read_ranges(text: str) -> list[FrameRange]:
    """Return the ranges of `text`, sorted and merged.

    Raises `NoFrames`, `InvalidPart` or `TooManyFrames`.
    """
    if re.fullmatch(_CANONICAL, text):
        ends = [part.partition("-") for part in text.replace("..", "-").split(",")]
        spans = [FrameRange(int(first), int(last or first)) for first, _, last in ends]
    elif not (spans := list(_typed_ranges(text))):
        raise NoFrames
    spans = merge_ranges(spans)
    _refuse_too_many(sum(span.length for span in spans))
    return spans


def merge_ranges(spans: Iterable[FrameRange]) -> list[FrameRange]:
    """Return sorted ranges that neither overlap nor touch. Backward ranges are dropped."""
    merged: list[FrameRange] = []
    for span in sorted(span for span in spans if span.first <= span.last):
        if merged and span.first <= merged[-1].last + 1:
            merged[-1] = FrameRange(merged[-1].first, max(merged[-1].last, span.last))
        else:
            merged.append(span)
    return merged


def _typed_ranges(text: str) -> Iterator[FrameRange]:
    stepped_count = 0
    for part in _split_parts(_normalize_characters(text)):
        first, last, step = _parse_range(part)
        if step == 1 or first > last:
            yield FrameRange(first, last)
            continue
        stepped_count += (last - first) // step + 1
        _refuse_too_many(stepped_count)
        yield from (FrameRange(frame, frame) for frame in range(first, last + 1, step))


def _refuse_too_many(count: int) -> None:
    if count > MAX_FRAMES:
        raise TooManyFrames(count)


def _normalize_characters(text: str) -> str:
    if not text.isascii():
        text = "".join(
            chr(ord(one) - 0xFEE0)
            if "\uff01" <= one <= "\uff5e"
            else str(unicodedata.decimal(one, one))
            for one in text
        )
    for characters, plain in _PLAIN_CHARACTERS:
        text = re.sub(characters, plain, text)
    return text


def _split_parts(text: str) -> Iterator[str]:
    """Yield the text of each frame or range. Invalid parts are passed on for the error message."""
    bare = re.sub(r"^[\s,]+|[\s,]+$", "", text)
    if re.search(THOUSANDS_SEPARATOR, bare):
        yield bare
    elif bare:
        for part in bare.split(","):
            lines = [line.strip() for line in re.split(r"[\r\n]+", part)]
            for line in [line for line in lines if line] or [""]:
                yield from _split_at_spaces(line)


def _split_at_spaces(part: str) -> list[str]:
    """Split a text at its spaces if that is unambiguous, as with "1-10 20-30".

    "1 10" is not split, as it may mean one range. Neither is "1 100-1 200", whose spaces may
    separate thousands.
    """
    numbers = re.split(r"(?<=[0-9])\s+(?=\+?[0-9])", part)
    has_range = any(not re.fullmatch(r"\+?[0-9]+", one) for one in numbers)
    return numbers if has_range and not re.fullmatch(_PART, re.sub(_GROUPED, "", part)) else [part]


def _parse_range(part: str) -> tuple[int, int, int]:
    """Return the first frame, the last frame and the step of a part."""
    if len(part) <= _MAX_DIGITS and (match := re.fullmatch(_PART, part)):
        first, last, step = int(match[1]), int(match[2] or match[1]), int(match[3] or 1)
        if step and max(first, last, step) <= _LARGEST_NUMBER:
            return first, last, step
    raise InvalidPart(part)

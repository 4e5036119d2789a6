"""Decide which short frames a worker renders in one go, as a batch.

The overhead of a task, and of each call to Blender, is greater than a frame of some milliseconds.
The frames of a batch stay tasks of their own, so job types and people notice nothing but the speed.
"""

from collections.abc import Iterable, Sequence
from typing import Any, Final

import msgspec

BATCH_S: Final = 4.0
"""How long a batch should take. It is short, as its frames appear late and a crash loses them."""

BATCH_LIMIT_S: Final = 6.0
"""If frames have become slower, a batch begins no frame that would probably end after this time."""

LONG_FRAME_S: Final = 10.0
"""A batch aborts a frame that takes longer, so that other workers can take its remaining frames."""

LONGEST_BATCH_S: Final = BATCH_LIMIT_S + LONG_FRAME_S
MOST_FRAMES: Final = 100

_FRAME_OPTIONS: Final = ("-f", "--render-frame")
_SMALLEST_SHARE: Final = 10


def wanted_size(frame_s: float) -> int:
    """Return how many frames of this duration a batch should have; 1 means no batch."""
    return max(1, min(MOST_FRAMES, round(BATCH_S / max(frame_s, 0.001))))


def granted_size(wanted: int, *, waiting: int, others: int) -> int:
    """Return how many of the waiting frames a worker gets in its batch.

    `others` is the sum of the batch sizes that the other Blenders want.

    Batches shrink towards the end of a job, a slow machine's first, so that all finish together.
    """
    wanted = min(wanted, MOST_FRAMES)
    share = waiting * wanted // (2 * wanted + others)
    return max(1, min(wanted, max(share, wanted // _SMALLEST_SHARE)))


def following_frames(first: bytes, others: Iterable[bytes]) -> list[int]:
    """Return the frames of the tasks at the start of `others` that can form a batch with `first`.

    Each task is given by its commands. These must differ only in their one frame, which increases.
    """
    if (last := _split(first)) is None:
        return []
    frames = []
    for commands in others:
        this = _split(commands)
        if this is None or this[0] != last[0] or this[1] <= last[1]:
            break
        frames.append(this[1])
        last = this
    return frames


def with_frames(args: Sequence[str], frames: Iterable[int]) -> list[str]:
    """Return the arguments of a batch's first task, with more frames after its own."""
    at = _frame_position(args)
    if at is None:
        raise ValueError("the task renders no single frame")
    return [*args[:at], ",".join((args[at], *map(str, frames))), *args[at + 1 :]]


def _split(commands: bytes) -> tuple[Any, int] | None:
    """Split a task into its render command and its one frame; None for any other kind of task."""
    match msgspec.json.decode(commands):
        case [{"name": "blender-render", "parameters": {"args": list(args)}} as command]:
            at = _frame_position(args)
            return None if at is None else (command, int(args.pop(at)))
        case _:
            return None


def _frame_position(args: Sequence[Any]) -> int | None:
    places = [at for at, word in enumerate(args[:-1], 1) if word in _FRAME_OPTIONS]
    frame = args[places[0]] if len(places) == 1 else None
    return places[0] if isinstance(frame, str) and frame.isascii() and frame.isdecimal() else None

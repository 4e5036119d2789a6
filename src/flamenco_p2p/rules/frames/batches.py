"""Decide which short frames a worker renders in one go, as a batch.

A task costs more than a frame of some milliseconds, and so does each call to Blender. The frames of
a batch stay tasks of their own, so job types and people notice nothing but the speed.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any, Final

import msgspec

BATCH_S: Final = 4.0
"""How long a batch should take: its frames appear together, and a crash loses them."""

BATCH_LIMIT_S: Final = 6.0
"""A batch begins no frame that would probably end later: frames have become slower."""

LONG_FRAME_S: Final = 10.0
"""A frame that takes longer is broken off: it would keep the rest of its batch from others."""

LONGEST_BATCH_S: Final = BATCH_LIMIT_S + LONG_FRAME_S
MOST_FRAMES: Final = 100

_FRAME_OPTIONS: Final = ("-f", "--render-frame")
_SMALLEST_SHARE: Final = 10


def wanted_size(frame_s: float) -> int:
    """Return how many frames of this length a batch should have; 1: none."""
    return max(1, min(MOST_FRAMES, round(BATCH_S / max(frame_s, 0.001))))


def granted_size(wanted: int, *, waiting: int, others: int) -> int:
    """Return how many of the waiting frames a worker gets. `others`: what the other ones want.

    Batches shrink towards the end of a job, a slow machine's first, so that all finish together.
    """
    wanted = min(wanted, MOST_FRAMES)
    share = waiting * wanted // (2 * wanted + others)
    return max(1, min(wanted, max(share, wanted // _SMALLEST_SHARE)))


def following_frames(first: bytes, others: Iterable[bytes]) -> list[int]:
    """Return the frames of the tasks that can join a task, up to the first one that cannot.

    Each task is given by its commands. They must differ only in one frame each, which increases.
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
    """Return a task's command without its frame, and the frame; None if it does anything else."""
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

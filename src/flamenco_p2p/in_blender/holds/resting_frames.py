"""Guess from keyframes where a scene has holds. This only chooses where and when keys are made."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import pairwise
from typing import Any

import bpy

from ..scene.animation import played_curves

_MOST_FRAMES = 2000
_SAMPLES = 12


def first_resting_frame(frames: Sequence[int]) -> int | None:
    """Return the first frame whose successor has the same keyed values of objects, if any."""
    curves = _curves()
    pairs = pairwise(frames[:_MOST_FRAMES])
    return next((frame for frame, following in pairs if _rests(curves, frame, following)), None)


def stepped_share(frames: Sequence[int]) -> float:
    """Estimate the share of frames that repeat a pose which has just moved, as on twos.

    Keyframes that rest for long tell little, as something else probably moves then.
    """
    curves, starts = _curves(), range(len(frames) - 2)
    # With an odd distance, the samples of a shot on twos fall on both kinds of frames.
    samples = [frames[at : at + 3] for at in starts[:: len(starts) // _SAMPLES | 1]]
    steps = sum(not _rests(curves, a, b) and _rests(curves, b, c) for a, b, c in samples)
    return steps / max(1, len(samples))


def _curves() -> list[Any]:
    blocks = (*bpy.data.objects, *bpy.data.shape_keys, *bpy.data.cameras)
    animations = filter(None, (block.animation_data for block in blocks))
    return [one for animation in animations for one in played_curves(animation) if not one.mute]


def _rests(curves: list[Any], frame: int, following: int) -> bool:
    for index, curve in enumerate(curves):
        if curve.evaluate(frame) != curve.evaluate(following):
            curves.insert(0, curves.pop(index))  # it probably moves next time, too
            return False
    return True

"""Guess from keyframes where a scene has holds. This only chooses where keys are made first."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import pairwise

import bpy

from ..scene.animation import played_curves

_MOST_FRAMES = 2000


def first_resting_frame(frames: Sequence[int]) -> int | None:
    """Return the first frame whose successor has the same keyed values of objects, if any."""
    blocks = (*bpy.data.objects, *bpy.data.shape_keys, *bpy.data.cameras)
    animations = filter(None, (block.animation_data for block in blocks))
    curves = [one for animation in animations for one in played_curves(animation) if not one.mute]
    for frame, following in pairwise(frames[:_MOST_FRAMES]):
        for index, curve in enumerate(curves):
            if curve.evaluate(frame) != curve.evaluate(following):
                curves.insert(0, curves.pop(index))  # it probably moves next time, too
                break
        else:
            return frame
    return None

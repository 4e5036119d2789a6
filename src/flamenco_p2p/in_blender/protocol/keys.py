"""The keys of frames. Frames with equal keys have the same picture."""

from __future__ import annotations

from typing import NamedTuple


class FrameKey(NamedTuple):
    """What Blender has found out about one frame."""

    key: str
    without_seed: str  # the same, but for the seed of Cycles
    numbered_by: str = ""  # names something for which the frame's number counts


class NoKeys(Exception):
    """Names something in a scene that may change pictures without changing their keys."""

"""The keys of frames. Frames with equal keys have the same picture."""

from __future__ import annotations

from typing import NamedTuple


class KeySet(NamedTuple):
    """The keys of one frame. Each covers all that the ones before it cover."""

    of_render: str  # what the engine renders
    of_look: str  # how that is finished: compositor, colours, burnt-in text and file format
    of_file: str  # with the channels, the depth and the compression of the frame's own file


class FrameKey(NamedTuple):
    """What Blender has found out about one frame."""

    keys: KeySet
    without_seed: str  # as `key`, but for the seed of Cycles
    numbered_by: str = ""  # names something for which the frame's number counts

    @property
    def key(self) -> str:
        return self.keys.of_file


class NoKeys(Exception):
    """Names something in a scene that may change pictures without changing their keys."""


class NeedsEarlierFrames(NoKeys):
    """An engine keeps something from frame to frame, so an edit may reach all later ones."""

"""The metadata that a picture needs anew if it is saved as another frame."""

from __future__ import annotations

import ctypes
from typing import Any

from .sequencer import top_strips


def frame_stamps(scene: Any, frame: int) -> dict[bytes, bytes]:
    """Return a frame's own metadata, as Blender writes it. Raises `ValueError`."""
    render = scene.render
    strips = top_strips(scene)
    if render.use_stamp_sequencer_strip and any(strip.type != "SOUND" for strip in strips):
        raise ValueError("the metadata names strips")
    fps = render.fps / render.fps_base
    seconds = ctypes.c_float(render.fps_base * frame / render.fps).value  # Blender has 32 bits
    timecode = seconds // 3600, seconds // 60 % 60, seconds % 60, seconds % 1 * fps + 0.5
    markers = [marker for marker in scene.timeline_markers if marker.frame <= frame]
    marker_name = max(markers, key=lambda marker: marker.frame).name if markers else "<none>"
    return {
        b"Frame": b"%0*d" % (len(str(scene.frame_end)), frame),
        b"Time": b"%02d:%02d:%02d:%02d" % timecode,
        b"Marker": marker_name.encode(),
    }

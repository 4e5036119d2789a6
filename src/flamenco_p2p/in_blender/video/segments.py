"""Encode the segments of previews on request, in a Blender without a file."""

from __future__ import annotations

import json
import struct
import sys
from pathlib import Path

import bpy

from ...common.protocol.videos import ENCODED, READY, SegmentRequest, VideoRequest
from ..console import end_answer
from .video_rendering import save_video

_HEADER_BYTES = 1 << 16


def serve() -> None:
    """Answer each `SegmentRequest` on stdin, until stdin ends."""
    scene = bpy.context.scene
    bpy.context.preferences.system.memory_cache_limit = 1  # no picture is needed twice
    end_answer(f"\n{READY}")
    for line in sys.stdin.buffer:
        segment = SegmentRequest(**json.loads(line))
        count = len(segment.frames)
        request = VideoRequest(
            scene=scene.name,
            frames=segment.frames,
            runs=[(1, count)],
            named_for=(1, count),
            per_second=segment.per_second,
            video=segment.video,
        )
        # Without the scene, only a picture's density tells the shape of its pixels.
        across, down = _density(Path(segment.frames[0]))
        scene.render.pixel_aspect_x = max(1, down / across)
        scene.render.pixel_aspect_y = max(1, across / down)
        save_video(scene, segment.frames, "", request, start=1, gain=1, view="")
        edits = [one for one in bpy.data.scenes if one != scene]
        bpy.data.batch_remove([*edits, *bpy.data.images])
        bpy.app.handlers.render_write.clear()
        end_answer(f"\n{ENCODED}")


def _density(picture: Path) -> tuple[int, int]:
    """Return a PNG's pixels per metre, across and down; equal numbers if it names none."""
    with picture.open("rb") as file:
        chunk = file.read(_HEADER_BYTES).partition(b"\0\0\0\x09pHYs")[2][:8]
    across, down = struct.unpack(">II", chunk.ljust(8, b"\0"))
    return (across, down) if across and down else (1, 1)

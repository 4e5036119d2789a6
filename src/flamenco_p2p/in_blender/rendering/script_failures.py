"""End Blender if a script fails in a frame whose earlier frames it has not evaluated."""

from __future__ import annotations

import os
import sys
import types
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import bpy

from ...common.protocol import lines
from ..console import end_answer
from ..handlers import handling


@contextmanager
def ending_if_a_script_fails() -> Iterator[None]:
    """End Blender before it renders a frame in which a script of the file has failed.

    What the script would have set is then as in the frames before, which this Blender has not seen.
    """
    has_failed = False

    def note_failure(kind: Any, error: Any, trace: types.TracebackType | None) -> None:
        nonlocal has_failed
        has_failed |= trace is None or trace.tb_frame.f_code.co_filename != "<bpy driver>"
        sys.__excepthook__(kind, error, trace)

    def guard(scene: Any, *_: Any) -> None:
        if has_failed and scene.frame_current > scene.frame_start:
            end_answer(lines.NEEDS_FRAMES_BEFORE)
            os._exit(0)

    sys.excepthook = note_failure
    try:
        with handling(bpy.app.handlers.frame_change_post, guard):
            yield
    finally:
        sys.excepthook = sys.__excepthook__

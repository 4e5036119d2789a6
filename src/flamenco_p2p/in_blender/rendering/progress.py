"""Tell the node how far a frame is, and when it waits for kernels or shaders to be compiled."""

from __future__ import annotations

import sys
import time
from typing import Any

import bpy

from ...common.protocol import lines
from ..console import print_lines
from ..handlers import forgets_frames

_EVERY_S = 1.0

_next_s = 0.0
_has_drawn = False


def print_progress() -> None:
    """Print the progress of the open file's renders."""
    handlers = bpy.app.handlers
    if bpy.app.version >= (4, 0) and _print_statistics not in handlers.render_stats:
        handlers.render_stats.append(_print_statistics)
    if _announce_shaders not in handlers.render_pre:
        handlers.render_pre.append(_announce_shaders)


@forgets_frames
def _announce_shaders(scene: Any, *_: Any) -> None:
    """Announce a Blender's first frame in EEVEE, which is silent until its first sample is done."""
    global _has_drawn
    if not _has_drawn and "EEVEE" in scene.render.engine:
        _has_drawn = True
        _print_wait(lines.COMPILES_SHADERS)


def _print_statistics(text: str | None, _: Any = None) -> None:
    """Print the frame's progress and time; older Blenders than 5 do so themselves."""
    global _next_s
    if not text:
        return
    if text.startswith("Time: "):
        # Blender logs the time only for its command line's frames; with `bpy`, `command_line` does.
        is_logged = any(word.startswith(("--log", "--debug")) for word in sys.argv)
        if bpy.app.version >= (5, 0) and bpy.app.binary_path and not is_logged:
            print_lines(text)
    elif lines.LOADS_KERNELS in text:
        _print_wait(text)
    elif time.monotonic() >= _next_s:
        _next_s = time.monotonic() + _EVERY_S
        print_lines(lines.PROGRESS + text)


def _print_wait(text: str) -> None:
    """Print a step that may take minutes. The next step is printed, too, as it ends the wait."""
    global _next_s
    _next_s = 0.0
    print_lines(lines.PROGRESS + text)

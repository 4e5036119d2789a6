"""Call the handlers for the start and the end of a render, around frames that are tasks."""

from __future__ import annotations

from typing import Any

import bpy

from ..handlers import call_handlers, is_ours


class RenderEvents:
    """For the farm's handlers, each frame is a render of its own, as it has its own folders.

    The artist's `render_init` runs once for an open file, as in Blender alone. But a handler for
    `render_complete` may save files, which only a task can deliver, or undo the start. With one of
    those, the artist's handlers run around each frame, too.
    """

    def __init__(self, scene: Any) -> None:
        self._scene = scene
        self._has_begun = False

    def begin(self) -> None:
        handlers = bpy.app.handlers.render_init
        if self._has_begun and not _repeats_scripts():
            handlers = [one for one in handlers if is_ours(one)]
        self._has_begun = True
        call_handlers(handlers, self._scene)

    def end(self) -> None:
        call_handlers(bpy.app.handlers.render_complete, self._scene)

    def begin_before_earlier_frames(self) -> None:
        """Let the artist's scripts prepare a render, before they see frames that are not saved."""
        if not (self._has_begun or _repeats_scripts()):
            self.begin()
            self.end()


def _repeats_scripts() -> bool:
    return not all(map(is_ours, bpy.app.handlers.render_complete))

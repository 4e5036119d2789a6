"""Keep one call to render an animation open, and choose its frames while it runs.

Each call evaluates the scene anew for EEVEE and Workbench, and once more for the viewport. So the
code that chooses frames is a coroutine, which runs in Blender's last handler of each frame, and
returns to Blender whenever it awaits the next one.

An animation only goes forward. If a handler set another frame, compositor, sequencer and the
scene's own keyframes would still be those of Blender's counter. Instead, Blender skips the frames
in between, as it finds empty files for them in a temporary folder. It looks for existing frames
where the output path has pointed at the start, but saves where that points at present.

Only these handlers stop the call. So Blender gives up before a frame that is not awaited, and the
node watches what it saves, in case a script has removed them (`worker/blender/asked_frames`).
"""

from __future__ import annotations

import tempfile
import types
from collections.abc import Callable, Coroutine, Generator
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any

import bpy

from ...common.tables.engines import BUILT_IN_ENGINES
from ..console import silence
from ..giving_up import give_up
from ..handlers import call_handlers, handling, muted
from ..outputs.paths import escape_braces
from ..scene.sequencer import all_strips
from ..scene.view_layers import update_view_layers
from ..temporary_changes import changed
from .render_calls import call_animation, set_frame_unnoticed
from .render_events import RenderEvents

_LAST_FRAME = 1_048_574  # Blender has no later one
_DIGITS = len(str(_LAST_FRAME))
_MOST_STEPS = 1000  # each frame that is skipped takes a file, and evaluates the compositor

Work = Coroutine["OpenAnimation", None, None]


def run(work: Work) -> None:
    """Run a coroutine that awaits animations. It must close the last one before it ends."""
    for animation in work.__await__():
        animation.call_blender(work)


def can_stay_open(scene: Any) -> bool:
    """Return whether a scene's frames can share a call.

    A call writes one video. A scene strip makes a call within the call, which keeps nothing.
    """
    strips = all_strips(scene) if scene.render.use_sequencer else ()
    return not (scene.render.is_movie_format or any(strip.type == "SCENE" for strip in strips))


def can_skip(scene: Any) -> bool:
    """Return whether an animation can leave out frames: only one that saves them looks for them."""
    return getattr(scene.render, "save_output", True) and scene.render.engine in BUILT_IN_ENGINES


class OpenAnimation:
    """One call to Blender, which begins with the first frame that is awaited."""

    def __init__(self, scene: Any, events: RenderEvents) -> None:
        self._scene = scene
        self._events = events
        self._step: int = scene.frame_step
        self._most_steps = _MOST_STEPS if can_skip(scene) else 1
        self._frame = 0  # the one that is awaited, or was saved last
        self._is_awaited = self._is_saved = False
        self.is_open = False
        self._file_of_frame_0 = Path()  # in the folder where Blender looks for existing frames
        self._until_begun = ExitStack()  # of the awaited frame
        self._until_saved = ExitStack()
        self._until_returned = ExitStack()  # from the call

    def reaches(self, frame: int) -> bool:
        """Return whether the call is open, and can go on with a frame."""
        steps, rest = divmod(frame - self._frame, self._step)
        return self.is_open and not rest and 1 <= steps <= self._most_steps

    async def render(self, frame: int) -> bool:
        """Render the first frame, or one that it `reaches`; return whether it was saved.

        After a frame that was not saved, the call has ended.
        """
        last_frame, self._frame, self._is_saved = self._frame, frame, False
        if self.is_open:
            self._events.begin()
            set_frame_unnoticed(self._scene, last_frame, 0.0)  # a script may have set another one
            self._skip(range(last_frame + self._step, frame, self._step))
            self._follow_frame()
            update_view_layers()
        self._is_awaited = True
        await self._return_to_blender()
        return self._is_saved

    async def close(self) -> None:
        """End the call, unless it has ended. Blender then evaluates the scene for the viewport."""
        if self.is_open:
            set_frame_unnoticed(self._scene, _LAST_FRAME)  # Blender counts on from here
            self._until_returned.enter_context(muted(bpy.app.handlers.render_complete))
            self._ignore_frame_changes()
            await self._return_to_blender()

    @types.coroutine
    def _return_to_blender(self) -> Generator[OpenAnimation, None, None]:
        yield self

    def call_blender(self, work: Work) -> None:
        """Make the call, and continue `work` after each frame."""
        self._work = work
        with self._until_returned, self._until_saved, self._until_begun:
            folder = tempfile.TemporaryDirectory(dir=bpy.app.tempdir, ignore_cleanup_errors=True)
            self._folder = Path(self._until_returned.enter_context(folder))
            self._instead_of(bpy.app.handlers.render_init, self._begin)
            guard = handling(bpy.app.handlers.render_pre, self._require_awaited_frame)
            self._until_returned.enter_context(guard)
            try:
                with suppress(RuntimeError):  # Blender has printed the reason, and goes on
                    call_animation(self._scene, self._frame, _LAST_FRAME)
            finally:
                self.is_open = False

    def _instead_of(self, handlers: list[Any], function: Callable[[], None]) -> None:
        """Run a function at the next event of some handlers, which it must call itself.

        Blender walks through the list while the function changes it. So until the next frame
        begins, Blender finds there as many handlers as before, which do nothing.
        """
        has_run = False

        def take_over(*_: Any) -> None:
            nonlocal has_run
            if has_run:
                return
            has_run, count = True, len(handlers)
            handlers.remove(take_over)
            function()
            self._until_begun.enter_context(muted(handlers))
            for _number in range(count):
                self._until_begun.enter_context(handling(handlers, take_over))

        self._until_saved.enter_context(handling(handlers, take_over, first=True))

    def _begin(self) -> None:
        """Let Blender take the temporary folder for its output, until the first frame begins."""
        self._events.begin()
        self.is_open = True
        render = self._scene.render
        path = escape_braces(str(self._folder / ("#" * _DIGITS)))
        self._until_begun.enter_context(
            changed(render, filepath=path, use_overwrite=False, use_placeholder=False)
        )
        self._file_of_frame_0 = Path(render.frame_path(frame=0))
        self._follow_frame()

    def _skip(self, frames: range) -> None:
        """Make the files with which Blender takes frames for finished."""
        render = self._scene.render
        views = {view.file_suffix for view in render.views} if render.use_multiview else set()
        for frame in frames:
            for view in {"", *views}:
                path = self._folder / f"{frame:0{_DIGITS}}{view}{self._file_of_frame_0.suffix}"
                path.touch()
                self._until_begun.callback(path.unlink, missing_ok=True)
        if frames:  # the node would count the skipped frames
            self._until_begun.enter_context(silence())

    def _follow_frame(self) -> None:
        handlers = bpy.app.handlers
        hooks = self._until_saved
        hooks.enter_context(handling(handlers.render_pre, self._begin_frame, first=True))
        hooks.enter_context(handling(handlers.render_cancel, self._ignore_frame_changes))

    def _begin_frame(self, *_: Any) -> None:
        self._until_begun.close()
        if self._scene.frame_current != self._frame:
            self._give_up()
        self._instead_of(bpy.app.handlers.render_write, self._end_frame)

    def _require_awaited_frame(self, *_: Any) -> None:
        if not self._is_awaited:
            self._give_up()

    def _give_up(self) -> None:
        give_up(f"it has gone on to frame {self._scene.frame_current}, which nobody has asked for")

    def _end_frame(self) -> None:
        self._is_awaited = False
        call_handlers(bpy.app.handlers.render_write, self._scene)
        self._until_saved.close()
        self._events.end()
        self._is_saved = True
        self._work.send(None)

    def _ignore_frame_changes(self, *_: Any) -> None:
        """Keep the file's scripts from seeing that Blender returns to the frame that it showed."""
        handlers = bpy.app.handlers
        self._until_returned.enter_context(
            muted(handlers.frame_change_pre, handlers.frame_change_post)
        )

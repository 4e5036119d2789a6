"""Render the frames of the open file, request after request.

A frame must look as in `blender -a`, whichever frames this Blender has rendered before. If a
simulation was not baked, or if scripts may remember earlier frames, the frames that were left out
are evaluated first, and the file is opened anew before an earlier frame. It is also opened anew if
a file on disk has changed.
"""

from __future__ import annotations

import functools
import os
import sys
import time
import types
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, nullcontext
from pathlib import Path
from typing import Any

import bpy

from ..console import end_answer, flush_output, print_lines, silence
from ..handlers import forgets_frames, is_ours
from ..holds.held_frames import HeldFrames
from ..outputs import render_outputs
from ..outputs.paths import escape_braces
from ..pictures import previews
from ..pictures.previews import save_preview, wants_preview
from ..protocol import lines
from ..protocol.frames import HoldRequest, ImageRequest, RenderRequest
from ..ranges.range_rendering import ImageSession
from ..scene.drivers import find_drivers, keep_driver_values
from ..scene.simulations import simulates
from ..scripts.script_files import watched_files
from ..scripts.script_memory import drivers_remember, handlers_remember, is_of_addon
from .batches import Batch
from .command_line import CommandLine
from .earlier_frames import goes_on_from_frame_to_frame, play, play_at_once, use_own_fluid_caches
from .hair import hair_depends_on_first_frame, hair_grown_in_first_frame
from .missing_images import reporting_sequence_gaps
from .render_calls import (
    first_run,
    render_frames,
    render_moment,
    render_run,
    skips_existing,
    use_camera_of,
)
from .timing import timing_denoising, timing_preparation

_PROGRESS_EVERY_S = 1.0
_progress_printed_s = 0.0


class RenderSession:
    """A session renders the requests for one file, and tracks what its frames leave behind."""

    def __init__(self, *, file_is_open: bool) -> None:
        self._file_is_open = file_is_open
        self._files: dict[str, tuple[int, int] | None] = {}
        self._is_used = False
        self._remembers = False  # scripts may remember earlier frames
        self._drivers_remember = False  # such drivers would notice an additional evaluation
        self._simulates = False
        self._last_frame: int | None = None  # the last frame that was rendered or simulated
        self._played_to = 0  # the last frame that was simulated with all before it, in one go
        self._image: ImageSession | None = None
        self._holds: HeldFrames | None = None
        self.leaves_nothing = False  # no effect of the frames outlasts opening the file again

    @property
    def _needs_earlier_frames(self) -> bool:
        return self._simulates or self._remembers

    def close(self) -> None:
        """Remove the session's handlers, and drop its held frames and its image."""
        _remove_guards()
        render_outputs.forget_file()
        self._forget_holds()
        if self._image is not None:
            self._image.close()

    def render(self, request: RenderRequest) -> int:
        """Render the frames of a request; return how many did not exist already."""
        scene = self._open_scene(request)
        scene.render.filepath = escape_braces(request["output"])
        render_outputs.follow_outputs(
            request["outputs"],
            request["node_folders"],
            request["checkout"],
            request["output_rules"],
        )
        if bpy.app.version >= (4, 0) and _print_progress not in bpy.app.handlers.render_stats:
            bpy.app.handlers.render_stats.append(_print_progress)
        previews.previews_all = request["previews_all"]
        if request["image"] is not None:
            self._render_image(scene, request, request["image"])
            return 0  # its time says nothing about frames
        batch = None if request["batch_limit_s"] is None else Batch(request)
        frames = request["frames"]
        replay = request["frames_before"]
        # Where frames depend on others, one of them tells too little about Persistent Data.
        is_timed = batch is None and not (replay or self._needs_earlier_frames)
        timing = timing_preparation(scene, is_wanted=is_timed)
        holds = self._holds_for(scene, request["holds"])
        denoising = timing_denoising(scene, is_wanted=is_timed)
        with batch or timing, denoising, reporting_sequence_gaps(scene):
            return self._render_frames(scene, frames, batch, replay=replay, holds=holds)

    def _open_scene(self, request: RenderRequest) -> Any:
        """Return the scene for a request, after opening the file, or opening it again if needed."""
        if not self._file_is_open:
            CommandLine(request["arguments"]).run()
            self._file_is_open = True
            print_lines(lines.FILE_IS_OPEN)
        if self._image is not None and request["image"] is None:
            self._image.close()
        files = _files_on_disk() if request["files_may_change"] else {}
        is_stale = self._files != files or watched_files().reads.have_changed(request["output"])
        if self._is_used and (is_stale or not self._can_continue(request["frames"][0])):
            _open_again(request["arguments"])
            self._is_used = False
        scene = bpy.context.scene
        if not self._is_used:
            self._files = files
            self._begin(scene, files_may_change=request["files_may_change"])
        self._is_used = True
        return scene

    def _holds_for(self, scene: Any, order: HoldRequest | None) -> HeldFrames | None:
        """Return the held frames that a request may copy. Each round begins with none."""
        if order is None:
            return None
        if self._holds is None or self._holds.order["round"] != order["round"]:
            self._forget_holds()
            self._holds = HeldFrames(order, scene)
            if self._needs_earlier_frames:
                self._holds.give_up("a simulation or a script may depend on earlier frames")
        self._holds.order = order
        return self._holds

    def _forget_holds(self) -> None:
        if self._holds is not None:
            self._holds.close()
        self._holds = None

    def _begin(self, scene: Any, *, files_may_change: bool) -> None:
        """Find out what the frames of a newly opened file need."""
        render_outputs.forget_file()
        self._forget_holds()
        drivers = list(find_drivers())
        keep_driver_values(drivers)
        expressions = [curve.driver.expression for _, curve in drivers]
        self._drivers_remember = drivers_remember(expressions)
        self._remembers = self._drivers_remember or handlers_remember()
        self._simulates = simulates()
        runs_python = _runs_python(scene, [curve.driver for _, curve in drivers])
        self.leaves_nothing = not (runs_python or self._remembers or self._simulates)
        self._last_frame = None
        self._played_to = scene.frame_start
        if self._simulates:  # the simulation in the file may be out of date in a later frame
            scene.frame_current = scene.frame_start
        if self._simulates and not files_may_change:
            use_own_fluid_caches()

    def _render_image(self, scene: Any, request: RenderRequest, image: ImageRequest) -> None:
        """Render some slices of a shared image, or finish the image if the request names none."""
        self._image = self._image or ImageSession()
        frames = request["frames"]
        replay = request["frames_before"]
        why_whole = "no slices" if image["is_whole"] else ""
        if replay or self._needs_earlier_frames:
            why_whole = "a simulation, script or enabled add-on that may depend on earlier frames"
        moment = frames[0], image["subframe"]
        self._image.open(scene, moment, Path(image["folder"]), why_whole=why_whole)
        if image["slices"] is not None:
            self._image.render_slices(*image["slices"])
            return
        with reporting_sequence_gaps(scene):
            self._image.finish(
                lambda: self._render_frames(scene, frames, None, replay=replay, subframe=moment[1])
            )

    def _can_continue(self, frame: int) -> bool:
        """Return whether a frame looks right after the last one, without opening the file again."""
        return (
            not self._needs_earlier_frames or self._last_frame is None or self._last_frame < frame
        )

    def _render_frames(
        self,
        scene: Any,
        frames: Sequence[int],
        batch: Batch | None,
        *,
        replay: bool,
        subframe: float | None = None,
        holds: HeldFrames | None = None,
    ) -> int:
        """Render frames; return how many neither existed already nor were copied.

        `batch` is None if the frames are one task. With `replay`, the file's scripts see all
        earlier frames first. `subframe` is that of a single image, and None in an animation.
        """
        _remove_guards()
        needs_earlier = replay or self._needs_earlier_frames
        if not needs_earlier:
            _end_if_a_script_fails()
        render: Callable[[Any, int, int], None] = render_frames
        if subframe:
            render = functools.partial(render_moment, subframe=subframe)
        remaining = [frame for frame in frames if not skips_existing(scene, frame)]
        count = len(remaining)
        while remaining and (batch is None or batch.goes_on):
            if holds and holds.copy(remaining[0]):
                count -= 1
                remaining = remaining[1:]
                if batch is not None:
                    batch.end_frame(is_last=False)
                    batch.end_run(is_whole=True)
                continue
            if needs_earlier:
                self._play_before(scene, remaining[0])
                end_answer(lines.FRAME_BEGINS)
            is_alone = needs_earlier or wants_preview(scene)
            run = remaining[:1] if is_alone else first_run(scene, remaining)
            if holds:
                run = holds.first_run(run)
            began_s = time.perf_counter()
            is_animation = subframe is None
            hair = self._hair_as_in_an_animation(scene) if is_animation else nullcontext()
            use_camera_of(scene, run[0] - scene.frame_step if is_animation else run[0])
            with hair, holds.watching_render() if holds else nullcontext():
                saved = render_run(scene, run, render, batch)
            # After a frame that has failed, the others of a task are still rendered.
            done = saved if batch and saved else min(len(run), saved + 1)
            self._last_frame = remaining[done - 1]
            remaining = remaining[done:]
            if saved == done:
                _finish_run(scene, self._last_frame, time.perf_counter() - began_s, holds)
            if batch is not None:
                batch.end_run(is_whole=saved == len(run))
        return count - len(remaining)

    def _hair_as_in_an_animation(self, scene: Any) -> AbstractContextManager[None]:
        """Return a context in which particle hair grows as it would in the whole animation."""
        # Cycles keeps its evaluated scene for all calls, or for none.
        is_drawn = scene.render.engine.startswith("BLENDER_")
        evaluates_once = is_drawn or (scene.render.use_persistent_data and self._last_frame is None)
        may_regrow = evaluates_once and not self._drivers_remember
        if may_regrow and hair_depends_on_first_frame(scene):
            return hair_grown_in_first_frame(scene)
        return nullcontext()

    def _play_before(self, scene: Any, frame: int) -> None:
        """Evaluate the frames that an animation would have rendered since the last one."""
        is_continuous = self._simulates and goes_on_from_frame_to_frame(scene)
        if is_continuous and not self._remembers:  # scripts would see some frames twice
            if frame > self._played_to:
                sys.stdout.write(f"Evaluating other{lines.EVALUATES_END}\n")
                with silence():
                    self._played_to = play_at_once(scene, frame)
            return
        animation = range(scene.frame_start, frame, scene.frame_step)
        left_out = [
            earlier
            for earlier in animation
            if self._last_frame is None or earlier > self._last_frame
        ]
        if left_out:
            sys.stdout.write(f"Evaluating {len(left_out)} earlier{lines.EVALUATES_END}\n")
            with silence():
                play(scene, left_out)


def _finish_run(scene: Any, last_frame: int, seconds: float, holds: HeldFrames | None) -> None:
    """Save the preview of a run's last frame, and offer that frame for holds."""
    save_preview(scene, last_frame)
    if holds:
        flush_output()
        holds.add_render(last_frame, seconds)


def _runs_python(scene: Any, drivers: list[Any]) -> bool:
    """Return whether the file has Python code that runs: modules keep what it does to them."""
    return (
        scene.render.use_freestyle
        or any(text.use_module for text in bpy.data.texts)
        or any(driver.type == "SCRIPTED" and not driver.is_simple_expression for driver in drivers)
    )


def _end_if_a_script_fails() -> None:
    """End Blender before it renders a frame in which a script of the file has failed.

    What the script would have set is then as in the frames before, which this Blender has not seen.
    """
    has_failed = False

    def note_failure(kind: Any, error: Any, trace: types.TracebackType | None) -> None:
        nonlocal has_failed
        has_failed |= trace is None or trace.tb_frame.f_code.co_filename != "<bpy driver>"
        sys.__excepthook__(kind, error, trace)

    @forgets_frames
    def guard(scene: Any, *_: Any) -> None:
        if has_failed and scene.frame_current > scene.frame_start:
            end_answer(lines.NEEDS_FRAMES_BEFORE)
            os._exit(0)

    sys.excepthook = note_failure
    bpy.app.handlers.frame_change_post.append(guard)


def _remove_guards() -> None:
    """Undo `_end_if_a_script_fails`."""
    sys.excepthook = sys.__excepthook__
    handlers = bpy.app.handlers.frame_change_post
    handlers[:] = [
        handler for handler in handlers if not (is_ours(handler) and handler.__name__ == "guard")
    ]


def _print_progress(text: str | None, _: Any = None) -> None:
    """Print the frame's progress and time; older Blenders than 5 do so themselves."""
    global _progress_printed_s
    now_s = time.monotonic()
    if text and text.startswith("Time: "):
        # Blender logs the time only for its command line's frames; with `bpy`, `command_line` does.
        is_logged = any(word.startswith(("--log", "--debug")) for word in sys.argv)
        if bpy.app.version >= (5, 0) and bpy.app.binary_path and not is_logged:
            print_lines(text)
    elif text and now_s - _progress_printed_s >= _PROGRESS_EVERY_S:
        _progress_printed_s = now_s
        print_lines(lines.PROGRESS + text)


def _open_again(arguments: Sequence[str]) -> None:
    """Execute the arguments again with which Blender was started."""
    print_lines(lines.FILE_OPENS_AGAIN)
    _remove_handlers_of_scripts()
    for name, module in list(sys.modules.items()):
        if "__of_project__" in getattr(module, "__dict__", ()):  # see `scripts/script_files`
            del sys.modules[name]
    CommandLine(arguments).run()
    print_lines(lines.FILE_IS_OPEN)


def _remove_handlers_of_scripts() -> None:
    """Remove the handlers that scripts in the file add again. Those of add-ons stay."""
    for handlers in (getattr(bpy.app.handlers, name) for name in dir(bpy.app.handlers)):
        if isinstance(handlers, list):
            handlers[:] = [
                handler
                for handler in handlers
                if not hasattr(handler, "__code__") or is_of_addon(handler)
            ]


def _files_on_disk() -> dict[str, tuple[int, int] | None]:
    """Return the time and size of each file that the .blend uses, or None for a missing one."""
    files: dict[str, tuple[int, int] | None] = {}
    for path in bpy.utils.blend_paths(absolute=True):
        try:
            status = Path(path).stat()
            files[path] = status.st_mtime_ns, status.st_size
        except (OSError, ValueError):
            files[path] = None
    return files

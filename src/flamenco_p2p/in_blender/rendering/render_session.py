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
from .command_line import CommandLine, skips_existing
from .earlier_frames import goes_on_from_frame_to_frame, play, play_at_once, use_own_fluid_caches
from .hair import hair_depends_on_first_frame, hair_grown_in_first_frame
from .missing_images import reporting_sequence_gaps
from .render_calls import first_run, render_frames, render_moment, render_run, use_camera_of
from .timing import timing_denoising, timing_preparation

_PROGRESS_EVERY_S = 1.0
_progress_printed_s = 0.0


class RenderSession:
    """The open file, and what must be as it was before the first frame."""

    def __init__(self, *, file_is_open: bool) -> None:
        self._file_is_open = file_is_open
        self._files: dict[str, tuple[int, int] | None] = {}
        self._is_used = False
        self._remembers = False  # scripts do, or may do so
        self._drivers_remember = False  # so they would notice another evaluation
        self._simulates = False
        self._last: int | None = None  # the last frame that was rendered or simulated
        self._played_to = 0  # the last frame that was simulated with all before it, in one go
        self._image: ImageSession | None = None
        self._holds: HeldFrames | None = None
        self.leaves_nothing = False  # that would outlast opening the file again

    def close(self) -> None:
        _remove_guards()
        render_outputs.forget_file()
        self._forget_holds()
        if self._image is not None:
            self._image.close()

    def render(self, request: RenderRequest) -> int:
        """Render the frames of a request; return how many did not exist already."""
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
        batch = None
        if request["batch_limit_s"] is not None:
            batch = Batch(request)
        frames, replay = request["frames"], request["frames_before"]
        # Where frames depend on others, one of them tells too little about Persistent Data.
        is_timed = batch is None and not (replay or self._simulates or self._remembers)
        timing = timing_preparation(scene, is_wanted=is_timed)
        holds = self._holds_for(scene, request["holds"])
        denoising = timing_denoising(scene, is_wanted=is_timed)
        with batch or timing, denoising, reporting_sequence_gaps(scene):
            return self._render_frames(scene, frames, batch, replay=replay, holds=holds)

    def _holds_for(self, scene: Any, order: HoldRequest | None) -> HeldFrames | None:
        if order is None:
            return None
        if self._holds is None or self._holds.order["round"] != order["round"]:
            self._forget_holds()
            self._holds = HeldFrames(order, scene)
            if self._simulates or self._remembers:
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
        self._last, self._played_to = None, scene.frame_start
        if self._simulates:  # what the file has of it may be out of date in a later frame
            scene.frame_current = scene.frame_start
        if self._simulates and not files_may_change:
            use_own_fluid_caches()

    def _render_image(self, scene: Any, request: RenderRequest, image: ImageRequest) -> None:
        self._image = self._image or ImageSession()
        frames, replay = request["frames"], request["frames_before"]
        why_whole = "no slices" if image["is_whole"] else ""
        if replay or self._simulates or self._remembers:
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
        needs_earlier = self._simulates or self._remembers
        return not needs_earlier or self._last is None or self._last < frame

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

        `batch`: None if the frames are one task. `replay`: let the file's
        scripts see all earlier frames first. `subframe`: of a single image; None: an animation.
        """
        _remove_guards()
        needs_earlier = replay or self._simulates or self._remembers
        if not needs_earlier:
            _end_if_a_script_fails()
        render: Callable[[Any, int, int], None] = render_frames
        if subframe:
            render = functools.partial(render_moment, subframe=subframe)
        left = [one for one in frames if not skips_existing(scene, one)]
        count = len(left)
        while left and (batch is None or batch.goes_on):
            if holds and holds.copy(left[0]):
                count, left = count - 1, left[1:]
                if batch is not None:
                    batch.end_frame(is_last=False)
                    batch.end_run(is_whole=True)
                continue
            if needs_earlier:
                self._play_before(scene, left[0])
                end_answer(lines.FRAME_BEGINS)
            is_alone = needs_earlier or wants_preview(scene)
            run = left[:1] if is_alone else first_run(scene, left)
            run, began_s = holds.first_run(run) if holds else run, time.perf_counter()
            hair = self._hair_as_in_an_animation(scene) if subframe is None else nullcontext()
            use_camera_of(scene, run[0] - scene.frame_step * (subframe is None))
            with hair, holds.watching_render() if holds else nullcontext():
                saved = render_run(scene, run, render, batch)
            # After a frame that has failed, the others of a task are still rendered.
            done = saved if batch and saved else min(len(run), saved + 1)
            self._last, left = left[done - 1], left[done:]
            if saved == done:
                seconds = time.perf_counter() - began_s
                save_preview(scene, self._last)
                if holds:
                    flush_output()
                    holds.add_render(self._last, seconds)
            if batch is not None:
                batch.end_run(is_whole=saved == len(run))
        return count - len(left)

    def _hair_as_in_an_animation(self, scene: Any) -> AbstractContextManager[None]:
        # Cycles keeps its evaluated scene for all calls, or for none.
        is_drawn = scene.render.engine.startswith("BLENDER_")
        evaluates_once = is_drawn or (scene.render.use_persistent_data and self._last is None)
        may_regrow = evaluates_once and not self._drivers_remember
        if may_regrow and hair_depends_on_first_frame(scene):
            return hair_grown_in_first_frame(scene)
        return nullcontext()

    def _play_before(self, scene: Any, frame: int) -> None:
        """Evaluate the frames that an animation would have rendered since the last one."""
        is_one = self._simulates and goes_on_from_frame_to_frame(scene)
        if is_one and not self._remembers:  # scripts would see some frames twice
            if frame > self._played_to:
                sys.stdout.write(f"Evaluating other{lines.EVALUATES_END}\n")
                with silence():
                    self._played_to = play_at_once(scene, frame)
            return
        animation = range(scene.frame_start, frame, scene.frame_step)
        left_out = [one for one in animation if self._last is None or one > self._last]
        if left_out:
            sys.stdout.write(f"Evaluating {len(left_out)} earlier{lines.EVALUATES_END}\n")
            with silence():
                play(scene, left_out)


def _runs_python(scene: Any, drivers: list[Any]) -> bool:
    """Return whether the file has Python code that runs: modules keep what it does to them."""
    return (
        scene.render.use_freestyle
        or any(text.use_module for text in bpy.data.texts)
        or any(one.type == "SCRIPTED" and not one.is_simple_expression for one in drivers)
    )


def _end_if_a_script_fails() -> None:
    """End Blender before it renders a frame in which a script of the file has failed.

    What the script would have set is then as in the frames before, which this Blender has not seen.
    """
    has_failed = False

    def remember(kind: Any, error: Any, trace: types.TracebackType | None) -> None:
        nonlocal has_failed
        has_failed |= trace is None or trace.tb_frame.f_code.co_filename != "<bpy driver>"
        sys.__excepthook__(kind, error, trace)

    def guard(scene: Any, *_: Any) -> None:
        if has_failed and scene.frame_current > scene.frame_start:
            end_answer(lines.NEEDS_FRAMES_BEFORE)
            os._exit(0)

    guard.forgets_frames = True  # type: ignore[attr-defined]
    sys.excepthook = remember
    bpy.app.handlers.frame_change_post.append(guard)


def _remove_guards() -> None:
    sys.excepthook = sys.__excepthook__
    handlers = bpy.app.handlers.frame_change_post
    handlers[:] = [one for one in handlers if getattr(one, "__name__", "") != "guard"]


def _print_progress(text: str | None, _: Any = None) -> None:
    """Print the frame's progress and time; older Blenders than 5 do so themselves."""
    global _progress_printed_s
    now_s = time.monotonic()
    if text and text.startswith("Time: "):
        # The program logs it only for its command line's frames. `embedded_blender` prints it.
        is_logged = any(one.startswith(("--log", "--debug")) for one in sys.argv)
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
                one for one in handlers if not hasattr(one, "__code__") or is_of_addon(one)
            ]


def _files_on_disk() -> dict[str, tuple[int, int] | None]:
    """Return the time and size of each file that the .blend uses; None: it does not exist."""
    files: dict[str, tuple[int, int] | None] = {}
    for path in bpy.utils.blend_paths(absolute=True):
        try:
            status = Path(path).stat()
            files[path] = status.st_mtime_ns, status.st_size
        except (OSError, ValueError):
            files[path] = None
    return files
